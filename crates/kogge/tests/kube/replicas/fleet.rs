//! Clusters for the hubs: one that the leader dials, and others whose agents dial the hubs.

use kogge_testkit::{
    Process, SOON,
    manifests::{NAMESPACE, deployment, policy},
    wait_until,
};

use super::rig::Rig;
use crate::pulled::Member;

pub struct Clusters {
    /// The hub dials the first one.
    pub members: Vec<Member>,
    pub agents: Vec<Process>,
}

const PLACEMENT: &str = "get resourcebindings -n shop -o jsonpath={.items[*].spec}";
const COPY: &str = "get deploy web -n shop -o jsonpath={.metadata.uid},{.metadata.generation}";

impl Clusters {
    /// Divides the Deployment `shop/web` over the clusters. The first agent has the address of each
    /// hub, and the others that of the load balancer.
    pub fn join(rig: &Rig, agents: usize) -> Self {
        let names: Vec<String> = (0..=agents).map(|it| format!("member{it}")).collect();
        let members: Vec<_> = names.iter().map(|it| Member::start(rig.dir.path(), it)).collect();
        rig.api.kogge("join member0 --cluster-kubeconfig member0.kubeconfig").ok();
        let each: Vec<_> =
            rig.hubs.iter().map(|it| format!("https://127.0.0.1:{}", it.port)).collect();
        let agent = |index: usize| {
            let printed = rig.api.kogge(format!("token create {}", names[index])).ok();
            let balancer = format!("https://{}", rig.balancer.address);
            let line =
                if index == 1 { printed.replace(&balancer, &each.join(",")) } else { printed };
            let args: Vec<_> = line
                .split_whitespace()
                .skip(1)
                .chain(["--gossip-address=127.0.0.1:0"])
                .map(str::to_owned)
                .collect();
            kogge_testkit::agent(
                &rig.dir.path().join(&names[index]),
                &members[index].api.kubeconfig,
                &args,
            )
        };
        let fleet = Self { agents: (1..=agents).map(agent).collect(), members };
        for name in &names {
            rig.api.shows(format!("get cluster {name}"), " True ");
        }
        let replicas = u32::try_from(2 * names.len()).unwrap();
        rig.api.apply(format!(
            "{NAMESPACE}{}{}",
            policy("web").divided(),
            deployment("web", replicas)
        ));
        for member in &fleet.members {
            member.api.shows("get deploy web -n shop", "2/2");
        }
        fleet
    }

    /// The placement, the identity of each copy, and the Events of taints.
    pub fn state(&self, rig: &Rig) -> Vec<String> {
        let copies = self.members.iter().map(|it| it.api.kubectl(COPY).ok());
        let events = rig.api.kubectl("get events -A -l !kogge.dev/cluster").ok();
        let alarming = ["Taint", "FailedOver", "NotReady", "Recover"];
        let events = events
            .lines()
            .filter(|line| alarming.iter().any(|it| line.contains(it)))
            .map(str::to_owned);
        let taints = rig.api.kubectl("get clusters -o jsonpath={.items[*].spec.taints}").ok();
        [rig.api.kubectl(PLACEMENT).ok(), taints].into_iter().chain(copies).chain(events).collect()
    }

    /// Checks that the leader is in no recovery, and that its changes reach each cluster.
    #[track_caller]
    pub fn check_delivery(&self, rig: &Rig, mark: &str) {
        assert_eq!(rig.api.kubectl("get --raw /kogge/v1/recovery").ok().trim(), "null");
        rig.api.label("deploy web -n shop", format!("mark={mark}"));
        for member in &self.members {
            wait_until(SOON, "the change arrives", || {
                member
                    .api
                    .kubectl("get deploy web -n shop --show-labels")
                    .out
                    .contains(&format!("mark={mark}"))
                    .then_some(())
            });
        }
    }
}
