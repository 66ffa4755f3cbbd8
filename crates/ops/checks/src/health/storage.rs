//! Volume claims without a volume.

use jiff::Timestamp;
use kogge_model::{
    json::text,
    well_known::{DEFAULT_STORAGE_CLASS, SELECTED_NODE},
};
use kogge_sync::fault::references::required;

use super::events::Warnings;
use super::status::{BASE, PROVISION, described, explanation, is_settled};
use crate::kinds::{EVENT, POD, STORAGE_CLASS, VOLUME_CLAIM};
use crate::{Cluster, Command, Finding, Fix, Object, Rule, Snapshot};

pub const UNBOUND: Rule = Rule {
    id: "volume-claim-unbound",
    title: "A PVC has no volume",
    needs: &[VOLUME_CLAIM, STORAGE_CLASS],
    uses: &[EVENT, POD],
    check: unbound_claims,
    ..BASE
};

fn unbound_claims<'a>(snapshot: &Snapshot, cluster: &'a Cluster) -> Vec<Finding> {
    let warnings = Warnings::of(cluster, snapshot.now);
    let finding = |claim: &'a Object| match phase(claim) {
        "Lost" => Some(
            described(claim, "Its PersistentVolume no longer exists.")
                .advice(
                    "Create the PersistentVolume again with the same name, or restore the data.",
                )
                .fix(Fix::Advice),
        ),
        "Pending" => match claim["spec"]["storageClassName"].as_str() {
            Some(class) => {
                Some(pending(cluster, claim, class, &warnings, snapshot.now)?.fix(Fix::Advice))
            }
            None => Some(without_class(cluster, claim)),
        },
        _ => None,
    };
    let claims =
        cluster.all(VOLUME_CLAIM).iter().filter(|it| is_settled(it, PROVISION, snapshot.now));
    claims.filter_map(finding).collect()
}

fn phase(claim: &Object) -> &str {
    text(&claim["status"]["phase"])
}

fn list_classes() -> Command {
    Command::kubectl(["get", "storageclasses"])
}

fn without_class(cluster: &Cluster, claim: &Object) -> Finding {
    let default = format!("{DEFAULT_STORAGE_CLASS}=true");
    let fix = match cluster.all(STORAGE_CLASS) {
        [only] => Fix::Run(Command::on("annotate", &only.key(), &[&default, "--overwrite"])),
        _ => Fix::Advice,
    };
    Finding::new(claim, "It has no StorageClass, and no volume matches it.")
        .advice("Mark a StorageClass as the default.")
        .show(list_classes())
        .fix(fix)
}

fn pending<'a>(
    cluster: &Cluster,
    claim: &'a Object,
    name: &str,
    warnings: &Warnings<'a>,
    now: Timestamp,
) -> Option<Finding> {
    let Some(class) = cluster.get(STORAGE_CLASS, "", name) else {
        if name.is_empty() {
            let finding = described(claim, "No PersistentVolume matches it.");
            return Some(finding.advice("Create a volume with its size, access modes and labels."));
        }
        let finding =
            Finding::new(claim, format!("StorageClass {name} does not exist.")).shared_cause(name);
        let advice = "Create the class, or create the PVC again with a class of this cluster.";
        return Some(finding.advice(advice).show(list_classes()));
    };
    if let Some(event) = warnings.newest(claim, |it| it["reason"] == "ProvisioningFailed") {
        let finding = described(claim, format!("Provisioning fails: {}", explanation(event)));
        return Some(finding.cause("failed").advice("Read the log of the storage driver."));
    }
    let waits_for_it = |pod: &Object| {
        is_settled(pod, PROVISION, now)
            && required(pod, VOLUME_CLAIM.name).any(|it| it == claim.name())
    };
    // With `WaitForFirstConsumer`, a volume claim is pending until its first pod has a node.
    let is_due = class["volumeBindingMode"] != "WaitForFirstConsumer"
        || claim.annotation(SELECTED_NODE).is_some()
            && cluster.within(POD, claim.namespace()).iter().any(waits_for_it);
    is_due.then(|| {
        let message =
            format!("Provisioner {} has not created a volume.", text(&class["provisioner"]));
        described(claim, message).advice("Check that the storage driver is installed and runs.")
    })
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::health::fixture::*;

    fn claim(phase: &str, class: Option<&str>) -> Value {
        object(
            VOLUME_CLAIM,
            "data",
            json!({"spec": {"storageClassName": class}, "status": {"phase": phase}}),
        )
    }

    fn class(mode: &str) -> Value {
        object(STORAGE_CLASS, "ssd", json!({"provisioner": "csi", "volumeBindingMode": mode}))
    }

    #[test]
    fn pending_claim_has_its_reason() {
        let pending = || claim("Pending", Some("ssd"));
        check(&UNBOUND, &[pending()], "StorageClass ssd does not exist.");
        check(
            &UNBOUND,
            &[claim("Pending", None)],
            "It has no StorageClass, and no volume matches it.",
        );
        check(&UNBOUND, &[claim("Pending", Some(""))], "No PersistentVolume matches it.");
        check(&UNBOUND, &[claim("Lost", None)], "Its PersistentVolume no longer exists.");
        check(
            &UNBOUND,
            &[pending(), class("Immediate")],
            "Provisioner csi has not created a volume.",
        );
        let event = warning(&pending(), "ProvisioningFailed", "no space");
        check(
            &UNBOUND,
            &[pending(), class("WaitForFirstConsumer"), event],
            "Provisioning fails: no space.",
        );
    }

    #[test]
    fn claim_may_wait_for_its_first_pod() {
        check(&UNBOUND, &[claim("Pending", Some("ssd")), class("WaitForFirstConsumer")], "");
        check(&UNBOUND, &[young(claim("Pending", None)), claim("Bound", Some("gone"))], "");
    }

    #[test]
    fn volume_is_due_once_its_pod_has_a_node() {
        let selected = json!({"annotations": {"volume.kubernetes.io/selected-node": "node-1"}});
        let claim = with(claim("Pending", Some("ssd")), json!({"metadata": selected}));
        let volume = json!({"persistentVolumeClaim": {"claimName": "data"}});
        let pod = with(pod(), json!({"spec": {"volumes": [volume]}}));
        check(&UNBOUND, &[claim.clone(), class("WaitForFirstConsumer"), young(pod.clone())], "");
        let want = "Provisioner csi has not created a volume.";
        check(&UNBOUND, &[claim, class("WaitForFirstConsumer"), pod], want);
    }

    #[test]
    fn only_class_becomes_the_default() {
        let fix = fix(&UNBOUND, &[claim("Pending", None), class("Immediate")]);
        assert!(fix.starts_with("annotate storageclass.storage.k8s.io/ssd "), "{fix}");
    }
}
