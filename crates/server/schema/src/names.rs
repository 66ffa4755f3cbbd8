//! Validates names, labels and annotation keys.

use std::net::IpAddr;

use kogge_model::well_known::{CERTIFICATES_GROUP, RBAC_GROUP};

/// The rule for the names of a kind.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NameRule {
    /// Lower-case letters, digits, `-` and `.`; 253 at most. Most kinds.
    Subdomain,
    /// Lower-case letters, digits and `-`; 63 at most. Namespaces, Services, StatefulSets.
    Label,
    /// Anything that can be a path segment. RBAC, and a few others.
    PathSegment,
    /// An IP address in its shortest form.
    Address,
}

const LABEL: &str = "a lowercase RFC 1123 label must consist of lower case alphanumeric \
    characters or '-', and must start and end with an alphanumeric character (e.g. 'my-name',  \
    or '123-abc', regex used for validation is '[a-z0-9]([-a-z0-9]*[a-z0-9])?')";
const SUBDOMAIN: &str = "a lowercase RFC 1123 subdomain must consist of lower case alphanumeric \
    characters, '-' or '.', and must start and end with an alphanumeric character (e.g. \
    'example.com', regex used for validation is \
    '[a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*')";

impl NameRule {
    pub fn of(group: &str, plural: &str) -> Self {
        match (group, plural) {
            ("", "namespaces" | "services") | ("apps", "statefulsets") => Self::Label,
            (RBAC_GROUP, _)
            | (CERTIFICATES_GROUP, "certificatesigningrequests" | "clustertrustbundles")
            | ("policy", "poddisruptionbudgets") => Self::PathSegment,
            ("networking.k8s.io", "ipaddresses") => Self::Address,
            _ => Self::Subdomain,
        }
    }

    /// The reason why `name` is invalid, worded as in Kubernetes.
    pub fn check(self, name: &str) -> Option<&'static str> {
        match self {
            Self::Subdomain if name.len() > 253 => Some("must be no more than 253 bytes"),
            Self::Subdomain => (!name.split('.').all(is_label)).then_some(SUBDOMAIN),
            Self::Label if name.len() > 63 => Some("must be no more than 63 bytes"),
            Self::Label if is_label(name) => None,
            Self::Label if name.split('.').all(is_label) => Some("must not contain dots"),
            Self::Label => Some(LABEL),
            Self::Address if name.parse::<IpAddr>().is_ok_and(|it| it.to_string() == name) => None,
            Self::Address => Some("must be a valid IP address in canonical form"),
            Self::PathSegment if matches!(name, "." | "..") => Some("may not be '.' or '..'"),
            Self::PathSegment => name.contains(['/', '%']).then_some("may not contain '/' or '%'"),
        }
    }
}

/// The reason why a label or annotation key is invalid.
pub(crate) fn label_key(key: &str) -> Option<&'static str> {
    let (prefix, name) = match key.split_once('/') {
        Some((prefix, name)) => (Some(prefix), name),
        None => (None, key),
    };
    if prefix.is_some_and(|it| NameRule::Subdomain.check(it).is_some()) {
        return Some("prefix part must be a lowercase RFC 1123 subdomain");
    }
    if name.is_empty() {
        return Some("name part must be non-empty");
    }
    if name.len() > 63 {
        return Some("name part must be no more than 63 bytes");
    }
    (!is_qualified(name)).then_some(QUALIFIED)
}

/// The reason why a label value is invalid.
pub(crate) fn label_value(value: &str) -> Option<&'static str> {
    (!value.is_empty() && !is_qualified(value)).then_some(
        "a valid label must be an empty string or consist of at most 63 alphanumeric characters, \
         '-', '_' or '.', and must start and end with an alphanumeric character",
    )
}

const QUALIFIED: &str = "name part must consist of alphanumeric characters, '-', '_' or '.', and \
    must start and end with an alphanumeric character (e.g. 'MyName',  or 'my.name',  or '123-abc', \
    regex used for validation is '([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9]')";

fn is_qualified(text: &str) -> bool {
    let bytes = text.as_bytes();
    text.len() <= 63
        && bytes.first().is_some_and(u8::is_ascii_alphanumeric)
        && bytes.last().is_some_and(u8::is_ascii_alphanumeric)
        && bytes.iter().all(|it| it.is_ascii_alphanumeric() || b"-_.".contains(it))
}

fn is_label(text: &str) -> bool {
    let alphanumeric = |it: u8| it.is_ascii_lowercase() || it.is_ascii_digit();
    let bytes = text.as_bytes();
    matches!((bytes.first(), bytes.last()), (Some(first), Some(last))
        if alphanumeric(*first) && alphanumeric(*last))
        && bytes.iter().all(|it| alphanumeric(*it) || *it == b'-')
}

/// A suffix of five characters for `generateName`, from 128 random bits.
pub(crate) fn suffix(random: uuid::Uuid) -> String {
    // Without vowels and similar characters, so that the result is never a word.
    const ALPHABET: &[u8] = b"bcdfghjklmnpqrstvwxz2456789";
    let mut bits = random.as_u128();
    let base = ALPHABET.len() as u128;
    (0..5)
        .map(|_| {
            let index = usize::try_from(bits % base).unwrap_or(0);
            bits /= base;
            char::from(ALPHABET[index])
        })
        .collect()
}

/// A generated name. A long prefix is truncated.
pub fn generated(prefix: &str, random: uuid::Uuid) -> String {
    const MAX_PREFIX: usize = 63 - 5;
    let mut end = prefix.len().min(MAX_PREFIX);
    while !prefix.is_char_boundary(end) {
        end -= 1;
    }
    format!("{}{}", &prefix[..end], suffix(random))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn check(rule: NameRule, name: &str, good: bool) {
        assert_eq!(rule.check(name).is_none(), good, "{name}");
    }

    #[test]
    fn names_are_checked_by_kind() {
        check(NameRule::Subdomain, "a.b-c.0", true);
        check(NameRule::Subdomain, "a..b", false);
        check(NameRule::Subdomain, "Web", false);
        check(NameRule::Subdomain, "", false);
        check(NameRule::Subdomain, &"a".repeat(254), false);
        check(NameRule::Label, "a.b", false);
        check(NameRule::Label, "0a", true);
        check(NameRule::Label, "-a", false);
        check(NameRule::PathSegment, "system:node", true);
        check(NameRule::PathSegment, "a/b", false);
    }

    #[test]
    fn generated_name_is_a_valid_label() {
        let name = generated(&"x".repeat(100), uuid::Uuid::from_u128(7));
        assert_eq!(name.len(), 63);
        assert!(NameRule::Label.check(&name).is_none());
    }
}
