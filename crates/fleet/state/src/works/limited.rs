//! Holds the works that a TenantPolicy does not allow, and those with the credentials of a cluster.
//! Their clusters keep what they have, and get nothing new. Pure.

use std::{collections::BTreeMap, sync::Arc};

use kogge_agent::link::Work;
use kogge_api::{reason, tenant::EXEMPT};
use kogge_model::{ObjectKey, object};
use kogge_placement::{Cluster, tenants::Limits};
use kogge_sync::gate::{self, Request};
use serde_json::Value;

use super::{
    overridden::{Failure, Overridden, held},
    staged::Rendered,
};

pub struct LimitInput<'a> {
    pub template: &'a ObjectKey,
    pub limits: &'a Limits,
    /// The limits of a copy that a tenant can shape, also if the template is exempt.
    pub without_exemption: &'a Limits,
    pub clusters: &'a [Cluster],
}

pub fn apply(input: &LimitInput<'_>, Rendered { wanted, overridden }: &mut Rendered) {
    for (name, works) in &mut wanted.by_cluster {
        let changed =
            overridden.get(name).is_some_and(|all| all.iter().any(|it| !it.policies.is_empty()));
        // A tenant may write the objects that an exempt workload needs.
        let is_tenants = |work: &Arc<Work>| {
            let sent = || serde_json::from_slice::<Value>(&work.manifest).unwrap_or_default();
            !work.key.is_namespace() && object::annotation(&sent(), EXEMPT) != Some("true")
        };
        let needs_tenants = input.limits.is_empty() && works.iter().any(is_tenants);
        let limits = if changed || needs_tenants { input.without_exemption } else { input.limits };
        let cluster = input.clusters.iter().find(|it| it.name == *name);
        let of_cluster = cluster.and_then(|it| limits.cluster_refusal(it));
        let mut delivered = works.iter().map(|it| &it.key);
        // A template gets its namespace without asking for it.
        let of_kind = || {
            delivered.find_map(|it| {
                limits.kind_refusal(it).filter(|_| !it.is_namespace() || it == input.template)
            })
        };
        let advice = if of_cluster.is_some() {
            "; to move it, take that cluster out of its policy"
        } else {
            ""
        };
        let refusal = of_cluster.or_else(of_kind);
        let outside =
            refusal.map(|why| format!("{why}, so the cluster gets no changes of it{advice}"));
        let Some(wait) = gate::obstacle(Request { outside, ..Request::default() }) else {
            continue;
        };
        let failure = Failure { reason: wait.reason(), message: wait.message().text };
        let own = works.iter().filter(|it| it.key == *input.template);
        overridden.insert(
            name.clone(),
            own.map(|it| Arc::new(Overridden::failed(it, failure.clone()))).collect(),
        );
        for work in works {
            *work = held(work);
        }
        // The version on the cluster may need dependencies that the template no longer has.
        wanted.holds.insert(name.clone(), wait);
    }
}

/// `opens_cluster` finds the Secrets with which the hub signs in to a cluster.
pub fn hold_credentials(
    opens_cluster: &dyn Fn(&ObjectKey) -> bool,
    Rendered { wanted, overridden }: &mut Rendered,
) {
    let mut known = BTreeMap::new();
    for (name, works) in &mut wanted.by_cluster {
        for work in works.iter_mut().filter(|it| it.key.group.is_empty() && it.key.kind == "Secret")
        {
            if !*known.entry(work.key.clone()).or_insert_with_key(opens_cluster) {
                continue;
            }
            let message =
                format!("{} has the credentials of a cluster, which never leave the hub", work.key);
            let of_cluster = overridden.entry(name.clone()).or_default();
            of_cluster.retain(|it| it.work.key != work.key);
            of_cluster.push(
                Overridden::failed(work, Failure { reason: reason::ACCESS_DENIED, message }).into(),
            );
            *work = held(work);
        }
    }
}
