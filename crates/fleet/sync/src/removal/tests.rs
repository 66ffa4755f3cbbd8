use proptest::prelude::*;
use serde_json::{Value, json};

use super::*;

fn object(api_version: &str, kind: &str, name: &str, spec: &Value) -> Candidate {
    let namespace =
        if ["Namespace", "CustomResourceDefinition"].contains(&kind) { "" } else { "shop" };
    Candidate::of(&json!({"apiVersion": api_version, "kind": kind, "spec": spec,
        "metadata": {"name": name, "namespace": namespace}}))
}

fn core(kind: &str, name: &str) -> Candidate {
    object("v1", kind, name, &Value::Null)
}

fn claim() -> Candidate {
    core("PersistentVolumeClaim", "data")
}

/// A PVC, the Deployment that mounts it, its password, another Secret, and their Namespace.
fn application() -> Vec<Candidate> {
    let pod = json!({"volumes": [{"claimName": "data"}], "envFrom": [{"name": "password"}]});
    vec![
        claim(),
        object("apps/v1", "Deployment", "db", &pod),
        core("Secret", "password"),
        core("Secret", "certificate"),
        core("Namespace", "shop"),
    ]
}

fn other(progress: Progress, wait: Wait, namespace: &str) -> OtherOwner {
    OtherOwner {
        key: ObjectKey::new("helm.toolkit.fluxcd.io", "HelmRelease", "apps", "other"),
        progress,
        wait,
        namespaces: [namespace.to_owned()].into(),
        may_be_anywhere: false,
        is_writer: false,
    }
}

fn beside(other: OtherOwner) -> Removal {
    Removal { others: vec![other], ..Removal::default() }
}

fn by(cause: Cause) -> Removal {
    Removal { cause, ..Removal::default() }
}

/// `want` has the name of each object's fate.
#[track_caller]
fn check(removal: &Removal, objects: &[Candidate], want: &str) {
    let name = |fate: &Fate| format!("{fate:?}").split('(').next().unwrap().to_owned();
    assert_eq!(decide(removal, objects).iter().map(name).collect::<Vec<_>>().join(" "), want);
}

const ALL_DELETED: &str = "Deleted Deleted Deleted Deleted Deleted";
const DATA_LEFT: &str = "Left Deleted Left Deleted Kept";
const ALL_WAIT: &str = "Waits Waits Waits Waits Waits";

#[test]
fn request_that_only_removes_deletes_data() {
    check(&Removal::default(), &application(), ALL_DELETED);
    check(&beside(other(Progress::Unchanged, Wait::No, "shop")), &application(), ALL_DELETED);
}

#[test]
fn changed_owner_keeps_no_data_in_a_namespace_that_it_is_leaving() {
    for (rendered, want) in [("shop", DATA_LEFT), ("far", ALL_DELETED)] {
        let mut changed = other(Progress::Changed, Wait::No, "shop");
        changed.renders_in(&[rendered.to_owned()].into());
        check(&beside(changed), &application(), want);
    }
}

#[test]
fn data_and_its_secrets_stay_beside_a_new_owner_or_one_that_has_never_run() {
    for progress in [Progress::New, Progress::NeverRan] {
        check(&beside(other(progress, Wait::No, "elsewhere")), &application(), DATA_LEFT);
    }
}

#[test]
fn changed_owner_counts_only_in_the_same_namespace_and_not_as_the_writer() {
    for progress in [Progress::Changed, Progress::Behind] {
        let near = other(progress, Wait::No, "shop");
        check(&beside(near.clone()), &application(), DATA_LEFT);
        check(&beside(OtherOwner { is_writer: true, ..near }), &application(), ALL_DELETED);
        check(&beside(other(progress, Wait::No, "elsewhere")), &application(), ALL_DELETED);
    }
}

#[test]
fn owner_that_may_yet_write_further_ones_counts_in_any_namespace() {
    let root =
        OtherOwner { may_be_anywhere: true, ..other(Progress::Behind, Wait::No, "elsewhere") };
    check(&beside(root), &application(), DATA_LEFT);
}

#[test]
fn objects_wait_once_for_a_pending_owner() {
    let removal = beside(other(Progress::NeverRan, Wait::Bounded, ""));
    check(&removal, &application(), ALL_WAIT);
    check(&Removal { has_waited: true, ..removal }, &application(), DATA_LEFT);
}

#[test]
fn clock_does_not_run_for_an_owner_that_is_kept_off_the_cluster() {
    let removal = beside(other(Progress::NeverRan, Wait::UntilAdmitted, ""));
    check(&Removal { has_waited: true, ..removal }, &application(), ALL_WAIT);
}

#[test]
fn only_data_and_its_secrets_wait_beside_a_new_workload_or_a_known_render() {
    let pending = beside(other(Progress::Behind, Wait::Bounded, "shop"));
    let known = beside(other(Progress::Behind, Wait::OnlyData, "shop"));
    for removal in [Removal { adds_workloads: true, ..pending }, known] {
        check(&removal, &application(), "Waits Deleted Waits Deleted Waits");
    }
}

#[test]
fn password_stays_with_a_claim_whose_workload_went_in_an_earlier_pass() {
    let mut rest = [claim(), core("Secret", "password")];
    check(&beside(other(Progress::Changed, Wait::No, "shop")), &rest, "Left Left");
    check(&Removal::default(), &rest, "Deleted Deleted");
    rest[0].was_left = true;
    check(&Removal::default(), &rest, "Protected Left");
}

#[test]
fn approval_ends_the_wait_and_deletes_data() {
    let removal = beside(other(Progress::NeverRan, Wait::UntilAdmitted, ""));
    check(&Removal { cause: Cause::Approval, ..removal }, &application(), ALL_DELETED);
}

#[test]
fn data_stays_unless_a_person_has_removed_it() {
    for cause in [Cause::Move, Cause::Labels, Cause::NewRelease, Cause::Unknown] {
        check(&by(cause), &application(), DATA_LEFT);
    }
}

#[test]
fn nested_owner_goes_at_once_and_needs_an_approval_after_a_change_of_labels() {
    let mut owner = core("HelmRelease", "db");
    owner.content = Content::Owner;
    let owner = [owner];
    check(&beside(other(Progress::NeverRan, Wait::Bounded, "")), &owner, "Deleted");
    check(&by(Cause::Labels), &owner, "NeedsApproval");
}

#[test]
fn removal_from_before_an_upgrade_deletes_no_more_than_it_would_have() {
    let broken = beside(other(Progress::NeverRan, Wait::No, ""));
    let prune = Removal { cause: Cause::Unknown, has_waited: true, ..broken };
    check(&prune, &application(), DATA_LEFT);
    check(&Removal { deletes_owner: true, ..prune }, &application(), ALL_WAIT);
    check(&by(Cause::HeldBeforeUpgrade), &[core("ConfigMap", "a")], "NeedsApproval");
}

#[test]
fn remediation_deletes_only_the_data_of_the_failed_change() {
    let mut older = claim();
    older.is_older_than_failure = true;
    check(&by(Cause::Remediation), &[claim(), older], "Deleted Left");
}

#[test]
fn reinstall_deletes_a_stateful_set_only_if_its_claims_outlive_it() {
    let set = |policy| {
        let spec = json!({"volumeClaimTemplates": [{}], "envFrom": [{"name": "password"}],
            "persistentVolumeClaimRetentionPolicy": {"whenDeleted": policy}});
        object("apps/v1", "StatefulSet", "db", &spec)
    };
    let objects = [set("Retain"), set("Delete"), core("Namespace", "empty")];
    check(&by(Cause::Reinstall), &objects, "Deleted Left Kept");
    check(&by(Cause::Reinstall), &[set("Retain"), core("Secret", "password")], "Deleted Left");
}

#[test]
fn definition_stays_with_a_left_object_of_its_kind() {
    let definition = |kind| {
        let spec = json!({"group": "example.com", "names": {"kind": kind}});
        object("apiextensions.k8s.io/v1", "CustomResourceDefinition", kind, &spec)
    };
    let database = object("example.com/v1", "Database", "orders", &json!({"login": "password"}));
    let objects =
        [database, core("Secret", "password"), definition("Database"), definition("Queue")];
    check(&by(Cause::Labels), &objects, "Left Left Kept Deleted");
}

#[test]
fn marks_of_flux_helm_and_argo_cd_protect() {
    let has = |name: &str, value: &str| {
        crate::marks::is_protected(&json!({"metadata": {"annotations": {name: value}}}))
    };
    let options = "argocd.argoproj.io/sync-options";
    assert!(has(options, "Prune=false") && has(options, "ServerSideApply=true, Delete=false"));
    assert!(!has(options, "Prune=true") && !has(options, "PruneLast=false"));
    assert!(has("kustomize.toolkit.fluxcd.io/prune", "Disabled"));
    assert!(has("helm.sh/resource-policy", "keep"));
}

fn any_removal() -> impl Strategy<Value = Removal> {
    use {Cause::*, Progress::*};
    let causes = vec![Person, Approval, Move, Labels, NewRelease, Reinstall, Remediation, Unknown];
    let progress = prop::sample::select(vec![Unchanged, Changed, New, Behind, NeverRan]);
    let wait = prop::sample::select(vec![Wait::No, Wait::OnlyData, Wait::Bounded]);
    let one = (progress, wait).prop_map(|(progress, wait)| other(progress, wait, "shop"));
    (prop::sample::select(causes), prop::collection::vec(one, 0..3), any::<[bool; 2]>()).prop_map(
        |(cause, others, [has_waited, adds_workloads])| Removal {
            cause,
            others,
            has_waited,
            deletes_owner: false,
            adds_workloads,
        },
    )
}

#[test]
fn plan_relies_only_on_the_doubts_that_its_change_causes() {
    let other = other(Progress::NeverRan, Wait::Bounded, "shop");
    let doubt = Doubt::OwnerNeverRan(other.key.clone());
    let added = [other.key.clone()].into();
    let removal = Removal { others: vec![other], ..Removal::default() };
    let left = Planned { fate: Fate::Left(doubt.clone()), unless: None };
    assert_eq!(plan(&removal, &added, &[claim()]), [left]);
    let deleted = Planned { fate: Fate::Deleted, unless: Some(doubt) };
    assert_eq!(plan(&removal, &BTreeSet::new(), &[claim()]), [deleted]);
}

proptest! {
    #[test]
    fn protected_or_wanted_data_is_never_deleted_nor_is_its_namespace(
        removal in any_removal(),
        is_protected: bool,
    ) {
        let mut objects = application();
        objects[0].is_protected = is_protected;
        objects[0].is_wanted = !is_protected;
        let fates = decide(&removal, &objects);
        prop_assert!(fates[0] != Fate::Deleted && fates[4] != Fate::Deleted);
    }

    #[test]
    fn further_owner_never_adds_a_deletion(removal in any_removal()) {
        let alone = Removal { others: Vec::new(), ..removal.clone() };
        let [with, without] = [removal, alone].map(|it| decide(&it, &application()));
        for (with, without) in with.iter().zip(&without) {
            prop_assert!(*with != Fate::Deleted || *without == Fate::Deleted);
        }
    }

    #[test]
    fn order_of_the_objects_decides_nothing(removal in any_removal()) {
        let mut objects = application();
        let forward = decide(&removal, &objects);
        objects.reverse();
        let backward = decide(&removal, &objects);
        for (one, other) in forward.iter().zip(backward.iter().rev()) {
            prop_assert_eq!(*one == Fate::Deleted, *other == Fate::Deleted);
        }
    }
}
