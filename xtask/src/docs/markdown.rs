//! Links, anchors and the entries of the index in Markdown.
//!
//! Only the forms that the manual uses are read: inline links, headings with `#`, and fenced code.

use std::collections::BTreeSet;
use std::ops::Range;

/// A link or an image that points into the repository.
#[derive(Debug, PartialEq, Eq)]
pub struct Link<'a> {
    /// The bytes of the page that hold the path, without the anchor.
    pub span: Range<usize>,
    /// The target, from the root of the repository.
    pub path: String,
    pub anchor: Option<&'a str>,
}

/// A line of the index that structures the site.
pub enum Entry<'a> {
    Section(&'a str),
    Page { title: &'a str, path: String },
}

/// The links of the page at `page`, without those to other sites and those in code.
pub fn links<'a>(page: &str, text: &'a str) -> Vec<Link<'a>> {
    let mut found = Vec::new();
    // A code span may continue on the next line of its paragraph.
    let mut in_code = false;
    for (start, line) in prose(text) {
        in_code &= !line.trim().is_empty();
        for (at, character) in line.char_indices() {
            if character == '`' && !line[..at].ends_with('`') {
                in_code = !in_code;
            } else if !in_code && line[at..].starts_with("](") {
                found.extend(link(page, start + at + 2, &line[at + 2..]));
            }
        }
    }
    found
}

fn link<'a>(page: &str, start: usize, rest: &'a str) -> Option<Link<'a>> {
    let target = rest.split([')', ' ']).next().filter(|target| !target.contains(':'))?;
    let (path, anchor) = target.split_once('#').map_or((target, None), |(a, b)| (a, Some(b)));
    Some(Link { span: start..start + path.len(), path: resolve(page, path), anchor })
}

/// The anchors of the headings, as GitHub and mdBook name them.
pub fn anchors(text: &str) -> BTreeSet<String> {
    let mut found = BTreeSet::new();
    for (_, line) in prose(text).filter(|(_, line)| line.starts_with('#')) {
        let title = line.trim_start_matches('#').trim().to_lowercase().replace(' ', "-");
        let name = title.replace(|c: char| !c.is_alphanumeric() && c != '-' && c != '_', "");
        let mut anchor = name.clone();
        let mut repeats = 0;
        while !found.insert(anchor) {
            repeats += 1;
            anchor = format!("{name}-{repeats}");
        }
    }
    found
}

/// The sections of the index, and the list items that start with a link.
pub fn entries(index: &str) -> Vec<Entry<'_>> {
    let entry = |(_, line)| section(line).or_else(|| listed_page(line));
    prose(index).filter_map(entry).collect()
}

fn section(line: &str) -> Option<Entry<'_>> {
    line.strip_prefix("## ").map(|title| Entry::Section(title.trim()))
}

fn listed_page(line: &str) -> Option<Entry<'_>> {
    let (title, rest) = line.strip_prefix("- [")?.split_once("](")?;
    Some(Entry::Page { title, path: link(super::INDEX, 0, rest)?.path })
}

/// The lines outside of fenced code, each with the offset of its first byte.
fn prose(text: &str) -> impl Iterator<Item = (usize, &str)> {
    let mut end = 0;
    let mut fenced = false;
    text.split_inclusive('\n').filter_map(move |line| {
        end += line.len();
        let is_fence = line.trim_start().starts_with("```");
        fenced ^= is_fence;
        (!fenced && !is_fence).then_some((end - line.len(), line))
    })
}

/// Follows a relative path from a page. A path that leaves the repository keeps a `..`.
fn resolve(page: &str, path: &str) -> String {
    if path.is_empty() {
        return page.to_owned();
    }
    let mut parts: Vec<&str> = page.split('/').collect();
    parts.pop();
    for part in path.split('/') {
        match part {
            "." | "" => {}
            ".." if parts.last().is_some_and(|last| *last != "..") => drop(parts.pop()),
            _ => parts.push(part),
        }
    }
    parts.join("/")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn targets(text: &str) -> Vec<String> {
        let target = |link: Link| format!("{}#{}", link.path, link.anchor.unwrap_or_default());
        links("a/b/page.md", text).into_iter().map(target).collect()
    }

    #[test]
    fn links_are_resolved_from_their_page() {
        let text = "[`x`](x.md#top) ![y](../y.svg)\n[on two\nlines](#here) [z](../../../z.md)";
        assert_eq!(targets(text), ["a/b/x.md#top", "a/y.svg#", "a/b/page.md#here", "../z.md#"]);
    }

    #[test]
    fn code_and_other_sites_have_no_links() {
        let text = "`a[0](b)` [c](https://example.com) `d\n[e](f)`\n  ```\n[g](h)\n  ```\n[i](j)";
        assert_eq!(targets(text), ["a/b/j#"]);
    }

    #[test]
    fn anchors_drop_punctuation_and_number_repeats() {
        let text = "# Flux's `a_b`\n## 0.3\n## 0.3\n```sh\n# a comment\n```\n";
        assert_eq!(Vec::from_iter(anchors(text)), ["03", "03-1", "fluxs-a_b"]);
    }
}
