//! Policies and the objects that they select, in any order.

use kogge_testkit::Api;

use super::{CONFIG_MAPS, config_map, file, namespace, on, policy, runs_on};
use crate::scenarios::helm::charts::apply;

pub fn policy_below_its_object_takes_it_from_the_wildcard(hub: &Api) {
    apply(hub, &(namespace("late") + &config_map("late", "web", "1")));
    runs_on(hub, "-n late cm/web", &["member1", "member2"]);
    apply(hub, &policy("late", "own", CONFIG_MAPS, &on("member2")));
    runs_on(hub, "-n late cm/web", &["member2"]);
}

/// A binding that is handed over looks like one of an earlier release.
pub fn object_of_an_earlier_release_moves_on_request(hub: &Api) {
    apply(hub, &(namespace("old") + &policy("old", "own", CONFIG_MAPS, &on("member2"))));
    let binding = "apiVersion: work.karmada.io/v1alpha2\nkind: ResourceBinding\n\
        metadata: {name: web-configmap, namespace: old, annotations: \
        {kogge.dev/handed-over: 'true', clusterpropagationpolicy.karmada.io/name: everywhere}}\n\
        spec: {resource: {apiVersion: v1, kind: ConfigMap, namespace: old, name: web}, \
        clusters: [{name: member1}, {name: member2}]}";
    hub.kubectl(format!("create -f {}", file(hub, "binding.yaml", binding))).ok();
    apply(hub, &config_map("old", "web", "1"));
    let command = "annotate propagationpolicy own -n old kogge.dev/take-over=true";
    hub.shows("get events -n old --field-selector=reason=KeptByWildcard", command);
    runs_on(hub, "-n old cm/web", &["member1", "member2"]);
    assert!(hub.why("cm/web", "old").contains("kogge.dev/take-over=true"));
    hub.shows("get resourcebinding/web-configmap -n old -o yaml", "take-over=true");
    let checked = hub.kogge("check health").out;
    assert!(checked.contains("[kept-by-wildcard]") && checked.contains(command), "{checked}");
    hub.kubectl(command).ok();
    runs_on(hub, "-n old cm/web", &["member2"]);
}

pub fn apply_writes_no_object_without_its_policy(hub: &Api) {
    let objects =
        file(hub, "objects.yaml", &(config_map("refused", "web", "1") + &namespace("refused")));
    let invalid = policy("refused", "own", CONFIG_MAPS, "clusterAffinity: {clusterName: member1}");
    let good = policy("refused", "own", CONFIG_MAPS, &on("member1"));
    for text in [
        invalid.replace("namespace: refused", "namespace: default"),
        good.replace(']', ""),
        invalid,
    ] {
        let line = format!("apply -f {objects} -f {}", file(hub, "policy.yaml", &text));
        hub.kogge(&line).fails("The other objects were left out");
        hub.lacks("-n refused cm/web");
    }
    hub.kogge(format!("apply -f {objects} -f {}", file(hub, "policy.yaml", &good))).ok();
    runs_on(hub, "-n refused cm/web", &["member1"]);
}
