//! The test kit reads objects without kubectl. The real kubectl judges what the kit prints.

use kogge_model::yaml::{self, Reading};
use kogge_rig::Rig;
use kogge_testkit::manifests::{NAMESPACE, deployment};

const LINES: [&str; 14] = [
    "get deploy web -n shop",
    "get deploy -A -o wide",
    "get deploy/web ns/shop -n shop --show-labels",
    "get deploy,pods -n shop",
    "get clusters",
    "get deploy,rb -n shop -o name",
    "get deploy -n default",
    "get deploy/gone -n shop --ignore-not-found -o json",
    "get pods -n shop -l app=web --field-selector=status.phase=Running -o name",
    "--context member1 get deploy web -n shop -o jsonpath={.spec.selector}",
    "get deploy -n shop -o jsonpath=<{.items[*].metadata.name}>{.missing}",
    "get deploy -n shop -o jsonpath={..image},{..containers[0].name}",
    r#"get deploy web -n shop -o jsonpath={.status.conditions[?(@.type=="Available")].status}"#,
    r#"get deploy -n shop -o jsonpath={range.items[*]}{.metadata.name}={.spec.replicas}{"\n"}{end}"#,
];

#[test]
fn get_prints_what_kubectl_prints() {
    let Some(rig) = Rig::up_or_skip(2) else { return };
    let hub = rig.hub();
    hub.apply(format!("{NAMESPACE}{}{}", deployment("web", 2), deployment("cart", 1)));
    hub.shows("get deploy web -n shop", "2/2");
    // Tables show these ages in minutes, so the two outputs have the same ones.
    rig.pass_seconds(605);
    for line in LINES {
        assert_eq!(hub.get(line), hub.kubectl(line).ok(), "{line}");
    }
    let line = "get deploy web -n shop -o json";
    let printed: serde_json::Value = serde_json::from_str(&hub.kubectl(line).ok()).unwrap();
    assert_eq!(serde_json::from_str::<serde_json::Value>(&hub.get(line)).unwrap(), printed);
    // YAML may differ in its quotes and line breaks.
    let line = "get deploy web -n shop -o yaml";
    for text in [hub.get(line), hub.kubectl(line).ok()] {
        assert_eq!(yaml::objects(&text, Reading::Kubectl).unwrap()[0].value, printed);
    }
    assert!(hub.try_get("deploy gone").unwrap_err().contains("NotFound"));
}
