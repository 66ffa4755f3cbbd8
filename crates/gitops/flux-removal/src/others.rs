//! Finds the other owners of a removal, and how far each has come since its request.

use std::collections::BTreeSet;

use jiff::Timestamp;
use kogge_api::{
    Condition,
    condition::{self, whole_seconds},
    flux::{InstanceStage, OpenRequest},
    reason,
};
use kogge_flux_core::{
    context::Context, leaving, parents::is_parent, programs, rules::ownership::named, stages,
};
use kogge_model::ObjectKey;
use kogge_owners::{
    kinds::{self, is_kogges},
    lineage::{self, key_on},
    owner::{Owner, is_owner},
    place::Place,
};
use kogge_placement::instances::obstacle;
use kogge_sync::removal::{LONGEST_WAIT, OtherOwner, Progress, Wait};
use serde_json::Value;

use super::{
    commits::Source,
    lag::{Delay, Lag, Run},
    releases,
    request::{edited_at, upwards},
};

/// The other owners that write to the same place.
pub(super) fn neighbours(hub: &Context, owner: &Owner) -> Vec<Owner> {
    let mut all = others_at(hub, owner, &owner.place);
    all.retain(|other| !is_parent(hub, &other.stored));
    all
}

fn others_at(hub: &Context, owner: &Owner, place: &Place) -> Vec<Owner> {
    let mut all = Owner::all_at(&hub.cache, place);
    all.retain(|other| other.key != owner.key && !hub.is_left_to_clusters(&other.key));
    all
}

pub(super) fn find(hub: &Context, owner: &Owner, request: &OpenRequest) -> Vec<OtherOwner> {
    let sources = upwards(hub, owner).filter_map(|above| above.source());
    let sources = sources.map(|key| Source::find(&hub.cache, key)).collect();
    let search = Search { hub, owner, request, sources };
    let mut all = Vec::new();
    if owner.place != Place::Hub {
        for other in others_at(hub, owner, &owner.place).iter().filter(|it| search.counts(it)) {
            all.push(search.running(other));
            all.extend(search.missing_children(other));
        }
    }
    if matches!(owner.place, Place::KubeConfig { .. }) {
        return all;
    }
    let mut on_hub = others_at(hub, owner, &Place::Hub);
    on_hub.extend(writers_of_applications(hub, &on_hub, &owner.place));
    for other in on_hub.iter().filter(|it| search.counts(it)) {
        // The hub has the owners of all tenants. None of them can take another one's templates.
        let is_foreign = search.is_foreign(other);
        if is_parent(hub, &other.stored) {
            all.extend(search.parent(other).filter(|_| owner.instance().is_some() || !is_foreign));
        } else if !is_foreign {
            all.extend(search.on_hub(other));
            all.extend(search.missing_children(other));
        }
    }
    all
}

/// The instances of other clusters that write these parents. Like an owner on the hub, they can bring any
/// cluster a new one.
fn writers_of_applications(hub: &Context, on_hub: &[Owner], own: &Place) -> Vec<Owner> {
    let parents = on_hub.iter().filter(|it| kogge_api::argo::runs_either(&it.stored));
    let keys: BTreeSet<_> =
        parents.filter_map(|it| lineage::kustomization_of(&it.stored)).collect();
    let writers = keys.iter().filter_map(|key| Owner::find(&hub.cache, key));
    writers.filter(|it| it.instance().is_some() && it.place != *own).collect()
}

struct Search<'a> {
    hub: &'a Context,
    /// The owner that removes objects.
    owner: &'a Owner,
    request: &'a OpenRequest,
    /// The sources from which a commit can have brought the request.
    sources: Vec<Source>,
}

impl Search<'_> {
    fn counts(&self, other: &Owner) -> bool {
        !programs::is_held(&other.stored) && !leaving::is_leaving(self.hub, other)
    }

    /// An owner that applies objects itself.
    fn running(&self, other: &Owner) -> OtherOwner {
        let source = other.source().map(|key| Source::find(&self.hub.cache, key));
        let lag = Lag {
            run: self.run_of(other),
            delay: self.delay_of(other, source.as_ref()),
            is_suspended: other.spec.suspend,
            is_writer: self.request.writers.contains(&named(&other.key)) && self.follows_writers(),
        };
        let is_behind = lag.is_behind(lag.is_writer && self.is_deleted_by_hand());
        // A commit may move a PVC to an owner that has no object in its namespace yet.
        let may_get_objects = is_behind && self.can_be_in_request(other);
        let target = may_get_objects.then(|| only_namespace(self.hub, other)).flatten();
        let objects = other.objects().filter(|key| !is_kogges(key));
        OtherOwner {
            key: other.key.clone(),
            progress: progress(other, self.arrival_at(source.as_ref()), is_behind),
            wait: lag.wait(may_get_objects),
            namespaces: objects.map(|key| key.namespace).chain(target.map(str::to_owned)).collect(),
            may_be_anywhere: may_get_objects && target.is_none()
                || other.objects().any(|key| is_owner(&key)),
            is_writer: lag.is_writer,
        }
    }

    /// Whether the request has passed the owner's writers. An Application of Argo CD has a source and often
    /// a cluster of its own, so a commit may reach it first.
    fn follows_writers(&self) -> bool {
        self.request.is_deletion || self.owner.stored["spec"]["application"].is_null()
    }

    /// An owner on the hub, which can bring a cluster templates or parents.
    fn on_hub(&self, other: &Owner) -> Option<OtherOwner> {
        let found = self.running(other);
        let is_stuck = found.wait == Wait::No
            && matches!(found.progress, Progress::Behind | Progress::NeverRan);
        if self.owner.place == Place::Hub || !is_stuck {
            return Some(found);
        }
        // It is no owner on the instance's cluster, so it counts only for what this request may have given it.
        self.can_be_in_request(other).then_some(OtherOwner { progress: Progress::Behind, ..found })
    }

    /// Whether a user has suspended a writer in order to delete the owner, which it would create again.
    fn is_deleted_by_hand(&self) -> bool {
        let stays = |above: &Owner| !above.is_deleting() && !is_parent(self.hub, &above.stored);
        self.request.is_deletion
            && upwards(self.hub, self.owner).find(stays).is_none_or(|writer| writer.spec.suspend)
    }

    fn run_of(&self, other: &Owner) -> Run {
        if other.has_run() && !self.is_behind(other) {
            Run::Done
        } else if self.will_run(other) {
            Run::Due
        } else {
            Run::Stuck
        }
    }

    fn delay_of(&self, other: &Owner, source: Option<&Source>) -> Option<Delay> {
        let unfetched = source.filter(|source| {
            !self.is_foreign(other) && self.sources.iter().any(|own| source.lacks_commit_of(own))
        });
        let is_staged = awaits_stage(self.hub, other);
        let is_pinned = !is_staged && self.is_pinned_before_request(other);
        if is_pinned || unfetched.is_some_and(|source| source.will_fetch) {
            return Some(Delay::OnItsWay);
        }
        (is_staged || unfetched.is_some()).then_some(Delay::Held)
    }

    /// The time at which the request has reached the reader of a source, which may fetch a commit earlier.
    fn arrival_at(&self, source: Option<&Source>) -> Timestamp {
        let time = self.request.time;
        let earlier = self.sources.iter().filter_map(|own| source?.fetched_commit_of(own, time));
        earlier.fold(time, Timestamp::min)
    }

    /// Whether an owner has a commit, a chart or a spec that it has not applied.
    fn is_behind(&self, other: &Owner) -> bool {
        let cache = &self.hub.cache;
        let is_release_behind = || {
            let has_failed = other.condition("Released").is_some_and(|it| !it.is_true());
            let status = &other.status;
            // Its request stays open from before the run of Helm until it has recorded the result.
            let only_waits = status.leftovers.is_some() && status.applied.is_some();
            let is_open = status.open_request.is_some() && !only_waits;
            has_failed || is_open || releases::is_behind(cache, &other.stored)
        };
        other.has_new_spec()
            || stages::has_new_revision(&self.hub.cache, other)
            || !releases::is_passed_on(cache, &other.stored)
            || other.is_release() && is_release_behind()
    }

    /// Whether a rollout pins an instance to older artifacts than the request's. It notices a commit only a
    /// moment after the owners without a rollout have applied it.
    fn is_pinned_before_request(&self, other: &Owner) -> bool {
        let cache = &self.hub.cache;
        let Some(mut stage) = InstanceStage::of_metadata(&other.metadata) else { return false };
        let time = self.request.time;
        // The time of a chart has whole seconds.
        let is_older = |built: Timestamp| built < time && built != whole_seconds(time);
        stage.sources.retain(|_, pinned| pinned.last_update_time.is_none_or(is_older));
        stages::has_newer_artifact(cache, &stage.sources)
            || !stage.sources.is_empty() && releases::awaits_build(cache, &other.stored)
    }

    /// Whether a pending owner is about to run, or has failed at this very request and may be mended.
    fn will_run(&self, other: &Owner) -> bool {
        let why = other.ready_reason();
        // The first has named all its objects, and the second waits for an owner that will never be ready.
        let waits_for_removal = why == reason::OBJECT_CONFLICT
            || self.owner.is_deleting() && other.dependencies().contains(&self.owner.key);
        let waits_for_person = other.spec.suspend || why == reason::WAITING_FOR_SYNC;
        if waits_for_person || waits_for_removal {
            return false;
        }
        // This removal passes the gate, so the cluster has just opened for the other owner too.
        let was_closed = reason::is_at_gate(why) || why == reason::CLUSTER_NOT_REACHABLE;
        let Some(failed) = other.unready_since() else { return true };
        let is_recent = failed >= whole_seconds(self.request.time)
            || !other.has_run() && self.is_newcomer(other);
        let has_untried_spec = other.status.observed_generation != other.metadata.generation;
        // An owner that fails before it reads its source never tries a revision, and must not delay everybody.
        let may_be_mended = is_recent || self.has_untried_revision(other);
        was_closed
            || has_untried_spec
            || may_be_mended && self.can_be_in_request(other) && self.is_near(other)
    }

    /// Whether one commit or one person can have changed both owners. Otherwise each failing owner of a
    /// cluster would delay the removals of all teams.
    fn can_be_in_request(&self, other: &Owner) -> bool {
        let is_common = |above: Owner| {
            let source = above.source().map(|key| Source::find(&self.hub.cache, key));
            self.request.writers.contains(&named(&above.key))
                || source.is_some_and(|theirs| {
                    self.sources.iter().any(|own| own.shares_commits(&theirs))
                })
        };
        !self.is_foreign(other) && upwards(self.hub, other).any(is_common)
    }

    fn is_foreign(&self, other: &Owner) -> bool {
        is_foreign(self.hub, self.owner, other)
    }

    /// Whether another owner may write to a namespace of the removal.
    fn is_near(&self, other: &Owner) -> bool {
        let namespaces = |owner: &Owner| {
            let listed = owner.objects().filter(|key| !is_kogges(key)).map(|key| key.namespace);
            let target = usual_namespace(owner).map(str::to_owned);
            listed.filter(|name| !name.is_empty()).chain(target).collect::<BTreeSet<_>>()
        };
        usual_namespace(other).is_none()
            || other.objects().any(|key| is_owner(&key))
            || !namespaces(other).is_disjoint(&namespaces(self.owner))
    }

    fn is_newcomer(&self, other: &Owner) -> bool {
        other.metadata.creation_timestamp.is_none_or(|it| it + LONGEST_WAIT >= self.request.time)
    }

    fn has_untried_revision(&self, other: &Owner) -> bool {
        let wanted = stages::revisions(&self.hub.cache, &other.stored);
        let is_blocked = other.ready_reason() == reason::DEPENDENCY_NOT_READY;
        !is_blocked && !wanted.is_empty() && wanted != other.status.last_attempted_revision
    }

    /// The owners that a writer has yet to create again, since their deletion had begun before Git listed
    /// them again.
    fn missing_children(&self, writer: &Owner) -> Vec<OtherOwner> {
        let cache = &self.hub.cache;
        let is_missing = |key: &ObjectKey| {
            let returns = |child: Owner| {
                let mark = child.metadata.annotations.get(super::INSTANCE_PRESERVED);
                mark.is_some_and(|it| it == super::RETURNS)
            };
            is_owner(key)
                && kinds::runs_on_hub(cache, key)
                && *key != self.owner.key
                && cache.get(key).is_none_or(|it| it.is_deleting())
                && Owner::find(cache, key).is_none_or(returns)
        };
        let is_ready = writer.condition(condition::READY).is_some_and(Condition::is_true);
        let as_other = |key| {
            // A writer also lists the children that it has just pruned, until it has applied that change. One that
            // has only lost its cluster or a variable still wants all that it lists.
            let is_wanted = is_ready
                || !self.is_behind(writer)
                    && (writer.place == self.owner.place || self.can_be_in_request(writer));
            let wait = if is_ready || self.will_run(writer) { Wait::Bounded } else { Wait::No };
            is_wanted.then(|| without_objects(key, Progress::NeverRan, wait))
        };
        let missing = writer.objects().filter(is_missing).filter(|_| !writer.spec.suspend);
        missing.filter_map(as_other).collect()
    }

    /// A parent counts until its instance does.
    fn parent(&self, parent: &Owner) -> Option<OtherOwner> {
        let hub = self.hub;
        let Some(instance) = self.owner.instance() else {
            // Its instances would have a conflict with the templates, so these cannot wait for them.
            let is_ready = parent.condition(condition::READY).is_some_and(Condition::is_true);
            // A parent is also not ready while its instances take a later commit.
            let instances = lineage::instances(&hub.cache, &parent.key);
            let has_run =
                !instances.is_empty() && instances.into_iter().all(|one| Owner::of(one).has_run());
            let is_new =
                parent.metadata.generation == 1 && edited_at(hub, parent) >= self.request.time;
            let counts = is_new || self.is_newcomer(parent) && !is_ready && !has_run;
            return counts.then(|| without_objects(parent.key.clone(), Progress::New, Wait::No));
        };
        let key = key_on(instance.cluster, &parent.key);
        let is_missing = key != self.owner.key
            && hub.cache.get(&key).is_none_or(|it| it.is_deleting())
            && leaving::is_selected(hub, &parent.stored, instance.cluster) == Some(true);
        if !is_missing {
            return None;
        }
        let may_replace = self.owner.is_deleting()
            && (self.is_newcomer(parent) || lineage::is_given_up(&hub.cache, &self.owner.stored));
        let has_failed = parent.ready_reason() == reason::INSTANCE_NOT_WRITTEN;
        let wait = match is_kept_off(hub, &parent.stored, instance.cluster, true) {
            true if may_replace => Wait::UntilAdmitted,
            false if !has_failed || self.is_newcomer(parent) => Wait::Bounded,
            _ => Wait::No,
        };
        Some(without_objects(parent.key.clone(), Progress::NeverRan, wait))
    }
}

/// Whether `other` belongs to another tenant than `owner`.
pub(super) fn is_foreign(hub: &Context, owner: &Owner, other: &Owner) -> bool {
    other.home() != owner.home() && hub.tenants.is_tenant(other.home())
}

/// Whether a rollout holds back a change of an instance's parent. The instance's spec may be outdated then.
pub fn awaits_stage(hub: &Context, owner: &Owner) -> bool {
    let Some(instance) = owner.instance() else { return false };
    let parent = lineage::parent_of(&owner.stored).and_then(|key| hub.cache.value(&key));
    parent.is_some_and(|parent| is_kept_off(hub, &parent, instance.cluster, false))
}

/// Whether a stage keeps a parent's version off a cluster. For a new instance, a taint does so too.
fn is_kept_off(hub: &Context, parent: &Value, cluster: &str, is_new: bool) -> bool {
    let fleet = &hub.fleet;
    let clusters = fleet.clusters();
    let Some(cluster) = clusters.iter().find(|known| known.name == cluster) else { return false };
    let is_tainted =
        || fleet.instance_policy(parent).is_some_and(|policy| obstacle(&policy, cluster).is_some());
    fleet.staged(parent, cluster).is_some_and(|staged| staged.wait.is_some())
        || is_new && is_tainted()
}

/// The namespace that all next objects of an owner will have, if that is known.
fn only_namespace<'a>(hub: &Context, owner: &'a Owner) -> Option<&'a str> {
    // A chart may name any namespace, whereas that of a Kustomization overrides all others.
    let target = owner.target_namespace().filter(|_| !owner.is_release())?;
    let may_change =
        owner.parent(&hub.cache).is_some_and(|parent| parent.target_namespace() != Some(target))
            && awaits_stage(hub, owner);
    (!may_change).then_some(target)
}

/// The state of an owner, compared with the time of a request.
fn progress(other: &Owner, since: Timestamp, is_behind: bool) -> Progress {
    let applied = other.status.applied.clone().unwrap_or_default();
    if !other.has_run() {
        Progress::NeverRan
    } else if applied.first_time >= Some(since) {
        Progress::New
    } else if is_behind {
        Progress::Behind
    } else if applied.change_time >= Some(since) {
        Progress::Changed
    } else {
        Progress::Unchanged
    }
}

/// The destination of an Application is only a default. Data stays all the same if it may have moved elsewhere.
fn usual_namespace(owner: &Owner) -> Option<&str> {
    let destination = &owner.stored["spec"]["application"]["spec"]["destination"];
    owner.target_namespace().or(destination["namespace"].as_str())
}

fn without_objects(key: ObjectKey, progress: Progress, wait: Wait) -> OtherOwner {
    let namespaces = BTreeSet::new();
    OtherOwner { key, progress, wait, namespaces, may_be_anywhere: false, is_writer: false }
}
