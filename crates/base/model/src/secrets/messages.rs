//! Removes quoted values from error messages about Secrets.
//!
//! An API server or a webhook may quote the object that it rejects. The message appears in
//! conditions and Events on the hub, which more people may read than Secrets.

use serde_json::Value;

use super::{holds_secrets, is_secret};
use crate::{ObjectKey, names};

/// The end of a shortened message.
const LEFT_OUT: &str = " (the full message is left out: it may quote the Secret)";

/// Causes that the agent itself writes. They quote nothing.
const OWN_CAUSES: [&str; 3] = [
    "the API server cannot be reached: ",
    "the API server cannot be trusted: ",
    "this cluster serves no kind ",
];

/// The fields of a Secret, and of most other objects.
const FIELDS: [&str; 6] = ["spec", "data", "stringData", "type", "metadata", "immutable"];

/// The words with which Argo CD, Flux, Helm and kubectl name the kind, and those of a refused write.
const KIND_WORDS: [&str; 2] = ["Secret", "secrets"];
const REFUSAL_WORDS: [&str; 8] =
    ["invalid", "denied", "apply", "patch", "dry-run", "cannot be handled", "map[", "{"];

/// Shortens a message about a Secret to its reason and the names of fields. Other messages, and
/// those that are already short, stay as they are.
pub fn without_values(key: &ObjectKey, message: String) -> String {
    if is_secret(key) { shorten(key, message) } else { message }
}

/// Like [`without_values`], and also for an object into which a Kustomization has put a secret.
pub fn without_values_of(object: &Value, message: String) -> String {
    let key = ObjectKey::of(object);
    if holds_secrets(object) { shorten(&key, message) } else { message }
}

/// Like [`without_values`], for a tool's message that may be about any of its objects.
pub(super) fn without_quoted_secret(message: String) -> String {
    let mut words = message.split(|it: char| !it.is_ascii_alphanumeric() && it != '-');
    let lower = message.to_lowercase();
    let is_refusal = REFUSAL_WORDS.iter().any(|it| lower.contains(it));
    if !is_refusal || !words.any(|it| KIND_WORDS.contains(&it)) {
        return message;
    }
    let subject =
        secret_name(&message).map_or_else(|| "a Secret".to_owned(), |it| format!("Secret {it}"));
    // Without its own start, no part of the message passes for a text of kogge.
    let cause = format!("could not apply {subject}: ({message})");
    without_values(&ObjectKey::new("", "Secret", "", ""), cause)
}

/// Finds the name in `Secret "db"` or `Secret/shop/db`.
fn secret_name(message: &str) -> Option<&str> {
    let (_, rest) = message.split_once("Secret \"").or_else(|| message.split_once("Secret/"))?;
    let name = rest.split(['"', ' ', ':']).next()?;
    name.split('/').all(|it| names::dns_subdomain(it).is_ok()).then_some(name)
}

fn shorten(key: &ObjectKey, message: String) -> String {
    if is_own(key, &message) {
        return message;
    }
    let (start, cause) = split(&message);
    let fields: Vec<&str> = cause.split_whitespace().filter_map(field).collect();
    let mut short = format!("{start}{}", reason(cause));
    if !fields.is_empty() {
        short.push_str(": ");
        short.push_str(&fields.join(", "));
    }
    short + LEFT_OUT
}

fn is_own(key: &ObjectKey, message: &str) -> bool {
    let (_, cause) = split(message);
    // An API server checks the rights before it reads the object.
    let (subject, why) = cause.split_once(": ").unwrap_or_default();
    let lacks_right = subject.starts_with(&key.kind.to_lowercase())
        && subject.ends_with(" is forbidden")
        && why.starts_with("User \"");
    message.ends_with(LEFT_OUT)
        || lacks_right
        || message.starts_with(&format!("{key} exists already and belongs to "))
        || OWN_CAUSES.iter().any(|it| cause.starts_with(it))
}

/// Splits a message into `could not apply secrets/db: ` and its cause.
fn split(message: &str) -> (&str, &str) {
    let end = message.find(": ").filter(|_| message.starts_with("could not "));
    message.split_at(end.map_or(0, |it| it + 2))
}

fn reason(cause: &str) -> String {
    if let Some(rest) = cause.strip_prefix("admission webhook \"") {
        let is_name =
            |it: &&str| it.chars().all(|char| char.is_ascii_alphanumeric() || ".-".contains(char));
        let name = rest.split('"').next().filter(is_name).unwrap_or_default();
        return format!("admission webhook {name} denied it");
    }
    let known = [
        (" is invalid", "it is invalid"),
        (" is forbidden", "it is forbidden"),
        ("conflict", "another field manager owns fields of it"),
        ("not found", "something was not found"),
        ("immutable", "it is immutable"),
    ];
    let found = known.iter().find(|(words, _)| cause.contains(words));
    found.map_or("the API server refused it", |(_, summary)| *summary).to_owned()
}

/// Returns the path if the word is one, such as `data[tls.crt]:`.
fn field(word: &str) -> Option<&str> {
    let path = word.trim_start_matches(['[', '.']).trim_end_matches([':', ',']);
    let end = path.find(['.', '[']).unwrap_or(path.len());
    // A key of a Secret has no slash. With one, the text may be a line of a private key.
    let others = if ["data", "stringData"].contains(&&path[..end]) { "._-[]" } else { "._-[]/" };
    let is_path = |it: char| it.is_ascii_alphanumeric() || others.contains(it);
    (FIELDS.contains(&&path[..end]) && path.chars().all(is_path) && word != path).then_some(path)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn check(message: &str, want: &str) {
        let key = ObjectKey::new("", "Secret", "shop", "db");
        let short = without_values(&key, message.to_owned());
        let want = if want == message { want.to_owned() } else { format!("{want}{LEFT_OUT}") };
        assert_eq!(short, want);
        assert_eq!(without_values(&key, short.clone()), short, "twice");
    }

    #[test]
    fn a_refused_secret_is_reported_by_reason_and_field() {
        check(
            "could not apply secrets/db: Secret \"db\" is invalid: [data[tls.crt]: Invalid value: \
             \"hunter2\": must be PEM, type: Unsupported value: \"hunter3\"]",
            "could not apply secrets/db: it is invalid: data[tls.crt], type",
        );
        check(
            "could not apply secrets/db: admission webhook \"no.example.com\" denied the request: \
             hunter2 is too short",
            "could not apply secrets/db: admission webhook no.example.com denied it",
        );
        check(
            "could not apply secrets/db: Apply failed with 1 conflict: conflict with \"helm\": .data.password",
            "could not apply secrets/db: another field manager owns fields of it: data.password",
        );
        check(
            "Secret \"db\" is invalid: data[hunter2/b]: Invalid value: \"hunter2/b\": a valid config key",
            "it is invalid",
        );
        check("hunter2 is no password", "the API server refused it");
    }

    #[test]
    fn message_of_a_tool_is_shortened_if_a_secret_was_refused() {
        let short = |message: &str| without_quoted_secret(message.to_owned()).replace(LEFT_OUT, "");
        assert_eq!(
            short(r#"error when patching: Secret "db" is invalid: patch: "map[data:map[a:aHVu]]""#),
            "could not apply Secret db: it is invalid"
        );
        assert_eq!(
            short("Secret/shop/db dry-run failed: .data.pin: expected string, got 9731"),
            "could not apply Secret shop/db: the API server refused it: data.pin"
        );
        assert_eq!(
            short(r#"error when applying patch: {"data":{"a":"aHVu"}} to: Resource=secrets"#),
            "could not apply a Secret: the API server refused it"
        );
        for kept in [r#"Secret "git" not found"#, r#"Service "external-secrets" is invalid: port"#]
        {
            assert_eq!(short(kept), kept);
        }
    }

    #[test]
    fn message_about_another_owner_stays() {
        let message =
            "secret/db -n shop exists already and belongs to helm; to take it over ask helm";
        check(message, message);
    }

    #[test]
    fn other_kinds_keep_the_message() {
        let key = ObjectKey::new("", "ConfigMap", "shop", "db");
        let message = "ConfigMap \"db\" is invalid: data[a]: Invalid value: \"b\"";
        assert_eq!(without_values(&key, message.to_owned()), message);
    }
}
