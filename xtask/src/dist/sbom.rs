//! The crates in the binary: as a CycloneDX bill of materials, and with the texts of their licences.
//!
//! `cargo tree` selects them, since `cargo metadata` includes the dependencies of tests.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    path::{Path, PathBuf},
};

use anyhow::Context as _;
use serde_json::{Value, json};

use super::{VERSION, platform::Platform};
use crate::run;

/// A crate as `NAME@VERSION`.
type Id = String;

pub struct Crates {
    /// The direct dependencies of each crate.
    graph: BTreeMap<Id, BTreeSet<Id>>,
    /// The entries of `cargo metadata`.
    packages: BTreeMap<Id, Value>,
}

impl Crates {
    pub fn of(platform: Platform) -> anyhow::Result<Self> {
        let target = platform.target();
        let mut tree = run::cargo(&["tree", "--locked", "--package", "kogge", "--target", &target]);
        tree.args(["--edges", "normal,no-proc-macro", "--prefix", "depth", "--color", "never"]);
        let graph = graph(&run::output(&mut tree)?)?;
        let mut metadata = run::cargo(&["metadata", "--locked", "--format-version", "1"]);
        let metadata = run::output(metadata.args(["--filter-platform", &target]))?;
        let metadata: Value = serde_json::from_str(&metadata)?;
        let packages = metadata["packages"].as_array().into_iter().flatten();
        let packages = packages
            .map(|it| (format!("{}@{}", text(it, "name"), text(it, "version")), it.clone()))
            .filter(|(id, _)| graph.contains_key(id))
            .collect();
        Ok(Self { graph, packages })
    }

    pub fn bill_of_materials(&self) -> Value {
        let root = format!("kogge@{VERSION}");
        let libraries = self.packages.iter().filter(|(id, _)| **id != root);
        let libraries: Vec<_> = libraries.map(|(id, it)| component(id, it, "library")).collect();
        let application = self.packages.get(&root).map(|it| component(&root, it, "application"));
        let edges = self.graph.iter().map(|(id, uses)| json!({"ref": id, "dependsOn": uses}));
        json!({
            "bomFormat": "CycloneDX", "specVersion": "1.5", "version": 1,
            "metadata": {"component": application},
            "components": libraries,
            "dependencies": edges.collect::<Vec<_>>(),
        })
    }

    /// The licences of the crates of others. An equal text stands once.
    pub fn licences(&self) -> anyhow::Result<String> {
        let mut users: BTreeMap<String, Vec<&str>> = BTreeMap::new();
        for (id, package) in self.packages.iter().filter(|(_, it)| is_published(it)) {
            let folder = Path::new(text(package, "manifest_path")).with_file_name("");
            let files = licence_files(&folder)?;
            if files.is_empty() {
                users.entry(format!("{}\n", licence(package))).or_default().push(id);
            }
            for file in files {
                let text = String::from_utf8_lossy(&fs::read(file)?).into_owned();
                users.entry(text).or_default().push(id);
            }
        }
        let parts = users.iter().map(|(text, ids)| format!("==== {}\n\n{text}", ids.join(", ")));
        Ok(parts.collect::<Vec<_>>().join("\n"))
    }
}

/// Reads the output of `cargo tree --prefix depth`.
fn graph(tree: &str) -> anyhow::Result<BTreeMap<Id, BTreeSet<Id>>> {
    let mut graph: BTreeMap<Id, BTreeSet<Id>> = BTreeMap::new();
    let mut parents: Vec<Id> = Vec::new();
    for line in tree.lines() {
        let (depth, id) = entry(line).with_context(|| format!("cargo tree printed {line:?}"))?;
        parents.truncate(depth);
        if let Some(parent) = parents.last() {
            graph.entry(parent.clone()).or_default().insert(id.clone());
        }
        graph.entry(id.clone()).or_default();
        parents.push(id);
    }
    Ok(graph)
}

fn entry(line: &str) -> Option<(usize, Id)> {
    let (depth, rest) = line.split_at(line.find(|it: char| !it.is_ascii_digit())?);
    let mut words = rest.split(' ');
    let name = words.next()?;
    let version = words.next()?.strip_prefix('v')?;
    Some((depth.parse().ok()?, format!("{name}@{version}")))
}

fn component(id: &str, package: &Value, kind: &str) -> Value {
    let mut component = json!({
        "type": kind, "bom-ref": id, "name": package["name"], "version": package["version"],
        "licenses": [{"expression": licence(package)}],
    });
    // A scanner would take a crate of this repository for a published one of the same name.
    if is_published(package) {
        component["purl"] = format!("pkg:cargo/{}", id.replace('+', "%2B")).into();
    }
    component
}

/// Old crates write `MIT/Apache-2.0`, which is no SPDX expression.
fn licence(package: &Value) -> String {
    text(package, "license").split('/').map(str::trim).collect::<Vec<_>>().join(" OR ")
}

fn licence_files(folder: &Path) -> anyhow::Result<BTreeSet<PathBuf>> {
    let mut files = BTreeSet::new();
    for entry in fs::read_dir(folder)? {
        let entry = entry?;
        let name = entry.file_name().to_string_lossy().to_uppercase();
        let is_licence = ["LICEN", "COPYING", "NOTICE"].iter().any(|it| name.starts_with(it));
        if is_licence && entry.path().is_file() {
            files.insert(entry.path());
        }
    }
    Ok(files)
}

fn is_published(package: &Value) -> bool {
    !package["source"].is_null()
}

fn text<'a>(package: &'a Value, field: &str) -> &'a str {
    package[field].as_str().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_repeated_crate_keeps_its_dependencies() {
        let tree =
            "0kogge v0.1.0 (/src)\n1bytes v1.0.0\n2serde v1.2.0\n1h2 v0.4.0\n2bytes v1.0.0 (*)";
        let expected = json!({
            "kogge@0.1.0": ["bytes@1.0.0", "h2@0.4.0"], "bytes@1.0.0": ["serde@1.2.0"],
            "h2@0.4.0": ["bytes@1.0.0"], "serde@1.2.0": [],
        });
        assert_eq!(json!(graph(tree).expect("a tree")), expected);
    }

    #[test]
    fn only_published_crates_get_a_package_url() {
        let own = json!({"name": "kogge-hub", "version": "0.1.0", "license": "Apache-2.0"});
        assert_eq!(component("kogge-hub@0.1.0", &own, "library")["purl"], Value::Null);
        let other = json!({"license": "MIT / Apache-2.0", "source": "registry"});
        let other = component("toml@1.0.0+spec", &other, "library");
        assert_eq!(other["purl"], "pkg:cargo/toml@1.0.0%2Bspec");
        assert_eq!(other["licenses"][0]["expression"], "MIT OR Apache-2.0");
    }
}
