//! Takes the steps, and remembers the state that users have asked for.

use std::collections::BTreeSet;

use kogge_api::{
    fleet::Cluster,
    kind::{CLUSTER, CLUSTER_ROLLOUT},
    read,
    rollout::{ROLLED_BACK, RolloutRequest, RolloutStatus, StagedRollout},
};
use kogge_engine::bindings;
use kogge_model::{
    ObjectKey, object,
    well_known::{DEAD_AFTER, PAUSED_NAMESPACES},
};
use kogge_plan::{Action, Plan, maintenance};
use kogge_rig::{
    Repository,
    instances::{freeze, kustomization, namespace, policy, smoke_test},
};
use serde_json::{Value, json};

use super::{
    application, argocd, census, guests,
    host::{CLUSTERS, Host, READ_ONLY, Way},
    repository::{self, Content, Part, STORES, TRACKS},
    restores::Restored,
    steps::{Outcome, Step},
    traffic::{self, KIOSK, SITE},
};

/// The rounds of ten seconds in which everything has to arrive at the end.
const MOST_ROUNDS: usize = 90;

/// A state that a step begins, and that the same step ends.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum State {
    Frozen(usize),
    Paused(usize),
    Cordoned(usize),
    Drained(usize),
    Stopped(usize),
    Crashing(usize),
    Deleted(&'static str),
    Staged,
    NodesScaled,
    HasTenant,
    HasReadOnly,
    Forbidden(usize),
    HasInputs,
    WrongInput(usize),
    HasApplication,
    HasArgoCd,
    HasFollower,
    Swapped,
    HasTraffic,
    /// The cluster is outside the cluster set.
    Apart(usize),
    HasAlias,
    PrefersSecond,
    /// `kogge up` has restarted, and so dials its clusters without the wires.
    Unwired,
}

pub struct World {
    pub host: Host,
    pub way: Way,
    pub content: Content,
    /// For each cluster, the index of its label's value in [`TRACKS`].
    pub tracks: [usize; 2],
    /// For each cluster, whether the policy of `web` selects it.
    pub places: [bool; 2],
    /// The id of the newest commit.
    pub head: String,
    states: Vec<State>,
    repository: Repository,
    /// The numbers in the names of the owners of `cluster`, and of the [`STORES`].
    root: usize,
    stores: [usize; 2],
    jobs: usize,
    /// The version of the template that the tenant applies by hand.
    pub tenant_version: usize,
    requests: usize,
    pub restores: Vec<Restored>,
    /// The objects that each cluster kept when it left the fleet. They stay until an owner takes them over.
    pub leftovers: [BTreeSet<String>; 2],
}

impl World {
    /// Returns when all objects run.
    pub fn start(way: Way) -> Self {
        let mut world = Self {
            host: Host::start(way),
            way,
            content: Content::first(),
            tracks: [0, 1],
            places: [true; 2],
            head: String::new(),
            states: Vec::new(),
            repository: Repository::with(&[("README", "the fleet")]),
            root: 0,
            stores: [0; 2],
            jobs: 0,
            tenant_version: 0,
            requests: 0,
            restores: Vec::new(),
            leftovers: Default::default(),
        };
        let hub = world.host.hub();
        world.head = world.repository.commit(&world.files());
        hub.apply(namespace("store") + &repository::placement(&CLUSTERS));
        for (at, track) in TRACKS.into_iter().enumerate() {
            world.describe(at);
            world.host.cluster(at).patch("nodegroup default", r#"{"spec": {"desiredSize": 2}}"#);
            let affinity = format!("labelSelector: {{matchLabels: {{track: {track}}}}}");
            hub.apply(
                policy(track, &affinity, "") + &repository::owner(way, track, "fleet", track),
            );
            hub.apply(world.store_owner(at));
        }
        for at in 0..CLUSTERS.len() {
            world
                .host
                .cluster(at)
                .wait_for("get nodes -o name", "has two", |it| it.lines().count() == 2);
        }
        hub.apply(world.root_owner());
        hub.apply(["tool", "kept"].map(|it| repository::app(way, it).concat()).concat());
        hub.apply(world.repository.source("kogge-system", "fleet", world.host.interval()));
        world.settle(|it| super::promises::faults_at_end(it).is_empty());
        world
    }

    pub fn is(&self, state: State) -> bool {
        self.states.contains(&state)
    }

    pub fn is_anywhere(&self, state: fn(usize) -> State) -> bool {
        (0..CLUSTERS.len()).any(|at| self.is(state(at)))
    }

    /// The template `web`.
    pub fn web(&self) -> Option<Value> {
        self.host.hub().find(&census::web_key())
    }

    /// Whether the binding of `web` gives the cluster replicas.
    pub fn is_web_placed(&self, at: usize) -> bool {
        let key = bindings::key_for(&census::web_key());
        let binding = self.host.hub().find(&key).unwrap_or_default();
        object::items(&binding, "/spec/clusters").iter().any(|it| it["name"] == CLUSTERS[at])
    }

    /// Returns whether the state begins.
    fn toggle(&mut self, state: State) -> bool {
        let begins = !self.is(state);
        self.states.retain(|it| *it != state);
        self.states.extend(begins.then_some(state));
        begins
    }

    fn files(&self) -> Vec<(String, String)> {
        let source = self.repository.source("kogge-system", "apps", self.host.interval());
        let of_argo_cd = argocd::files(&self.content, &self.repository.url());
        [self.content.files(self.way, &source), of_argo_cd].concat()
    }

    fn root_owner(&self) -> String {
        let name = format!("root-{}", self.root);
        policy(&name, "", "") + &kustomization(&name, "fleet", "cluster", "")
    }

    fn store_owner(&self, at: usize) -> String {
        kustomization(&format!("{}-{}", STORES[at], self.stores[at]), "fleet", STORES[at], "")
    }

    fn lose_control_plane(&mut self, at: usize) -> Outcome {
        if self.is(State::Stopped(at)) {
            return Outcome::skipped();
        }
        let rig = self.host.rig();
        rig.set_control_plane_away(CLUSTERS[at], true);
        rig.pass_seconds(40);
        let cluster = rig.hub().find(&CLUSTER.key("", CLUSTERS[at])).unwrap();
        assert!(!object::is_true(&cluster, "Ready") && !object::is_true(&cluster, "Dead"));
        rig.set_control_plane_away(CLUSTERS[at], false);
        rig.pass_seconds(40);
        Outcome::default()
    }

    fn join_read_only(&mut self, is_locked: bool) {
        self.toggle(State::HasReadOnly);
        self.host.rig().add_read_only(READ_ONLY, is_locked);
        let labels = json!({"track": TRACKS[0], "kogge.dev/clusterset": "main"});
        self.host.hub().patch(["cluster", READ_ONLY], json!({"metadata": {"labels": labels}}));
    }

    /// Gives a Cluster its labels, and its time until it counts as dead.
    fn describe(&self, at: usize) {
        let set = (self.is(State::HasTraffic) && !self.is(State::Apart(at))).then_some("main");
        let labels = json!({"track": TRACKS[self.tracks[at]], "kogge.dev/clusterset": set});
        let metadata = json!({"labels": labels, "annotations": {DEAD_AFTER: "10s"}});
        self.host.hub().patch(["cluster", CLUSTERS[at]], json!({"metadata": metadata}));
    }

    pub fn take(&mut self, step: Step) -> Outcome {
        match step {
            Step::Commit => return self.commit(|it| it.version += 1),
            Step::RenameChild(at) => return self.commit(|it| it.names[at] += 1),
            Step::MoveFile(file) => return self.commit(|it| it.places[file] ^= 1),
            Step::MoveTemplate => return self.commit(|it| it.store ^= 1),
            Step::AddOrRemoveClaims => return self.commit(|it| it.toggle(Part::Claims)),
            Step::AddOrRemoveRootSettings => return self.commit(|it| it.toggle(Part::Bootstrap)),
            Step::AddOrRemoveNamespace => return self.commit(|it| it.toggle(Part::Namespace)),
            Step::AddOrRemovePodAutoscaler => return self.commit(|it| it.toggle(Part::Autoscaler)),
            Step::ChangeLabel(at) => return self.change_label(at),
            Step::ChangePolicy(at) => return self.change_policy(at),
            Step::Approve => return self.ask(RolloutRequest::Approve),
            Step::Undo => return self.ask(RolloutRequest::Undo),
            Step::Rejoin(at) => return self.rejoin(at),
            Step::JoinReadOnly(is_locked) => self.join_read_only(is_locked),
            Step::RenameRoot => self.rename_root(),
            Step::RenameTemplateOwner(at) => self.rename_store_owner(at),
            Step::DeleteOrApplyApp(is_first) => self.delete_or_apply("tool", is_first),
            Step::DeleteOrApplyPreservedApp(is_first) => self.delete_or_apply("kept", is_first),
            Step::AddFailingCheck => self.add_failing_check(),
            Step::RunJob => self.run_job(),
            Step::CrashOrRecoverPods(at) => self.crash_or_recover(at),
            Step::AddOrRemoveStages => self.add_or_remove(State::Staged),
            Step::AddOrRemoveNodeAutoscaler => self.add_or_remove(State::NodesScaled),
            Step::FreezeOrThaw(at) => self.freeze_or_thaw(at),
            Step::CordonOrUncordon(at) => return self.maintain(at, State::Cordoned(at)),
            Step::DrainOrUncordon(at) => return self.maintain(at, State::Drained(at)),
            Step::StopOrStartAgent(_) if self.is(State::Unwired) => return Outcome::skipped(),
            Step::StopOrStartAgent(at) => {
                let stops = self.toggle(State::Stopped(at));
                self.host.set_agent(at, !stops);
            }
            Step::LoseControlPlaneForAWhile(at) => return self.lose_control_plane(at),
            Step::TenantWrites => self.tenant_writes(),
            Step::ForbidOrAllow(at) => self.forbid_or_allow(at),
            Step::ChooseInput(at) => self.choose_input(at),
            Step::AddApplication(has_database) => {
                self.states.push(State::HasApplication);
                application::add(&self.host.hub(), has_database);
                self.host.pass(6);
            }
            Step::AddArgoCd(has_set) => {
                self.states.push(State::HasArgoCd);
                argocd::add(&self.host.hub(), &self.repository.url(), has_set);
            }
            Step::AddFollower | Step::SwapMainCluster | Step::Rebalance | Step::RunIndexedJob
                if !self.is(State::HasApplication) =>
            {
                return Outcome::skipped();
            }
            Step::AddFollower => {
                self.states.push(State::HasFollower);
                application::add_follower(&self.host.hub());
            }
            Step::SwapMainCluster => {
                let main = usize::from(self.toggle(State::Swapped));
                application::set_main_cluster(&self.host.hub(), main);
            }
            Step::Rebalance => application::rebalance(&self.host.hub()),
            Step::RunIndexedJob => {
                self.jobs += 1;
                application::run_indexed_job(&self.host.hub(), self.jobs);
            }
            Step::AddTraffic(has_spare) => self.add_traffic(has_spare),
            Step::ExportOrUnexport(at) => {
                traffic::export_or_unexport(&self.host.cluster(at), KIOSK);
            }
            Step::ExportOrUnexportTemplate => traffic::export_or_unexport(&self.host.hub(), SITE),
            Step::LeaveOrJoinClusterSet(at) => {
                self.toggle(State::Apart(at));
                self.describe(at);
            }
            Step::AddOrRemoveName => self.rename_site(State::HasAlias),
            Step::PreferClusterOrNone => self.rename_site(State::PrefersSecond),
            // Both commands need the cluster.
            Step::PauseOrResume(at)
                if self.is(State::Stopped(at)) && !self.is(State::Paused(at)) =>
            {
                return Outcome::skipped();
            }
            Step::LoseAndRestore(at, _) if self.is(State::Stopped(at)) => {
                return Outcome::skipped();
            }
            Step::LoseAndRestore(at, rebinds) => {
                self.restores.push(Restored::start(&self.host, at, self.restores.len(), rebinds));
            }
            Step::PauseOrResume(at) => self.pause_or_resume(at),
            Step::RestartHub => self.restart_hub(),
            Step::Restore => {
                let rig = self.host.rig();
                rig.recover(rig.copy_store());
                rig.pass_seconds(20);
                rig.hub().kogge("identity recovered --force").ok();
            }
        }
        Outcome::default()
    }

    fn restart_hub(&mut self) {
        self.host.restart_hub();
        if self.way == Way::Helm {
            self.states.retain(|it| !matches!(it, State::Stopped(_)));
            self.states.push(State::Unwired);
        }
    }

    fn add_traffic(&mut self, has_spare: bool) {
        self.states.push(State::HasTraffic);
        (0..CLUSTERS.len()).for_each(|at| self.describe(at));
        traffic::add(&self.host, has_spare);
    }

    fn rename_site(&mut self, state: State) {
        self.toggle(state);
        let preferred = self.is(State::PrefersSecond).then_some(CLUSTERS[1]);
        traffic::name_site(&self.host.hub(), self.is(State::HasAlias), preferred);
    }

    /// Plans a branch, and merges it.
    fn commit(&mut self, change: impl FnOnce(&mut Content)) -> Outcome {
        change(&mut self.content);
        self.head = self.repository.propose(&self.files());
        let outcome = self.plan("--from next");
        self.repository.merge();
        if self.is(State::HasArgoCd) {
            argocd::announce(&self.host.hub(), &self.head);
        }
        outcome
    }

    fn plan_file(&self, manifests: &str) -> Outcome {
        let file = tempfile::Builder::new().suffix(".yaml").tempfile().unwrap();
        std::fs::write(&file, manifests).unwrap();
        self.plan(&format!("--field-manager histories -f {}", file.path().display()))
    }

    fn plan(&self, arguments: &str) -> Outcome {
        let printed = self.host.hub().kogge(format!("plan {arguments} -o json"));
        let Ok(plan) = serde_json::from_str::<Plan>(&printed.out) else {
            assert!(printed.err.contains("try again"), "{}", printed.err);
            return Outcome { is_unplanned: true, ..Outcome::default() };
        };
        let mut planned = Vec::new();
        for equal in &plan.clusters {
            for change in equal.changes.iter().filter(|it| it.action == Action::Delete) {
                let clusters = (0..CLUSTERS.len())
                    .filter(|at| equal.names.iter().any(|it| it == CLUSTERS[*at]));
                planned.extend(clusters.map(|at| (at, census::name(&change.object))));
            }
        }
        let omits = plan.warnings.iter().any(|it| it.message.contains("not planned"));
        Outcome { planned, is_unplanned: omits || !plan.errors.is_empty(), is_skipped: false }
    }

    fn change_label(&mut self, at: usize) -> Outcome {
        self.tracks[at] ^= 1;
        let metadata = json!({"name": CLUSTERS[at], "labels": {"track": TRACKS[self.tracks[at]]}});
        let cluster = json!({"apiVersion": CLUSTER.api_version(), "kind": CLUSTER.name, "metadata": metadata});
        let outcome = self.plan_file(&cluster.to_string());
        self.describe(at);
        outcome
    }

    fn change_policy(&mut self, at: usize) -> Outcome {
        self.places[at] ^= true;
        self.places[at ^ 1] |= !self.places[at];
        let names: Vec<_> =
            CLUSTERS.into_iter().zip(self.places).filter(|it| it.1).map(|it| it.0).collect();
        let outcome = self.plan_file(&repository::placement(&names));
        self.host.hub().apply(repository::placement(&names));
        outcome
    }

    fn rename_root(&mut self) {
        let old = format!("root-{}", self.root);
        self.root += 1;
        let hub = self.host.hub();
        hub.apply(self.root_owner());
        hub.delete(format!("clusterpropagationpolicy {old} --wait=false"));
        hub.delete(format!("kustomization {old} -n kogge-system --wait=false"));
    }

    fn rename_store_owner(&mut self, at: usize) {
        let old = format!("{}-{}", STORES[at], self.stores[at]);
        self.stores[at] += 1;
        self.host.hub().apply(self.store_owner(at));
        self.host.hub().delete(format!("kustomization {old} -n kogge-system --wait=false"));
    }

    fn delete_or_apply(&mut self, name: &'static str, is_policy_first: bool) {
        let deletes = self.toggle(State::Deleted(name));
        let kind = if self.way == Way::Rig { "kustomization" } else { "helmrelease" };
        let manifests = repository::app(self.way, name);
        let mut objects: Vec<_> =
            ["clusterpropagationpolicy", kind].into_iter().zip(manifests).collect();
        objects.rotate_left(usize::from(!is_policy_first));
        let hub = self.host.hub();
        for (kind, manifest) in objects {
            if deletes {
                hub.delete(format!("{kind} {name} -n kogge-system"));
            } else {
                hub.apply(manifest);
            }
        }
        // A parent has to see its policy once.
        self.host.pass(if deletes { 0 } else { 6 });
    }

    /// The name of the Job has the version of the ConfigMap that its author has seen.
    fn run_job(&mut self) {
        self.jobs += 1;
        let hub = self.host.hub();
        let version = hub.get("configmap config -n store -o jsonpath={.data.value}");
        hub.apply(repository::job(&format!("once{}-{version}", self.jobs)));
    }

    fn tenant_writes(&mut self) {
        if !self.is(State::HasTenant) {
            self.states.push(State::HasTenant);
            guests::add_tenant(&self.host.hub());
        }
        self.tenant_version += 1;
        self.host.hub().apply(guests::tenant_objects(self.tenant_version));
    }

    /// The changes that have begun may end first.
    fn forbid_or_allow(&mut self, at: usize) {
        if !self.is(State::HasTenant) {
            self.tenant_writes();
            self.host.pass(12);
        }
        if self.toggle(State::Forbidden(at)) {
            self.host.hub().apply(guests::tenant_policy(CLUSTERS[at]));
            self.host.pass(6);
        } else {
            self.host.hub().delete(format!("tenantpolicy not-{}", CLUSTERS[at]));
        }
    }

    fn choose_input(&mut self, at: usize) {
        if !self.is(State::HasInputs) {
            self.states.push(State::HasInputs);
            guests::add_inputs(&self.host.hub());
        }
        self.requests += 1;
        let name = if self.toggle(State::WrongInput(at)) { "marked" } else { "shared" };
        guests::choose(&self.host.hub(), &self.host.cluster(at), name, self.requests);
    }

    fn crash_or_recover(&mut self, at: usize) {
        let fault = self.toggle(State::Crashing(at)).then_some("crash");
        let patch = json!({"metadata": {"annotations": {"kogge.dev/sim-fault": fault}}});
        let cluster = self.host.cluster(at);
        for pod in census::list(&cluster, "pods") {
            // `kogge up` waits a minute for its own sample, which would delay a restart.
            let is_sample = object::namespace(&pod) == "my-project";
            let app = object::label(&pod, "app").filter(|_| !is_sample);
            if matches!(app, Some("web" | "worker" | SITE | KIOSK)) {
                // The pod may have ended meanwhile.
                drop(cluster.merge(&ObjectKey::of(&pod), None, &patch));
            }
        }
    }

    fn add_or_remove(&mut self, state: State) {
        let (manifest, name) = match state {
            State::Staged => (repository::STAGES, "clusterstagedrollout all"),
            _ => (repository::NODE_AUTOSCALER, "clusterautoscaler nodes"),
        };
        if self.toggle(state) {
            self.host.hub().apply(manifest);
        } else {
            self.host.hub().delete(format!("{name} --wait=false"));
        }
    }

    fn add_failing_check(&self) {
        let hub = self.host.hub();
        hub.apply(namespace("checks") + &smoke_test("checks", 1).replace("20s", "2s"));
        let canary = "name: canary, verification: {namespace: checks, jobs: [{name: smoke}]}";
        hub.apply(repository::STAGES.replace("name: canary", canary) + "\n  onFailure: Undo");
    }

    /// Whether the hub reports that an undo has had its effect.
    pub fn is_rolled_back(&self) -> bool {
        self.host
            .hub()
            .find(&CLUSTER_ROLLOUT.key("", "all"))
            .is_some_and(|it| object::is_true(&it, ROLLED_BACK))
    }

    fn ask(&self, request: RolloutRequest) -> Outcome {
        let key = CLUSTER_ROLLOUT.key("", "all");
        let Some(status) = self.rollout().filter(|it| request.refusal(it).is_none()) else {
            return Outcome::skipped();
        };
        let patch =
            json!({"metadata": {"annotations": {request.annotation(): request.value(&status)}}});
        self.host.hub().merge(&key, None, &patch).unwrap();
        Outcome::default()
    }

    pub fn rollout(&self) -> Option<RolloutStatus> {
        let rollout = self.host.hub().find(&CLUSTER_ROLLOUT.key("", "all"))?;
        Some(read::<StagedRollout>(&rollout).unwrap().status)
    }

    fn pause_or_resume(&mut self, at: usize) {
        let paused = self.toggle(State::Paused(at)).then_some("shop,store");
        self.host.hub().patch(
            ["cluster", CLUSTERS[at]],
            json!({"metadata": {"annotations": {PAUSED_NAMESPACES: paused}}}),
        );
        if paused.is_some() {
            self.await_running_changes();
        }
    }

    fn await_running_changes(&self) {
        self.host.pass(6);
        self.host.hub().wait_for("get helmreleases -A -o json", "runs no Helm", |it| {
            !it.contains("Running '")
        });
    }

    fn freeze_or_thaw(&mut self, at: usize) {
        let is_frozen = self.toggle(State::Frozen(at));
        let hub = self.host.hub();
        hub.patch(["cluster", CLUSTERS[at]], freeze(is_frozen));
        if is_frozen {
            self.await_running_changes();
        }
    }

    fn maintain(&mut self, at: usize, state: State) -> Outcome {
        self.toggle(state);
        let step = if self.is(State::Drained(at)) {
            maintenance::Step::Drain { is_forced: false }
        } else if self.is(State::Cordoned(at)) {
            maintenance::Step::Cordon
        } else {
            maintenance::Step::Uncordon
        };
        let key = CLUSTER.key("", CLUSTERS[at]);
        let stored: Cluster = read(&self.host.hub().find(&key).unwrap()).unwrap();
        let taints = step.taints(maintenance::Step::Uncordon.taints(stored.spec.taints));
        match self.host.hub().merge(&key, None, &json!({"spec": {"taints": taints}})) {
            Ok(_) => Outcome::default(),
            // After a restore, the hub refuses to drain a cluster that may be ahead of it.
            Err(refusal) if refusal.contains("a drain cannot begin") => {
                self.toggle(state);
                Outcome::skipped()
            }
            Err(error) => panic!("{error}"),
        }
    }

    /// The new Cluster has no freeze, no pause and no taint.
    fn rejoin(&mut self, at: usize) -> Outcome {
        if self.is(State::Stopped(at)) {
            return Outcome::skipped();
        }
        self.states.retain(|it| {
            ![State::Frozen(at), State::Paused(at), State::Cordoned(at), State::Drained(at)]
                .contains(it)
        });
        self.leftovers[at] = census::take(&self.host.cluster(at)).into_keys().collect();
        let rig = self.host.rig();
        rig.unjoin(CLUSTERS[at]);
        rig.pass_seconds(3);
        rig.join(CLUSTERS[at]);
        self.describe(at);
        Outcome::default()
    }

    /// The steps after which all clusters take all changes.
    pub fn repairs(&self) -> Vec<Step> {
        let repair = |state: &State| match *state {
            State::Frozen(at) => Some(Step::FreezeOrThaw(at)),
            State::Paused(at) => Some(Step::PauseOrResume(at)),
            State::Cordoned(at) => Some(Step::CordonOrUncordon(at)),
            State::Drained(at) => Some(Step::DrainOrUncordon(at)),
            State::Stopped(at) => Some(Step::StopOrStartAgent(at)),
            State::Crashing(at) => Some(Step::CrashOrRecoverPods(at)),
            State::Staged => Some(Step::AddOrRemoveStages),
            State::Forbidden(at) => Some(Step::ForbidOrAllow(at)),
            State::WrongInput(at) => Some(Step::ChooseInput(at)),
            State::Deleted(_)
            | State::NodesScaled
            | State::HasTenant
            | State::HasReadOnly
            | State::HasApplication
            | State::HasArgoCd
            | State::HasFollower
            | State::Swapped
            | State::HasTraffic
            | State::Apart(_)
            | State::HasAlias
            | State::PrefersSecond
            | State::Unwired
            | State::HasInputs => None,
        };
        self.states.iter().filter_map(repair).collect()
    }

    /// Waits until `is_done` has held twice in a row, or for a long time.
    pub fn settle(&self, is_done: impl Fn(&Self) -> bool) {
        let mut was_done = false;
        for _ in 0..MOST_ROUNDS {
            self.host.pass(10);
            self.approve_holds();
            if self.is(State::HasTraffic) {
                traffic::play_the_cloud(&self.host);
            }
            let is_done = is_done(self);
            if was_done && is_done {
                return;
            }
            was_done = is_done;
        }
    }

    /// After a change of its cluster's labels, an instance holds the prune of a renamed child.
    /// An approval deletes nothing that the promises protect.
    fn approve_holds(&self) {
        for owner in census::owners(&self.host.hub()) {
            let is_held =
                object::condition(&owner, "Ready").is_some_and(|it| it["reason"] == "PruneHeld");
            // The add-on must move without an approval.
            if is_held && !TRACKS.iter().any(|it| object::name(&owner).starts_with(it)) {
                let patch =
                    json!({"metadata": {"annotations": {"kogge.dev/approve-deletions": "true"}}});
                drop(self.host.hub().merge(&ObjectKey::of(&owner), None, &patch));
            }
        }
    }
}
