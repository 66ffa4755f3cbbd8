//! The source files of the product, for tests that compare the code with a rule or with the docs.

use std::{
    fs,
    path::{Path, PathBuf},
};

/// Returns the Rust files in `src` of each crate that users run. Files of tests are left out.
pub fn shipped() -> Vec<PathBuf> {
    let mut files = Vec::new();
    collect(&Path::new(env!("CARGO_MANIFEST_DIR")).join("../.."), &mut files);
    assert!(!files.is_empty(), "the crates are beside the folder of this one");
    files
}

fn collect(path: &Path, files: &mut Vec<PathBuf>) {
    let is_skipped = |name| path.file_stem().is_some_and(|stem| stem == name);
    if ["testing", "tests", "benches"].into_iter().any(is_skipped) {
        return;
    }
    if let Ok(entries) = fs::read_dir(path) {
        entries.flatten().for_each(|entry| collect(&entry.path(), files));
    } else if path.extension().is_some_and(|it| it == "rs") && !path.ends_with("kogge/build.rs") {
        files.push(path.to_owned());
    }
}
