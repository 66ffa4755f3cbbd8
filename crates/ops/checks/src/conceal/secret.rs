//! The facts about a Secret's values that rules need.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use kogge_model::json::text;
use serde_json::{Value, json};
use x509_parser::pem::Pem;

/// Endings of the keys that hold public data.
const PUBLIC: [&str; 4] = [".crt", ".pub", "known_hosts", "username"];

/// Annotations in which deployment tools and OpenShift keep a copy of the values.
const COPIES: [&str; 4] = [
    "kapp.k14s.io/original",
    "objectset.rio.cattle.io/applied",
    "banzaicloud.com/last-applied",
    "openshift.io/token-secret.value",
];

/// Adds the field `facts` to a Secret, and removes the copies of its values from its annotations.
///
/// `facts.plainKeys` lists the keys whose values are neither public, encrypted nor placeholders.
/// `facts.certificate` describes `tls.crt`: the first certificate's `notBefore` and `notAfter` in
/// Unix seconds, or `unreadable`.
pub fn describe_secret(secret: &mut Value) {
    let mut plain = Vec::new();
    let mut certificate = Value::Null;
    for field in ["data", "stringData"] {
        for (key, value) in secret[field].as_object().into_iter().flatten() {
            let content = content(value, field == "data");
            if !is_literal(&content) {
                continue;
            }
            if key == "tls.crt" {
                certificate = validity(&content).unwrap_or_else(|| json!({"unreadable": true}));
            }
            if !PUBLIC.iter().any(|it| key.ends_with(it)) || content.contains("PRIVATE KEY-----") {
                plain.push(key.clone());
            }
        }
    }
    secret["facts"] = json!({"plainKeys": plain, "certificate": certificate});
    if let Some(Value::Object(annotations)) = secret.pointer_mut("/metadata/annotations") {
        annotations.retain(|key, _| !COPIES.contains(&key.as_str()));
    }
}

/// A value that is not valid base64, such as one that SOPS encrypted, stays as it is.
fn content(value: &Value, is_base64: bool) -> String {
    if value.is_number() {
        return value.to_string();
    }
    let decoded = is_base64.then(|| STANDARD.decode(text(value).replace('\n', "")).ok()).flatten();
    decoded.map_or_else(|| text(value).to_owned(), |it| String::from_utf8_lossy(&it).into_owned())
}

/// SOPS encrypts a value, or a whole file that kustomize puts into a value. Flux replaces `${VAR}`.
fn is_literal(content: &str) -> bool {
    let content = content.trim();
    let is_variable = content.starts_with("${") && content.ends_with('}');
    !(content.is_empty() || is_variable || content.contains("ENC[AES256_GCM,"))
}

fn validity(pem: &str) -> Option<Value> {
    let mut blocks = Pem::iter_from_buffer(pem.as_bytes()).map_while(Result::ok);
    let block = blocks.find(|it| it.label == "CERTIFICATE")?;
    let certificate = block.parse_x509().ok()?;
    let validity = certificate.validity();
    Some(
        json!({"notBefore": validity.not_before.timestamp(), "notAfter": validity.not_after.timestamp()}),
    )
}
