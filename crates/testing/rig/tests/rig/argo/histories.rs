//! Seeded histories of an app of apps or an ApplicationSet, whose PVC changes its Application again and again.

use std::collections::BTreeMap;

use kogge_rig::{
    Dice,
    instances::{claim, config_map, freeze},
};

use super::Argo;

const CLUSTERS: [&str; 2] = ["member1", "member2"];
const STEPS: usize = 12;

/// The content of Git, and the frozen clusters.
struct World {
    argo: Argo,
    /// The cluster of the PVC and of its Applications.
    home: &'static str,
    /// The name of the Application of each directory.
    names: BTreeMap<usize, String>,
    /// The directory with the PVC.
    holder: usize,
    version: usize,
    frozen: [bool; 2],
    /// An ApplicationSet generates the Applications, so each directory has the name of its own.
    has_set: bool,
    /// The paths of the last commit.
    written: Vec<String>,
}

impl World {
    fn commit(&mut self) {
        self.version += 1;
        let destination = if self.home == CLUSTERS[0] { "in-cluster" } else { self.home };
        let mut files = Vec::new();
        let mut applications = config_map("default", "of-root", 1);
        for (directory, name) in &self.names {
            let object = format!("d{directory}");
            let path = if self.has_set { format!("set/{name}") } else { object.clone() };
            let data =
                if *directory == self.holder { claim("default", "data") } else { String::new() };
            files.push((
                format!("{path}/all.yaml"),
                config_map("default", &object, self.version) + &data,
            ));
            if !self.has_set {
                applications += &self.argo.application(name, &path, destination);
            }
        }
        if self.has_set {
            let set = self.argo.set_of_directories("").replace("apps/*", "set/*");
            applications += &set.replace("member2", destination);
        }
        files.push(("apps/all.yaml".to_owned(), applications));
        let paths: Vec<String> = files.iter().map(|(path, _)| path.clone()).collect();
        let earlier = std::mem::replace(&mut self.written, paths).into_iter();
        let removed = earlier.filter(|it| self.has_set && !self.written.contains(it));
        files.extend(removed.map(|path| (path, String::new())));
        self.argo.repository.commit(&files);
    }

    fn step(&mut self, dice: &mut Dice) {
        let name = format!("app{}", self.version);
        match dice.below(7) {
            0 => self.commit(),
            1 => {
                self.names.insert(self.holder, name);
                self.commit();
            }
            // The PVC moves to a new Application. With 3, its last one leaves Git in the same commit.
            step @ (2 | 3) => {
                if step == 3 {
                    self.names.remove(&self.holder);
                }
                self.holder = self.version;
                self.names.insert(self.holder, name);
                self.commit();
            }
            4 => {
                let index = dice.below(2);
                self.set_frozen(index, !self.frozen[index]);
            }
            5 => self.argo.rig.restart_hub(),
            _ => self.argo.rig.pass_seconds(200),
        }
    }

    fn set_frozen(&mut self, index: usize, is_frozen: bool) {
        self.frozen[index] = is_frozen;
        self.argo.hub.patch(["cluster", CLUSTERS[index]], freeze(is_frozen));
    }
}

fn play(seed: u64, has_set: bool) {
    let mut dice = Dice(seed);
    let argo = Argo::with(&[("early/all.yaml", config_map("default", "early", 1))]);
    let home = CLUSTERS[dice.below(2)];
    let names = [(0, "first".to_owned())].into();
    let mut world = World {
        argo,
        home,
        names,
        holder: 0,
        version: 0,
        frozen: [false; 2],
        has_set,
        written: Vec::new(),
    };
    world.commit();
    let revision = dice.pick(&["main", "HEAD"]);
    let root = world.argo.application("root", "apps", "in-cluster").replace("main", revision);
    if revision == "HEAD" {
        // The source of the children exists already, and so fetches at other times.
        world.argo.hub.apply(world.argo.application("early", "early", "in-cluster"));
        world.argo.rig.pass_seconds(90);
    }
    world.argo.hub.apply(root);
    world.argo.rig.cluster(home).shows("get pvc data", "data");
    let uid = world.argo.uid(home, "pvc data");
    for step in 0..STEPS {
        world.step(&mut dice);
        world.argo.rig.pass_seconds(dice.pick(&[0, 1, 190]));
        assert_eq!(world.argo.uid(home, "pvc data"), uid, "seed {seed}, step {step}");
    }
    world.set_frozen(0, false);
    world.set_frozen(1, false);
    world.argo.rig.pass_seconds(900);
    assert_eq!(world.argo.uid(home, "pvc data"), uid, "seed {seed}");
    for directory in world.names.keys() {
        let value = format!("configmap d{directory} -o jsonpath={{.data.value}}");
        assert_eq!(
            world.argo.rig.cluster(home).get(value),
            world.version.to_string(),
            "seed {seed}"
        );
    }
}

#[test]
fn data_stays_and_all_follows_git() {
    (0..6).for_each(|seed| play(seed, false));
}

#[test]
fn data_stays_and_all_follows_the_directories_of_a_set() {
    (0..6).for_each(|seed| play(seed, true));
}
