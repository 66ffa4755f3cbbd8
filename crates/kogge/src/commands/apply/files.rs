//! Reads objects from files, directories and standard input.
//!
//! A file that cannot be read is reported. The others are still read.

use std::{
    collections::BTreeSet,
    fs,
    io::{self, Read as _},
    path::{Path, PathBuf},
};

use kogge_api::kind::POLICY;
use kogge_model::yaml::{self, Reading};
pub use kogge_plan::Manifest;

/// Objects in the order of the files, and one line for each file that could not be read.
#[derive(Debug, Default)]
pub struct Found {
    pub manifests: Vec<Manifest>,
    pub unreadable: Vec<String>,
    /// Whether one of the unreadable files mentions the API group of policies.
    pub lacks_policy: bool,
    read: BTreeSet<String>,
}

impl Found {
    pub fn add(&mut self, manifest: Manifest) {
        if self.read.insert(manifest.value.to_string()) {
            self.manifests.push(manifest);
        }
    }
}

/// Reads files and directories. An object that occurs twice is returned once.
pub fn read(paths: &[PathBuf], recursive: bool) -> Found {
    let mut found = Found::default();
    for path in paths {
        read_path(path, recursive, &mut found);
    }
    found
}

pub fn read_path(path: &Path, recursive: bool, found: &mut Found) {
    let read = if path.is_dir() {
        entries(path).map(|files| {
            for file in files.iter().filter(|it| is_manifest(it) || (recursive && it.is_dir())) {
                read_path(file, recursive, found);
            }
        })
    } else {
        let manifests = content(path).and_then(|bytes| {
            let has_policy = || String::from_utf8_lossy(&bytes).contains(POLICY.group);
            objects(&bytes, path).inspect_err(|_| found.lacks_policy |= has_policy())
        });
        manifests.map(|all| all.into_iter().for_each(|it| found.add(it)))
    };
    if let Err(reason) = read {
        found.unreadable.push(format!("{}: {reason}", shown(path)));
    }
}

/// Returns the sorted entries, so that equal directories are applied in the same order.
fn entries(directory: &Path) -> Result<Vec<PathBuf>, String> {
    let entries = fs::read_dir(directory).and_then(Iterator::collect::<io::Result<Vec<_>>>);
    let entries = entries.map_err(|error| error.to_string())?;
    let mut files: Vec<PathBuf> = entries.iter().map(fs::DirEntry::path).collect();
    files.sort();
    Ok(files)
}

fn is_manifest(path: &Path) -> bool {
    let extension = path.extension().is_some_and(|it| it == "yaml" || it == "yml" || it == "json");
    extension && !path.is_dir()
}

fn content(path: &Path) -> Result<Vec<u8>, String> {
    let text = path.to_string_lossy();
    if text.starts_with("https://") || text.starts_with("http://") {
        return Err("kogge apply does not download; try: curl URL | kogge apply -f -".to_owned());
    }
    let read = if path == Path::new("-") {
        let mut bytes = Vec::new();
        io::stdin().read_to_end(&mut bytes).map(|_| bytes)
    } else {
        fs::read(path)
    };
    read.map_err(|error| error.to_string())
}

/// Returns the objects of one file. The error contains the line and the document's number.
pub fn objects(bytes: &[u8], path: &Path) -> Result<Vec<Manifest>, String> {
    let text = yaml::decode_text(bytes).map_err(|error| error.to_string())?;
    let found = yaml::objects(&text, Reading::Kubectl).map_err(|mut error| {
        if !error.reason.starts_with("document ") {
            let document = document_at(&text, error.line);
            error.reason = format!("document {document}: {}", error.reason);
        }
        error.to_string()
    })?;
    let manifest = |parsed: yaml::Document| Manifest {
        value: parsed.value,
        place: format!("{}:{}", shown(path), parsed.line),
    };
    Ok(found.into_iter().map(manifest).collect())
}

/// Returns the number of the document that contains a line. Documents without content do not count.
fn document_at(text: &str, line: usize) -> usize {
    let mut document = 1;
    let mut has_content = false;
    for it in text.lines().take(line) {
        let marker =
            it.strip_prefix("---").filter(|it| it.is_empty() || it.starts_with([' ', '\t']));
        if marker.is_some() {
            document += usize::from(has_content);
            has_content = false;
        }
        let content = marker.unwrap_or(it).trim();
        has_content |= !content.is_empty() && !content.starts_with('#');
    }
    document
}

fn shown(path: &Path) -> String {
    if path == Path::new("-") { "standard input".to_owned() } else { path.display().to_string() }
}

#[cfg(test)]
mod tests {
    use insta::assert_snapshot;

    use super::*;

    fn config_map(name: &str) -> String {
        format!("apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: {name}\n")
    }

    /// Returns the name and place of each object in a directory with these files, then the errors.
    fn read_all(files: Vec<(&str, Vec<u8>)>, recursive: bool) -> String {
        let dir = tempfile::tempdir().expect("temp dir");
        for (name, bytes) in files {
            let path = dir.path().join(name);
            fs::create_dir_all(path.parent().expect("a folder")).expect("mkdir");
            fs::write(path, bytes).expect("written");
        }
        let found = read(&[dir.path().to_owned()], recursive);
        let name = |it: &serde_json::Value| it["metadata"]["name"].as_str().map(str::to_owned);
        let objects = found
            .manifests
            .iter()
            .map(|it| format!("{} {}", name(&it.value).expect("a name"), it.place));
        let lines: Vec<String> = objects.chain(found.unreadable.iter().cloned()).collect();
        lines.join("\n").replace(&format!("{}/", dir.path().display()), "")
    }

    #[test]
    fn files_are_read_in_every_encoding_and_form() {
        let utf_16 = |name, order: fn(u16) -> [u8; 2]| -> Vec<u8> {
            let text = format!("\u{feff}{}", config_map(name)).replace('\n', "\r\n");
            text.encode_utf16().flat_map(order).collect()
        };
        let two = format!("\u{feff}{}---\r\n{}", config_map("marked"), config_map("second"));
        let json = r#"{"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "json"}}"#;
        let list = "apiVersion: v1\nkind: List\nitems:\n\
                    - {apiVersion: v1, kind: Secret, metadata: {name: item}}\n";
        let files = vec![
            ("a.yaml", utf_16("little", u16::to_le_bytes)),
            ("b.yml", utf_16("big", u16::to_be_bytes)),
            ("c.yaml", two.into()),
            ("d.json", json.into()),
            ("e.yaml", list.into()),
            ("f.yaml", config_map("second").into()),
        ];
        assert_snapshot!(read_all(files, false), @"
        little a.yaml:1
        big b.yml:1
        marked c.yaml:1
        second c.yaml:6
        json d.json:1
        item e.yaml:1
        ");
    }

    #[test]
    fn invalid_file_is_reported_with_line_and_document() {
        let first = format!("# a comment\n---\n{}---\n", config_map("first"));
        let files = vec![
            ("a.yaml", format!("{first}a: [1\n").into()),
            ("b.yaml", format!("{first}kind: ConfigMap\n").into()),
            ("c.yaml", b"a: \xff\n".to_vec()),
            ("d.yaml", config_map("good").into()),
            ("notes.txt", b"no manifest".to_vec()),
        ];
        assert_snapshot!(read_all(files, false), @"
        good d.yaml:1
        a.yaml: line 8: document 2: unclosed bracket '['
        b.yaml: line 8: document 2: apiVersion is missing
        c.yaml: line 1: it is not UTF-8
        ");
    }

    #[test]
    fn subdirectories_are_read_only_with_the_flag() {
        let files = || {
            vec![("a.yaml", config_map("top").into()), ("web/b.yaml", config_map("deep").into())]
        };
        assert_eq!(read_all(files(), false), "top a.yaml:1");
        assert_eq!(read_all(files(), true), "top a.yaml:1\ndeep web/b.yaml:1");
    }

    #[test]
    fn missing_files_and_urls_are_refused() {
        let found = read(&["nowhere.yaml".into(), "https://example.com/a.yaml".into()], false);
        assert_snapshot!(found.unreadable.join("\n"), @"
        nowhere.yaml: No such file or directory (os error 2)
        https://example.com/a.yaml: kogge apply does not download; try: curl URL | kogge apply -f -
        ");
    }
}
