//! The rule of every planned move: withdraw the cluster, wait out the TTL, and then stop the pods.

use kogge_api::{
    dns::{DnsName, Listing, Need},
    work::BindingSpec,
};
use kogge_model::ObjectKey;

use crate::decide::{DEFINITION_MISSING, REFUSED};

/// A template on one cluster.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Presence {
    #[default]
    Absent,
    OldCopy,
    Placed,
}

impl Presence {
    pub fn of(binding: &BindingSpec, cluster: &str) -> Self {
        let mut old = binding.old_copies().chain(binding.surplus.iter().map(|it| &it.name));
        if binding.clusters.iter().any(|it| it.name == cluster && it.replicas != Some(0)) {
            Self::Placed
        } else if old.any(|it| it == cluster) {
            Self::OldCopy
        } else {
            Self::Absent
        }
    }
}

/// The templates of the needs that only old copies still meet. With any of them, the name has to
/// leave the cluster.
pub fn leaving(needs: &[Need], presence: impl Fn(&ObjectKey) -> Presence) -> Vec<&ObjectKey> {
    let ends = |need: &&Need| need.any_of.iter().map(&presence).max() == Some(Presence::OldCopy);
    let templates = needs.iter().filter(ends).flat_map(|it| &it.any_of);
    templates.filter(|it| presence(it) == Presence::OldCopy).collect()
}

/// The reason why users of a name may still reach a cluster that serves them.
///
/// A name has no way off its last cluster. That holds a move only if it `needs_successor`.
pub fn wait(name: &DnsName, cluster: &str, needs_successor: bool) -> Option<String> {
    let DnsName { spec, status, .. } = name;
    let is_published = status.is_owner
        && status.released_at.is_none()
        && status.conditions.iter().all(|it| it.reason != DEFINITION_MISSING);
    let own = status.on(cluster).filter(|it| is_published && it.ready_since.is_some())?;
    let name = &spec.name;
    if own.state == Listing::Listed {
        Some(format!("{name} still points to {cluster}"))
    } else if own.state == Listing::Last {
        needs_successor.then(|| format!("no cluster but {cluster} serves {name}"))
    } else if let Some(end) = own.cached_until {
        Some(format!("clients may resolve {name} to {cluster} until {end:.0}"))
    } else if status.conditions.iter().any(|it| it.reason == REFUSED) {
        own.is_cached.then(|| format!("the DNS provider refuses to take {cluster} out of {name}"))
    } else {
        own.is_cached.then(|| format!("external-dns has not read that {name} has left {cluster}"))
    }
}

#[cfg(test)]
mod tests {
    use super::{Presence::*, *};

    #[test]
    fn name_leaves_with_the_last_workload_behind_a_service() {
        let key = |name| ObjectKey::new("apps", "Deployment", "shop", name);
        let needs = [Need { any_of: vec![key("web"), key("canary")] }];
        for (web, canary, want) in [(OldCopy, Absent, 1), (OldCopy, Placed, 0), (Absent, Absent, 0)]
        {
            let presence = |it: &ObjectKey| if it.name == "web" { web } else { canary };
            assert_eq!(leaving(&needs, presence).len(), want);
        }
    }
}
