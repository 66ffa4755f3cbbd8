//! Calls [`kogge_sync::removal`] for the objects that an owner no longer has.

use std::collections::BTreeMap;

use kogge_api::flux::{OpenRequest, RequestCause};
use kogge_flux_core::{destination::Destination, stages};
use kogge_model::{ObjectKey, object};
use kogge_owners::{
    kinds::is_kogges,
    left::Left,
    lineage::{kustomization_of, release_of},
    owner::{Owner, is_owner},
};
use kogge_sync::{
    data,
    gate::Change,
    ownership::is_custom,
    removal::{self, Candidate, Cause, Content, Fate, Keeper, LONGEST_WAIT, Progress, Removal},
};
use serde_json::Value;

use super::{inputs, others, reach};

/// Call it before you read the objects and the inventories of others. An owner that this finds done has
/// then taken what it wants.
pub fn observe(to: &Destination, owner: &Owner, request: &OpenRequest) -> Removal {
    let cause = match request.cause {
        _ if owner.is_deleting() && owner.is_approved() => Cause::Approval,
        _ if stages::reason_to_keep(&owner.metadata).is_some() => Cause::AutomaticUndo,
        RequestCause::Person => Cause::Person,
        RequestCause::Labels => Cause::Labels,
        RequestCause::NewRelease => Cause::NewRelease,
        RequestCause::Unknown => Cause::Unknown,
        RequestCause::HeldBeforeUpgrade => Cause::HeldBeforeUpgrade,
    };
    // An undo passes a freeze, in which the other owners cannot run.
    let is_alone = to.version == Change::Undo && to.admit(Change::Removal).is_err();
    Removal {
        cause,
        others: others::find(&to.hub, owner, request),
        has_waited: is_alone || to.hub.removals.waited(&owner.key) >= LONGEST_WAIT,
        deletes_owner: owner.is_deleting(),
        adds_workloads: false,
    }
}

/// Returns the fate of each live object. `amend` adds what only the caller knows about it.
pub async fn fates(
    to: &Destination,
    removal: &Removal,
    live: &[Value],
    amend: impl Fn(&mut Candidate, &Value),
) -> Vec<Fate> {
    let objects = describe(to, removal, live, amend).await;
    let mut removal = removal.clone();
    reach::drop_unable(to, &mut removal.others, &objects).await;
    let mut fates = removal::decide(&removal, &objects);
    // The inputs of other owners cost requests to the cluster, and matter only if data would go.
    let doomed = objects.iter().zip(&fates);
    let doomed =
        doomed.filter(|(object, fate)| object.content == Content::Data && **fate == Fate::Deleted);
    let namespaces: Vec<&str> = doomed.map(|(object, _)| object.key.namespace.as_str()).collect();
    if !namespaces.is_empty() {
        inputs::mark_readers(to, &mut removal.others, &namespaces).await;
        fates = removal::decide(&removal, &objects);
    }
    if fates.iter().any(|fate| matches!(fate, Fate::Waits(_))) {
        to.hub.removals.start_clock(to.owner());
    }
    fates
}

/// The facts that [`fates`] decides on.
pub async fn describe(
    to: &Destination,
    removal: &Removal,
    live: &[Value],
    amend: impl Fn(&mut Candidate, &Value),
) -> Vec<Candidate> {
    let mut all = candidates(to, live).await;
    for (candidate, live) in all.iter_mut().zip(live) {
        amend(candidate, live);
        candidate.was_left = is_left(to, live);
        let mut owners = release_of(live).into_iter().chain(kustomization_of(live));
        let labelled = owners.find(|other| other != to.owner() && other.kind == to.owner().kind);
        // A run that has not ended has written its labels, and no inventory yet.
        let is_taking = |key: &ObjectKey| {
            let other = removal.others.iter().find(|other| other.key == *key);
            other.is_some_and(|it| !matches!(it.progress, Progress::Unchanged | Progress::Changed))
        };
        candidate.is_wanted |= labelled.as_ref().is_some_and(is_taking);
        candidate.labelled_owner = labelled.filter(|other| to.has_owner(other));
    }
    all
}

fn is_left(to: &Destination, live: &Value) -> bool {
    let record = to.hub.cache.unmanaged(&Left::record_key(to.cluster(), &ObjectKey::of(live)));
    let left = record.as_ref().and_then(Left::of_record);
    left.is_some_and(|it| it.uid == object::uid(live) && it.last_owner == *to.owner())
}

/// Reads the CRD of each custom kind once, since it may mark the kind as stateless.
pub(super) async fn candidates(to: &Destination, objects: &[Value]) -> Vec<Candidate> {
    let mut by_definition = BTreeMap::new();
    let mut all = Vec::new();
    for object in objects {
        let key = ObjectKey::of(object);
        let kind = (key.group.clone(), key.kind.clone());
        if is_custom(&key.group) && !is_kogges(&key) && !by_definition.contains_key(&kind) {
            let definition = to.definition_of(&key).await;
            by_definition.insert(kind.clone(), definition.as_ref().and_then(data::says_stateless));
        }
        let marked = data::marked(object, || by_definition.get(&kind).copied().flatten());
        all.push(candidate(to.is_on_hub(&key) && !to.hub.is_left_to_clusters(&key), &marked));
    }
    all
}

/// `is_on_hub`: the hub stores the object, and runs it if it is of Flux's kinds.
pub fn candidate(is_on_hub: bool, object: &Value) -> Candidate {
    let mut candidate = Candidate::of(object);
    if is_on_hub && is_owner(&candidate.key) {
        candidate.content = Content::Owner;
    } else if is_on_hub && is_kogges(&candidate.key) && data::says_stateless(object).is_none() {
        candidate.content = Content::Nothing;
    }
    candidate
}

/// Whether a change adds a workload. That may need the volume or the port of an old one, and so would
/// never get ready while the old one waits.
pub fn adds_workloads<'a>(mut added: impl Iterator<Item = &'a ObjectKey>) -> bool {
    added.any(|key| key.group == "apps")
}

/// The message about an object that stays with its owner.
pub fn why_kept(key: &ObjectKey, keeper: &Keeper) -> String {
    match keeper {
        Keeper::Content(content) if key.is_namespace() => {
            format!("namespace {} is kept because it contains {content}", key.name)
        }
        Keeper::Content(content) => {
            format!("definition {} is kept because {content} stays", key.name)
        }
        Keeper::NextInstall => format!("{key} is kept for the next install of the release"),
        Keeper::AutomaticUndo => format!("{key} is kept: {}", stages::KEPT_BY_UNDO),
    }
}
