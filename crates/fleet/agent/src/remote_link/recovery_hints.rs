//! Data that an agent stores for its hub, in case the hub loses its store or restarts with an older
//! one.

use std::collections::BTreeMap;

use base64::{Engine as _, engine::general_purpose::URL_SAFE_NO_PAD};
use kogge_api::fleet::Taint;
use serde::{Deserialize, Serialize};

/// Query parameters of the request for the desired state.
const FACTS: &str = "facts=";
const POSITION: &str = "heard=";

/// Longer facts are omitted: they would not fit into a URL.
const MAX_FACTS: usize = 16 << 10;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct RecoveryHints {
    pub facts: Option<Facts>,
    /// The last known position of the hub's store, sealed by the hub.
    #[serde(rename = "heard")]
    pub position: Option<String>,
}

/// Attributes of a cluster that were set on the hub.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Facts {
    pub labels: BTreeMap<String, String>,
    pub provider: String,
    pub region: String,
    pub zones: Vec<String>,
    /// The taints that users set. Controllers set the others again.
    pub taints: Vec<Taint>,
}

impl RecoveryHints {
    /// Returns the hints as a URL's query, which is empty if there are none.
    pub fn query(&self) -> String {
        let facts = self.facts.as_ref().map(|known_facts| {
            let json = serde_json::to_vec(known_facts).expect("facts are plain JSON");
            format!("{FACTS}{}", URL_SAFE_NO_PAD.encode(json))
        });
        let facts = facts.filter(|it| it.len() <= MAX_FACTS);
        let position = self.position.as_ref().map(|it| format!("{POSITION}{it}"));
        facts.into_iter().chain(position).collect::<Vec<_>>().join("&")
    }

    /// Reads [`RecoveryHints::query`]. Ignores parameters that it cannot parse.
    pub fn from_query(query: &str) -> Self {
        let find = |name| query.split('&').find_map(|it| it.strip_prefix(name));
        let facts = find(FACTS).and_then(|it| URL_SAFE_NO_PAD.decode(it).ok());
        Self {
            facts: facts.and_then(|it| serde_json::from_slice(&it).ok()),
            position: find(POSITION).map(str::to_owned),
        }
    }
}
