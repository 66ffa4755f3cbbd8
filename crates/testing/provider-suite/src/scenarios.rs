//! The requests that an autoscaler or a person makes, and the machines that must result.

use std::collections::BTreeSet;

use kogge_api::{
    find_condition,
    nodes::{InstanceState, OUT_OF_STOCK},
};

use crate::{Change, OTHER, Scene, WORKERS};

/// The number of machines with which the account starts.
const FIRST_MACHINES: usize = 5;

pub(crate) struct Scenario {
    pub name: &'static str,
    /// Runs before each round, with its number.
    pub script: fn(&mut Scene<'_>, usize),
    /// The number of new machines.
    bought: usize,
    /// The machines that end.
    removed: &'static [u64],
}

pub(crate) const SCENARIOS: [Scenario; 8] = [
    Scenario {
        name: "a group grows twice",
        script: |scene, round| {
            if round < 2 {
                scene.resize(1, Vec::new());
            }
        },
        bought: 2,
        removed: &[],
    },
    Scenario {
        name: "two nodes go together",
        script: |scene, round| {
            if round == 0 {
                let drained = vec![scene.drain(1), scene.drain(3)];
                scene.resize(-2, drained);
            }
        },
        bought: 0,
        removed: &[1, 3],
    },
    Scenario {
        name: "a node goes, and another is requested at once",
        script: |scene, round| match round {
            0 => remove(scene, 2, -1),
            1 => scene.resize(1, Vec::new()),
            _ => {}
        },
        bought: 1,
        removed: &[2],
    },
    Scenario {
        name: "a node is replaced",
        script: |scene, round| {
            if round == 0 {
                remove(scene, 2, 0);
            }
        },
        bought: 1,
        removed: &[2],
    },
    Scenario { name: "the stock ends", script: stock_ends, bought: 1, removed: &[] },
    Scenario { name: "an instance never registers", script: is_lost, bought: 1, removed: &[4] },
    Scenario {
        name: "a person enlarges the group at the provider",
        script: |scene, round| {
            if round == 0 {
                scene.account.change(WORKERS, Change::SetSize(5));
            }
        },
        bought: 2,
        removed: &[],
    },
    Scenario {
        name: "a person lowers the size, and names a node that is not drained",
        script: |scene, round| match round {
            0 => scene.resize(1, Vec::new()),
            // The provider may not show the new machine yet.
            1 if scene.account.started().contains(&4) => {
                scene.resize(-3, vec![scene.stand_in.instance_id(1)]);
            }
            _ => {}
        },
        bought: 1,
        removed: &[],
    },
];

fn remove(scene: &mut Scene<'_>, number: u64, by: i32) {
    let drained = scene.drain(number);
    scene.resize(by, vec![drained]);
}

/// One of three new machines starts. The autoscaler cancels the other requests.
fn stock_ends(scene: &mut Scene<'_>, round: usize) {
    if round == 0 {
        scene.account.set_stock(Some(4));
        scene.resize(3, Vec::new());
    }
    let requests = scene.listed(InstanceState::Requested);
    let is_short = find_condition(&scene.group(WORKERS).status.conditions, OUT_OF_STOCK).is_some();
    if is_short && !requests.is_empty() {
        scene.resize(-i32::try_from(requests.len()).unwrap_or(0), requests);
    }
}

fn is_lost(scene: &mut Scene<'_>, round: usize) {
    if round == 0 {
        scene.registered.insert(4);
        scene.resize(1, Vec::new());
    }
    if scene.listed(InstanceState::Running).contains(&scene.stand_in.instance_id(4)) {
        remove(scene, 4, -1);
    }
}

impl Scenario {
    /// Checks the account and the cluster when nothing changes any more.
    pub fn check(&self, scene: &mut Scene<'_>) -> Result<(), String> {
        // An open request would get its machine now.
        scene.account.set_stock(None);
        let started = scene.account.started();
        let truth = scene.account.truth();
        let all = truth.iter().flat_map(|group| &group.instances);
        let running: BTreeSet<u64> =
            all.filter(|it| it.1 == InstanceState::Running).map(|it| it.0).collect();
        let removed: Vec<u64> = started.difference(&running).copied().collect();
        let bought = started.len() - FIRST_MACHINES;
        if (bought, &removed[..]) != (self.bought, self.removed) {
            return Err(format!("it has bought {bought} machines, and removed {removed:?}"));
        }
        let nodes: BTreeSet<u64> = scene.nodes.iter().flat_map(|node| node.name.parse()).collect();
        if nodes != running {
            return Err(format!("the machines {running:?} have the nodes {nodes:?}"));
        }
        for (name, described) in [OTHER, WORKERS].into_iter().zip(&truth) {
            let group = scene.group(name);
            let spec = &group.spec;
            let status = &group.status;
            let sizes = [spec.desired_size, Some(status.ready_nodes)];
            let is_ready =
                status.conditions.iter().map(|it| it.reason.as_str()).any(|it| it == "Available");
            if sizes != [Some(described.size); 2] || !spec.remove_instances.is_empty() || !is_ready
            {
                return Err(format!("{described:?} is described as {group:?}"));
            }
        }
        Ok(())
    }
}
