//! Finds the objects of a Kustomization or a HelmRelease that no cluster can get: the hub's own,
//! and system objects that no policy names. Pure.
//!
//! Such an object makes its owner not ready. It is only a warning if the owner had it before the hub
//! checked this: after an upgrade of kogge, or a takeover from Flux.

use std::collections::BTreeSet;

use kogge_api::{Condition, Message, find_condition, flux::InventoryEntry};
use kogge_engine::bindings;
use kogge_model::{ObjectKey, command, text::first_lines, well_known};
use kogge_owners::kinds::is_flux;

pub use kogge_sync::inventory::key as key_of;

/// The type of the condition. It exists only while it is false.
pub const PLACEABLE: &str = "Placeable";
/// The reason that also makes `Ready` false.
pub const NEVER_PLACED: &str = "NeverPlaced";
const TOLERATED: &str = "Tolerated";

/// The annotation of the owner that leaves only the warning. Its value is `true`.
pub const ALLOW: &str = "kogge.dev/allow-unplaced";

const MOST_NAMED: usize = 10;

/// Kinds that have no use on the hub. Other objects in `kogge-system` may configure it.
const WORKLOADS: [&str; 8] = [
    "CronJob",
    "DaemonSet",
    "Deployment",
    "Job",
    "PersistentVolumeClaim",
    "Pod",
    "Service",
    "StatefulSet",
];

/// The owner's status before this attempt.
pub struct Before<'a> {
    pub conditions: &'a [Condition],
    pub inventory: &'a [InventoryEntry],
}

/// Returns the condition of an owner with this inventory. `placed` has its system objects that
/// clusters get. `allow` is its annotation [`ALLOW`].
pub fn check(
    me: &ObjectKey,
    inventory: &[InventoryEntry],
    placed: &BTreeSet<ObjectKey>,
    before: &Before<'_>,
    allow: Option<&String>,
) -> Option<Condition> {
    let all = inventory.iter().filter_map(|it| Some((it.id.clone(), key_of(it)?)));
    let lost: Vec<_> = all.filter(|(_, key)| is_lost(key) && !placed.contains(key)).collect();
    if lost.is_empty() {
        return None;
    }
    let is_new = lost.iter().any(|(id, _)| before.inventory.iter().all(|it| it.id != *id))
        || find_condition(before.conditions, PLACEABLE).is_some_and(|it| it.reason == NEVER_PLACED);
    let names = first_lines(lost.iter().map(|(_, key)| key.to_string()), MOST_NAMED);
    let message = format!(
        "no cluster can get {}. Objects in kube-*, APIServices and roles named system:* need a \
         ClusterPropagationPolicy that names them. The hub keeps its own objects, those in \
         kogge-system, and the kinds that each API server manages itself",
        names.join(", ")
    );
    if !is_new || allow.is_some_and(|it| it == "true") {
        return Some(Condition::new(PLACEABLE, false, TOLERATED, message));
    }
    let kind = me.kind.to_lowercase();
    let tolerate =
        command!("kubectl annotate {} {} -n {} {}=true", kind, me.name, me.namespace, ALLOW);
    let text = format!(
        "{message}. If you apply them to the clusters yourself, or they are meant for the hub, \
         run: {tolerate}"
    );
    let message = Message::from(text).with_command(tolerate);
    Some(Condition::new(PLACEABLE, false, NEVER_PLACED, message))
}

/// Whether an object is meant for clusters, although not every policy can select it. A Namespace
/// is placed with its objects.
fn is_lost(key: &ObjectKey) -> bool {
    let kind = key.kind.as_str();
    let is_for_hub = (bindings::HUB_GROUPS.contains(&key.group.as_str()) && kind != "APIService")
        || is_flux(&key.group)
        || kind == "ClusterAutoscaler"
        || key.is_namespace()
        || (key.namespace == well_known::SYSTEM_NAMESPACE && !WORKLOADS.contains(&kind));
    !is_for_hub && !bindings::may_be_template(key)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn entries(id: &str) -> [InventoryEntry; 1] {
        [InventoryEntry { id: id.into(), v: "v1".into() }]
    }

    fn reason(id: &str, before: &Before<'_>, allow: &str) -> Option<String> {
        let me = ObjectKey::new("", "HelmRelease", "infra", "web");
        let placed = [ObjectKey::new("", "Service", "kube-system", "named")].into();
        check(&me, &entries(id), &placed, before, Some(&allow.to_owned())).map(|it| it.reason)
    }

    #[test]
    fn objects_for_the_hub_itself_are_no_fault() {
        for (id, is_lost) in [
            ("kube-system_lease_rbac.authorization.k8s.io_Role", true),
            ("_v1beta1.metrics.k8s.io_apiregistration.k8s.io_APIService", true),
            ("_system__metrics-server_rbac.authorization.k8s.io_ClusterRole", true),
            ("kube-system_named__Service", false),
            ("_kube-monitoring__Namespace", false),
            ("kogge-system_web_apps_Deployment", true),
            ("kogge-system_git__Secret", false),
            ("_kube-system__Namespace", false),
            ("kube-system_cilium_helm.toolkit.fluxcd.io_HelmRelease", false),
            ("shop_web_policy.karmada.io_PropagationPolicy", false),
            ("shop_web_apps_Deployment", false),
        ] {
            let found = reason(id, &Before { conditions: &[], inventory: &[] }, "");
            assert_eq!(found.as_deref(), is_lost.then_some(NEVER_PLACED), "{id}");
        }
    }

    #[test]
    fn object_that_was_installed_before_the_check_is_only_a_warning() {
        let id = "kube-system_dns__Service";
        let inventory = &entries(id);
        let failed = [Condition::new(PLACEABLE, false, NEVER_PLACED, "")];
        for (conditions, allow, want) in
            [(&[][..], "", TOLERATED), (&failed, "", NEVER_PLACED), (&failed, "true", TOLERATED)]
        {
            assert_eq!(reason(id, &Before { conditions, inventory }, allow).unwrap(), want);
        }
    }
}
