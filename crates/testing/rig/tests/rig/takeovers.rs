//! Objects that version 0.4 has taken over, whose earlier deployer still owns fields.

use kogge_model::ObjectKey;
use kogge_rig::{Rig, instances::config_map};
use kogge_testkit::Api;
use serde_json::json;

use crate::shop::Shop;

const POLICY: &str = "{apiVersion: policy.karmada.io/v1alpha1, kind: PropagationPolicy, \
    metadata: {name: all, namespace: default}, spec: {placement: {clusterAffinity: {}}, \
    resourceSelectors: [{apiVersion: v1, kind: ConfigMap, name: template}]}}";

/// Adds the key `debug`, which only Argo CD owns.
fn add_field_of_argo(cluster: &Api, name: &str) {
    let key = ObjectKey::new("", "ConfigMap", "default", name);
    let written = cluster.merge(&key, None, &json!({"data": {"debug": "1"}})).unwrap();
    let mut entries = written["metadata"]["managedFields"].clone();
    let all = entries.as_array_mut().unwrap();
    let own = all.iter_mut().find(|entry| entry["operation"] == "Update").unwrap();
    own["manager"] = "argocd-controller".into();
    cluster.merge(&key, None, &json!({"metadata": {"managedFields": entries}})).unwrap();
}

#[test]
fn foreign_field_stays_until_the_command_of_the_check_takes_it_over() {
    let Some(rig) = Rig::up_or_skip(1) else { return };
    let shop = Shop::on(rig, &[("app", config_map("default", "instance", 1))]);
    shop.add("app", "");
    shop.hub.apply(config_map("default", "template", 1) + "---\n" + POLICY);
    shop.cluster.shows("get configmaps", "template");
    let data = |name: &str| shop.cluster.get(format!("configmap {name} -o jsonpath={{.data}}"));
    let run_instance = |value| {
        shop.commit("app", &config_map("default", "instance", value));
        shop.rig.pass_seconds(30);
    };
    for name in ["instance", "template"] {
        add_field_of_argo(&shop.cluster, name);
    }
    run_instance(2);
    assert!(data("instance").contains("debug") && data("template").contains("debug"));

    let check = || shop.hub.kogge("check health --rule foreign-fields").out;
    let report = check();
    assert_eq!(report.matches("The manifest lacks data.debug.").count(), 2, "{report}");
    for (_, command) in report.lines().filter_map(|line| line.split_once("--context member1 patch"))
    {
        let words = command.split_whitespace().map(|word| word.trim_matches('\''));
        shop.cluster.kubectl(["patch"].into_iter().chain(words).collect::<Vec<_>>()).ok();
    }
    run_instance(3);
    assert_eq!([data("instance"), data("template")], [r#"{"value":"3"}"#, r#"{"value":"1"}"#]);
    assert!(!check().contains("argocd"));
}
