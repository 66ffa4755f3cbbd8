//! The cache of discovered resources.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::RwLock,
};

use kogge_model::Resource;
use tokio::{sync::Mutex, time::Instant};

/// The kinds that a server has.
#[derive(Debug, Default)]
pub struct Discovery {
    pub resources: Vec<Resource>,
    /// The groups of aggregated APIs that do not answer. The server lists them without their resources.
    pub unavailable: BTreeSet<String>,
}

#[derive(Default)]
pub(crate) struct Kinds {
    /// Resources by API version and kind, each with its place in the server's order.
    known: RwLock<BTreeMap<(String, String), (usize, Resource)>>,
    /// The groups of aggregated APIs that were down.
    unavailable: RwLock<BTreeSet<String>>,
    /// The time of the last discovery. Locked while one runs, so that there is only one at a time.
    pub discovered_at: Mutex<Option<Instant>>,
}

impl Kinds {
    pub fn find(&self, api_version: &str, kind: &str) -> Option<Resource> {
        let known = self.known.read().ok()?;
        known.get(&(api_version.to_owned(), kind.to_owned())).map(|(_, resource)| resource.clone())
    }

    /// Returns the resource in the preferred version, which the server lists first.
    pub fn find_in_group(&self, group: &str, kind: &str) -> Option<Resource> {
        let known = self.known.read().ok()?;
        let versions = known.values().filter(|(_, it)| it.group == group && it.kind == kind);
        versions.min_by_key(|(place, _)| *place).map(|(_, resource)| resource.clone())
    }

    pub fn is_unavailable(&self, group: &str) -> bool {
        self.unavailable.read().is_ok_and(|it| it.contains(group))
    }

    pub fn replace(&self, Discovery { resources, unavailable }: Discovery) {
        if let Ok(mut known) = self.unavailable.write() {
            *known = unavailable;
        }
        if let Ok(mut known) = self.known.write() {
            let by_kind =
                |(place, it): (usize, Resource)| ((it.api_version(), it.kind.clone()), (place, it));
            *known = resources.into_iter().enumerate().map(by_kind).collect();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn preferred_version_is_the_first_that_the_server_lists() {
        let autoscaler = |version| {
            let kind = "HorizontalPodAutoscaler";
            let plural = "horizontalpodautoscalers";
            Resource::new("autoscaling", version, kind, plural, true)
        };
        let kinds = Kinds::default();
        let resources = vec![Resource::pods(), autoscaler("v2"), autoscaler("v1")];
        kinds.replace(Discovery { resources, ..Discovery::default() });
        let found = kinds.find_in_group("autoscaling", "HorizontalPodAutoscaler");
        assert_eq!(found, Some(autoscaler("v2")));
        let found = kinds.find("autoscaling/v1", "HorizontalPodAutoscaler");
        assert_eq!(found, Some(autoscaler("v1")));
    }
}
