//! Rules for names, label keys and label values, with Kubernetes' own error messages.

fn is_lower_alphanumeric(byte: u8) -> bool {
    byte.is_ascii_lowercase() || byte.is_ascii_digit()
}

/// Whether `text` starts and ends with a character of `edge`, and has only those and `inner`
/// between.
fn has_form(text: &str, edge: fn(u8) -> bool, inner: &[u8]) -> bool {
    let bytes = text.as_bytes();
    let ends = bytes.first().is_some_and(|b| edge(*b)) && bytes.last().is_some_and(|b| edge(*b));
    ends && bytes.iter().all(|b| edge(*b) || inner.contains(b))
}

/// Checks a lowercase RFC 1123 label, such as the name of a namespace.
pub fn dns_label(text: &str) -> Result<(), String> {
    if text.len() > 63 {
        return Err("must be no more than 63 characters".to_owned());
    }
    if has_form(text, is_lower_alphanumeric, b"-") {
        return Ok(());
    }
    Err("a lowercase RFC 1123 label must consist of lower case alphanumeric characters or '-', and must start and end with an alphanumeric character (e.g. 'my-name',  or '123-abc', regex used for validation is '[a-z0-9]([-a-z0-9]*[a-z0-9])?')".to_owned())
}

/// The prefix of the names that hubs have as members of the fleet.
pub const HUB_PREFIX: &str = "hub-";

/// Whether a name is reserved for hubs. No cluster can join under such a name.
pub fn is_hub(name: &str) -> bool {
    name.starts_with(HUB_PREFIX)
}

/// Whether the `gitVersion` of an API server is that of a hub. Kinds prove nothing, since a cluster
/// may have Karmada's CRDs.
pub fn is_hub_version(git_version: &str) -> bool {
    git_version.ends_with("+kogge")
}

/// The limit of Karmada. An existing cluster is checked too when it joins again, so a lower limit
/// would lock out clusters with longer names.
const MAX_CLUSTER_NAME: usize = 48;

/// Checks the name of a cluster. It must be a label, since it is also a member's name in the
/// gossip, and must not be reserved for hubs.
pub fn cluster_name(text: &str) -> Result<(), String> {
    if text.len() > MAX_CLUSTER_NAME {
        return Err(format!("must be no more than {MAX_CLUSTER_NAME} characters"));
    }
    dns_label(text)?;
    if is_hub(text) {
        return Err(format!("must not start with '{HUB_PREFIX}', which is reserved for hubs"));
    }
    Ok(())
}

/// Checks a lowercase RFC 1123 subdomain, the form of most names of objects.
pub fn dns_subdomain(text: &str) -> Result<(), String> {
    if text.len() > 253 {
        return Err("must be no more than 253 characters".to_owned());
    }
    if text.split('.').all(|part| has_form(part, is_lower_alphanumeric, b"-")) {
        return Ok(());
    }
    Err("a lowercase RFC 1123 subdomain must consist of lower case alphanumeric characters, '-' or '.', and must start and end with an alphanumeric character (e.g. 'example.com', regex used for validation is '[a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*')".to_owned())
}

/// Checks the key of a label: `[prefix/]name`.
pub fn qualified_name(text: &str) -> Result<(), String> {
    let name = match text.split_once('/') {
        None => text,
        Some(("", _)) => return Err("prefix part must be non-empty".to_owned()),
        Some((prefix, name)) => {
            dns_subdomain(prefix).map_err(|e| format!("prefix part {e}"))?;
            name
        }
    };
    if name.is_empty() {
        return Err("name part must be non-empty".to_owned());
    }
    if name.len() > 63 {
        return Err("name part must be no more than 63 characters".to_owned());
    }
    if has_form(name, |b| b.is_ascii_alphanumeric(), b"-_.") {
        return Ok(());
    }
    Err("name part must consist of alphanumeric characters, '-', '_' or '.', and must start and end with an alphanumeric character (e.g. 'MyName',  or 'my.name',  or '123-abc', regex used for validation is '([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9]')".to_owned())
}

/// Checks the value of a label, which may be empty.
pub fn label_value(text: &str) -> Result<(), String> {
    if text.len() > 63 {
        return Err("must be no more than 63 characters".to_owned());
    }
    if text.is_empty() || has_form(text, |b| b.is_ascii_alphanumeric(), b"-_.") {
        return Ok(());
    }
    Err("a valid label must be an empty string or consist of alphanumeric characters, '-', '_' or '.', and must start and end with an alphanumeric character (e.g. 'MyValue',  or 'my_value',  or '12345', regex used for validation is '(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])?')".to_owned())
}

/// The name of the hub's context in the kubeconfigs that kogge writes.
pub const FLEET_CONTEXT: &str = "fleet";

/// Returns the name of a cluster's context in those kubeconfigs. No cluster has a dot in its name.
pub fn context_of(cluster: &str) -> &str {
    if cluster == FLEET_CONTEXT { "fleet.cluster" } else { cluster }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_checked_as_in_kubernetes() {
        let long = "a".repeat(64);
        for (f, good, bad) in [
            (dns_label as fn(&str) -> _, vec!["a", "a-1"], vec!["", "A", "-a", "a.b", &long]),
            (
                cluster_name,
                vec!["eu-1", "hubert", &long[..48]],
                vec!["", "eu.1", "Eu", "hub-1", &long[..49]],
            ),
            (dns_subdomain, vec!["a.b", &long], vec!["a..b", "a_b", ".a"]),
            (qualified_name, vec!["A_b.c", "x.io/Y"], vec!["/a", "a/", "X/a", "a/b/c", "é"]),
            (label_value, vec!["", "A.b"], vec!["a ", "-", &long]),
        ] {
            for t in good {
                assert_eq!(f(t), Ok(()), "{t:?}");
            }
            for t in bad {
                assert!(f(t).is_err(), "{t:?}");
            }
        }
    }
}
