//! Builds the Kustomization to render, from a file and from flags.

use std::path::Path;

use anyhow::{Context as _, bail};
use kogge_api::{
    flux::{Kustomization, STRICT_SUBSTITUTE},
    kind::KUSTOMIZATION,
};
use kogge_model::{
    object,
    yaml::{self, Reading},
};
use serde::Deserialize as _;
use serde_json::{Map, Value, json};

type Pair = (String, String);

#[derive(Debug, clap::Args)]
#[command(next_help_heading = "Fields of the Kustomization")]
pub struct Fields {
    /// Namespace for all objects
    #[arg(long, value_name = "NAME")]
    target_namespace: Option<String>,
    /// Prefix for all names
    #[arg(long, value_name = "TEXT", allow_hyphen_values = true)]
    name_prefix: Option<String>,
    /// Suffix for all names
    #[arg(long, value_name = "TEXT", allow_hyphen_values = true)]
    name_suffix: Option<String>,
    /// Change an image: NAME:TAG, NAME@DIGEST, NAME=NEW-NAME[:TAG][@DIGEST], or the field as JSON
    #[arg(long, alias = "image", value_name = "IMAGE")]
    images: Vec<String>,
    /// File with a strategic merge patch or with items of spec.patches, or the field as JSON
    #[arg(long, alias = "patch", value_name = "FILE")]
    patches: Vec<String>,
    /// Kustomize component, relative to the directory
    #[arg(long, alias = "component", value_name = "PATH", value_delimiter = ',')]
    components: Vec<String>,
    /// Skip components that do not exist
    #[arg(long)]
    ignore_missing_components: bool,
    /// Label for all objects (commonMetadata.labels)
    #[arg(long, alias = "label", value_name = "KEY=VALUE", value_delimiter = ',', value_parser = pair)]
    labels: Vec<Pair>,
    /// Annotation for all objects (commonMetadata.annotations)
    #[arg(long, alias = "annotation", value_name = "KEY=VALUE", value_parser = pair)]
    annotations: Vec<Pair>,
    /// Annotations that kustomize adds
    #[arg(long, value_name = "KIND", value_delimiter = ',')]
    #[arg(value_parser = ["originAnnotations", "transformerAnnotations"])]
    build_metadata: Vec<String>,
    /// Pattern of files to leave out, as in .gitignore (spec.ignore of the GitRepository)
    #[arg(long, value_name = "PATTERN")]
    ignore: Vec<String>,
    /// Variable (postBuild.substitute)
    #[arg(long, value_name = "NAME=VALUE", value_parser = pair)]
    substitute: Vec<Pair>,
    /// Always also substitutes if no variable is defined [default: WithVariables]
    #[arg(long, value_name = "WHEN", value_parser = ["WithVariables", "Always"])]
    substitute_strategy: Option<String>,
    /// Fail on a variable without a value or a default. With false it is empty [default: true]
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true)]
    #[arg(default_missing_value = "true")]
    strict_substitute: Option<bool>,
}

impl Fields {
    pub fn ignore(&self) -> Option<String> {
        (!self.ignore.is_empty()).then(|| self.ignore.join("\n"))
    }

    pub fn apply(&self, to: &mut Kustomization) -> anyhow::Result<()> {
        let map = |pairs: &[Pair]| pairs.iter().cloned().collect::<Value>();
        let images = self.images.iter().map(|it| images(it)).collect::<anyhow::Result<Vec<_>>>()?;
        let patches = self.patches.iter().map(|it| patches(it));
        let given = json!({
            "targetNamespace": self.target_namespace,
            "namePrefix": self.name_prefix,
            "nameSuffix": self.name_suffix,
            "images": images.concat(),
            "patches": patches.collect::<anyhow::Result<Vec<_>>>()?.concat(),
            "components": self.components,
            "ignoreMissingComponents": self.ignore_missing_components.then_some(true),
            "commonMetadata": {"labels": map(&self.labels), "annotations": map(&self.annotations)},
            "buildMetadata": self.build_metadata,
            "postBuild": {
                "substitute": map(&self.substitute),
                "substituteStrategy": self.substitute_strategy,
            },
        });
        if let Some(is_strict) = self.strict_substitute {
            to.metadata.annotations.insert(STRICT_SUBSTITUTE.to_owned(), is_strict.to_string());
        }
        extend_spec(to, given)
    }
}

/// Adds fields to the spec. Lists and maps grow, and null changes nothing.
pub fn extend_spec(kustomization: &mut Kustomization, fields: Value) -> anyhow::Result<()> {
    let mut spec = json!(kustomization.spec);
    extend(&mut spec, fields);
    kustomization.spec = serde_json::from_value(spec)?;
    Ok(())
}

fn extend(target: &mut Value, added: Value) {
    if target.is_null() && added.is_object() {
        *target = Map::new().into();
    }
    match (target, added) {
        (Value::Object(fields), Value::Object(added)) => {
            for (key, value) in added.into_iter().filter(|(_, it)| !it.is_null()) {
                extend(fields.entry(key).or_insert(Value::Null), value);
            }
        }
        (Value::Array(items), Value::Array(added)) => items.extend(added),
        (target @ Value::Null, added) => *target = added,
        // A field of the wrong type stays, so that the renderer reports it.
        (_, Value::Object(_) | Value::Array(_)) => {}
        (target, added) => *target = added,
    }
}

/// Reads a Kustomization, and `spec.ignore` of its source if that is in the same file.
pub fn read(file: &Path, name: Option<&str>) -> anyhow::Result<(Kustomization, Option<String>)> {
    let all = documents(file)?;
    let file = file.display();
    let is_wanted = |object: &&Value| {
        object::group(object) == KUSTOMIZATION.group
            && name.is_none_or(|name| object["metadata"]["name"] == name)
    };
    let found = match all.iter().filter(is_wanted).collect::<Vec<_>>()[..] {
        [one] => one,
        [] => bail!("{file} has no Flux Kustomization {}", name.unwrap_or("at all")),
        _ => bail!("{file} has several Kustomizations; select one with --name"),
    };
    let mut it = Kustomization::deserialize(found)
        .with_context(|| format!("the Kustomization in {file} is not valid"))?;
    if it.metadata.namespace.is_empty() {
        "default".clone_into(&mut it.metadata.namespace);
    }
    let source = &it.spec.source_ref;
    let is_source =
        |it: &&Value| it["kind"] == source.kind && it["metadata"]["name"] == source.name;
    let ignore = all.iter().find(is_source).and_then(|it| it["spec"]["ignore"].as_str());
    Ok((it, ignore.map(str::to_owned)))
}

fn documents(file: &Path) -> anyhow::Result<Vec<Value>> {
    let read = || parse(&kogge_files::read_text(file)?);
    read().with_context(|| format!("could not read {}", file.display()))
}

/// Reads YAML as the hub reads a file in Git.
pub fn parse(text: &str) -> anyhow::Result<Vec<Value>> {
    Ok(yaml::documents(text, Reading::Kustomize)?.into_iter().map(|it| it.value).collect())
}

fn pair(text: &str) -> Result<Pair, &'static str> {
    let (key, value) = text.split_once('=').ok_or("it needs the form KEY=VALUE")?;
    Ok((key.to_owned(), value.to_owned()))
}

/// Whether the value of a flag is the field itself, and not a name.
fn is_inline(flag: &str) -> bool {
    flag.trim_start().starts_with(['[', '{']) || flag.contains('\n')
}

/// The items of all documents. A document that is not a list is one item.
fn items(documents: Vec<Value>) -> Vec<Value> {
    let items = |it| if let Value::Array(items) = it { items } else { vec![it] };
    documents.into_iter().flat_map(items).collect()
}

/// Reads the syntax of `kustomize edit set image`.
fn images(flag: &str) -> anyhow::Result<Vec<Value>> {
    if is_inline(flag) {
        return Ok(items(parse(flag).context("--images is not valid")?));
    }
    let (name, new) = flag.split_once('=').map_or((None, flag), |(name, new)| (Some(name), new));
    let (new, digest) = new.split_once('@').unwrap_or((new, ""));
    // A colon before a slash starts the port of a registry.
    let (new, tag) = new.rsplit_once(':').filter(|(_, it)| !it.contains('/')).unwrap_or((new, ""));
    let (name, new) = name.map_or((new, ""), |name| (name, new));
    if name.is_empty() || [new, tag, digest].concat().is_empty() {
        bail!("--images {flag} changes nothing; use NAME:TAG, NAME@DIGEST or NAME=NEW-NAME");
    }
    let fields = [("name", name), ("newName", new), ("newTag", tag), ("digest", digest)];
    Ok(vec![fields.into_iter().filter(|(_, it)| !it.is_empty()).collect()])
}

fn patches(flag: &str) -> anyhow::Result<Vec<Value>> {
    let documents = if is_inline(flag) {
        parse(flag).context("--patches is not valid")?
    } else {
        documents(Path::new(flag))?
    };
    let patch = |item: Value| match (&item["patch"], &item["kind"]) {
        (Value::String(_), _) => Ok(item),
        (_, Value::String(_)) => Ok(json!({"patch": yaml::to_string(&item)})),
        _ => bail!("--patches needs objects with a kind, or items with a patch and a target"),
    };
    items(documents).into_iter().map(patch).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn images_have_the_syntax_of_kustomize() {
        for (flag, expected) in [
            ("web:1.10", json!({"name": "web", "newTag": "1.10"})),
            ("r:5000/web@sha256:a", json!({"name": "r:5000/web", "digest": "sha256:a"})),
            ("web=r:5000/web", json!({"name": "web", "newName": "r:5000/web"})),
            ("a=b:1@d", json!({"name": "a", "newName": "b", "newTag": "1", "digest": "d"})),
            (r#"[{"name": "a", "newTag": "1"}]"#, json!({"name": "a", "newTag": "1"})),
        ] {
            assert_eq!(images(flag).unwrap(), [expected], "{flag}");
        }
        assert!(images("web").is_err());
    }
}
