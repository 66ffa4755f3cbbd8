//! Checks the name and the declared capacity of a Cluster, warns about fields without effect, and records a removal.
//! A cluster that has left returns only with a token, and one that is ahead of the hub is not drained.

use kogge_api::{
    fleet::{ClusterSpec, SyncMode},
    kind::CLUSTER,
};
use kogge_apiserver::{
    AdmissionRequest, Operation,
    status::{Cause, Failure},
};
use kogge_members::pull::ADMITTER;
use kogge_model::{command, object, well_known::CAPACITY};
use kogge_placement::{audit::Finding, declared};
use kogge_plan::maintenance::Step;
use kogge_state::{ahead, context::Context, departures::Departure};
use serde_json::Value;

use super::{
    invalid, invalid_value,
    policy::{cause, read},
    rollout::bad_override,
};

/// Stores that a Cluster is being deleted. After a restart its agent could otherwise join again.
pub(super) fn announce_removal(
    request: &AdmissionRequest,
    hub: Option<&Context>,
) -> Result<(), Failure> {
    let is_cluster =
        request.resource.group == CLUSTER.group && request.resource.kind == CLUSTER.name;
    let Some(hub) = hub.filter(|_| is_cluster && !request.dry_run) else { return Ok(()) };
    hub.departures.announce(&request.name).map_err(|error| {
        Failure::internal(format!("could not record the removal of {}: {error}", request.name))
    })
}

/// Refuses a Cluster that would accept the certificate of an agent that has left. A join with a
/// token revokes that certificate first.
pub(super) fn refuse_return(request: &AdmissionRequest, hub: &Context) -> Result<(), Failure> {
    fn agent(spec: &ClusterSpec) -> &str {
        if spec.sync_mode == SyncMode::Pull { &spec.id } else { "" }
    }
    let resource = &request.resource;
    let name = object::name(&request.object);
    let is_cluster = resource.group == CLUSTER.group && resource.kind == CLUSTER.name;
    if !is_cluster
        || request.user.name == ADMITTER
        || hub.departures.of(name, (hub.now)()) != Departure::Left
    {
        return Ok(());
    }
    let new = spec(&request.object).map_err(|cause| invalid(request, vec![cause]))?;
    if ["", agent(&spec(&request.old).unwrap_or_default())].contains(&agent(&new)) {
        return Ok(());
    }
    Err(Failure::forbidden(format!(
        "cluster {name} has left the fleet, and spec.id would admit its old certificate; leave \
         that field out, and let its agent join with: {}",
        command!("kogge token create {}", name)
    )))
}

pub(super) fn review(request: &AdmissionRequest) -> Result<Vec<String>, Failure> {
    let is_new = request.operation == Operation::Create;
    if is_new && let Some(cause) = misnamed(&request.object) {
        return Err(invalid(request, vec![cause]));
    }
    if let Some(cause) = bad_capacity(request) {
        return Err(invalid(request, vec![cause]));
    }
    // The schema is checked next, and names each field of a wrong type.
    let [new, old] = [&request.object, &request.old].map(|it| spec(it).unwrap_or_default());
    if let Some((field, message)) = new.changes.fault().filter(|_| new.changes != old.changes) {
        let cause = cause(Finding::new(format!("spec.changes.{field}"), message));
        return Err(invalid(request, vec![cause]));
    }
    if let Some(finding) = bad_override(request) {
        return Err(invalid(request, vec![cause(finding)]));
    }
    if !is_new && Step::is_draining(&new.taints) && !Step::is_draining(&old.taints) {
        let metadata = kogge_api::read(&request.object["metadata"]).unwrap_or_default();
        if let Some(why) = ahead::drain_refusal(&metadata) {
            return Err(Failure::forbidden(why));
        }
    }
    Ok(unsupported(&new, &old))
}

/// Returns an empty spec for the side of a request that has no object.
fn spec(cluster: &Value) -> Result<ClusterSpec, Cause> {
    read(cluster.get("spec")).map(Option::unwrap_or_default)
}

/// With an invalid name the cluster's agent could never gossip, and the hub could never remove it
/// for good.
fn misnamed(cluster: &Value) -> Option<Cause> {
    let name = object::name(cluster);
    kogge_model::names::cluster_name(name)
        .err()
        .map(|why| invalid_value("metadata.name".to_owned(), name, &why))
}

fn bad_capacity(request: &AdmissionRequest) -> Option<Cause> {
    let [new, old] = [&request.object, &request.old].map(|it| object::annotation(it, CAPACITY));
    let text = new.filter(|_| new != old)?;
    let why = declared::parse(text).err()?;
    Some(invalid_value(format!("metadata.annotations[{CAPACITY}]"), text, &why))
}

/// Returns a warning for each of Karmada's proxy fields that this write sets or changes.
fn unsupported(new: &ClusterSpec, old: &ClusterSpec) -> Vec<String> {
    let fields = [
        ("proxyURL", !new.proxy_url.is_empty() && new.proxy_url != old.proxy_url),
        ("proxyHeader", !new.proxy_header.is_empty() && new.proxy_header != old.proxy_header),
    ];
    let warning = |(field, _)| {
        format!(
            "spec.{field} is not supported; set HTTPS_PROXY for the hub, or proxy-url in a \
             kubeconfig in the Cluster's Secret"
        )
    };
    fields.into_iter().filter(|(_, is_set)| *is_set).map(warning).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn invalid_cluster_name_is_refused() {
        let named = |name: &str| misnamed(&json!({"metadata": {"name": name}}));
        assert!(named("eu-1").is_none());
        let cause = named("eu.1").expect("a dot");
        assert_eq!(cause.field, "metadata.name");
        assert!(cause.message.starts_with("Invalid value: \"eu.1\": a lowercase RFC 1123 label"));
    }

    #[test]
    fn only_a_new_proxy_causes_a_warning() {
        let old = spec(&Value::Null).unwrap();
        let spec =
            spec(&json!({"spec": {"proxyURL": "http://proxy:3128", "region": "eu"}})).unwrap();
        let warnings = unsupported(&spec, &old);
        assert!(matches!(&warnings[..], [it] if it.starts_with("spec.proxyURL is not supported")));
        assert!(unsupported(&spec, &spec).is_empty());
    }
}
