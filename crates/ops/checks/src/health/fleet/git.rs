//! Sources, Kustomizations and HelmReleases that fail. A suspended one has no finding.

use jiff::Timestamp;
use kogge_api::{
    Kind, condition,
    kind::{GIT_REPOSITORY, HELM_RELEASE, HELM_REPOSITORY, KUSTOMIZATION, OCI_REPOSITORY},
    reason,
};
use kogge_model::{
    ObjectKey,
    json::{items, text},
};
use serde_json::Value;

use crate::health::status::{
    BASE, SETTLE, START, condition_is, described, explanation, has_lasted, is_deleted,
};
use crate::{Cluster, Command, Finding, Mend, Object, Rule, Snapshot, Target};

const SOURCES: [Kind; 3] = [GIT_REPOSITORY, OCI_REPOSITORY, HELM_REPOSITORY];

pub const SOURCE_FAILED: Rule = Rule {
    id: "source-failed",
    title: "The hub cannot fetch a source",
    targets: &[Target::Hub],
    needs: &SOURCES,
    check: failed_sources,
    ..BASE
};

pub const KUSTOMIZATION_FAILED: Rule = Rule {
    id: "kustomization-failed",
    title: "A Kustomization fails",
    targets: &[Target::Hub],
    needs: &[KUSTOMIZATION],
    check: |snapshot, hub| failed_consumers(snapshot, hub, KUSTOMIZATION),
    ..BASE
};

pub const RELEASE_FAILED: Rule = Rule {
    id: "helmrelease-failed",
    title: "A HelmRelease fails",
    targets: &[Target::Hub],
    needs: &[HELM_RELEASE],
    check: |snapshot, hub| failed_consumers(snapshot, hub, HELM_RELEASE),
    ..BASE
};

/// Returns the condition `Ready` if it reports a failure, or a wait that takes too long.
fn failure(object: &Object, now: Timestamp) -> Option<&Value> {
    let ready = condition_is(object, condition::READY, "False")?;
    let has_failed = match text(&ready["reason"]) {
        reason::DEPENDENCY_NOT_READY | "Progressing" => has_lasted(ready, START, now),
        reason::ARTIFACT_FAILED | reason::SOURCE_NOT_READY => has_lasted(ready, SETTLE, now),
        _ => true,
    };
    (has_failed && object["spec"]["suspend"] != true && !is_deleted(object)).then_some(ready)
}

fn failed(object: &Object, ready: &Value) -> Finding {
    described(
        object,
        format!("It is not ready ({}): {}", text(&ready["reason"]), explanation(ready)),
    )
}

fn failed_sources(snapshot: &Snapshot, hub: &Cluster) -> Vec<Finding> {
    let finding = |source| {
        let finding = failed(source, failure(source, snapshot.now)?);
        Some(finding.advice("Check the source's URL, reference and credentials."))
    };
    SOURCES.into_iter().flat_map(|it| hub.all(it)).filter_map(finding).collect()
}

fn failed_consumers(snapshot: &Snapshot, hub: &Cluster, kind: Kind) -> Vec<Finding> {
    let finding = |object| {
        let ready = failure(object, snapshot.now)?;
        let (caused_by, advice) = match text(&ready["reason"]) {
            reason::DEPENDENCY_NOT_READY => {
                (unready_dependency(hub, object, kind), "Repair the object in dependsOn.")
            }
            reason::ARTIFACT_FAILED | reason::SOURCE_NOT_READY => {
                (source(object), "Check its source, and the path or chart in it.")
            }
            condition::PRUNE_HELD => {
                (None, "Review the deletions, then approve them or revert the commit.")
            }
            reason::HEALTH_CHECK_FAILED => (None, "Repair the workloads that the message names."),
            _ => (
                None,
                "Correct the files or values that the message names, or revert the last change.",
            ),
        };
        Some(Finding {
            caused_by,
            ..failed(object, ready).advice(advice).mend(remedy(object, ready))
        })
    };
    hub.all(kind).iter().filter_map(finding).collect()
}

fn remedy(object: &Object, ready: &Value) -> Mend {
    // This value approves only the deletions that wait now.
    let approval = object["status"]["history"][0]["metadata"]["approval"].as_str();
    match (text(&ready["reason"]), approval) {
        (condition::PRUNE_HELD, Some(approval)) => {
            let annotation = format!("kogge.dev/approve-deletions={approval}");
            Mend::Run(Command::on("annotate", &object.key(), &[&annotation, "--overwrite"]))
        }
        (reason::ARTIFACT_FAILED | reason::SOURCE_NOT_READY, _) => Mend::Edit,
        (reason::DEPENDENCY_NOT_READY | reason::HEALTH_CHECK_FAILED, _) => Mend::Advice,
        // A HelmRelease has its values, but the files of a Kustomization are in its source.
        _ if object.is(HELM_RELEASE) => Mend::Edit,
        _ => Mend::Advice,
    }
}

fn referenced(object: &Object, kind: Kind, reference: &Value) -> ObjectKey {
    kind.key(
        reference["namespace"].as_str().unwrap_or(object.namespace()),
        text(&reference["name"]),
    )
}

fn unready_dependency(hub: &Cluster, object: &Object, kind: Kind) -> Option<ObjectKey> {
    let mut keys =
        items(&object["spec"]["dependsOn"]).iter().map(|it| referenced(object, kind, it));
    keys.find(|key| {
        hub.find(key).is_some_and(|it| condition_is(it, condition::READY, "False").is_some())
    })
}

fn source(object: &Object) -> Option<ObjectKey> {
    let spec = &object["spec"];
    [&spec["sourceRef"], &spec["chartRef"], &spec["chart"]["spec"]["sourceRef"]]
        .into_iter()
        .find_map(|reference| {
            let kind = SOURCES.into_iter().find(|it| reference["kind"] == it.name)?;
            Some(referenced(object, kind, reference))
        })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::health::fixture::*;

    fn failing(kind: Kind, name: &str, reason: &str, minutes: i64) -> Value {
        let spec = json!({"sourceRef": {"kind": "GitRepository", "name": "repo"},
            "dependsOn": [{"name": "base"}]});
        conditioned(
            object(kind, name, json!({"spec": spec})),
            &format!("Ready=False {reason}: no"),
            minutes,
        )
    }

    #[test]
    fn failure_counts_at_once_unless_suspended() {
        for rule in [SOURCE_FAILED, KUSTOMIZATION_FAILED, RELEASE_FAILED] {
            let failed = failing(rule.needs[0], "app", "Failed", 0);
            check(&rule, &[with(failed.clone(), json!({"spec": {"suspend": true}}))], "");
            check(&rule, &[conditioned(failed.clone(), "Ready=Unknown Progressing", 60)], "");
            check(&rule, &[failed], "It is not ready (Failed): no.");
        }
    }

    #[test]
    fn long_wait_names_the_source_or_dependency() {
        let app = |reason, minutes| failing(KUSTOMIZATION, "app", reason, minutes);
        check(&KUSTOMIZATION_FAILED, &[app("ArtifactFailed", 1), app("DependencyNotReady", 9)], "");
        let want = "It is not ready (ArtifactFailed): no. <- GitRepository shop/repo";
        check(&KUSTOMIZATION_FAILED, &[app("ArtifactFailed", 2)], want);
        let want = "It is not ready (DependencyNotReady): no. <- Kustomization shop/base";
        let base = failing(KUSTOMIZATION, "base", "Progressing", 0);
        check(&KUSTOMIZATION_FAILED, &[app("DependencyNotReady", 10), base], want);
    }

    #[test]
    fn approval_is_for_the_held_deletions_only() {
        let history = json!({"status": {"history": [{"metadata": {"approval": "only-1a"}}]}});
        let held = with(failing(KUSTOMIZATION, "app", "PruneHeld", 0), history);
        assert!(mend(&KUSTOMIZATION_FAILED, &[held]).contains("approve-deletions=only-1a"));
    }
}
