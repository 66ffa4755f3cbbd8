//! `cargo xtask upstream`: updates the list of all fields of Karmada's and Flux's kinds.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::PathBuf;
use std::process::ExitCode;

use anyhow::{Context as _, ensure};
use kogge_model::yaml::{Reading, documents};
use serde_json::Value;

use crate::run;

const FIELDS: &str = "crates/base/api/src/upstream/fields.txt";

const HEAD: &str = "\
# Fields of upstream kinds, from their CustomResourceDefinitions. `cargo xtask upstream` writes this
# file and keeps the marks: + kogge acts on the field, - it does not, nor on anything below it.
";

/// Write the list of fields of Karmada's and Flux's kinds
///
/// Reads the CustomResourceDefinitions in the `crds` folders of a checkout of Karmada or Flux. New
/// fields are marked as unsupported.
#[derive(clap::Args)]
pub struct Args {
    /// YAML files with CustomResourceDefinitions. Other kinds stay in the list
    #[arg(required = true, value_name = "FILE")]
    files: Vec<PathBuf>,
}

/// Marks (`+` or `-`) by kind and field path.
type Kinds = BTreeMap<String, BTreeMap<String, char>>;

pub fn run(args: &Args) -> anyhow::Result<ExitCode> {
    let path = run::root().join(FIELDS);
    let mut kinds = read(&fs::read_to_string(&path).unwrap_or_default());
    for file in &args.files {
        let text = fs::read_to_string(file)
            .with_context(|| format!("could not read {}", file.display()))?;
        for document in documents(&text, Reading::Kubectl)? {
            let (kind, fields) = definition(&document.value)
                .with_context(|| format!("{} is no definition", file.display()))?;
            let marked = mark(&fields, kinds.get(&kind));
            kinds.insert(kind, marked);
        }
    }
    ensure!(!kinds.is_empty(), "the files hold no CustomResourceDefinition");
    fs::write(&path, write(&kinds)).with_context(|| format!("could not write {FIELDS}"))?;
    Ok(ExitCode::SUCCESS)
}

fn read(text: &str) -> Kinds {
    let mut kinds = Kinds::new();
    let mut kind = String::new();
    for line in text.lines().filter(|it| !it.starts_with('#')) {
        match line.split_once(' ') {
            Some((mark @ ("+" | "-"), path)) => {
                let mark = if mark == "+" { '+' } else { '-' };
                kinds.entry(kind.clone()).or_default().insert(path.to_owned(), mark);
            }
            _ => line.clone_into(&mut kind),
        }
    }
    kinds
}

fn write(kinds: &Kinds) -> String {
    let mut text = HEAD.to_owned();
    for (kind, fields) in kinds {
        text += &format!("{kind}\n");
        for (path, mark) in fields {
            text += &format!("{mark} {path}\n");
        }
    }
    text
}

/// Returns a definition's kind, and the paths below `spec` in its storage version.
fn definition(value: &Value) -> Option<(String, BTreeSet<String>)> {
    let kind = value.pointer("/spec/names/kind")?.as_str()?;
    let versions = value.pointer("/spec/versions")?.as_array()?;
    let stored = versions.iter().find(|it| it["storage"] == true)?;
    let spec = stored.pointer("/schema/openAPIV3Schema/properties/spec")?;
    let mut fields = BTreeSet::new();
    collect(spec, "spec", &mut fields);
    Some((kind.to_owned(), fields))
}

fn collect(schema: &Value, at: &str, fields: &mut BTreeSet<String>) {
    fields.insert(at.to_owned());
    for (name, field) in schema["properties"].as_object().into_iter().flatten() {
        collect(field, &format!("{at}.{name}"), fields);
    }
    if schema["items"]["properties"].is_object() {
        collect(&schema["items"], &format!("{at}[]"), fields);
    }
}

/// Marks the fields, and keeps earlier marks. Containers are listed only if they are unsupported.
fn mark(
    fields: &BTreeSet<String>,
    before: Option<&BTreeMap<String, char>>,
) -> BTreeMap<String, char> {
    let known = |path: &str| before.and_then(|it| it.get(path)).copied();
    let is_below = |path: &str, above: &str| {
        path.strip_prefix(above).is_some_and(|it| it.starts_with(['.', '[']))
    };
    let is_container = |path: &String| fields.iter().any(|it| is_below(it, path));
    let refused: Vec<&String> =
        fields.iter().filter(|it| is_container(it) && known(it) == Some('-')).collect();
    let listed = fields.iter().filter(|path| {
        let covered = refused.iter().any(|it| is_below(path, it));
        !covered && (refused.contains(path) || !is_container(path))
    });
    listed.map(|path| (path.clone(), known(path).unwrap_or('-'))).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn new_upstream_fields_count_as_unsupported() {
        let crd = json!({"spec": {"names": {"kind": "Thing"}, "versions": [{"storage": true, "schema": {
            "openAPIV3Schema": {"properties": {"spec": {"properties": {
                "old": {}, "new": {}, "far": {"properties": {"x": {}}},
                "list": {"items": {"properties": {"a": {}}}}}}}}}}]}});
        let (kind, fields) = definition(&crd).unwrap();
        let before = read("Thing\n+ spec.old\n- spec.far\n+ spec.list[].a\n+ spec.gone\n");
        let kinds = Kinds::from([(kind.clone(), mark(&fields, before.get(&kind)))]);
        let want = "Thing\n- spec.far\n+ spec.list[].a\n- spec.new\n+ spec.old\n";
        assert_eq!(write(&kinds).strip_prefix(HEAD), Some(want));
    }
}
