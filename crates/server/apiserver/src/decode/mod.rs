//! Decodes request bodies from JSON, YAML and Kubernetes' protobuf.
//!
//! The result is the object as the client wrote it. `schema` prunes it, sets defaults and
//! validates. Patches are decoded here too; `patch` applies them.

mod json;
mod proto;
mod tree;
mod yaml;

use serde_json::Value;

use crate::status::Failure;

/// The media types of objects. `verbs::patch` has those of patches.
pub const SUPPORTED: &str =
    "application/json, application/yaml, application/vnd.kubernetes.protobuf";

/// The maximum values of an object. A parsed value needs up to 700 bytes, however short its text
/// is. The YAML reader has the same limit.
pub const MAX_VALUES: usize = 250_000;

/// Counts the items of all lists and maps in JSON, without parsing it. An empty one counts as one.
pub fn count_values(json: &[u8]) -> usize {
    let mut count = 0;
    let mut is_text = false;
    let mut is_escaped = false;
    for byte in json {
        match byte {
            _ if is_escaped => is_escaped = false,
            b'\\' => is_escaped = true,
            b'"' => is_text = !is_text,
            b',' | b'[' | b'{' if !is_text => count += 1,
            _ => {}
        }
    }
    count
}

/// Fails with 413 if JSON has more than `limit` values. `subject` starts the message.
pub fn check_values(subject: &str, json: &[u8], limit: usize) -> Result<(), Failure> {
    if json.len() <= limit || count_values(json) <= limit {
        return Ok(());
    }
    let message = format!("{subject} has more than {limit} values in its lists and maps");
    Err(Failure::new(413, "RequestEntityTooLarge", message))
}

/// The format of a body.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Media {
    Json,
    Yaml,
    Protobuf,
}

/// A decoded body.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Decoded {
    pub value: Value,
    /// `duplicate field "spec.replicas"` for each repeated field. The last value is used.
    pub duplicates: Vec<String>,
}

impl Media {
    /// The format of a media type. JSON if it is missing. Unsupported types such as CBOR fail with
    /// 415, so that clients use another one.
    pub fn of(content_type: &str) -> Result<Self, Failure> {
        let media = content_type.split(';').next().unwrap_or_default().trim();
        match media.to_ascii_lowercase().as_str() {
            ""
            | "application/json"
            | "*/*"
            | "application/merge-patch+json"
            | "application/json-patch+json"
            | "application/strategic-merge-patch+json" => Ok(Self::Json),
            "application/yaml" | "application/apply-patch+yaml" => Ok(Self::Yaml),
            "application/vnd.kubernetes.protobuf" => Ok(Self::Protobuf),
            _ => Err(Failure::unsupported_media(media, SUPPORTED)),
        }
    }
}

/// Decodes a body. Fails with 415 for an unsupported type, and 400 for an invalid body.
pub fn body(content_type: &str, bytes: &[u8]) -> Result<Decoded, Failure> {
    match Media::of(content_type)? {
        Media::Json => json::read(bytes),
        Media::Yaml => yaml::read(bytes),
        Media::Protobuf => proto::read(bytes),
    }
}

#[cfg(test)]
mod tests;
