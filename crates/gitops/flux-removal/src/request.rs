//! Finds the commit or the request that an owner is carrying out: when it has reached the hub, and why.
//!
//! All that other owners change from then on counts as part of it. An owner stores the result in
//! `status.openRequest` while it is not done, so a later commit or a start of the hub does not move it.

use jiff::{SignedDuration, Timestamp};
use kogge_api::{
    condition,
    flux::{OpenRequest, RequestCause},
    kind::HELM_CHART,
    reason,
};
use kogge_client::Error;
use kogge_flux_core::{
    context::Context,
    destination::{Destination, sharing::values_of},
    rules::ownership::named,
    stages, upgrade,
};
use kogge_model::{ObjectKey, duration, object};
use kogge_owners::{
    lineage::{self, MAX_DEPTH, kustomization_of, release_of},
    owner::{Owner, is_owner},
};
use kogge_sync::fields::entries;
use serde_json::{Value, json};

use super::releases::git_source;

/// A stored time has whole seconds, and the hub sees a write a moment later.
const ROUNDING: SignedDuration = SignedDuration::from_secs(2);

/// The request of the owner's present run.
pub fn of(hub: &Context, owner: &Owner) -> OpenRequest {
    let stored = owner.status.open_request.clone();
    if owner.is_deleting() {
        return stored.filter(|it| it.is_deletion).unwrap_or_else(|| of_deletion(hub, owner));
    }
    let mut request = stored.unwrap_or_else(|| OpenRequest {
        time: time_of_change(hub, owner, MAX_DEPTH),
        writers: writers(hub, owner),
        ..OpenRequest::default()
    });
    let labels = owner.status.cluster_labels.as_ref();
    if request.cause == RequestCause::Person && labels.is_some_and(|it| it.changed_at.is_some()) {
        request.cause = RequestCause::Labels;
    }
    request
}

/// The request to store after a run that has ended early. `None` if the owner has nothing new to apply.
pub fn if_open(hub: &Context, owner: &Owner) -> Option<OpenRequest> {
    let is_open = owner.status.open_request.is_some()
        || owner.is_deleting()
        || owner.status.applied.is_some()
            && (owner.has_new_spec() || stages::has_new_revision(&hub.cache, owner));
    is_open.then(|| of(hub, owner))
}

/// Stores the facts that the owner's next report would destroy. Returns whether it has written.
pub async fn store_first(hub: &Context, owner: &Owner) -> Result<bool, Error> {
    let stored = owner.status.open_request.as_ref();
    let request = if owner.is_deleting() {
        stored.is_none_or(|it| !it.is_deletion).then(|| of_deletion(hub, owner))
    } else if stored.is_none() {
        inherited_cause(owner).map(|cause| OpenRequest { cause, ..of(hub, owner) })
    } else {
        None
    };
    let Some(request) = request else { return Ok(false) };
    let api_version = object::text(&owner.stored, "/apiVersion");
    let written =
        hub.patch_status(api_version, &owner.key, &json!({"openRequest": request})).await?;
    if let Some(written) = &written {
        hub.revisions.reached(written).await;
    }
    Ok(written.is_some())
}

/// Call it before `deleter` deletes an object of the hub. If that is an owner, it joins the request.
pub fn pass_on(hub: &Context, deleter: &ObjectKey, request: &OpenRequest, deleted: &ObjectKey) {
    if is_owner(deleted) {
        let writers = request.writers.iter().cloned().chain([named(deleter)]).collect();
        // Labels delete a nested owner only after an approval, which counts as a person's removal.
        let cause = match request.cause {
            RequestCause::Labels | RequestCause::HeldBeforeUpgrade => RequestCause::Person,
            other => other,
        };
        let time = request.time;
        let is_from_git = is_from_git(request);
        hub.removals
            .pass_on(deleted, OpenRequest { time, cause, is_deletion: true, is_from_git, writers });
    }
}

/// Call it before an owner deletes one of its objects.
pub fn announce(to: &Destination, request: &OpenRequest, live: &Value) {
    let key = ObjectKey::of(live);
    if to.is_on_hub(&key) {
        pass_on(&to.hub, to.owner(), request, &key);
    }
    if let Some(fleet) = to.fleet().filter(|_| is_from_git(request) && !is_owner(&key)) {
        fleet.announce_removal(&key, object::uid(live));
    }
}

/// Whether the removals of a request pass the stages, and a revert cancels them.
pub fn is_from_git(request: &OpenRequest) -> bool {
    !request.is_deletion || request.is_from_git
}

fn of_deletion(hub: &Context, owner: &Owner) -> OpenRequest {
    let now = (hub.now)();
    let deleted = owner.metadata.deletion_timestamp.unwrap_or(now);
    let is_from_before = deleted + ROUNDING < now - hub.clients.started.elapsed();
    let mut request = hub.removals.inherited(&owner.key).unwrap_or_else(|| OpenRequest {
        time: edited_at(hub, owner),
        cause: if is_from_before { RequestCause::Unknown } else { RequestCause::Person },
        is_deletion: true,
        // A start of the hub may have lost the writer's request.
        is_from_git: is_from_before && maker(hub, owner).is_some(),
        writers: writers(hub, owner),
    });
    if let Some(cause) = inherited_cause(owner).filter(|_| is_from_before) {
        request.cause = cause;
    }
    // Objects that still wait after an earlier change keep the doubts of that change.
    if let Some(earlier) = owner.status.open_request.as_ref().filter(|_| has_waiting_objects(owner))
    {
        request.time = request.time.min(earlier.time);
        request.cause = match (request.cause, earlier.cause) {
            (RequestCause::Person, RequestCause::HeldBeforeUpgrade) => RequestCause::Unknown,
            (RequestCause::Person, cause) | (cause, _) => cause,
        };
    }
    request
}

fn has_waiting_objects(owner: &Owner) -> bool {
    owner.status.leftovers.is_some() || owner.condition(condition::PRUNED).is_some()
}

/// The cause of a removal that an earlier version of kogge has begun.
fn inherited_cause(owner: &Owner) -> Option<RequestCause> {
    let is_held = owner.ready_reason() == condition::PRUNE_HELD || upgrade::is_held_rename(owner);
    let waits = has_waiting_objects(owner) || owner.ready_reason() == reason::REMOVAL_WAITS;
    if !owner.has_run_without_record() {
        None
    } else if is_held {
        Some(RequestCause::HeldBeforeUpgrade)
    } else {
        waits.then_some(RequestCause::Unknown)
    }
}

/// `depth` ends a circle of writers.
fn time_of_change(hub: &Context, owner: &Owner, depth: usize) -> Timestamp {
    let now = (hub.now)();
    let last_request = owner.status.applied.as_ref().and_then(|it| it.request_time);
    // An artifact from before the last change came back by an undo or by another source, and no commit.
    let fetched = (owner.has_run() && stages::has_new_revision(&hub.cache, owner))
        .then(|| fetched_at(hub, owner))
        .flatten()
        .filter(|time| Some(*time) > last_request);
    let edited = owner.has_new_spec().then(|| time_of_edit(hub, owner, depth));
    // An owner reads its ConfigMaps and Secrets only at its interval.
    let of_inputs = || {
        let interval = duration::parse_go(&owner.spec.interval).unwrap_or_default();
        let has_inputs = !values_of(&owner.stored).is_empty();
        let earliest = now.checked_sub(interval).ok().filter(|_| has_inputs)?;
        earliest.max(owner.status.applied.as_ref()?.change_time.unwrap_or(earliest)).into()
    };
    fetched.into_iter().chain(edited).min().or_else(of_inputs).unwrap_or(now).min(now)
}

/// The time of the request that has changed an owner's spec: its own, its parent's, or its writer's.
fn time_of_edit(hub: &Context, owner: &Owner, depth: usize) -> Timestamp {
    let edited = edited_at(hub, owner);
    let Some(maker) = maker(hub, owner).filter(|_| depth > 0) else { return edited };
    let earlier = if lineage::parent_of(&owner.stored).is_some() {
        let last_request = owner.status.applied.as_ref().and_then(|it| it.request_time);
        // An override or a label changes an instance without its parent.
        (Some(edited_at(hub, &maker)) > last_request).then(|| time_of_edit(hub, &maker, depth - 1))
    } else {
        time_of_writer(hub, &maker, edited, depth - 1)
    };
    earlier.map_or(edited, |time| time.min(edited))
}

/// The request in which a writer was at work at the time `written`. `None` if a user has made that write.
fn time_of_writer(
    hub: &Context,
    writer: &Owner,
    written: Timestamp,
    depth: usize,
) -> Option<Timestamp> {
    let applied = writer.status.applied.as_ref().filter(|it| it.change_time >= Some(written));
    let is_running = writer.has_new_spec() || stages::has_new_revision(&hub.cache, writer);
    applied
        .and_then(|it| it.request_time)
        .or(writer.status.open_request.as_ref().map(|it| it.time))
        .or_else(|| is_running.then(|| time_of_change(hub, writer, depth)))
}

/// The time of an owner's deletion, or else of the last change of its spec.
pub(super) fn edited_at(hub: &Context, owner: &Owner) -> Timestamp {
    let last_write = || {
        let stored = hub.cache.value(&owner.key)?;
        let writes = entries(&stored).filter(|it| it.fields.get("f:spec").is_some());
        writes.filter_map(|it| it.time).max()
    };
    let metadata = &owner.metadata;
    let rounded = metadata.deletion_timestamp.or_else(last_write).or(metadata.creation_timestamp);
    let exact = hub.removals.edited_at(&owner.key);
    // At its start the hub sees all owners arrive, also those that nobody has changed for long.
    match rounded {
        Some(rounded) => exact.filter(|time| *time <= rounded + ROUNDING).unwrap_or(rounded),
        None => exact.unwrap_or_else(hub.now),
    }
}

/// The time at which the hub has fetched the commit or the chart that an owner reads.
fn fetched_at(hub: &Context, owner: &Owner) -> Option<Timestamp> {
    let (source, artifact) = stages::artifacts(&hub.cache, &owner.stored).into_iter().next()?;
    let built = artifact.last_update_time?;
    let commit = || {
        let chart = hub.cache.unmanaged(&source).filter(|_| HELM_CHART.matches(&source))?;
        let repository = hub.cache.unmanaged(&git_source(&chart)?)?;
        object::text(&repository, "/status/artifact/lastUpdateTime").parse().ok()
    };
    // The time of a chart has whole seconds. A commit that is later than that has not made the chart.
    Some(commit().filter(|time| *time < built + SignedDuration::from_secs(1)).unwrap_or(built))
}

/// The parent, or the Kustomization or the HelmRelease that has written an owner.
fn maker(hub: &Context, owner: &Owner) -> Option<Owner> {
    let stored = &owner.stored;
    let of_labels = || match owner.instance() {
        Some(_) => lineage::writer(stored),
        None => kustomization_of(stored).or_else(|| release_of(stored)),
    };
    let key = lineage::parent_of(stored).or_else(of_labels).filter(|key| *key != owner.key)?;
    Owner::find(&hub.cache, &key)
}

/// An owner, its parent or writer, and theirs.
pub(super) fn upwards(hub: &Context, owner: &Owner) -> impl Iterator<Item = Owner> {
    std::iter::successors(Some(owner.clone()), |below| maker(hub, below)).take(MAX_DEPTH + 1)
}

fn writers(hub: &Context, owner: &Owner) -> Vec<String> {
    upwards(hub, owner).skip(1).map(|writer| named(&writer.key)).collect()
}
