//! Finds second copies of the base: of its small functions, and of its well-known strings.

use super::{Files, Finding, text::product_lines};

const BASE: &str = "crates/base/model/";

/// The files with the strings, each with the folders that may spell them again. The API server and
/// the simulator write Kubernetes' own conditions, the gossip has a state `Dead` of its own, and most
/// of the base cannot use `api`.
const SPELLINGS: [(&str, &[&str]); 3] = [
    ("crates/base/model/src/well_known.rs", &[]),
    ("crates/base/api/src/condition.rs", OWN_WORDS),
    ("crates/base/api/src/reason.rs", OWN_WORDS),
];
const OWN_WORDS: &[&str] =
    &["crates/base/", "crates/fleet/gossip/", "crates/server/apiserver/", "crates/server/sim/"];

/// Pieces of code that show a copy if one line has them all, each with the part of `kogge_model` to
/// call instead.
const IDIOMS: [(&[&str], &str); 13] = [
    (&[r#"{ "" } else { "s" }"#], "text::count"),
    (&["and {} more\""], "text::list"),
    (&["and {more} more\""], "text::list"),
    (&["width$}"], "text::Table"),
    (&["/ 86400"], "text::age"),
    (&["* 2).min("], "backoff::Backoff"),
    (&["(1 << ", ".min("], "backoff::Backoff"),
    (&["split('*')"], "glob"),
    (&["rsplit_once('*')"], "glob"),
    (&["parse::<Span>"], "duration"),
    (&["parse::<SignedDuration>"], "duration"),
    (&["ersion", "split_once('/').map_or(\"\""], "object::group_of"),
    (&["/spec/jobTemplate/spec/template"], "object::pod_template"),
];

/// Names and results of the accessors. A copy has one of them, and a `&Value` as its first parameter.
const ACCESSORS: [(&[&str], &[&str]); 5] = [
    (&["text", "name", "namespace", "group"], &["&str", "&'a str"]),
    (&["label", "annotation"], &["Option<&'a str>"]),
    (&["items", "list"], &["&[Value]", "&'a [Value]", "impl Iterator<Item = &Value>"]),
    (&["condition"], &["Option<&'a Value>"]),
    (&["is_ready", "is_true"], &["bool"]),
];

pub fn check(files: &Files, findings: &mut Vec<Finding>) {
    let spellings = SPELLINGS.map(|(home, free)| (home, free, strings(files.get(home))));
    for (path, text) in files {
        for (number, line) in product_lines(path, text) {
            let mut fault =
                |what: String| findings.push(Finding::Fault(format!("{path}:{number}: {what}")));
            if let Some(instead) = copy(line).filter(|_| !path.starts_with(BASE)) {
                fault(format!("use kogge_model::{instead}"));
            }
            for (home, free, strings) in &spellings {
                let is_free = path == home || free.iter().any(|folder| path.starts_with(folder));
                if let Some(string) = strings.iter().find(|it| !is_free && line.contains(**it)) {
                    fault(format!("{string} has a constant in {home}"));
                }
            }
        }
    }
}

/// Returns the values of a file's public constants, with their quotes.
fn strings(text: Option<&String>) -> Vec<&str> {
    let lines = text.into_iter().flat_map(|text| text.lines());
    let constants = lines.filter(|line| line.starts_with("pub const "));
    constants
        .filter_map(|line| line.split_once(": &str = "))
        .filter_map(|(_, value)| value.strip_suffix(';'))
        .collect()
}

/// Returns the part of the base that a line repeats.
fn copy(line: &str) -> Option<&'static str> {
    let idiom = IDIOMS.iter().find(|(pieces, _)| pieces.iter().all(|piece| line.contains(piece)));
    idiom.map(|(_, instead)| *instead).or_else(|| is_accessor(line)?.then_some("object"))
}

fn is_accessor(line: &str) -> Option<bool> {
    let (_, signature) = line.split_once("fn ")?;
    let (name, rest) = signature.split_once(['(', '<'])?;
    let (parameters, result) = rest.strip_suffix(" {")?.split_once(") -> ")?;
    let is_known =
        ACCESSORS.iter().any(|(names, results)| names.contains(&name) && results.contains(&result));
    let first = parameters.split(',').next()?;
    Some(
        is_known
            && first.contains('&')
            && first.ends_with("Value")
            && !parameters.contains("&mut "),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn expect(path: &str, line: &str, expected: &[&str]) {
        let reasons = (SPELLINGS[2].0, r#"pub const NO_POLICY: &str = "NoPolicy";"#);
        let files = [reasons, (path, line)].map(|(path, text)| (path.to_owned(), text.to_owned()));
        let mut findings = Vec::new();
        check(&files.into(), &mut findings);
        let fault = |text| Finding::Fault(format!("{path}:1: {text}"));
        assert_eq!(findings, expected.iter().map(fault).collect::<Vec<_>>());
    }

    const FILE: &str = "crates/ops/web/src/a.rs";

    #[test]
    fn copies_of_the_bases_functions_are_found() {
        let accessor = "fn text<'a>(object: &'a Value, field: &str) -> &'a str {";
        expect(FILE, accessor, &["use kogge_model::object"]);
        expect(FILE, "wait = (wait * 2).min(LONGEST);", &["use kogge_model::backoff::Backoff"]);
        expect(FILE, "fn text(headers: &HeaderMap) -> &str {", &[]);
        expect("crates/base/model/src/object.rs", accessor, &[]);
    }

    #[test]
    fn a_second_spelling_is_found_outside_tests() {
        let line = r#"reason == "NoPolicy""#;
        expect(FILE, line, &[r#""NoPolicy" has a constant in crates/base/api/src/reason.rs"#]);
        expect("crates/ops/web/src/tests.rs", line, &[]);
    }
}
