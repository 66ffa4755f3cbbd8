//! The actions of users, and the accidents.

use kogge_rig::{
    Dice, Repository, Rig,
    instances::{freeze, kustomization, policy},
};

use super::repository::{Content, TRACKS};

pub const CLUSTERS: [&str; 2] = ["member1", "member2"];

/// The numbers are indexes of directories, files and clusters. Most steps turn a state around.
#[derive(Clone, Copy, Debug)]
pub enum Step {
    Commit,
    RenameChild(usize),
    RenameRoot,
    MoveFile(usize),
    AddOrRemoveObject,
    AddOrRemoveNamespace,
    ChangeLabel(usize),
    FreezeOrThaw(usize),
    RestartHub,
    StopOrStartAgent(usize),
}

impl Step {
    pub const KINDS: usize = 10;

    pub fn any(dice: &mut Dice) -> Self {
        let index = dice.below(2);
        let file = dice.below(3);
        dice.pick(&[
            Self::Commit,
            Self::Commit,
            Self::RenameChild(index),
            Self::RenameRoot,
            Self::MoveFile(file),
            Self::AddOrRemoveObject,
            Self::AddOrRemoveNamespace,
            Self::ChangeLabel(index),
            Self::FreezeOrThaw(index),
            Self::FreezeOrThaw(index),
            Self::RestartHub,
            Self::StopOrStartAgent(index),
        ])
    }

    pub fn kind(self) -> String {
        format!("{self:?}").split('(').next().unwrap().to_owned()
    }
}

pub struct World {
    pub rig: Rig,
    pub content: Content,
    /// For each cluster, the index of its label's value in [`TRACKS`].
    pub tracks: [usize; 2],
    pub frozen: [bool; 2],
    repository: Repository,
    /// The number in the name of the Kustomization for the directory `cluster`.
    root: usize,
}

impl World {
    /// Returns when all objects run.
    pub fn start() -> Self {
        let world = Self {
            rig: Rig::up(CLUSTERS.len()),
            content: Content::default(),
            tracks: [0, 1],
            frozen: [false; 2],
            repository: Repository::with(&[("README", "the fleet")]),
            root: 0,
        };
        let hub = world.rig.hub();
        world.content.commit(&world.repository);
        hub.apply(world.repository.source("kogge-system", "fleet", "10s"));
        world.apply_root();
        for (cluster, track) in TRACKS.into_iter().enumerate() {
            world.label(cluster);
            let affinity = format!("labelSelector: {{matchLabels: {{track: {track}}}}}");
            hub.apply(policy(track, &affinity, "") + &kustomization(track, "fleet", track, ""));
        }
        for cluster in world.rig.members::<2>() {
            cluster.shows("get pvc data -n shop", "data");
            cluster.shows("get pvc cache", "cache");
        }
        world.rig.pass_seconds(5);
        world
    }

    fn apply_root(&self) {
        let name = format!("root-{}", self.root);
        self.rig.hub().apply(policy(&name, "", "") + &kustomization(&name, "fleet", "cluster", ""));
    }

    fn label(&self, cluster: usize) {
        let track = TRACKS[self.tracks[cluster]];
        self.rig.hub().label(["cluster", CLUSTERS[cluster]], format!("track={track}"));
    }

    pub fn take(&mut self, step: Step) {
        let hub = self.rig.hub();
        match step {
            Step::Commit => self.commit(|it| it.version += 1),
            Step::RenameChild(at) => self.commit(|it| it.names[at] += 1),
            Step::MoveFile(file) => self.commit(|it| it.places[file] ^= 1),
            Step::AddOrRemoveObject => self.commit(|it| it.has_extra ^= true),
            Step::AddOrRemoveNamespace => self.commit(|it| it.lacks_namespace ^= true),
            Step::RenameRoot => {
                let old = format!("root-{}", self.root);
                self.root += 1;
                self.apply_root();
                hub.delete(format!("clusterpropagationpolicy {old} --wait=false"));
                hub.delete(format!("kustomization {old} -n kogge-system --wait=false"));
            }
            Step::ChangeLabel(cluster) => {
                self.tracks[cluster] ^= 1;
                self.label(cluster);
            }
            Step::FreezeOrThaw(cluster) => {
                self.frozen[cluster] ^= true;
                hub.patch(["cluster", CLUSTERS[cluster]], freeze(self.frozen[cluster]));
                // An attempt that has begun may end.
                self.rig.pass_seconds(1);
            }
            Step::RestartHub => self.rig.restart_hub(),
            Step::StopOrStartAgent(cluster) if self.rig.runs_agent(CLUSTERS[cluster]) => {
                self.rig.kill_agent(CLUSTERS[cluster]);
            }
            Step::StopOrStartAgent(cluster) => self.rig.start_agent(CLUSTERS[cluster]),
        }
    }

    fn commit(&mut self, change: impl FnOnce(&mut Content)) {
        change(&mut self.content);
        self.content.commit(&self.repository);
    }

    /// After a change of its cluster's labels, a Kustomization holds the prune of a renamed child.
    pub fn approve_held_prunes(&self) {
        let hub = self.rig.hub();
        let reasons = "{range .items[*]}{.metadata.name}={.status.conditions[?(@.type=='Ready')].reason} {end}";
        let all =
            hub.get(["kustomizations", "-n", "kogge-system", "-o", &format!("jsonpath={reasons}")]);
        let held = all.split(' ').filter_map(|it| it.strip_suffix("=PruneHeld"));
        // The add-on must move without an approval.
        for name in held.filter(|it| !TRACKS.contains(it)) {
            hub.annotate(
                ["kustomization", name, "-n", "kogge-system"],
                "kogge.dev/approve-deletions=true",
            );
        }
    }

    /// The steps after which all clusters take changes.
    pub fn repairs(&self) -> Vec<Step> {
        let mut steps = Vec::new();
        for (at, name) in CLUSTERS.into_iter().enumerate() {
            steps.extend(self.frozen[at].then_some(Step::FreezeOrThaw(at)));
            steps.extend((!self.rig.runs_agent(name)).then_some(Step::StopOrStartAgent(at)));
        }
        steps
    }
}
