//! The commands of the guide "Roll out in stages".

use kogge_testkit::Api;

const GUIDE: &str = include_str!("../../../../../docs/guide/stages.md");

const POLICY: &str = "
apiVersion: policy.karmada.io/v1alpha1
kind: ClusterPropagationPolicy
metadata: {name: store}
spec:
  resourceSelectors: [{apiVersion: apps/v1, kind: Deployment, namespace: store}]
  placement: {clusterAffinity: {}}";

const WEB: &str = "-n store get deploy web -o jsonpath=<{..image},{..requests.cpu}>";

/// The Deployment on both clusters after each block of commands.
const STATES: [[&str; 2]; 5] = [
    ["<nginx:1.28,>", "<nginx:1.28,>"],
    ["<nginx:1.29,>", "<nginx:1.28,>"],
    ["<nginx:1.29,>", "<nginx:1.29,>"],
    ["<nginx:1.29,500>", "<nginx:1.29,>"],
    ["<nginx:1.29,>", "<nginx:1.29,>"],
];

fn blocks(tag: &str) -> Vec<&'static str> {
    GUIDE.split("```").filter_map(|it| it.strip_prefix(tag)).collect()
}

pub fn run(hub: &Api, members: &[Api; 2]) {
    hub.apply(POLICY);
    let mut printed = String::new();
    for (index, states) in STATES.into_iter().enumerate() {
        for line in blocks("sh\n")[index].lines() {
            match line.split_once(' ').expect("a program and its arguments") {
                ("kogge", arguments) => printed += &hub.kogge(arguments).ok(),
                (_, "apply -f stages.yaml") => hub.apply(blocks("yaml\n")[0]),
                (_, arguments) => drop(hub.kubectl(arguments).ok()),
            }
        }
        for (member, state) in members.iter().zip(states) {
            member.shows(WEB, state);
        }
    }
    // The fleet of the guide has one more cluster.
    let shown = blocks("text\n")[0].replace("production  2", "production  1");
    assert!(printed.contains(&shown), "{printed}");
    members[1].shows("-n store get deploy web -o jsonpath=<{.metadata.generation}>", "<2>");
    hub.kogge("rollout status store -n store --watch").fails("revision 3 was undone");
    hub.kubectl("-n store rollout undo deploy/web").ok();
    hub.shows("-n store get stagedrollout store", "4 Complete");
    hub.kubectl("-n store rollout status deploy/web --timeout=1m").ok();
}
