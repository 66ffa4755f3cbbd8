//! The forms of texts. Each rule returns the reason why a text is invalid.

use std::net::IpAddr;

use super::formats;
use crate::names::NameRule;
pub(super) use crate::names::{label_key, label_value};

pub type Rule = fn(&str) -> Option<&'static str>;

pub fn label(text: &str) -> Option<&'static str> {
    NameRule::Label.check(text)
}

/// A label of DNS-1035.
pub fn letter_label(text: &str) -> Option<&'static str> {
    let why = "must be a DNS-1035 label: lower-case letters, digits and '-', with a letter first";
    (label(text).is_some() || !text.starts_with(char::is_alphabetic)).then_some(why)
}

pub fn subdomain(text: &str) -> Option<&'static str> {
    NameRule::Subdomain.check(text)
}

pub fn segment(text: &str) -> Option<&'static str> {
    NameRule::PathSegment.check(text)
}

pub fn address(text: &str) -> Option<&'static str> {
    let why = "must be a valid IP address, (e.g. 10.9.8.7 or 2001:db8::ffff)";
    text.parse::<IpAddr>().is_err().then_some(why)
}

pub fn cidr(text: &str) -> Option<&'static str> {
    let why = "must be a valid CIDR value, (e.g. 10.9.8.0/24 or 2001:db8::/64)";
    (!formats::fits("cidr", text)).then_some(why)
}

/// The name of a controller, such as `acme.io/foo`.
pub fn domain_path(text: &str) -> Option<&'static str> {
    let is_allowed = |it: u8| it.is_ascii_alphanumeric() || b"/-._~%!$&'()*+,;=:".contains(&it);
    match text.split_once('/') {
        Some((domain, path)) if !path.is_empty() && path.bytes().all(is_allowed) => {
            subdomain(domain)
        }
        _ => Some("must be a domain-prefixed path (such as \"acme.io/foo\")"),
    }
}

/// The name of a signer of certificates. Its domain has a dot.
pub fn signer(text: &str) -> Option<&'static str> {
    match text.split_once('/') {
        Some((domain, name)) if domain.contains('.') => subdomain(domain).or(subdomain(name)),
        _ => {
            Some("must be a fully qualified domain and path of the form 'example.com/signer-name'")
        }
    }
}

/// A key of a ConfigMap or Secret. It is used as a file name and as a variable.
pub fn config_key(key: &str) -> Option<&'static str> {
    let is_allowed = |it: u8| it.is_ascii_alphanumeric() || b"-_.".contains(&it);
    match key {
        _ if key.is_empty() || !key.bytes().all(is_allowed) => Some(
            "a valid config key must consist of alphanumeric characters, '-', '_' or '.' (e.g. \
             'key.name',  or 'KEY_NAME',  or 'key-name', regex used for validation is \
             '[-._a-zA-Z0-9]+')",
        ),
        _ if key.len() > 253 => Some("must be no more than 253 characters"),
        "." => Some("must not be '.'"),
        ".." => Some("must not be '..'"),
        _ => key.starts_with("..").then_some("must not start with '..'"),
    }
}

pub fn variable(name: &str) -> Option<&'static str> {
    let why = "a valid environment variable name must consist only of printable ASCII characters \
               other than '='";
    (!name.bytes().all(|it| (b' '..=b'~').contains(&it) && it != b'=')).then_some(why)
}

pub fn no_parent_steps(place: &str) -> Option<&'static str> {
    place.split('/').any(|it| it == "..").then_some("must not contain '..'")
}

pub fn relative_path(place: &str) -> Option<&'static str> {
    place.starts_with('/').then_some("must be a relative path").or(no_parent_steps(place))
}

/// A file in a volume. The kubelet keeps its own files below `..data`.
pub fn file(place: &str) -> Option<&'static str> {
    relative_path(place).or(place.starts_with("..").then_some("must not start with '..'"))
}

pub fn finalizer(name: &str) -> Option<&'static str> {
    let is_standard = matches!(name, "kubernetes" | "orphan" | "foregroundDeletion");
    let why = "name is neither a standard finalizer name nor is it fully qualified";
    label_key(name).or((!is_standard && !name.contains('/')).then_some(why))
}
