//! Checks that ROADMAP.md lists every upstream field that kogge does not support.

use super::{Files, Finding};

const FIELDS: &str = "crates/base/api/src/upstream/fields.txt";
const LIST: &str = "ROADMAP.md";

pub fn check(files: &Files, findings: &mut Vec<Finding>) {
    let (Some(fields), Some(list)) = (files.get(FIELDS), files.get(LIST)) else {
        return findings.push(Finding::Fault(format!("{FIELDS} or {LIST} is missing")));
    };
    let mut kind = "";
    for line in fields.lines().filter(|it| !it.starts_with('#')) {
        if let Some(path) = line.strip_prefix("- ") {
            let is_listed = |row: &str| row.contains(kind) && row.contains(&format!("`{path}`"));
            if !list.lines().any(is_listed) {
                findings.push(Finding::Fault(format!("{LIST}: no row for {kind} `{path}`")));
            }
        } else if !line.starts_with("+ ") {
            kind = line;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unsupported_field_needs_a_row() {
        let fields = "# head\nThing\n+ spec.a\n- spec.b\n- spec.c\n";
        let files =
            [(FIELDS, fields), (LIST, "| Thing | `spec.b` | later |\n| Other | `spec.c` |")];
        let files = files.map(|(path, text)| (path.to_owned(), text.to_owned())).into();
        let mut findings = Vec::new();
        check(&files, &mut findings);
        let want = Finding::Fault("ROADMAP.md: no row for Thing `spec.c`".to_owned());
        assert_eq!(findings, [want]);
    }
}
