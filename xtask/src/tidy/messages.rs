//! Finds code that searches kogge's own messages.
//!
//! Such code changes its behaviour when somebody rewords a sentence. A phrase counts as kogge's own if
//! other code of the product writes it. The output of other programs may be searched. A search for the value of a
//! variable, such as the name of an object, is not found.

use std::collections::{BTreeMap, BTreeSet};

use super::{Files, Finding, text::product_lines};

const SEARCHES: [&str; 11] = [
    ".contains(",
    ".starts_with(",
    ".ends_with(",
    ".split(",
    ".split_once(",
    ".rsplit_once(",
    ".strip_prefix(",
    ".strip_suffix(",
    ".trim_start_matches(",
    ".find(",
    ".match_indices(",
];

/// These crates write the messages of Kubernetes, whose wording is not kogge's to change.
const IMITATIONS: [&str; 4] = [
    "crates/server/sim/",
    "crates/server/apiserver/",
    "crates/server/schema/",
    "crates/nodes/cloud/",
];

/// Phrases of Kubernetes and of Go that kogge's messages repeat.
const OF_OTHERS: [&str; 3] = ["is forbidden", "failed calling webhook", "out of memory"];

/// The files that still search a message, with the number of places. Neither may grow. `upgrade.rs` reads
/// the stored messages of earlier versions, and the others choose the words of an output.
const KNOWN: &[(&str, usize)] = &[
    ("crates/base/model/src/secrets/messages.rs", 3),
    ("crates/fleet/why/src/instances/mod.rs", 1),
    ("crates/fleet/why/src/instances/objects.rs", 1),
    ("crates/fleet/why/src/reasons.rs", 1),
    ("crates/gitops/flux-core/src/upgrade.rs", 3),
    ("crates/hub/plans/src/plan/files.rs", 1),
    ("crates/hub/plans/src/plan/remarks.rs", 2),
    ("crates/kogge/src/commands/backup/drill/report.rs", 1),
    ("crates/kogge/src/commands/backup/location/setup.rs", 1),
    ("crates/kogge/src/commands/cost.rs", 1),
    ("crates/nodes/aws/src/failure.rs", 2),
    ("crates/ops/checks/src/health/fleet/mod.rs", 1),
    ("crates/ops/migrate/src/argocd/selected/known.rs", 1),
    ("crates/ops/migrate/src/argocd/selected/mod.rs", 1),
    ("crates/ops/survey/src/list.rs", 3),
    ("crates/ops/web/src/pages/object/why.rs", 1),
];

pub fn check(files: &Files, findings: &mut Vec<Finding>) {
    let found = searches(files);
    let known: BTreeMap<&str, usize> = KNOWN.iter().copied().collect();
    for path in found.keys().chain(known.keys()).collect::<BTreeSet<_>>() {
        let places = found.get(path).map_or(&[][..], Vec::as_slice);
        let allowed = known.get(path).copied().unwrap_or(0);
        if places.len() > allowed {
            let advice = "searches kogge's own text; read a field, such as a condition's details";
            findings.extend(
                places.iter().map(|place| Finding::Fault(format!("{path}:{place} {advice}"))),
            );
        } else if places.len() < allowed {
            let left = places.len();
            findings.push(Finding::Fault(format!(
                "{path}: lower its number in tidy/messages.rs to {left}"
            )));
        }
    }
}

/// Returns `LINE: "PHRASE"` for each search, by file.
fn searches(files: &Files) -> BTreeMap<&str, Vec<String>> {
    let lines = || {
        files.iter().flat_map(|(path, text)| {
            product_lines(path, text).map(move |(number, line)| (path.as_str(), number, line))
        })
    };
    let constants: BTreeMap<&str, &str> = lines().filter_map(|(.., line)| constant(line)).collect();
    let texts = lines().filter(|(.., line)| line.contains('"') && arguments(line).next().is_none());
    let own = texts.filter(|(path, ..)| !IMITATIONS.iter().any(|folder| path.starts_with(folder)));
    let written: Vec<&str> = own.map(|(.., line)| line).collect();
    let is_written = |phrase: &str| written.iter().any(|line| line.contains(phrase));
    let mut found: BTreeMap<&str, Vec<String>> = BTreeMap::new();
    for (path, number, line) in lines() {
        let phrases = arguments(line).filter_map(|argument| phrase(argument, &constants));
        let is_own = |phrase: &&str| {
            let splits_message = matches!(*phrase, ": " | "; ") && line.contains("message");
            splits_message
                || is_prose(phrase)
                    && is_written(phrase)
                    && !OF_OTHERS.contains(&phrase.trim_matches([' ', ':']))
        };
        for phrase in phrases.filter(is_own) {
            found.entry(path).or_default().push(format!("{number}: {phrase:?}"));
        }
    }
    found
}

/// The rest of a line after each call that searches.
fn arguments(line: &str) -> impl Iterator<Item = &str> {
    SEARCHES.iter().flat_map(move |call| line.split(call).skip(1))
}

/// The text of a literal or of a constant at the start of an argument.
fn phrase<'a>(argument: &'a str, constants: &BTreeMap<&str, &'a str>) -> Option<&'a str> {
    if let Some(literal) = argument.trim_start_matches("&format!(").strip_prefix('"') {
        return literal.split(['"', '{']).next();
    }
    let path = argument.split(')').next().filter(|path| !path.contains(' '))?;
    let name = path.rsplit("::").next()?;
    constants.get(name).copied()
}

/// The name and the text of a constant that is prose.
fn constant(line: &str) -> Option<(&str, &str)> {
    let (_, definition) = line.split_once("const ")?;
    let (name, value) = definition.split_once(": &str = \"")?;
    Some((name, value.strip_suffix("\";").filter(|text| is_prose(text))?))
}

fn is_prose(text: &str) -> bool {
    let is_word =
        |word: &&str| word.len() > 1 && word.chars().all(|letter| letter.is_ascii_lowercase());
    text.contains(' ') && text.split([' ', ':', ';', ',']).filter(is_word).count() >= 2
        || matches!(text, " run: " | "; to ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn check(reader: &str, want: &[&str]) {
        let writer = "const GONE: &str = \"it is gone\";\nbail!(\"{name} has no artifact yet\");";
        let files = [
            ("crates/fleet/a/src/writer.rs", writer),
            ("crates/server/sim/src/pods.rs", "\"failed calling webhook\""),
            ("crates/fleet/a/src/reader.rs", reader),
        ];
        let files = files.map(|(path, text)| (path.to_owned(), text.to_owned())).into();
        assert_eq!(searches(&files).into_values().flatten().collect::<Vec<_>>(), want);
    }

    #[test]
    fn searches_for_own_phrases_are_found() {
        check("why.contains(\"has no artifact\")", &["1: \"has no artifact\""]);
        check("why.ends_with(writer::GONE)", &["1: \"it is gone\""]);
        check("ready.message.split_once(\": \")", &["1: \": \""]);
    }

    #[test]
    fn text_of_other_programs_and_keys_may_be_searched() {
        check("answer.contains(\"failed calling webhook\")", &[]);
        check("answer.contains(\"out of memory\")", &[]);
        check("name.starts_with(\"artifact\")", &[]);
    }
}
