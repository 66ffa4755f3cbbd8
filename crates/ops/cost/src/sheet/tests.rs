use serde_json::{Value, json};

use super::*;
use crate::{
    Bill, Period, View,
    tests::{fleet, load_balancer, node, volume, with},
};

fn sheet(text: &str) -> Sheet {
    Sheet::read(text.as_bytes(), "test").unwrap()
}

fn rates(sheet: &Sheet, cluster: &str, node: &Value) -> [Rate; 3] {
    let fleet = fleet(&[(cluster, std::slice::from_ref(node))]);
    sheet.node(cluster, &fleet.clusters[cluster].as_ref().unwrap().nodes["n"]).unwrap()
}

fn monthly(text: &str, cluster: &str, node: &Value) -> String {
    rates(&sheet(text), cluster, node).map(|it| Period::Month.cents(it).to_string()).join(" ")
}

fn gpu_node() -> Value {
    let capacity = json!({"cpu": "1", "memory": "1Gi", "nvidia.com/gpu": "1"});
    with(node("n", "", ""), "status.capacity", capacity)
}

fn labelled(labels: Value) -> Value {
    with(node("n", "1", "0"), "metadata.labels", labels)
}

#[test]
fn node_is_split_as_in_appendix_a_of_the_specification() {
    let text = "{cpu: 30/month, gpu: 30/month, memory: 10/month, nodes: [{price: 35/month}]}";
    assert_eq!(monthly(text, "eu", &gpu_node()), "15.00 5.00 15.00");
}

#[test]
fn node_is_split_in_the_ratio_of_opencosts_defaults() {
    let [cpu, memory, _] = rates(&sheet("nodes: [{price: 0.20}]"), "eu", &node("n", "4", "16Gi"));
    // A core costs 0.03254906 an hour, and a GiB 0.00436273.
    assert_eq!(((cpu / 4 / 730 + 5) / 10, (memory / 16 / 730 + 5) / 10), (3_254_906, 436_273));
    assert_eq!(cpu + memory, 146_000_000_000);
    assert_eq!(rates(&Sheet::default(), "eu", &gpu_node()), DEFAULT_RATIO);
}

#[test]
fn known_price_of_a_gpu_is_subtracted_first() {
    let text = "{cpu: 3, memory: 1, nodes: [{price: 35/month, gpu: 27/month}]}";
    assert_eq!(monthly(text, "eu", &gpu_node()), "6.00 2.00 27.00");
    let text = "{gpu: 27/month, nodes: [{price: 35/month}]}";
    assert_eq!(monthly(text, "eu", &gpu_node()), "7.05 0.95 27.00");
}

#[test]
fn first_matching_price_of_the_cluster_or_the_fleet_applies() {
    let text = "
        cpu: 1/month
        memory: 0
        spotCPU: 2/month
        spotMemory: 0
        nodes:
        - {instanceType: big, spot: true, price: 3/month}
        - {instanceType: big, price: 4/month}
        - {selector: 'pool in (a,b)', cpu: 5/month, memory: 0}
        clusters:
          us: {nodes: [{selector: pool=a, price: 6/month}]}
          own: {cpu: 7/month, memory: 0}";
    let old_type = "beta.kubernetes.io/instance-type";
    let spot = "karpenter.sh/capacity-type";
    for (cluster, labels, expected) in [
        ("eu", json!({}), 1),
        ("eu", json!({spot: "spot"}), 2),
        ("eu", json!({old_type: "big", spot: "spot"}), 3),
        ("us", json!({old_type: "big", "pool": "b"}), 4),
        ("eu", json!({"pool": "a"}), 5),
        ("us", json!({"pool": "a"}), 6),
        ("own", json!({old_type: "big"}), 7),
    ] {
        assert_eq!(monthly(text, cluster, &labelled(labels)), format!("{expected}.00 0.00 0.00"));
    }
}

#[test]
fn storage_class_has_its_own_price() {
    let fleet = fleet(&[("eu", &[volume("data", "10Gi", "Bound")])]);
    let bill = Bill::of(&fleet, &sheet("{storage: 1, storageClasses: {fast: 0.2/month}}")).unwrap();
    assert_eq!(bill.report(&View::default()).total.total().to_string(), "2.00");
}

#[test]
fn keys_of_opencost_work_and_unused_prices_are_named() {
    let text = r#"{"provider": "custom", "CPU": "1", "RAM": "0", "spotCPU": "0.1", "spotRAM": "0",
        "spotLabel": "cheap", "spotLabelValue": "yes", "zoneNetworkEgress": "0.01",
        "natGatewayEgress": "0.045", "natGatewayIngress": "0.045", "LBIngressDataCost": "0.0",
        "firstFiveForwardingRulesCost": "1", "additionalForwardingRuleCost": "0.0",
        "currencyCode": "CHF", "clusters": {"ue": {}}}"#;
    assert_eq!(monthly(text, "eu", &labelled(json!({"cheap": "yes"}))), "73.00 0.00 0.00");
    let fleet = fleet(&[("eu", &[load_balancer("web")])]);
    let report = Bill::of(&fleet, &sheet(text)).unwrap().report(&View::default());
    assert_eq!(format!("{} {}", report.total.total(), report.currency), "730.00 CHF");
    insta::assert_snapshot!(report.warnings.join("\n"), @r"
    The price sheet has clusters.ue, but the fleet has no such cluster.
    Network traffic is not measured. These prices are unused: zoneNetworkEgress, natGatewayEgress, natGatewayIngress, LBIngressDataCost, additionalForwardingRuleCost.
    ");
}

#[test]
fn sheet_of_the_manual_is_valid() {
    let manual = include_str!("../../../../../docs/operations/cost.md");
    let text = manual.split("```").find_map(|it| it.strip_prefix("yaml")).unwrap();
    assert_eq!(monthly(text, "lab", &node("n", "1", "1Gi")), "7.30 0.73 0.00");
}

#[test]
fn files_of_windows_work() {
    let text = "\u{feff}cpu: 2/month\r\nmemory: 0\r\n";
    let little = text.encode_utf16().flat_map(u16::to_le_bytes).collect();
    let big = text.encode_utf16().flat_map(u16::to_be_bytes).collect();
    for bytes in [text.as_bytes().to_vec(), little, big] {
        let sheet = Sheet::read(&bytes, "test").unwrap();
        assert_eq!(rates(&sheet, "eu", &node("n", "1", "0")), [2_000_000_000, 0, 0]);
    }
}

#[test]
fn nonsense_is_refused_with_its_field() {
    for (text, expected) in [
        ("", "line 1: a sheet must be a map"),
        ("gpu: 1\n---\ngpu: 2", "line 3: a sheet is one document"),
        ("gpu: -1", "gpu: it must not be negative"),
        ("gpu: NaN", "gpu: it must be a price"),
        ("gpu: .nan", ".nan"),
        ("gpu: 1,5", "gpu: it must be a price"),
        ("gpu:", "gpu: it must be a price"),
        ("gpu: 1/week", "gpu: it must be a price"),
        ("gpu: 1e300", "gpu: it must be at most"),
        ("gpu: 1\ngpu: 2", "gpu"),
        ("{GPU: 1, gpu: 2}", "GPU: it is a duplicate of gpu"),
        ("{cpu: 1, memroy: 1}", "memroy: unknown field; the fields are currency, "),
        ("cpu: 1", "memory: it is required with cpu"),
        ("currency: euro", "currency: it must be three capital letters"),
        ("storageClasses: {a: -1}", "storageClasses.a: it must not be negative"),
        ("clusters: {eu: {currency: EUR}}", "clusters.eu.currency: unknown field"),
        ("clusters: {eu: {nodes: [{price: x}]}}", "clusters.eu.nodes[0].price: it must be a"),
        ("nodes: {price: 1}", "nodes: it must be a list"),
        ("nodes: [{spot: true}]", "nodes[0]: it needs either price, or cpu and memory"),
        ("nodes: [{selector: 'a b', price: 1}]", "nodes[0].selector: "),
        (
            "nodes: [{price: 1}, {spot: true, price: 2}]",
            "nodes[1]: it never applies, since nodes[0]",
        ),
    ] {
        let error = Sheet::read(text.as_bytes(), "test").unwrap_err().to_string();
        assert!(error.contains(expected), "{text}: {error}");
    }
}

#[test]
fn asset_without_a_price_is_an_error() {
    let error = |text, object| Bill::of(&fleet(&[("eu", &[object])]), &sheet(text)).unwrap_err();
    let errors = [
        error(
            "nodes: [{instanceType: a, price: 1}]",
            labelled(json!({well_known::INSTANCE_TYPE_LABEL: "b"})),
        ),
        error("{cpu: 1, memory: 1}", gpu_node()),
        error("nodes: [{price: 1, gpu: 2}]", gpu_node()),
        error("{}", volume("data", "1Gi", "Bound")),
        error("{}", load_balancer("web")),
    ];
    insta::assert_snapshot!(errors.map(|it| it.to_string()).join("\n"), @r#"
    nodes: no entry matches node n of cluster eu, which has instance type "b"; add an entry, or set cpu and memory
    gpu: it is not set, but node n of cluster eu has GPUs
    nodes[0].gpu: the GPUs of node n of cluster eu cost more than the node
    storage: it is not set, and storageClasses has no class "fast" for volume data of cluster eu
    loadBalancer: it is not set, but cluster eu has one
    "#);
}
