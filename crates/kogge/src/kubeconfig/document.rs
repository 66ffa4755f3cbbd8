//! A kubeconfig as plain JSON, and the mark of the entries that kogge wrote.
//!
//! The mark is an extension, since kubectl keeps extensions when it rewrites a file.

use std::path::Path;

use anyhow::{Context as _, anyhow, ensure};
use kogge_client::kubeconfig::{CLUSTERS, CONTEXTS, Section, USERS};
use kogge_model::yaml::{self, Reading};
use serde_json::{Value, json};

const MARK: &str = "kogge.dev/fleet";

/// Reads a file that the caller will rewrite. An error never quotes it, since it has credentials.
pub fn read(path: &Path) -> anyhow::Result<Value> {
    read_as(path, Reading::Kubectl)
}

/// Like [`read`], but ignores further YAML documents and repeated keys, as kubectl does.
pub fn read_first(path: &Path) -> anyhow::Result<Value> {
    read_as(path, Reading::Kubeconfig)
}

fn read_as(path: &Path, reading: Reading) -> anyhow::Result<Value> {
    let config = crate::text::read_file(path).and_then(|it| parse(&it, reading));
    config.with_context(|| format!("could not read kubeconfig {}", path.display()))
}

fn parse(text: &str, reading: Reading) -> anyhow::Result<Value> {
    let documents = yaml::documents(text, reading).map_err(|it| {
        let fault = if it.reason.contains("duplicate") { "repeats a key" } else { "is not valid" };
        anyhow!("line {} {fault}", it.line)
    })?;
    let is_whole = documents.len() <= 1 || reading == Reading::Kubeconfig;
    ensure!(is_whole, "it has more than one YAML document");
    let config = documents.into_iter().next().map_or_else(|| json!({}), |it| it.value);
    let is_config = config.is_object() && config.get("kind").is_none_or(|it| it == "Config");
    ensure!(is_config, "it is not a kubeconfig");
    for Section { list, .. } in [CLUSTERS, CONTEXTS, USERS] {
        ensure!(config[list].is_array() || config[list].is_null(), "{list} is not a list");
    }
    Ok(config)
}

/// Returns the mark in the fields of an entry.
pub fn mark(fields: &Value) -> Option<&Value> {
    extension(fields, MARK)
}

pub fn extension<'a>(fields: &'a Value, name: &str) -> Option<&'a Value> {
    fields["extensions"].as_array()?.iter().find(|it| it["name"] == name)?.get("extension")
}

pub fn with_mark(fields: &Value, mark: &Value) -> Value {
    let mut fields = without_mark(fields);
    let mut extensions = fields["extensions"].as_array().cloned().unwrap_or_default();
    extensions.push(json!({"name": MARK, "extension": mark}));
    fields["extensions"] = extensions.into();
    fields
}

pub fn without_mark(fields: &Value) -> Value {
    let mut fields = fields.as_object().cloned().unwrap_or_default();
    if let Some(Value::Array(extensions)) = fields.get_mut("extensions") {
        extensions.retain(|it| it["name"] != MARK);
        if extensions.is_empty() {
            fields.remove("extensions");
        }
    }
    fields.into()
}

/// Returns the hub's address and the cluster's name, if an entry of `clusters` leads through a hub.
pub fn proxied(cluster: &Value) -> Option<(&str, &str)> {
    let server = cluster["server"].as_str()?;
    // The hub's own address may contain `/clusters/` too.
    (mark(cluster)?["hub"] != server).then(|| server.rsplit_once("/clusters/"))?
}
