//! Parsers of the values that the flags of several commands take.

use kogge_model::names;

/// Parses a name such as that of a namespace.
pub fn dns_label(text: &str) -> Result<String, String> {
    names::dns_label(text).map(|()| text.to_owned())
}

pub fn cluster_name(text: &str) -> Result<String, String> {
    names::cluster_name(text).map(|()| text.to_owned())
}
