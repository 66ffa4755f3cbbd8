//! Arranges the manual as a book for mdBook.
//!
//! The folder `docs` becomes the root of the site. Other pages and linked files go to `repository`,
//! and links are rewritten to match, so the site needs no host of the repository.

use super::markdown::{self, Entry};
use super::{Files, INDEX, inside, is_page, text};

/// Returns the files of the book's folder. A missing file becomes an empty one.
pub fn stage(files: &Files) -> Files {
    let mut book = Files::from([
        ("book.toml".to_owned(), include_str!("book.toml").into()),
        ("site.css".to_owned(), include_str!("site.css").into()),
    ]);
    let mut summary = format!("[Contents]({})\n", location(INDEX));
    add_page(files, INDEX, &mut book);
    for entry in markdown::entries(text(files, INDEX)) {
        match entry {
            Entry::Section(title) => summary += &format!("\n# {title}\n"),
            Entry::Page { title, path } => {
                summary += &format!("- [{title}]({})\n", location(&path));
                add_page(files, &path, &mut book);
            }
        }
    }
    book.insert("src/SUMMARY.md".to_owned(), summary.into());
    book
}

/// Adds a page with rewritten links, and the images and other files that it links to. A linked
/// folder becomes a list of its files.
fn add_page(files: &Files, page: &str, book: &mut Files) {
    let original = text(files, page);
    let place = location(page);
    let to_root = "../".repeat(place.matches('/').count());
    let mut rewritten = original.to_owned();
    // From the end, so that the spans of the remaining links stay valid.
    for link in markdown::links(page, original).into_iter().rev() {
        let target = location(&link.path);
        if !link.span.is_empty() {
            rewritten.replace_range(link.span, &format!("{to_root}{target}"));
        }
        if !is_page(&link.path) {
            let listing = || inside(files, &link.path).collect::<Vec<_>>().join("\n").into_bytes();
            let content = files.get(&link.path).cloned().unwrap_or_else(listing);
            book.insert(format!("src/{target}"), content);
        }
    }
    book.insert(format!("src/{place}"), rewritten.into());
}

/// The path of a file of the repository on the site.
fn location(path: &str) -> String {
    match path.strip_prefix("docs/") {
        Some(inside) => inside.replace("README.md", "index.md"),
        None if is_page(path) => format!("repository/{}", path.replace("README.md", "index.md")),
        // Browsers show a text file, but would download YAML or source code.
        None => format!("repository/{path}.txt"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::docs::files;

    fn book() -> Files {
        stage(&files(&[
            (INDEX, "# Manual\nText.\n## Start\n- [A](guide/a.md): one\n- [Read me](../README.md)"),
            ("docs/guide/a.md", "[r](../../README.md#x) [y](../../deploy/y.yaml) [own](#own)"),
            ("README.md", "![p](docs/p.png) [all](docs/README.md)"),
            ("docs/p.png", "picture"),
            ("deploy/y.yaml", "linked"),
            ("deploy/z.yaml", "not linked"),
        ]))
    }

    #[test]
    fn the_summary_follows_the_index() {
        let summary = "[Contents](index.md)\n\n# Start\n- [A](guide/a.md)\n\
                       - [Read me](repository/index.md)\n";
        assert_eq!(text(&book(), "src/SUMMARY.md"), summary);
    }

    #[test]
    fn a_linked_folder_becomes_a_list() {
        let book = stage(&files(&[(INDEX, "[d](../d/)"), ("d/a", ""), ("d/b", ""), ("dx", "")]));
        assert_eq!(text(&book, "src/repository/d.txt"), "d/a\nd/b");
    }

    #[test]
    fn links_follow_their_files() {
        let book = book();
        let guide =
            "[r](../repository/index.md#x) [y](../repository/deploy/y.yaml.txt) [own](#own)";
        assert_eq!(text(&book, "src/guide/a.md"), guide);
        assert_eq!(text(&book, "src/repository/index.md"), "![p](../p.png) [all](../index.md)");
        assert_eq!(text(&book, "src/p.png"), "picture");
        assert_eq!(text(&book, "src/repository/deploy/y.yaml.txt"), "linked");
        assert!(!book.keys().any(|path| path.contains("z.yaml")));
    }
}
