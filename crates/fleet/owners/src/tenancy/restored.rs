//! Objects that a hub lacks after a recovery because of a missing right.
//!
//! Clusters delete objects that the hub lacks when the recovery ends. A new store has no list of
//! trusted namespaces, so a restored Kustomization may have no rights, and a restored policy may be
//! in a reserved namespace.

use kogge_api::{
    Condition, condition, find_condition,
    flux::{Instance, Kustomization},
};
use kogge_client::{Client, Error};
use kogge_engine::recovery;
use kogge_model::{Resource, object, text::list, well_known};
use kogge_placement::reserved::Reserved;
use serde_json::Value;

use crate::kinds;

/// The number of objects of a kind that the message names.
const MAX_NAMED: usize = 3;

/// Reads from the API server, since a hub that has just started has an empty cache.
pub(super) async fn unrestored(
    client: &Client,
    reserved: &[String],
) -> Result<Option<String>, Error> {
    let kustomizations = client.resource("kustomize.toolkit.fluxcd.io/v1", "Kustomization").await?;
    let kustomizations = client.list(&kustomizations, "", "").await?;
    let policies = client.resource("policy.karmada.io/v1alpha1", "PropagationPolicy").await?;
    let policies = client.list(&policies, "", "").await?;
    let namespaces = Resource::namespaces();
    let mut known = Reserved::new(reserved.to_vec());
    for namespace in client.list(&namespaces, "", "").await? {
        known.set(object::name(&namespace), Some(&namespace));
    }
    Ok(message(&kustomizations, &releases(client).await?, &policies, &known))
}

/// The HelmReleases that the hub runs itself.
async fn releases(client: &Client) -> Result<Vec<Value>, Error> {
    let resource =
        client.resource_of_kind(kogge_api::kind::HELM_RELEASE.group, "HelmRelease").await?;
    let definitions =
        client.resource_of_kind(well_known::DEFINITION_GROUP, kinds::DEFINITION).await?;
    match client.get(&definitions, "", &format!("{}.{}", resource.plural, resource.group)).await {
        Ok(definition) if kinds::is_on_clusters(&definition) => Ok(Vec::new()),
        Err(error) if !error.is_not_found() => Err(error),
        _ => client.list(&resource, "", "").await,
    }
}

fn message(
    kustomizations: &[Value],
    releases: &[Value],
    policies: &[Value],
    reserved: &Reserved,
) -> Option<String> {
    let waiting = kustomizations.iter().filter(|it| makes_templates(it) && !is_restored(it));
    let powerless = policies.iter().filter(|it| reserved.has(object::namespace(it)));
    let mut reasons = Vec::new();
    if let Some(names) = names(waiting) {
        reasons.push(format!(
            "These Kustomizations are not ready: {names}. \
             For the reasons, run: kubectl get kustomizations -A."
        ));
    }
    if let Some(names) = names(releases.iter().filter(|it| makes_templates(it) && !is_released(it)))
    {
        reasons.push(format!(
            "These HelmReleases are not ready: {names}. \
             For the reasons, run: kubectl get helmreleases -A."
        ));
    }
    if let Some(names) = names(powerless) {
        reasons.push(format!(
            "These PropagationPolicies place nothing, since their namespaces are reserved: \
             {names}. \
             To open a namespace, run: kubectl annotate namespace NAME kogge.dev/reserved=false."
        ));
    }
    (!reasons.is_empty()).then(|| {
        format!(
            "clusters would delete workloads that the hub lacks. {} \
             To end the recovery anyway, run: {} --force",
            reasons.join(" "),
            recovery::RECOVERED
        )
    })
}

/// Agents delete only the copies of templates.
fn makes_templates(owner: &Value) -> bool {
    let is_instance = Instance::of(owner).is_some() || object::is_true(owner, condition::INSTANCES);
    !is_instance && owner["spec"]["kubeConfig"].is_null()
}

/// Whether the hub has the objects of a Kustomization, or is not meant to have them.
fn is_restored(object: &Value) -> bool {
    let Ok(it) = serde_json::from_value::<Kustomization>(object.clone()) else { return false };
    let is_ready = find_condition(&it.status.conditions, condition::READY)
        .is_some_and(Condition::is_true)
        && it.metadata.generation <= it.status.observed_generation;
    // A hub that never applied it does not have its objects.
    let is_stopped = it.spec.suspend && !it.status.last_applied_revision.is_empty();
    is_ready || is_stopped || object::is_deleting(object)
}

/// Like [`is_restored`], for a HelmRelease.
fn is_released(release: &Value) -> bool {
    let is_ready = object::condition(release, condition::READY)
        .is_some_and(|it| it["status"] == "True")
        && release["metadata"]["generation"] == release["status"]["observedGeneration"];
    let is_stopped =
        release["spec"]["suspend"] == true && !object::items(release, "/status/history").is_empty();
    is_ready || is_stopped || object::is_deleting(release)
}

/// The first few names and the number of the others. `None` if there are none.
fn names<'a>(objects: impl Iterator<Item = &'a Value>) -> Option<String> {
    let all: Vec<String> =
        objects.map(|it| format!("{}/{}", object::namespace(it), object::name(it))).collect();
    (!all.is_empty()).then(|| list(&all, MAX_NAMED))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn kustomization(name: &str, ready: &str, spec: &Value) -> Value {
        let mut spec = spec.clone();
        spec["sourceRef"] = json!({"kind": "GitRepository", "name": "repo"});
        json!({"metadata": {"namespace": "shop", "name": name, "generation": 2}, "spec": spec,
            "status": {"observedGeneration": 2, "conditions": [{"type": "Ready", "status": ready}]}})
    }

    fn policy(namespace: &str) -> Value {
        json!({"metadata": {"namespace": namespace, "name": "all"}})
    }

    #[test]
    fn recovery_can_end_when_no_right_is_missing() {
        let reserved = Reserved::new(vec!["velero".into()]);
        let mut suspended = kustomization("off", "False", &json!({"suspend": true}));
        assert!(
            message(&[suspended.clone()], &[], &[], &reserved).is_some(),
            "it was never applied"
        );
        suspended["status"]["lastAppliedRevision"] = "main@sha1:1".into();
        let ready = kustomization("app", "True", &json!({}));
        assert_eq!(message(&[ready.clone(), suspended], &[], &[policy("shop")], &reserved), None);
        assert_eq!(message(&[], std::slice::from_ref(&ready), &[], &reserved), None);
        let mut changed = ready;
        changed["metadata"]["generation"] = 3.into();
        assert!(message(&[changed.clone()], &[], &[], &reserved).is_some());
        assert!(message(&[], &[changed], &[], &reserved).unwrap().contains("These HelmReleases"));
    }

    #[test]
    fn message_names_a_few_objects_and_counts_the_others() {
        let reserved = Reserved::new(vec!["velero".into()]);
        let waiting = ["a", "b", "c", "d", "e"].map(|it| kustomization(it, "False", &json!({})));
        insta::assert_snapshot!(message(&waiting, &[], &[policy("velero")], &reserved).unwrap(), @"clusters would delete workloads that the hub lacks. These Kustomizations are not ready: shop/a, shop/b, shop/c and 2 more. For the reasons, run: kubectl get kustomizations -A. These PropagationPolicies place nothing, since their namespaces are reserved: velero/all. To open a namespace, run: kubectl annotate namespace NAME kogge.dev/reserved=false. To end the recovery anyway, run: kogge recovery end --force");
    }
}
