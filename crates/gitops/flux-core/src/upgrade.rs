//! Keeps an upgrade of kogge from applying the revisions at which an earlier release had stopped.
//!
//! Such a revision may be far ahead of the clusters. So the upgrade marks the sources and owners
//! that fail. A run that only this release can make waits for a new spec or a request.
//!
//! Version 0.4 has stored some facts only in messages. These never change, and are read here alone.

use kogge_api::hub_annotations::STOPPED_AT;
use kogge_api::{Condition, condition, flux::StageRun, kind::KUSTOMIZATION, reason};
use kogge_client::Error;
use kogge_engine::hub_client::HubClient;
use kogge_model::{
    ObjectKey, command,
    object::{self, annotation, items, text},
    well_known::{INACTIVE, REQUESTED_AT},
};
use kogge_owners::owner::Owner;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

#[derive(PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Stop {
    generation: Option<i64>,
    request: Option<String>,
    /// The earlier release lacked a field or a kind of key, so it could make no run at all.
    was_unsupported: bool,
}

impl Stop {
    fn at(object: &Value, was_unsupported: bool) -> Self {
        let request = annotation(object, REQUESTED_AT).map(str::to_owned);
        Self { generation: object["metadata"]["generation"].as_i64(), request, was_unsupported }
    }
}

/// The annotations for a stored object whose failure this release may no longer have.
pub fn stop_mark(stored: &Value) -> Option<Value> {
    let ready = object::condition(stored, condition::READY).filter(|it| it["status"] != "True")?;
    let spec = &stored["spec"];
    let refused_key = ready["reason"] == reason::BUILD_FAILED
        && text(ready, "/message").contains("not supported");
    // Without a Secret the reason does not matter, since a failed dependency hides a failed build.
    let needs_cloud_key = spec["decryption"].is_object()
        && (spec["decryption"]["secretRef"].is_null() || refused_key);
    // A GitRepository ignored this provider, and then failed to sign in.
    let needs_azure = spec["provider"] == "azure" && spec["secretRef"].is_null();
    let was_unsupported =
        ready["reason"] == condition::UNSUPPORTED || needs_cloud_key || needs_azure;
    let is_marked = match text(stored, "/kind") {
        // An inactive object waits already.
        _ if object::is_true(stored, condition::INSTANCES)
            || was_unsupported && annotation(stored, INACTIVE).is_some() =>
        {
            false
        }
        "Kustomization" => !items(stored, "/status/inventory/entries").is_empty(),
        // The new index of a HelmRepository changes nothing while its charts wait.
        "GitRepository" | "OCIRepository" | "HelmChart" | "HelmRelease" => was_unsupported,
        _ => false,
    };
    is_marked.then(|| json!({STOPPED_AT: json!(Stop::at(stored, was_unsupported)).to_string()}))
}

/// The reason why a marked object still waits. `omissions` names the parts that its run would leave out.
pub fn why_stopped(object: &Value, omissions: Option<&str>) -> Option<String> {
    let stop: Stop = serde_json::from_str(annotation(object, STOPPED_AT)?).ok()?;
    let cause = omissions.or(stop.was_unsupported.then_some("a field or a key was unsupported"))?;
    let key = ObjectKey::of(object);
    let request = command!(
        "kubectl annotate --overwrite {} {} -n {} {}=upgraded",
        key.kind.to_lowercase(),
        key.name,
        key.namespace,
        REQUESTED_AT
    );
    (stop == Stop::at(object, stop.was_unsupported))
        .then(|| format!("an upgrade starts nothing by itself ({cause}); to go on, run: {request}"))
}

/// Removes the mark of a Kustomization that runs again, so that no later revision waits.
pub async fn remove_mark(hub: &HubClient, kustomization: &Value) -> Result<(), Error> {
    if annotation(kustomization, STOPPED_AT).is_some() {
        let key = ObjectKey::of(kustomization);
        let patch = json!({"metadata": {"annotations": {STOPPED_AT: null}}});
        hub.merge(&KUSTOMIZATION.resource(), &key.namespace, &key.name, None, &patch).await?;
    }
    Ok(())
}

/// Whether 0.4 has held the uninstall of a renamed release for an approval. Only its message shows that.
pub fn is_held_rename(release: &Owner) -> bool {
    let ready = release.condition(condition::READY);
    ready.is_some_and(|it| it.message.contains("looks like its new name"))
}

/// The `status.stage` of an instance that has last run under 0.4.
pub(crate) fn stage_run(instance: &Value) -> Option<StageRun> {
    let message = text(object::condition(instance, condition::STAGED)?, "/message");
    let (revision, rest) = message.strip_prefix("revision ")?.split_once(" of the rollout")?;
    let (terms, sources) = rest.split_once(", with ")?;
    let revision = revision.parse().ok()?;
    Some(StageRun { revision, keeps_objects: !terms.is_empty(), sources: sources.to_owned() })
}

/// Whether 0.4 has reported that the copy of a source waits for a change of its owner.
pub fn awaits_request(prerequisites: &Condition) -> bool {
    prerequisites.message.contains("an upgrade of kogge starts nothing by itself")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unsupported_source_waits_for_a_request() {
        let mut source = json!({"kind": "OCIRepository", "metadata": {"generation": 2}, "status": {
            "conditions": [{"type": "Ready", "status": "False", "reason": "Unsupported"}]}});
        source["metadata"]["annotations"] = stop_mark(&source).unwrap();
        assert!(why_stopped(&source, None).is_some());
        source["metadata"]["annotations"][REQUESTED_AT] = "now".into();
        assert_eq!(why_stopped(&source, None), None);
    }

    #[test]
    fn cloud_key_waits_also_behind_a_dependency_and_on_another_cluster() {
        let mut stored = json!({"kind": "Kustomization", "spec": {"decryption": {}, "kubeConfig": {}},
            "status": {"inventory": {"entries": [{}]},
                "conditions": [{"type": "Ready", "status": "False", "reason": "DependencyNotReady"}]}});
        stored["metadata"]["annotations"] = stop_mark(&stored).unwrap();
        assert!(why_stopped(&stored, None).unwrap().ends_with("=upgraded"));
        stored["metadata"]["annotations"] = json!({INACTIVE: "stored by 0.2"});
        assert_eq!(stop_mark(&stored), None);
    }

    #[test]
    fn failed_kustomization_waits_only_for_a_run_that_needs_this_release() {
        for (message, always) in [("cannot be reached", false), ("Azure is not supported", true)] {
            let mut stored = json!({"kind": "Kustomization", "spec": {"decryption": {"secretRef": {}}},
                "status": {"inventory": {"entries": [{}]},
                    "conditions": [{"type": "Ready", "status": "False", "reason": "BuildFailed", "message": message}]}});
            stored["metadata"]["annotations"] = stop_mark(&stored).unwrap();
            assert_eq!(why_stopped(&stored, None).is_some(), always, "{message}");
            assert!(why_stopped(&stored, Some("left out a field")).is_some(), "{message}");
        }
    }

    #[test]
    fn last_run_under_an_earlier_version_is_read_from_its_condition() {
        let run = |message: &str| {
            let conditions = json!([{"type": "Staged", "message": message}]);
            let StageRun { revision, keeps_objects, sources } =
                stage_run(&json!({"status": {"conditions": conditions}})).unwrap();
            format!("{revision} {keeps_objects} {sources}")
        };
        assert_eq!(run("revision 12 of the rollout, with a, b"), "12 false a, b");
        assert_eq!(run("revision 1 of the rollout without deletions, with "), "1 true ");
    }
}
