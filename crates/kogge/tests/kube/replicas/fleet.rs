//! Clusters for the hubs: one that the leader dials, and others whose agents dial the hubs.

use kogge_testkit::{
    Process,
    manifests::{NAMESPACE, deployment, policy},
    wait_until,
};

use super::rig::Rig;
use crate::{
    common::SOON,
    pulled::{self, Member},
};

pub struct Fleet {
    /// The hub dials the first one.
    pub members: Vec<Member>,
    pub agents: Vec<Process>,
}

const PLACEMENT: &str = "get resourcebindings -n shop -o jsonpath={.items[*].spec}";
const COPY: &str = "get deploy web -n shop -o jsonpath={.metadata.uid},{.metadata.generation}";

impl Fleet {
    /// Divides the Deployment `shop/web` over the clusters. The first agent has the address of each
    /// hub, and the others that of the load balancer.
    pub fn join(rig: &Rig, agents: usize) -> Self {
        let names: Vec<String> = (0..=agents).map(|it| format!("member{it}")).collect();
        let members: Vec<_> =
            names.iter().map(|it| Member::start(rig.dir.path(), it, &rig.kubectl)).collect();
        rig.kubectl.kogge("join member0 --cluster-kubeconfig member0.kubeconfig").ok();
        let each: Vec<_> =
            rig.hubs.iter().map(|it| format!("https://127.0.0.1:{}", it.port)).collect();
        let agent = |index: usize| {
            let printed = rig.kubectl.kogge(&format!("token create {}", names[index])).ok();
            let balancer = format!("https://{}", rig.balancer.address);
            let line =
                if index == 1 { printed.replace(&balancer, &each.join(",")) } else { printed };
            let args: Vec<_> = line
                .split_whitespace()
                .skip(1)
                .chain(["--gossip-address=127.0.0.1:0"])
                .map(str::to_owned)
                .collect();
            pulled::agent(
                &rig.dir.path().join(&names[index]),
                &members[index].kubectl.kubeconfig,
                &args,
            )
        };
        let fleet = Self { agents: (1..=agents).map(agent).collect(), members };
        for name in &names {
            rig.kubectl.shows(&format!("get cluster {name}"), " True ");
        }
        let replicas = u32::try_from(2 * names.len()).unwrap();
        rig.kubectl.send(
            "apply",
            &format!("{NAMESPACE}{}{}", policy("web").divided(), deployment("web", replicas)),
        );
        fleet.members.iter().for_each(|it| it.kubectl.shows("get deploy web -n shop", "2/2"));
        fleet
    }

    /// The placement, the identity of each copy, and the Events of taints.
    pub fn state(&self, rig: &Rig) -> Vec<String> {
        let copies = self.members.iter().map(|it| it.kubectl.line(COPY).ok());
        let events = rig.kubectl.line("get events -A -l !kogge.dev/cluster").ok();
        let alarming = ["Taint", "FailedOver", "NotReady", "Recover"];
        let events = events
            .lines()
            .filter(|line| alarming.iter().any(|it| line.contains(it)))
            .map(str::to_owned);
        let taints = rig.kubectl.line("get clusters -o jsonpath={.items[*].spec.taints}").ok();
        [rig.kubectl.line(PLACEMENT).ok(), taints].into_iter().chain(copies).chain(events).collect()
    }

    /// Checks that the leader is in no recovery, and that its changes reach each cluster.
    #[track_caller]
    pub fn check_delivery(&self, rig: &Rig, mark: &str) {
        assert_eq!(rig.kubectl.line("get --raw /kogge/v1/recovery").ok().trim(), "null");
        rig.kubectl.line(&format!("label deploy web -n shop --overwrite mark={mark}")).ok();
        for member in &self.members {
            wait_until(SOON, "the change arrives", || {
                member
                    .kubectl
                    .line("get deploy web -n shop --show-labels")
                    .out
                    .contains(&format!("mark={mark}"))
                    .then_some(())
            });
        }
    }
}
