//! The text, JSON and CSV of a report.

use insta::assert_snapshot;

use super::*;
use crate::Gap;

fn example() -> Fleet {
    let web = [
        node("n", "4", "16Gi"),
        deployment(&json!({"kogge.dev/managed": "true"})),
        pod("shop/web-1", "1", "2Gi"),
        used("shop/web-1", "200m", "300Mi"),
    ];
    let more = [pod("data/db-1", "2", "8Gi"), load_balancer("web")];
    fleet(&[("eu-1", &[&web[..], &more].concat()), ("us-1", &web)])
}

fn report(fleet: &Fleet, by: By, namespace: Option<&str>) -> Report {
    let view = View { by, namespace: namespace.map(str::to_owned), ..View::default() };
    bill(fleet, &PRICES.replace('}', ", controlPlane: 0.01}")).report(&view)
}

fn with_gaps() -> Fleet {
    let mut fleet = example();
    for it in fleet.clusters.values_mut().flatten() {
        it.gaps.insert(Gap::Metrics, "It has no metrics API.".into());
    }
    fleet.clusters.insert("ap-1".into(), Err("It does not answer.".into()));
    fleet
}

#[test]
fn text_has_the_table_the_notes_and_the_savings() {
    assert_snapshot!(report(&example(), By::Cluster, None).text(), @r"
    CLUSTER     CPU   MEMORY   LOAD-BALANCERS    IDLE   CONTROL-PLANE    TOTAL
    eu-1      30.00    10.00            18.00   16.00            7.30    81.30
    us-1      10.00     2.00                -   44.00            7.30    63.30
    Total     40.00    12.00            18.00   60.00           14.60   144.60

    This is the present rate in EUR per month of 730 hours, not a past bill.
    The prices come from prices.yaml.

    Lower requests could save up to 17.09 EUR per month:

    17.09 EUR: shop/deployment/web, container app, on clusters eu-1, us-1
      CPU: 1 requested, 200m at the peak. Memory: 2Gi requested, 300Mi at the peak.
      Change it at the hub, for all its clusters:
        kubectl -n shop set resources deployment/web -c app --requests=cpu=300m,memory=464Mi

    The peaks come from a single sample. Compare them with your busiest time before you change a request.
    A pod that exceeds its requests is slowed or evicted first when its node is full.
    A lower request becomes idle cost until a node is removed.
    An autoscaler with a utilization target adds replicas when a request falls.
    ");
}

#[test]
fn unread_cluster_is_unknown_and_not_free() {
    let report = report(&with_gaps(), By::Workload, Some("data"));
    assert_snapshot!(report.text() + &report.warnings.join("\n"), @r"
    WORKLOAD               CPU   MEMORY   LOAD-BALANCERS    IDLE   CONTROL-PLANE     TOTAL
    data/deployment/db   20.00     8.00                -       -               -     28.00
    (other namespaces)   20.00     4.00            18.00       -               -     42.00
    (idle)                   -        -                -   60.00               -     60.00
    (control plane)          -        -                -       -           14.60     14.60
    (cluster ap-1)           -        -                -       -               -   unknown
    Total (incomplete)   40.00    12.00            18.00   60.00           14.60    144.60

    This is the present rate in EUR per month of 730 hours, not a past bill.
    The prices come from prices.yaml.
    The total lacks cluster ap-1. It does not answer.
    Use is unknown, so only requests count on clusters eu-1, us-1. It has no metrics API.
    ");
}

#[test]
fn csv_has_no_row_for_the_total() {
    assert_snapshot!(report(&with_gaps(), By::Cluster, None).csv(), @r"
    cluster,cpu,memory,gpu,storage,loadBalancers,idle,controlPlane,total,currency,per
    eu-1,30.00,10.00,0.00,0.00,18.00,16.00,7.30,81.30,EUR,month
    us-1,10.00,2.00,0.00,0.00,0.00,44.00,7.30,63.30,EUR,month
    (cluster ap-1),,,,,,,,unknown,EUR,month
    ");
}

#[test]
fn json_has_whole_cents() {
    let json: Value = report(&with_gaps(), By::Cluster, None).json().parse().unwrap();
    let cents = json!({"cpu": 1000, "memory": 200, "gpu": 0, "storage": 0, "loadBalancers": 0,
        "idle": 4400, "controlPlane": 730, "total": 6330});
    assert_eq!(json["rows"][1], json!({"type": "cluster", "cluster": "us-1", "cents": cents}));
    assert_eq!(json["rows"][2], json!({"type": "unread", "cluster": "ap-1", "cents": null}));
    assert_eq!((&json["complete"], &json["cents"]["total"]), (&json!(false), &json!(14460)));
}

#[test]
fn unread_volumes_make_only_their_cluster_incomplete() {
    let mut fleet = example();
    fleet.clusters.get_mut("eu-1").unwrap().as_mut().unwrap().gaps.insert(Gap::Volumes, "x".into());
    let bill = bill(&fleet, PRICES);
    let of = |it: &str| bill.report(&View { clusters: Some(vec![it.into()]), ..View::default() });
    assert_eq!((of("eu-1").complete, of("us-1").complete), (false, true));
}

#[test]
fn cluster_with_empty_metrics_is_named() {
    let report = by_workload(&[("eu", &[node("n", "1", "0"), pod("shop/web", "1", "0")])]);
    assert_snapshot!(report.warnings.concat(), @"Use is unknown, so only requests count on cluster eu. The metrics API lists no pods.");
}

#[test]
fn default_prices_are_labelled() {
    let report = Bill::of(&example(), &Sheet::default()).unwrap().report(&View::default());
    assert!(report.prices.is_none() && report.text().contains("OpenCost's defaults, not yours"));
}

#[test]
fn name_of_an_owner_stays_text() {
    let owner = json!([{"kind": "=A", "name": "x,\"y\"\u{1b}[2J\n", "controller": true}]);
    let pod = with(pod("shop/p", "1", "0"), "metadata.ownerReferences", owner);
    let csv = by_workload(&[("eu", &[node("n", "1", "0"), pod])]).csv();
    assert!(csv.contains("\nshop,\"'=a/x,\"\"y\"\"\\u{1b}[2J\\n\",10.00,"), "{csv}");
}

#[test]
fn filter_without_a_match_is_named() {
    let warnings = report(&example(), By::Cluster, Some("shpo")).warnings;
    assert_eq!(warnings, ["No pod, volume or load balancer was found in namespace shpo."]);
    let view = View { clusters: Some(Vec::new()), ..View::default() };
    assert_eq!(bill(&example(), PRICES).report(&view).warnings, ["No cluster matches the filter."]);
}
