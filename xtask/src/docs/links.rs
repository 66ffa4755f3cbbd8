//! Checks the links of all pages, the mentions of pages in other files, and the index.

use std::collections::BTreeSet;

use super::markdown::{self, Entry};
use super::{Files, INDEX, inside, is_page, text};

/// Parts of the paths of files with tests that name made-up pages.
const EXEMPT: [&str; 2] = ["xtask/src/docs/", "charts/src/ignore.rs"];

/// Returns one line for each fault.
pub fn check(files: &Files) -> Vec<String> {
    let mut faults = Vec::new();
    let listed = listed(files, &mut faults);
    for path in files.keys().filter(|path| !EXEMPT.iter().any(|part| path.contains(part))) {
        let content = text(files, path);
        let mut report = |offset: usize, fault: Option<String>| {
            let line = || content[..offset].matches('\n').count() + 1;
            faults.extend(fault.map(|fault| format!("{path}:{}: {fault}", line())));
        };
        if !is_page(path) {
            for (offset, target, anchor) in mentions(content) {
                report(offset, broken(files, target, anchor));
            }
            continue;
        }
        for link in markdown::links(path, content) {
            // The site has only the listed pages. `listed` reports those of the manual itself.
            let is_outside = is_page(&link.path) && !link.path.starts_with("docs/");
            let leaves_site = is_outside && listed.contains(path) && !listed.contains(&link.path);
            let unlisted = || leaves_site.then(|| format!("{INDEX} does not list {}", link.path));
            report(link.span.start, broken(files, &link.path, link.anchor).or_else(unlisted));
        }
    }
    faults
}

/// Returns the pages of the site. Reports pages that the index lacks or has twice.
fn listed(files: &Files, faults: &mut Vec<String>) -> BTreeSet<String> {
    let mut listed = BTreeSet::from([INDEX.to_owned()]);
    for entry in markdown::entries(text(files, INDEX)) {
        if let Entry::Page { path, .. } = entry
            && let Some(repeated) = listed.replace(path)
        {
            faults.push(format!("{INDEX} lists {repeated} twice"));
        }
    }
    let manual = files.keys().filter(|path| path.starts_with("docs/") && is_page(path));
    let missing = manual.filter(|path| !listed.contains(*path));
    faults.extend(missing.map(|path| format!("{INDEX} does not list {path}")));
    listed
}

fn broken(files: &Files, path: &str, anchor: Option<&str>) -> Option<String> {
    if !files.contains_key(path) && inside(files, path).next().is_none() {
        return Some(format!("{path} does not exist"));
    }
    let anchor = anchor.filter(|_| is_page(path))?;
    let exists = markdown::anchors(text(files, path)).contains(anchor);
    (!exists).then(|| format!("{path} has no heading #{anchor}"))
}

/// Each `docs/PAGE.md` in code or in a manifest, with its offset and its anchor.
fn mentions(content: &str) -> impl Iterator<Item = (usize, &str, Option<&str>)> {
    content.match_indices("docs/").filter_map(|(offset, _)| {
        let ends = |c: char| !c.is_ascii_alphanumeric() && !"/-_.#".contains(c);
        let word = content[offset..].split(ends).next()?.trim_end_matches('.');
        let (path, anchor) = word.split_once('#').map_or((word, None), |(a, b)| (a, Some(b)));
        is_page(path).then_some((offset, path, anchor.filter(|anchor| !anchor.is_empty())))
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::docs::files;

    #[track_caller]
    fn expect(more: &[(&str, &str)], faults: &[&str]) {
        let manual = [(INDEX, "- [A](a.md): the first page"), ("docs/a.md", "# A\n## Its part")];
        assert_eq!(check(&files(&[&manual, more].concat())), faults);
    }

    #[test]
    fn a_link_needs_its_file_and_its_heading() {
        let text = "[a](docs/a.md#its-part)\n[b](docs/b.md)\n[c](docs/a.md#other)";
        let faults = [
            "README.md:2: docs/b.md does not exist",
            "README.md:3: docs/a.md has no heading #other",
        ];
        expect(&[("README.md", text)], &faults);
    }

    #[test]
    fn code_and_manifests_are_checked_too() {
        let text = "// See docs/a.md.\nrunbook: \"docs/a.md#gone\" docs/a.md#its-part. docs/";
        expect(&[("rules.yaml", text)], &["rules.yaml:2: docs/a.md has no heading #gone"]);
    }

    #[test]
    fn the_index_lists_each_page_once() {
        expect(&[("docs/b.md", "")], &["docs/README.md does not list docs/b.md"]);
        expect(&[(INDEX, "- [A](a.md)\n- [B](a.md)")], &["docs/README.md lists docs/a.md twice"]);
    }

    #[test]
    fn a_linked_page_outside_of_the_manual_must_be_listed() {
        let pages = [("docs/a.md", "[b](../B.md)"), ("B.md", "")];
        expect(&pages, &["docs/a.md:1: docs/README.md does not list B.md"]);
    }
}
