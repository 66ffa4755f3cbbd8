//! Prints the objects. Users compare this output between releases, so it must not change.

use kogge_git::RenderedObject;
use kogge_model::{ObjectKey, well_known::DEFINITION_GROUP, yaml};
use serde_json::{Value, json};

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub enum Format {
    Yaml,
    Json,
}

/// These kinds come first, so that `kubectl apply` accepts the output.
const FIRST: [(&str, &str); 2] =
    [(DEFINITION_GROUP, "CustomResourceDefinition"), ("", "Namespace")];

pub fn text(objects: Vec<RenderedObject>, format: Format) -> String {
    let mut objects: Vec<Value> = objects.into_iter().map(|it| it.value).collect();
    objects.sort_by_cached_key(|object| {
        let key = ObjectKey::of(object);
        let rank = FIRST.iter().position(|(group, kind)| key.group == *group && key.kind == *kind);
        (rank.unwrap_or(FIRST.len()), key.group, key.kind, key.namespace, key.name)
    });
    match format {
        Format::Yaml => objects.iter().map(yaml::to_string).collect::<Vec<_>>().join("---\n"),
        Format::Json => {
            format!("{:#}\n", json!({"apiVersion": "v1", "kind": "List", "items": objects}))
        }
    }
}
