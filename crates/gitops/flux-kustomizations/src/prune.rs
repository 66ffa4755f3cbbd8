//! The plan for the objects that left Git, and the guard against the deletion of too many. Pure.

use std::collections::{BTreeMap, BTreeSet};

use kogge_api::{
    Message, ObjectMeta, condition, find_condition,
    flux::{InventoryEntry, Kustomization, KustomizationSpec},
};
use kogge_flux_removal::last::Needed;
use kogge_model::{ObjectKey, command, well_known::APPROVE_DELETIONS};
use kogge_sync::{
    gate::Deletion,
    prune::{Desired, Hold, Prune, prune},
    removal::Doubt,
};

use super::{
    inventory::{entries, key},
    syncing::Postponed,
};

/// Other owners that have the objects that left a Kustomization.
#[derive(Debug, Default)]
pub(super) struct Elsewhere {
    /// The Kustomization that has an object, by the id of the inventory.
    pub found: BTreeMap<String, ObjectKey>,
    /// The ids of the objects that a HelmRelease has too, or that another owner waits for.
    pub released: BTreeSet<String>,
    /// The Kustomizations that were rendered with the same revision and their newest spec, and write no further
    /// owners, each with the namespaces of its objects.
    pub rendered: BTreeMap<ObjectKey, BTreeSet<String>>,
}

/// The step that carries out the fate of an object that left Git.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Step {
    /// The object only leaves the inventory: it is gone, protected, or another owner's.
    Forget,
    HandOver(ObjectKey),
    /// The object stays until this owner has run.
    Wait(ObjectKey),
    /// The object stays in the inventory for this reason, as a Namespace does while it has content.
    Keep(String),
    Leave(Doubt),
    Delete,
    /// Like `Delete`, but all deletions then need an approval for this reason.
    DeleteIfApproved(Doubt),
}

/// The plan for all objects that left Git, and the inventory after it.
#[derive(Debug, Default, PartialEq)]
pub(super) struct Pruned {
    pub delete: Vec<InventoryEntry>,
    pub hand_over: Vec<(InventoryEntry, ObjectKey)>,
    pub leave: Vec<(InventoryEntry, Doubt)>,
    pub keep: Vec<InventoryEntry>,
    /// The reason why one of the deletions needs an approval.
    pub unasked: Option<String>,
    /// The reason for each Namespace or definition that stays because of its content.
    pub kept: Vec<String>,
    /// Why the deletions wait for approval, and the command that approves them.
    pub held: Option<Message>,
    /// The ids of the objects whose deletion waits for approval.
    pub held_ids: Vec<String>,
    /// The right that the ServiceAccount lacks to prune. Then nothing is pruned.
    pub forbidden: Option<String>,
    /// The objects that stay until the stages have carried out the removal of the others.
    pub needed: Needed,
    /// The owner that some objects wait for.
    pub waits_for: Option<ObjectKey>,
    pub waiting: Vec<InventoryEntry>,
    pub postponed: Option<Postponed>,
    /// A user has ended the wait for another owner, and the deletions are held for another reason.
    pub skips_wait: bool,
    /// The approval is removed even if nothing was held. Otherwise it would permit a later deletion
    /// that nobody has seen.
    pub used_approval: bool,
}

/// The objects that the Kustomization owns and that left Git. Empty if it does not prune.
pub(super) fn left_git(
    kustomization: &Kustomization,
    rendered: &[InventoryEntry],
) -> Vec<InventoryEntry> {
    let rendered = ids(rendered);
    let departed = entries(kustomization).iter().filter(|it| !rendered.contains(&it.id));
    if kustomization.spec.prune { departed.cloned().collect() } else { Vec::new() }
}

/// `rendered` is all that Git has; `departed` is the result of [`left_git`], with the step for each.
pub(super) fn plan(
    kustomization: &Kustomization,
    rendered: &[InventoryEntry],
    departed: Vec<(InventoryEntry, Step)>,
) -> Pruned {
    let used_approval = kustomization.metadata.annotations.contains_key(APPROVE_DELETIONS);
    let mut plan = Pruned { keep: rendered.to_vec(), used_approval, ..Pruned::default() };
    for (entry, step) in departed {
        match step {
            Step::Forget => {}
            Step::HandOver(other) => plan.hand_over.push((entry, other)),
            Step::Wait(other) => {
                plan.keep.push(entry.clone());
                plan.waiting.push(entry);
                plan.waits_for = Some(other);
            }
            Step::Keep(why) => {
                plan.keep.push(entry);
                plan.kept.push(why);
            }
            Step::Leave(doubt) => plan.leave.push((entry, doubt)),
            Step::Delete => plan.delete.push(entry),
            Step::DeleteIfApproved(doubt) => {
                let why =
                    key(&entry).map(|key| format!("{doubt}, and the next step would delete {key}"));
                plan.unasked = plan.unasked.or(why);
                plan.delete.push(entry);
            }
        }
    }
    plan.keep.sort();
    plan
}

/// The deletions of a plan, for the gate. With `is_unchanged` all of them are too many: Git has not
/// changed, so the objects are missing because a new release of kogge renders it differently.
pub(super) fn deletion(
    kustomization: &Kustomization,
    rendered: &[InventoryEntry],
    plan: &Pruned,
    is_unchanged: bool,
) -> Deletion {
    let wanted = ids(rendered);
    let owned = wanted.union(&ids(&plan.delete)).cloned().collect();
    let why = match prune(&owned, &Desired { ids: &wanted, complete: true }, false) {
        Prune::Hold { why, .. } => Some(why),
        Prune::Delete(_) => is_unchanged.then_some(Hold::TooMany),
    };
    Deletion {
        unasked: plan.unasked.clone(),
        excess: why.map(|it| excess(kustomization, it, plan.delete.len())),
        is_approved: is_approved(kustomization, plan),
        note: Some(format!("{} objects stay", plan.delete.len())),
        commands: commands(kustomization),
        ..Deletion::default()
    }
}

fn is_approved(kustomization: &Kustomization, plan: &Pruned) -> bool {
    let exact = || approval_of(&Vec::from_iter(ids(&plan.delete)));
    kustomization
        .metadata
        .annotations
        .get(APPROVE_DELETIONS)
        .is_some_and(|it| it == "true" || *it == exact())
}

/// The value of the annotation that approves the deletion of exactly these sorted ids.
pub(super) fn approval_of(ids: &[String]) -> String {
    format!("only-{}", &kogge_sync::canonical::hash(ids.join("\n").as_bytes())[..16])
}

/// The fate of the annotation that approves deletions.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) enum Approval {
    #[default]
    Stays,
    IsRemoved,
    /// It gets this value, which covers only the deletions that are still to come.
    IsNarrowed(String),
}

impl Pruned {
    pub fn approval(&self) -> Approval {
        match &self.postponed {
            _ if !self.used_approval => Approval::Stays,
            Some(it) => Approval::IsNarrowed(approval_of(&Vec::from_iter(ids(&it.entries)))),
            None => Approval::IsRemoved,
        }
    }
}

/// Keeps everything, since the ServiceAccount lacks a right.
pub(super) fn forbid(mut plan: Pruned, missing: String) -> Pruned {
    let handed_over = plan.hand_over.drain(..).map(|(entry, _)| entry);
    plan.keep.extend(plan.delete.drain(..).chain(handed_over));
    plan.keep.sort();
    Pruned { forbidden: Some(missing), used_approval: false, ..plan }
}

/// Whether this is the first run after a start of the hub (`is_first`) and neither Git nor the
/// Kustomization has changed since everything was applied. This stays true while deletions are held
/// for that reason.
pub(super) fn is_unchanged(kustomization: &Kustomization, revision: &str, is_first: bool) -> bool {
    let ready = find_condition(&kustomization.status.conditions, condition::READY);
    let is_held = ready.is_some_and(|it| it.reason == condition::PRUNE_HELD);
    (is_first || is_held)
        && kustomization.status.last_applied_revision == revision
        && kustomization.metadata.generation <= kustomization.status.observed_generation
}

/// Holds all deletions.
pub(super) fn hold(mut plan: Pruned, message: Message) -> Pruned {
    if !plan.delete.is_empty() {
        plan.held = Some(message);
        plan.held_ids = ids(&plan.delete).into_iter().collect();
        plan.keep.append(&mut plan.delete);
        plan.keep.sort();
    }
    plan
}

fn excess(kustomization: &Kustomization, why: Hold, count: usize) -> String {
    match why {
        Hold::Empty => "the render is empty, so nothing is pruned".to_owned(),
        _ => {
            format!("{count} of {} objects would be deleted at once", entries(kustomization).len())
        }
    }
}

fn commands(kustomization: &Kustomization) -> Vec<(&'static str, String)> {
    let ObjectMeta { name, namespace, .. } = &kustomization.metadata;
    let list = command!("kogge approve kustomization/{} -n {} --dry-run", name, namespace);
    let approve = command!(
        "kubectl annotate kustomization -n {} {} {}=true",
        namespace,
        name,
        APPROVE_DELETIONS
    );
    vec![("list them", list.to_string()), ("delete them", approve.to_string())]
}

fn ids(all: &[InventoryEntry]) -> BTreeSet<String> {
    all.iter().map(|it| it.id.clone()).collect()
}

/// Whether the objects are deleted together with their Kustomization.
pub fn deletes_objects(spec: &KustomizationSpec) -> bool {
    match spec.deletion_policy.as_deref() {
        Some("Delete" | "WaitForTermination") => true,
        Some("Orphan") => false,
        _ => spec.prune,
    }
}

#[cfg(test)]
mod tests {
    use kogge_api::flux::Inventory;
    use kogge_sync::gate::{self, Request};

    use super::*;

    fn entries_of(range: std::ops::Range<u32>) -> Vec<InventoryEntry> {
        let one = |it| InventoryEntry { id: format!("shop_c{it:02}__ConfigMap"), v: "v1".into() };
        range.map(one).collect()
    }

    fn owning(count: u32) -> Kustomization {
        let mut it = Kustomization::default();
        it.spec.prune = true;
        it.status.inventory = Some(Inventory { entries: entries_of(0..count) });
        it
    }

    /// The plan if all objects that left Git have the same step.
    fn planned(it: &Kustomization, rendered: &[InventoryEntry], step: &Step) -> Pruned {
        let departed = left_git(it, rendered).into_iter().map(|it| (it, step.clone())).collect();
        at_gate(it, rendered, plan(it, rendered, departed), false)
    }

    fn at_gate(
        it: &Kustomization,
        rendered: &[InventoryEntry],
        plan: Pruned,
        is_unchanged: bool,
    ) -> Pruned {
        let deletion = Some(deletion(it, rendered, &plan, is_unchanged));
        match gate::obstacle(Request { deletion, ..Request::default() }) {
            None => plan,
            Some(wait) => hold(plan, wait.message()),
        }
    }

    fn key(name: &str) -> ObjectKey {
        ObjectKey::new(super::super::GROUP, "Kustomization", "infra", name)
    }

    #[test]
    fn new_release_that_renders_git_differently_deletes_nothing_without_approval() {
        let mut it = owning(3);
        it.status.last_applied_revision = "main@sha1:1".to_owned();
        assert!(is_unchanged(&it, "main@sha1:1", true));
        assert!(
            !is_unchanged(&it, "main@sha1:1", false) && !is_unchanged(&it, "main@sha1:2", true)
        );
        let delete = || Pruned { delete: entries_of(0..1), ..Pruned::default() };
        let held = at_gate(&it, &entries_of(1..3), delete(), true);
        assert!(held.delete.is_empty() && held.keep == entries_of(0..1) && held.held.is_some());
        it.metadata.annotations.insert(APPROVE_DELETIONS.to_owned(), "true".to_owned());
        assert_eq!(at_gate(&it, &entries_of(1..3), delete(), true), delete());
    }

    #[test]
    fn objects_that_left_git_are_deleted_unless_the_render_is_empty() {
        let pruned = planned(&owning(3), &entries_of(0..2), &Step::Delete);
        assert_eq!((pruned.delete, pruned.keep), (entries_of(2..3), entries_of(0..2)));
        let empty = planned(&owning(3), &[], &Step::Delete);
        assert_eq!((empty.delete.len(), empty.keep.len()), (0, 3));
        assert!(empty.held.unwrap().starts_with("the render is empty, so nothing is pruned"));
        let mut keeping = owning(3);
        keeping.spec.prune = false;
        assert!(left_git(&keeping, &[]).is_empty());
    }

    #[test]
    fn exact_approval_covers_no_other_deletions() {
        let mut it = owning(20);
        let held = planned(&it, &entries_of(0..5), &Step::Delete).held_ids;
        it.metadata.annotations.insert(APPROVE_DELETIONS.into(), approval_of(&held));
        assert_eq!(planned(&it, &entries_of(0..5), &Step::Delete).delete.len(), 15);
        assert_eq!(planned(&it, &entries_of(0..4), &Step::Delete).delete.len(), 0);
    }

    #[test]
    fn missing_right_to_prune_keeps_all_objects_and_the_approval() {
        let mut it = owning(3);
        it.metadata.annotations.insert(APPROVE_DELETIONS.into(), "true".into());
        let hand_over = vec![(entries_of(3..4).remove(0), key("two"))];
        let planned = planned(&it, &entries_of(0..1), &Step::Delete);
        let kept = forbid(Pruned { hand_over, ..planned }, "may not".into());
        assert_eq!((kept.keep, kept.forbidden), (entries_of(0..4), Some("may not".into())));
        assert!(kept.delete.is_empty() && kept.hand_over.is_empty() && !kept.used_approval);
    }

    #[test]
    fn mass_deletion_waits_for_approval() {
        let mut it = owning(20);
        let planned = |it: &Kustomization, range| planned(it, &entries_of(range), &Step::Delete);
        assert!(planned(&it, 0..5).held.is_some());
        it.metadata.annotations.insert(APPROVE_DELETIONS.into(), "true".into());
        let pruned = planned(&it, 0..5);
        assert_eq!((pruned.delete.len(), pruned.used_approval), (15, true));
        assert!(planned(&it, 0..19).used_approval, "the approval is not kept for later");
        it.metadata.annotations.clear();
        assert!(!planned(&it, 0..19).used_approval);
    }

    #[test]
    fn moved_and_kept_objects_are_no_mass_deletion() {
        let moved = planned(&owning(20), &[], &Step::HandOver(key("two")));
        assert_eq!((moved.hand_over.len(), moved.held, moved.keep.len()), (20, None, 0));
        let pruned = planned(&owning(20), &entries_of(0..1), &Step::Forget);
        assert_eq!(pruned, Pruned { keep: entries_of(0..1), ..Pruned::default() });
    }

    #[test]
    fn objects_stay_owned_while_they_wait_for_another_owner() {
        let waiting = planned(&owning(3), &entries_of(0..1), &Step::Wait(key("two")));
        assert_eq!((waiting.keep, waiting.waits_for), (entries_of(0..3), Some(key("two"))));
    }

    #[test]
    fn deletion_policy_decides_whether_objects_are_deleted_with_the_kustomization() {
        let with = |prune, policy: Option<&str>| {
            let deletion_policy = policy.map(str::to_owned);
            deletes_objects(&KustomizationSpec { prune, deletion_policy, ..Default::default() })
        };
        for policy in [None, Some("MirrorPrune")] {
            assert!(with(true, policy) && !with(false, policy));
        }
        for policy in [Some("Delete"), Some("WaitForTermination")] {
            assert!(with(true, policy) && with(false, policy));
        }
        assert!(!with(true, Some("Orphan")) && !with(false, Some("Orphan")));
    }
}
