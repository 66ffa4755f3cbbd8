//! Other people's files: kogge must take them as Kubernetes, Helm and Flux do. `cargo xtask judge inputs` runs all three
//! comparisons, and downloads the Go modules for `definitions` and `flux`.

mod chart_text;
mod definitions;
mod flux;

use std::{
    env, fs,
    path::{Path, PathBuf},
};

use kogge_model::yaml::{self, Reading};
use kogge_testkit::skip;
use serde_json::Value;

/// The files and folders in a variable of the judge.
#[track_caller]
fn paths_or_skip(variable: &str) -> Option<Vec<PathBuf>> {
    let paths = env::var_os(variable).map(|it| env::split_paths(&it).collect());
    skip::unless_given(paths, &format!("{variable} is not set; run cargo xtask judge inputs"))
}

/// The CustomResourceDefinitions in a file, or in the files of a folder.
fn definitions_in(path: &Path) -> Vec<Value> {
    if path.is_dir() {
        let mut files: Vec<_> = fs::read_dir(path).unwrap().map(|it| it.unwrap().path()).collect();
        files.retain(|it| it.extension().is_some_and(|it| it == "yaml" || it == "yml"));
        files.sort();
        return files.iter().flat_map(|it| definitions_in(it)).collect();
    }
    let documents = yaml::documents(&fs::read_to_string(path).unwrap(), Reading::Kubectl);
    let documents = documents.unwrap_or_else(|error| panic!("{}: {error}", path.display()));
    documents
        .into_iter()
        .map(|it| it.value)
        .filter(|it| it["kind"] == "CustomResourceDefinition")
        .collect()
}
