//! The clusters generator: an entry for each cluster of the fleet, as Argo CD would know it.

use kogge_api::argo::{IN_CLUSTER, IN_CLUSTER_NAME, IN_CLUSTER_SERVER, SECRET_TYPE};
use kogge_gotemplate::normalize;
use kogge_model::{Labels, Selector, well_known::LAST_APPLIED};
use serde::Serialize;
use serde_json::{Value, json};

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Cluster {
    name: String,
    server: String,
    labels: Labels,
    annotations: Labels,
}

/// The facts about a Cluster of the fleet.
pub struct Member<'a> {
    pub name: &'a str,
    /// Empty if its agent dials the hub.
    pub endpoint: &'a str,
    /// The names and URLs by which Argo CD has known the cluster.
    pub aliases: Vec<&'a str>,
    /// Argo CD has run on the cluster.
    pub is_local: bool,
    pub labels: &'a Labels,
    pub annotations: &'a Labels,
}

impl Cluster {
    pub fn of(member: &Member<'_>) -> Self {
        let alias = |is_url: bool| {
            let own = member.aliases.iter().filter(|it| !IN_CLUSTER.contains(it));
            own.copied().find(|it| it.contains("://") == is_url)
        };
        let mut labels = member.labels.clone();
        let mut annotations = member.annotations.clone();
        annotations.retain(|name, _| !name.contains("kogge.dev/") && name != LAST_APPLIED);
        let (name, server) = if member.is_local {
            (alias(false).unwrap_or(IN_CLUSTER_NAME), IN_CLUSTER_SERVER)
        } else {
            // All other clusters have had a Secret with this label.
            labels.insert(SECRET_TYPE.to_owned(), "cluster".to_owned());
            // A name is a valid destination too. Each pull cluster needs one, and the URL of a push
            // cluster may be that of `in-cluster`.
            let endpoint =
                Some(member.endpoint).filter(|it| !it.is_empty() && !IN_CLUSTER.contains(it));
            (alias(false).unwrap_or(member.name), alias(true).or(endpoint).unwrap_or(member.name))
        };
        Self { name: name.to_owned(), server: server.to_owned(), labels, annotations }
    }

    /// Argo CD's own cluster has no labels unless somebody has given it a Secret. So a selector that only
    /// excludes labels does not select it.
    pub(super) fn is_selected(&self, selector: &Selector) -> bool {
        let is_known = selector.0.is_empty()
            || self.labels.contains_key(SECRET_TYPE)
            || !selector.matches(&Labels::new());
        is_known && selector.matches(&self.labels)
    }

    pub(super) fn params(&self) -> Value {
        let mut metadata = json!({});
        for (field, all) in [("labels", &self.labels), ("annotations", &self.annotations)] {
            if !all.is_empty() {
                metadata[field] = json!(all);
            }
        }
        json!({"name": self.name, "nameNormalized": normalize(&self.name), "server": self.server,
            "project": "", "metadata": metadata})
    }
}
