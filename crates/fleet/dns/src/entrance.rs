//! An agent's report about one name of one object.

use std::{collections::BTreeMap, net::IpAddr};

use kogge_model::{
    ObjectKey,
    budget::{Limit, Within},
    names,
    text::list,
};
use serde::{Deserialize, Serialize};

use crate::{
    listing::Health,
    settings::{Terms, is_name, may_have_names},
};

/// The entrances of one cluster. With the names of the cut namespaces, they fit a report of 2 MiB.
pub const ENTRANCES: Limit = Limit { entries: 1_000, bytes: 1_900 << 10 };
/// The limit of a Gateway's status.
pub(crate) const MAX_ADDRESSES: usize = 16;
const MOST_NAMED: usize = 3;

/// The way of a name's requests into one cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Entrance {
    pub name: String,
    /// A Service, an Ingress or a Gateway.
    pub object: ObjectKey,
    pub terms: Terms,
    /// The Kustomization and the HelmRelease that the object's labels name.
    pub owners: Vec<ObjectKey>,
    /// The same for its routes and its backends.
    pub further_owners: Vec<ObjectKey>,
    /// IP addresses and host names.
    pub addresses: Vec<String>,
    /// The object is a Gateway without the condition `Programmed`.
    pub is_unprogrammed: bool,
    pub routes: Vec<ObjectKey>,
    pub backends: Vec<Backend>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Backend {
    pub service: ObjectKey,
    pub selector: BTreeMap<String, String>,
    pub is_ready: bool,
}

impl Entrance {
    /// Whether the hub may copy the texts of this report into its objects.
    pub fn is_valid(&self) -> bool {
        is_name(&self.name)
            && may_have_names(&self.object.group, &self.object.kind)
            && self.owners.len() <= 2
            && self.terms.is_valid()
            && self.addresses.len() <= MAX_ADDRESSES
            && self.addresses.iter().all(|it| is_address(it))
            && self.backends.iter().all(|it| names::dns_label(&it.service.name).is_ok())
    }

    pub fn health(&self) -> Health {
        let unready = self.backends.iter().filter(|it| !it.is_ready);
        let lacks: Vec<String> = unready.clone().map(|it| it.service.name.clone()).collect();
        if self.is_unprogrammed {
            Health::Down("the Gateway is not Programmed".to_owned())
        } else if self.addresses.is_empty() {
            Health::Down(format!("the {} has no address", self.object.kind))
        } else if self.backends.is_empty() {
            Health::Down("no route leads from this name to a Service".to_owned())
        } else if lacks.len() == self.backends.len() {
            Health::Down(format!("no pod is ready behind {}", list(lacks, MOST_NAMED)))
        } else {
            // One team's broken route must not take a cluster from all teams below a wildcard.
            let counts = |it: &&Backend| {
                !self.name.starts_with('*') || it.service.namespace == self.object.namespace
            };
            let lacks = unready.filter(counts).map(|it| it.service.name.clone()).collect();
            Health::Serves { addresses: self.addresses.clone(), lacks }
        }
    }
}

/// The valid entrances of a report that fit the budget.
pub fn within_budget(reported: Within<Entrance>) -> Within<Entrance> {
    let cut = reported.cut().clone();
    let valid = reported.into_entries().into_iter().filter(Entrance::is_valid);
    Within::of(ENTRANCES, valid, |it| &it.object.namespace).with_cut(&cut)
}

pub(crate) fn is_address(text: &str) -> bool {
    text.parse::<IpAddr>().is_ok() || names::dns_subdomain(text).is_ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn broken_backend_of_another_namespace_does_not_count_for_a_wildcard() {
        let service = ObjectKey::new("", "Service", "team", "web");
        let backend =
            |is_ready| Backend { service: service.clone(), is_ready, ..Backend::default() };
        for (name, count) in [("shop.org", 1), ("*.shop.org", 0)] {
            let entrance = Entrance {
                name: name.into(),
                addresses: vec!["::1".into()],
                backends: [true, false].map(backend).into(),
                ..Entrance::default()
            };
            assert!(
                matches!(entrance.health(), Health::Serves { lacks, .. } if lacks.len() == count)
            );
        }
    }
}
