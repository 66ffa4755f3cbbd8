//! A kubeconfig as plain JSON, and the mark of the entries that kogge wrote.
//!
//! The mark is an extension, since kubectl keeps extensions when it rewrites a file.

use std::path::Path;

use kogge_model::yaml::{self, Reading};
use serde_json::{Value, json};

use crate::{
    command_error::{CommandError, Context as _, Result, require},
    kubeconfig::{CLUSTERS, CONTEXTS, Section, USERS},
};

const MARK: &str = "kogge.dev/fleet";

/// The extension of a context that has the path of its cluster's direct kubeconfig.
pub const DIRECT: &str = "kogge.dev/direct";

/// Reads a file that the caller will rewrite. An error never quotes it, since it has credentials.
pub fn read(path: &Path) -> Result<Value> {
    read_as(path, Reading::Kubectl)
}

/// Like [`read`], but ignores further YAML documents and repeated keys, as kubectl does.
pub fn read_first(path: &Path) -> Result<Value> {
    read_as(path, Reading::Kubeconfig)
}

fn read_as(path: &Path, reading: Reading) -> Result<Value> {
    let failed = || format!("could not read kubeconfig {}", path.display());
    let bytes = std::fs::read(path).with_context(failed)?;
    parse(&yaml::decode_text(&bytes).with_context(failed)?, reading).with_context(failed)
}

fn parse(text: &str, reading: Reading) -> Result<Value> {
    let documents = yaml::documents(text, reading).map_err(|error| {
        let fault =
            if error.reason.contains("duplicate") { "repeats a key" } else { "is not valid" };
        CommandError::refused(format!("line {} {fault}", error.line))
    })?;
    let is_whole = documents.len() <= 1 || reading == Reading::Kubeconfig;
    require(is_whole, "it has more than one YAML document")?;
    let config = documents.into_iter().next().map_or_else(|| json!({}), |it| it.value);
    let is_config = config.is_object() && config.get("kind").is_none_or(|it| it == "Config");
    require(is_config, "it is not a kubeconfig")?;
    for Section { list, .. } in [CLUSTERS, CONTEXTS, USERS] {
        require(
            config[list].is_array() || config[list].is_null(),
            format!("{list} is not a list"),
        )?;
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
