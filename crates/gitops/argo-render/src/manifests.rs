//! Reads objects from YAML and JSON by Argo CD's rules, which are looser than those of kustomize.

use kogge_git::{BuildError, RenderedObject};
use kogge_model::{
    object,
    yaml::{self, Document, Reading},
};
use serde_json::{Value, json};

use crate::error::Error;

pub(crate) fn invalid(file: &str, line: usize, reason: impl Into<String>) -> Error {
    Error::Build(BuildError::Invalid { file: file.to_owned(), line, reason: reason.into() })
}

pub(crate) fn text(file: &str, content: &[u8]) -> Result<String, Error> {
    let text = yaml::decode_text(content).map_err(|it| invalid(file, it.line, it.reason))?;
    Ok(text.into_owned())
}

pub(crate) fn documents(file: &str, text: &str, reading: Reading) -> Result<Vec<Document>, Error> {
    let all = yaml::documents(text, reading).map_err(|it| invalid(file, it.line, it.reason))?;
    Ok(all.into_iter().filter(|it| !it.value.is_null()).collect())
}

/// Reads a file with settings or values, which may be empty.
pub(crate) fn mapping(file: &str, content: &[u8]) -> Result<Value, Error> {
    match documents(file, &text(file, content)?, Reading::Helm)?.into_iter().next() {
        None => Ok(json!({})),
        Some(Document { value, .. }) if value.is_object() => Ok(value),
        Some(Document { line, .. }) => Err(invalid(file, line, "it is not a mapping")),
    }
}

/// The objects of documents, with the items of lists in place of the lists.
pub(crate) fn objects(file: &str, documents: Vec<Document>) -> Result<Vec<RenderedObject>, Error> {
    let mut found = Vec::new();
    for Document { line, value } in documents {
        for value in items(value) {
            if let Some(field) = missing_field(&value) {
                return Err(invalid(file, line, format!("{field} is missing, or is not text")));
            }
            found.push(RenderedObject { value, file: file.to_owned(), line });
        }
    }
    Ok(found)
}

fn items(mut document: Value) -> Vec<Value> {
    let item_kind = object::text(&document, "/kind").strip_suffix("List").map(str::to_owned);
    let items = match document.get_mut("items") {
        Some(Value::Array(items)) => std::mem::take(items),
        Some(Value::Null) if item_kind.is_some() => Vec::new(),
        _ => return vec![document],
    };
    let with_kind = |mut item: Value| {
        if item.is_object() && item["kind"].is_null() && item["apiVersion"].is_null() {
            item["kind"] = json!(item_kind);
            item["apiVersion"] = document["apiVersion"].clone();
        }
        item
    };
    items.into_iter().map(with_kind).collect()
}

fn missing_field(value: &Value) -> Option<&'static str> {
    let has = |path| !object::text(value, path).is_empty();
    let fields = [
        ("kind", has("/kind")),
        ("apiVersion", has("/apiVersion")),
        ("metadata.name", has("/metadata/name") || has("/metadata/generateName")),
    ];
    fields.into_iter().find(|(_, is_there)| !is_there).map(|(field, _)| field)
}
