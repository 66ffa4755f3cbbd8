//! Checks docs/internals/fault-tests.md: each line of its tables names tests, and all of them exist.

use std::{collections::BTreeSet, path::Path};

use super::{Files, Finding};

const INDEX: &str = "docs/internals/fault-tests.md";

pub fn check(files: &Files, findings: &mut Vec<Finding>) {
    let Some(index) = files.get(INDEX) else {
        return findings.push(Finding::Fault(format!("{INDEX} is missing")));
    };
    let is_rust = |path: &str| Path::new(path).extension().is_some_and(|it| it == "rs");
    let rust = files.iter().filter(|(path, _)| is_rust(path));
    let defined: BTreeSet<&str> = rust.flat_map(|(_, text)| functions(text)).collect();
    for (number, line) in index.lines().enumerate() {
        let Some(column) = last_column(line) else { continue };
        let mut fault = |what: &str| {
            findings.push(Finding::Fault(format!("{INDEX}:{}: {what}", number + 1)));
        };
        let names: Vec<&str> = column.split('`').skip(1).step_by(2).collect();
        if names.is_empty() {
            fault("no test is named");
        }
        for name in names.into_iter().filter(|it| !defined.contains(it)) {
            fault(&format!("there is no test {name}"));
        }
    }
}

/// The last column of a table's row. The two lines of the table's head have none.
fn last_column(line: &str) -> Option<&str> {
    let column = line.strip_prefix('|')?.strip_suffix('|')?.rsplit('|').next()?.trim();
    (column != "test" && !column.starts_with("--")).then_some(column)
}

fn functions(text: &str) -> impl Iterator<Item = &str> {
    text.match_indices("fn ").map(|(at, keyword)| {
        let rest = &text[at + keyword.len()..];
        rest.split(|letter: char| !letter.is_alphanumeric() && letter != '_').next().unwrap_or(rest)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_row_needs_tests_that_exist() {
        let index = "\
| fault | test |
|---|---|
| it ends | hub `it_ends`, `it_never_ends` |
| it begins | hub |
";
        let code = "#[test]\nfn it_ends() {}\n";
        let files = [(INDEX, index), ("crates/fleet/hub/src/a.rs", code)];
        let files = files.map(|(path, text)| (path.to_owned(), text.to_owned())).into();
        let mut findings = Vec::new();
        check(&files, &mut findings);
        let expected = ["3: there is no test it_never_ends", "4: no test is named"];
        assert_eq!(findings, expected.map(|it| Finding::Fault(format!("{INDEX}:{it}"))));
    }
}
