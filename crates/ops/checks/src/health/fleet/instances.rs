//! Adapts the finding of a Kustomization or a HelmRelease that is a parent or an instance.

use kogge_api::{
    Condition, ObjectMeta, condition, find_condition,
    flux::{INSTANCE_OF, Instance},
    kind::CLUSTER,
};
use kogge_model::{
    ObjectKey, command,
    well_known::{APPROVE_DELETIONS, KUSTOMIZATION_NAME},
};

use super::{explanation, having};
use crate::{Cluster, Command, Finding, Fix};

/// Leaves the finding of any other object as it is.
pub(super) fn adapt(
    finding: Finding,
    hub: &Cluster,
    metadata: &ObjectMeta,
    conditions: &[Condition],
) -> Finding {
    let Some(ready) = find_condition(conditions, condition::READY) else { return finding };
    match Instance::of_metadata(metadata) {
        Some(instance) => of_instance(finding, hub, instance, metadata, ready),
        None if having(conditions, condition::INSTANCES, true).is_some() => {
            of_parent(finding, ready)
        }
        None => finding,
    }
}

fn of_parent(finding: Finding, ready: &Condition) -> Finding {
    let key = finding.object.clone();
    let finding = finding.show(Command::Line(command!("kogge why {}", key)));
    if ready.reason != condition::PRUNE_HELD {
        let advice = "Correct its policy, its overrides, or the labels of the cluster.";
        return finding.advice(advice).fix(Fix::Advice);
    }
    let approval = format!("{APPROVE_DELETIONS}=true");
    finding
        .advice("Let the policy select these clusters again, or approve the deletion there.")
        .fix(Fix::Run(Command::on("annotate", &key, &[&approval, "--overwrite"])))
}

/// Instances of one name that fail alike are one problem. The hub refuses an edit of an instance,
/// so the command names its parent.
fn of_instance(
    mut finding: Finding,
    hub: &Cluster,
    instance: Instance<'_>,
    metadata: &ObjectMeta,
    ready: &Condition,
) -> Finding {
    let cluster = instance.cluster;
    let reason = &ready.reason;
    let text = explanation(ready);
    finding.message = format!("It is not ready on {cluster} ({reason}): {text}");
    finding.caused_by.get_or_insert_with(|| CLUSTER.key("", cluster));
    let plain = ObjectKey { name: instance.name.to_owned(), ..finding.object.clone() };
    if finding.fix == Fix::Edit && metadata.annotations.contains_key(INSTANCE_OF) {
        let parent = hub.find(&plain).filter(|it| it.label(KUSTOMIZATION_NAME).is_none());
        finding.fix = parent.map_or(Fix::Advice, |_| Fix::Run(Command::on("edit", &plain, &[])));
    }
    // Each instance needs an approval of its own.
    if reason == condition::PRUNE_HELD {
        return finding;
    }
    finding.shared_cause(format!("{plain} {reason} {text}"))
}

#[cfg(test)]
mod tests {
    use kogge_api::{flux::INSTANCE_HOME, kind::HELM_RELEASE};
    use kogge_model::well_known::CLUSTER_LABEL;
    use serde_json::{Value, json};

    use super::{super::git::RELEASE_FAILED, *};
    use crate::health::fixture::*;

    fn parent(reason: &str) -> Value {
        let conditions = json!([{"type": "Instances", "status": "True"},
            {"type": "Ready", "status": "False", "reason": reason, "message": "eu: no"}]);
        object(HELM_RELEASE, "dns", json!({"status": {"conditions": conditions}}))
    }

    #[test]
    fn failed_instance_is_one_finding_whose_fix_names_the_parent() {
        let marks = json!({"metadata": {"labels": {CLUSTER_LABEL: "eu"},
            "annotations": {INSTANCE_HOME: "shop", INSTANCE_OF: "dns"}}});
        let instance = object(HELM_RELEASE, "dns.eu", marks);
        let both = [parent("InstanceFailed"), conditioned(instance, "Ready=False Failed: no", 0)];
        check(&RELEASE_FAILED, &both, "It is not ready on eu (Failed): no. <- Cluster eu");
        let want = "edit helmrelease.helm.toolkit.fluxcd.io/dns -n shop";
        assert_eq!(fix(&RELEASE_FAILED, &both), want);
    }

    #[test]
    fn parent_reports_the_faults_that_no_instance_has() {
        let want = "It is not ready (InstanceNotWritten): eu: no.";
        check(&RELEASE_FAILED, &[parent("InstanceNotWritten")], want);
        assert!(fix(&RELEASE_FAILED, &[parent("PruneHeld")]).contains("approve-deletions=true"));
    }
}
