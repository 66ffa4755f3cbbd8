//! Spares an agent that connects again the works that it already has.
//!
//! The agent sends a digest of its works. If the hub's works have the same digest, the hub sends
//! [`HubMessage::Unchanged`](super::HubMessage::Unchanged) in their place. The link then repeats the
//! works itself, so its reader always receives a whole set.

use std::sync::Arc;

use kogge_sync::canonical;

use crate::link::Work;

/// The query parameter with the digest. Agents of earlier releases do not send it.
pub(super) const KNOWN_WORKS: &str = "works=";

/// The query parameter of an agent that can hold single namespaces.
pub(super) const HOLDS_NAMESPACES: &str = "holds=namespaces";

pub fn holds_namespaces(query: &str) -> bool {
    query.split('&').any(|it| it == HOLDS_NAMESPACES)
}

/// Returns the digest in the query of a request for the desired state.
pub fn known_works(query: &str) -> Option<&str> {
    query.split('&').find_map(|it| it.strip_prefix(KNOWN_WORKS))
}

/// Returns the SHA-256 of works that are sorted by key, in hex. A work's hash stands for its manifest.
pub fn digest<'a>(works: impl Iterator<Item = &'a Arc<Work>>) -> String {
    let parts: Vec<_> =
        works.map(|it| (&it.key, &it.api_version, &it.hash, it.mode, &it.handling)).collect();
    canonical::hash(&serde_json::to_vec(&parts).expect("works are JSON"))
}
