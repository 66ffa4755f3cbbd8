//! Checks the changes of a Cluster's access, and the requests that a read-only cluster cannot follow.

use kogge_api::{
    fleet::{self, Cluster, paused_namespaces},
    kind::CLUSTER,
    velero::{BACKUP_ROLE, RESTORE_ROLE},
};
use kogge_apiserver::{AdmissionRequest, Operation, status::Failure};
use kogge_model::text::list;
use kogge_plan::maintenance::Step;
use kogge_state::context::Context;

const MOST_NAMED: usize = 3;

pub(super) fn review(request: &AdmissionRequest, hub: &Context) -> Result<(), Failure> {
    let resource = &request.resource;
    let is_cluster = resource.group == CLUSTER.group && resource.kind == CLUSTER.name;
    if !is_cluster || request.operation != Operation::Update {
        return Ok(());
    }
    // The schema is checked next, and names each field of a wrong type.
    let [Ok(new), Ok(old)] = [&request.object, &request.old].map(kogge_api::read::<Cluster>) else {
        return Ok(());
    };
    let refusal = match (old.spec.is_read_only(), new.spec.is_read_only()) {
        (false, true) => refuse_objects(&new, hub),
        (true, false) => refuse_acceptance(&new, &old),
        _ => refuse_requests(&new, &old),
    };
    refusal.map_or(Ok(()), |why| Err(Failure::forbidden(why)))
}

/// Nobody would repair or remove the objects, and their replicas would start again elsewhere.
fn refuse_objects(cluster: &Cluster, hub: &Context) -> Option<String> {
    let name = &cluster.metadata.name;
    let objects = hub.objects_on(name);
    let has_grant = objects.iter().any(|it| [BACKUP_ROLE, RESTORE_ROLE].contains(&&*it.name));
    let grants = if has_grant {
        format!(
            "; the ClusterPropagationPolicies {BACKUP_ROLE} and {RESTORE_ROLE} count too, so add \
             {name} to spec.placement.clusterAffinity.exclude there"
        )
    } else {
        String::new()
    };
    (!objects.is_empty()).then(|| {
        format!(
            "spec.access: cluster {name} cannot become read-only while it has objects of the fleet \
             ({}); take it out of their policies first, or unjoin it, which leaves them running{grants}",
            list(&objects, MOST_NAMED)
        )
    })
}

fn refuse_acceptance(new: &Cluster, old: &Cluster) -> Option<String> {
    let why = fleet::read_only(old)?;
    if new.spec.access.is_none() {
        return Some(format!("spec.access: it must stay ReadOnly, or become Managed: {why}"));
    }
    (!fleet::awaits_acceptance(old)).then(|| format!("spec.access: {why}"))
}

fn refuse_requests(new: &Cluster, old: &Cluster) -> Option<String> {
    let why = fleet::read_only(old)?;
    if Step::is_draining(&new.spec.taints) && !Step::is_draining(&old.spec.taints) {
        return Some(format!("a drain cannot begin: {why}"));
    }
    let pauses = !paused_namespaces(&new.metadata).is_subset(&paused_namespaces(&old.metadata));
    pauses.then(|| format!("a restore cannot begin: {why}"))
}
