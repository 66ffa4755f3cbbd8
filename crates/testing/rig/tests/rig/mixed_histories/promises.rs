//! The promises that every history must keep.

mod advice;
mod end;
mod excuses;
mod read_only;
mod routes;

use std::collections::{BTreeMap, BTreeSet};

use kogge_model::object;
use serde_json::Value;

pub use self::end::faults_at_end;
use self::{
    excuses::{Excuse, Excuses},
    routes::{IMPORTED, NAMED, WITHDRAWN},
};
use super::{
    application,
    census::{self, Census},
    guests,
    host::{CLUSTERS, Way},
    repository::{OWN_CLAIM, TRACKS},
    steps::{Outcome, Step},
    traffic,
    world::{State, World},
};
use crate::tally::{Floor, Tally};

const STAYS: &str = "an object with an owner or with content keeps its uid";
const FROZEN: &str = "a frozen cluster gets no new version";
const PLANNED: &str = "each deletion was in a plan, or a user has asked for it";
const GREEN_PARENT: &str = "a parent is not greener than a cluster";
const GREEN_TEMPLATE: &str = "a template is not greener than a cluster";
const ARRIVES: &str = "each change arrives";
const ALLOWED: &str = "an object runs only where its policy allows it";
const ENDS: &str = "each removal ends";
const SEEN_INSTANCE: &str = "no instance or parent is healthy while its pods crash";
const SEEN_TEMPLATE: &str = "no template is ready while its pods crash";
const LIMITED: &str = "a cluster that a tenant may not use keeps what it has, and gets nothing new";
const SECRET: &str = "a Secret that nobody has shared stays in its place";
const WHOLE: &str = "a running pod has the objects of its policy on its cluster";
const SERVES: &str = "no move lowers the available replicas";
const ONCE: &str = "each index and each scheduled run happens once, unless its cluster was lost";
pub const UNDONE: &str =
    "after a successful undo, no cluster has a version that nobody has approved";
const RESTORED: &str = "a restore that has completed has brought its objects and volumes back";
const PAUSED: &str = "kogge changes nothing in a namespace whose data is being restored";
pub const OF_TEMPLATES: [&str; 2] = [GREEN_TEMPLATE, SEEN_TEMPLATE];
pub const OF_TRAFFIC: [&str; 3] = [NAMED, WITHDRAWN, IMPORTED];
pub const OF_ADVICE: &str = advice::RUNNABLE;
pub const OF_READ_ONLY: &str = read_only::UNTOUCHED;
pub const FLOORS: [Floor; 23] = [
    (STAYS, 100),
    (FROZEN, 5),
    (PLANNED, 50),
    (GREEN_PARENT, 12),
    (GREEN_TEMPLATE, 50),
    (SEEN_INSTANCE, 0),
    (SEEN_TEMPLATE, 0),
    (ARRIVES, 6),
    (ALLOWED, 6),
    (ENDS, 6),
    (LIMITED, 6),
    (SECRET, 3),
    (UNDONE, 2),
    (RESTORED, 0),
    (PAUSED, 2),
    (WHOLE, 20),
    (SERVES, 20),
    (ONCE, 10),
    (NAMED, 4),
    (WITHDRAWN, 0),
    (IMPORTED, 0),
    (advice::RUNNABLE, 1),
    (read_only::UNTOUCHED, 15),
];

/// The seconds after which the hub's statuses have followed a step.
pub const CALM: u64 = 40;

const WEB: &str = "Deployment store/web";
const CONFIG: &str = "ConfigMap store/config";
const TRACK: &str = "ConfigMap default/track";
const TOOL: &str = "PersistentVolumeClaim default/tool";

/// No step asks for the deletion of these objects.
const LASTING: [&str; 20] = [
    "Namespace /shop",
    "PersistentVolumeClaim shop/data",
    "StatefulSet shop/data",
    "PersistentVolumeClaim shop/of-data-0",
    "CustomResourceDefinition /databases.example.com",
    "Database shop/data",
    "ConfigMap shop/settings",
    "ConfigMap default/left",
    "ConfigMap default/right",
    "Deployment default/worker",
    "PersistentVolumeClaim default/cache",
    "PersistentVolumeClaim default/kept",
    TRACK,
    "Namespace /store",
    "PersistentVolumeClaim store/files",
    "StatefulSet store/files",
    "PersistentVolumeClaim store/of-files-0",
    "CustomResourceDefinition /ledgers.example.com",
    "Ledger store/files",
    CONFIG,
];

pub struct Promises {
    first: [Census; 2],
    last: [Census; 2],
    /// The objects of each frozen cluster at the start of its freeze.
    frozen: [Option<Census>; 2],
    /// The objects of the paused namespaces of each cluster, at the start of the pause.
    paused: [Option<Census>; 2],
    /// The objects of the tenant on each cluster, at the time when it was forbidden.
    forbidden: [Option<Census>; 2],
    /// The deletions that a plan has named or a user has asked for, and that have not happened yet.
    expected: Vec<(usize, String)>,
    excuses: Excuses,
    /// The uid of the first pod of each [run](application::Sample::runs). A run that has met the
    /// loss of a cluster has none.
    runs: BTreeMap<String, Option<String>>,
    /// The uids of the pods that a cluster has run outside the fleet.
    released_pods: BTreeSet<String>,
    /// The newest version that may have passed all stages.
    approved: usize,
    /// For each of the [`traffic::APPS`], the samples in a row in which its name led nowhere.
    astray: [usize; 2],
    /// The kinds of the steps.
    pub played: Vec<String>,
    /// The deletions that have needed a plan.
    pub deletions: usize,
    pub tally: Tally,
}

fn take_both(world: &World) -> [Census; 2] {
    [0, 1].map(|at| census::take(&world.host.cluster(at)))
}

impl Promises {
    pub fn new(world: &World) -> Self {
        assert_eq!(faults_at_end(world), [], "the history has no sound start");
        let first = take_both(world);
        Self {
            last: first.clone(),
            first,
            frozen: [None, None],
            paused: [None, None],
            forbidden: [None, None],
            expected: Vec::new(),
            excuses: Excuses::default(),
            runs: BTreeMap::new(),
            released_pods: BTreeSet::new(),
            approved: 0,
            astray: [0; 2],
            played: Vec::new(),
            deletions: 0,
            tally: Tally::default(),
        }
    }

    /// Call it at once after a step.
    pub fn notice(&mut self, world: &World, step: Step, outcome: Outcome) {
        if outcome.is_skipped {
            return;
        }
        self.played.push(step.kind());
        self.expected.extend(outcome.planned);
        if outcome.is_unplanned {
            self.excuses.begin(Excuse::Unplanned);
        }
        self.excuses.notice(world, step);
        match step {
            Step::AddOrRemoveStages | Step::Approve => self.approved = world.content.version,
            // A policy that selects only a cordoned or drained cluster takes effect with the uncordon, which has no plan.
            Step::CordonOrUncordon(at) | Step::DrainOrUncordon(at)
                if !world.is(State::Cordoned(at))
                    && !world.is(State::Drained(at))
                    && !world.places[at ^ 1] =>
            {
                self.expected.push((at ^ 1, WEB.to_owned()));
            }
            Step::DeleteOrApplyApp(_) if world.is(State::Deleted("tool")) => {
                self.expected.extend([0, 1].map(|at| (at, TOOL.to_owned())));
            }
            Step::FreezeOrThaw(at) if world.is(State::Frozen(at)) => {
                self.frozen[at] = Some(census::take(&world.host.cluster(at)));
            }
            Step::PauseOrResume(at) => {
                self.paused[at] = Some(census::take(&world.host.cluster(at)));
            }
            Step::ForbidOrAllow(at) => {
                let is_forbidden = world.is(State::Forbidden(at));
                self.forbidden[at] =
                    is_forbidden.then(|| guests::of_tenant(&world.host.cluster(at)));
            }
            _ => {}
        }
        for at in (0..CLUSTERS.len()).filter(|it| !world.is(State::Frozen(*it))) {
            self.frozen[at] = None;
        }
    }

    /// Lets the seconds after a step pass, and runs the checks.
    pub fn finish_step(&mut self, world: &mut World, seconds: u64) {
        self.watch(world, seconds);
        // The census must come later, so that it has the last change that an excuse explains.
        self.excuses.notice_undo(world);
        let settled = self.excuses.settled(world, seconds);
        let has_arrived = seconds >= CALM && excuses::has_arrived(world);
        self.check(world);
        if seconds >= CALM {
            self.check_status(world);
        }
        self.excuses.end(&settled);
        if settled.iter().any(|it| matches!(it, Excuse::Undo | Excuse::Move | Excuse::Backlog(_))) {
            // The changes that have passed a freeze are part of it from now on.
            for (frozen, last) in self.frozen.iter_mut().zip(&self.last) {
                *frozen = frozen.is_some().then(|| last.clone());
            }
        }
        if has_arrived {
            // A deletion that a later change has cancelled allows no other one.
            self.expected.clear();
            end::forget_owned_leftovers(world);
        }
        self.tally.end_step();
    }

    /// Lets time pass. The faults of a move last only for seconds.
    pub fn watch(&mut self, world: &World, seconds: u64) {
        if !world.is(State::HasApplication) && !world.is(State::HasTraffic) {
            return world.host.pass(seconds);
        }
        for start in (0..seconds).step_by(2) {
            world.host.pass((seconds - start).min(2));
            if world.is(State::HasApplication) {
                self.check_application(world);
            }
            if world.is(State::HasTraffic) {
                self.check_names(world);
                traffic::play_the_cloud(&world.host);
            }
        }
    }

    fn check_application(&mut self, world: &World) {
        let both = [0, 1].map(|at| application::sample(&world.host.cluster(at)));
        let available: i64 = both.iter().map(|it| it.available).sum();
        self.tally
            .expect(SERVES, available >= application::REPLICAS, || format!("api has {available}"));
        for (at, sample) in both.into_iter().enumerate() {
            let cluster = CLUSTERS[at];
            if sample.has_pods {
                // A sample takes several requests, and may meet the removal of the whole application.
                let is_leaving = || {
                    world.host.pass(1);
                    !application::sample(&world.host.cluster(at)).has_pods
                };
                let facts = || format!("{cluster} lacks the {:?}", sample.missing);
                self.tally.expect(WHOLE, sample.missing.is_none() || is_leaving(), facts);
            }
            let is_excused = self.tally.excuse(ONCE, self.excuses.has(Excuse::Lost));
            // They stay what they were when the hub takes their CronJob over again.
            self.released_pods.extend(sample.released);
            for (run, pod) in
                sample.runs.into_iter().filter(|(_, pod)| !self.released_pods.contains(pod))
            {
                let first = self.runs.entry(run.clone()).or_insert_with(|| Some(pod.clone()));
                first.take_if(|_| is_excused);
                if let Some(first) = first {
                    let facts = || format!("{run} runs again on {cluster}");
                    self.tally.expect(ONCE, *first == pod, facts);
                }
            }
        }
    }

    pub fn check(&mut self, world: &World) {
        let was_rolled_back = world.is_rolled_back();
        let both = take_both(world);
        self.excuses.notice_undo(world);
        for (at, now) in both.into_iter().enumerate() {
            for name in LASTING {
                let stays = now.get(name).is_some_and(|it| it.uid == self.first[at][name].uid);
                self.tally
                    .expect(STAYS, stays, || format!("{name} is gone or new on {}", CLUSTERS[at]));
            }
            for (name, before) in self.last[at].iter().filter(|(name, _)| name.contains(OWN_CLAIM))
            {
                let stays = now.get(name).is_some_and(|it| it.uid == before.uid);
                self.tally.expect(STAYS, stays, || format!("{name} is gone on {}", CLUSTERS[at]));
            }
            self.check_deletions(at, &now);
            if let Some(before) = self.frozen[at].clone() {
                self.check_freeze(at, &before, &now);
            }
            self.last[at] = now;
            self.check_guests(world, at);
        }
        self.check_restores(world);
        self.check_read_only(world);
        if was_rolled_back && world.is_rolled_back() {
            self.check_undo(world.way);
        }
        self.check_template(world);
    }

    fn check_restores(&mut self, world: &World) {
        for it in world.restores.iter().filter(|it| it.is_completed(&world.host)) {
            self.tally
                .expect(RESTORED, it.is_back(&world.host), || format!("{} is not back", it.name));
        }
        for at in (0..CLUSTERS.len()).filter(|it| world.is(State::Paused(*it))) {
            let [before, now] =
                [self.paused[at].clone().unwrap(), self.last[at].clone()].map(|mut all| {
                    all.retain(|name, _| name.contains(" shop/") || name.contains(" store/"));
                    all
                });
            self.tally.expect(PAUSED, before == now, || {
                format!("{} had {before:?}, and has {now:?}", CLUSTERS[at])
            });
        }
    }

    fn check_undo(&mut self, way: Way) {
        // The rollout selects no HelmRelease, and with charts one of them has the track.
        let staged = if way == Way::Rig { &[TRACK, WEB][..] } else { &[WEB] };
        for (at, cluster) in CLUSTERS.into_iter().enumerate() {
            if self.tally.excuse(UNDONE, self.excuses.has(Excuse::Rejoin(at))) {
                continue;
            }
            for &name in staged {
                let version = self.last[at].get(name).map_or(0, |it| it.version);
                self.tally.expect(UNDONE, version <= self.approved, || {
                    format!("{name} on {cluster} has version {version}")
                });
            }
        }
    }

    fn check_guests(&mut self, world: &World, at: usize) {
        let cluster = world.host.cluster(at);
        if let Some(before) = self.forbidden[at].clone() {
            let now = guests::of_tenant(&cluster);
            let facts = || format!("{} had {before:?}, and has {now:?}", CLUSTERS[at]);
            self.tally.expect(LIMITED, before == now, facts);
        }
        if world.is(State::HasInputs) {
            let on_hub = || guests::marked(&world.host.hub(), &["kustomizations", "events"]);
            let found = guests::marked(&cluster, &["configmaps", "secrets"]).or_else(on_hub);
            self.tally.expect(SECRET, found.is_none(), || format!("{found:?} has its value"));
        }
    }

    fn check_deletions(&mut self, at: usize, now: &Census) {
        for (name, before) in self.last[at].clone() {
            let is_excused = self.excuses.deletes(&name);
            let stays = now.get(&name).is_some_and(|it| it.uid == before.uid);
            if census::is_dependent(&name) || self.tally.excuse(PLANNED, is_excused) {
                continue;
            }
            let mut was_expected = || {
                let found = self.expected.iter().position(|it| *it == (at, name.clone()));
                found.map(|it| self.expected.remove(it)).is_some()
            };
            let holds = stays || was_expected();
            self.deletions += usize::from(!stays);
            self.tally.expect(PLANNED, holds, || format!("{name} was deleted on {}", CLUSTERS[at]));
        }
    }

    fn check_freeze(&mut self, at: usize, before: &Census, now: &Census) {
        let names: BTreeSet<_> = before.keys().chain(now.keys()).collect();
        let pods = |census: &Census| census.keys().filter(|it| it.starts_with("Pod")).count();
        for name in names {
            let is_template = name.contains(" store/");
            if is_template && self.tally.excuse(FROZEN, self.excuses.has(Excuse::Backlog(at))) {
                continue;
            }
            let is_undone = self.tally.excuse(FROZEN, self.excuses.has(Excuse::Undo));
            let moves = self.tally.excuse(FROZEN, self.excuses.has(Excuse::Move));
            let suffix = name.rsplit('-').next().and_then(|it| it.parse::<usize>().ok());
            let passes = match (before.get(name), now.get(name)) {
                (Some(old), Some(new)) if is_undone => new.version <= old.version,
                (Some(old), Some(new)) => {
                    old == new || name == WEB && moves && old.version == new.version
                }
                (None, _) if name.starts_with("Job store/once") => {
                    suffix <= Some(before[CONFIG].version)
                }
                (None, _) if name.starts_with("Job") => false,
                // Placement adds a cluster with the version from the start of its freeze.
                (None, _) if name.starts_with("Pod") || name == WEB || is_template && moves => true,
                // Scaling passes. An eviction would bring a new pod.
                (_, None) if name.starts_with("Pod") => pods(now) < pods(before),
                (_, None) if name == WEB => moves || is_undone,
                _ => is_undone,
            };
            let facts = || {
                format!(
                    "{name} on {} was {:?}, and is {:?}",
                    CLUSTERS[at],
                    before.get(name),
                    now.get(name)
                )
            };
            self.tally.expect(FROZEN, passes, facts);
        }
    }

    /// Whether the status of `web` must cover a cluster: the hub has placed it there, or the policy
    /// selects the cluster, and its copy is not on its way out.
    fn covers(&self, world: &World, at: usize) -> bool {
        let is_leaving = self.excuses.has(Excuse::Move) || world.is(State::Stopped(at));
        let stays = || world.places[at] && census::web(&world.host.cluster(at)).is_some();
        world.is_web_placed(at) || !is_leaving && stays()
    }

    fn check_template(&mut self, world: &World) {
        for (at, cluster) in CLUSTERS.into_iter().enumerate() {
            let versions = || {
                let web = world.web().filter(|it| is_green(it) && self.covers(world, at))?;
                let copy = census::web(&world.host.cluster(at));
                Some([Some(web), copy].map(|it| it.map(|it| census::found(&it).version)))
            };
            let Some([on_hub, found]) = versions() else { continue };
            // A sample takes several requests, and may meet a change. A busy machine is slow to follow it.
            let holds = on_hub == found || {
                world.host.pass(if world.way == Way::Rig { 1 } else { CALM });
                versions().is_none_or(|[on_hub, found]| on_hub == found)
            };
            self.tally.expect(GREEN_TEMPLATE, holds, || {
                format!("web is ready with version {on_hub:?}, and {cluster} has {found:?}")
            });
        }
    }

    /// Call it after [`Self::check`] and a quiet time.
    pub fn check_status(&mut self, world: &World) {
        let hub = world.host.hub();
        for (at, cluster) in CLUSTERS.into_iter().enumerate() {
            let track = TRACKS[world.tracks[at]];
            let parent =
                census::owners(&hub).into_iter().find(|it| object::name(it) == track).unwrap();
            let revision = object::text(&parent, "/status/lastAttemptedRevision");
            if object::is_true(&parent, "Ready") && revision.contains(&world.head[..12]) {
                // In real time, an upgrade may have ended since the last census.
                let found = census::take(&world.host.cluster(at))
                    .remove(TRACK)
                    .map(|it| (it.value, it.version));
                // A cordoned or dead cluster takes no new instance, and the parent has to say so.
                let message = object::condition(&parent, "Ready").unwrap()["message"].to_string();
                let is_excepted = message.contains(&format!("no instance yet on {cluster} "));
                let holds = is_excepted || found == Some((track.to_owned(), world.content.version));
                self.tally.expect(GREEN_PARENT, holds, || {
                    format!("{track} is ready, and {cluster} has {found:?}")
                });
            }
            if world.is(State::Crashing(at)) {
                self.check_crashes(world, at);
            }
        }
        self.check_advice(world);
        if world.is(State::HasTraffic) {
            self.check_imports(world);
        }
    }

    fn check_crashes(&mut self, world: &World, at: usize) {
        let cluster = world.host.cluster(at);
        let name = CLUSTERS[at];
        if self.covers(world, at) && census::is_crashing(&cluster, "web") {
            let facts = || format!("web is ready, and crashes on {name}");
            self.tally.expect(SEEN_TEMPLATE, !world.web().is_some_and(|it| is_green(&it)), facts);
        }
        if !census::is_crashing(&cluster, "worker") {
            return;
        }
        let owners = census::owners(&world.host.hub());
        let named = |name: &str| owners.iter().find(|it| object::name(it) == name);
        let has = |owner: &Value, id: &str| {
            object::items(owner, "/status/inventory/entries")
                .iter()
                .any(|it| object::text(it, "/id").contains(id))
        };
        let own =
            owners.iter().filter(|it| object::name(it).ends_with(name) && has(it, "_worker_apps_"));
        for instance in own {
            // The instance of a root has written it, and that has a parent.
            let root = object::label(instance, "kustomize.toolkit.fluxcd.io/name").unwrap();
            let writer = named(&format!("{root}.{name}"))
                .filter(|it| has(it, &format!("_{}_", object::name(instance))));
            for owner in [Some(instance), writer, writer.and(named(root))].into_iter().flatten() {
                self.tally.expect(
                    SEEN_INSTANCE,
                    !object::is_true(owner, "WorkloadsHealthy"),
                    || format!("{} is healthy, and worker crashes on {name}", object::name(owner)),
                );
            }
        }
    }
}

/// Whether `kubectl rollout status` would succeed.
fn is_green(deployment: &Value) -> bool {
    let number = |path| object::count(deployment, path);
    number("/metadata/generation") <= number("/status/observedGeneration")
        && number("/spec/replicas").max(number("/status/replicas"))
            <= number("/status/updatedReplicas")
        && number("/status/updatedReplicas") <= number("/status/availableReplicas")
}
