//! The name in DNS of a chart's Service. The rig has the other rules, but cannot run Helm.

use kogge_model::ObjectKey;
use kogge_rig::dns::{DEFINITION, give_address, targets};
use serde_json::json;

use super::Instances;
use crate::scenarios::helm::instances::{policy, ready, release};

const HOME: &str = "kogge-system";
const NAME: &str = "door.example.com";

fn door(name: &str) -> String {
    let labels = json!({"app": "door"});
    let all = json!([
        {"apiVersion": "v1", "kind": "Service",
            "metadata": {"name": "door", "annotations": {"kogge.dev/dns-names": name}},
            "spec": {"type": "LoadBalancer", "loadBalancerClass": "example.com/by-hand",
                "selector": labels, "ports": [{"port": 80}]}},
        {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "door", "labels": labels},
            "spec": {"containers": [{"name": "app", "image": "app"}]}},
    ]);
    let spec = "targetNamespace: default, install: {disableWait: true}";
    release(HOME, "door", "raw", &format!("{spec}, values: {{all: {all}}}"))
}

pub(super) fn release_has_a_name_and_keeps_it_after_a_typo(fleet: &Instances) {
    let hub = &fleet.hub;
    hub.apply([DEFINITION, &policy("HelmRelease", "door", ""), &door(NAME)].concat());
    ready(hub, HOME, "hr/door", "2 of 2 clusters");
    let addresses = ["192.0.2.1", "192.0.2.2"];
    for (cluster, address) in fleet.members.iter().zip(addresses) {
        give_address(cluster, &ObjectKey::new("", "Service", "default", "door"), address);
    }
    hub.shows(["get", "dnsnames", "-n", HOME], "points to member1, member2");
    hub.apply(door("door_example"));
    ready(hub, HOME, "hr/door.member1", "must be a name such as");
    assert_eq!(targets(hub, NAME), addresses);
    hub.delete(["hr", "door", "-n", HOME]);
    hub.shows(["get", "dnsnames", "-n", HOME], "is no longer claimed");
}
