//! Properties that hold for every fleet.

use proptest::prelude::*;

use super::*;
use crate::{Cents, Period, Subject};

const NAMES: [&str; 2] = ["eu", "us"];

/// Returns a cluster with two nodes, which its pods may exceed, and one volume.
fn cluster() -> impl Strategy<Value = Vec<Value>> {
    let amounts =
        || (0..9000_u32, 0..9000_u32).prop_map(|it| (format!("{}m", it.0), format!("{}Mi", it.1)));
    let pods = prop::collection::vec((0..3, 0..3, 0..3, amounts(), amounts()), 0..12);
    ([amounts(), amounts()], pods).prop_map(|(nodes, pods)| {
        let mut all = vec![volume("data", "7Gi", "Bound"), load_balancer("web")];
        all.push(deployment(&json!({"kogge.dev/managed": "true"})));
        all.extend(nodes.iter().enumerate().map(|(at, it)| node(&format!("n{at}"), &it.0, &it.1)));
        for (at, (namespace, name, on, request, usage)) in pods.into_iter().enumerate() {
            let pick = |names: [&'static str; 3], at: i32| names[usize::try_from(at).unwrap()];
            let namespace = pick(["shop", "a", "b"], namespace);
            let name = pick(["web", "x", "y"], name);
            let path = format!("{namespace}/{name}-{at}");
            let mut pod = pod(&path, &request.0, &request.1);
            pod["spec"]["nodeName"] = format!("n{on}").into();
            pod["spec"]["volumes"] = json!([{"persistentVolumeClaim": {"claimName": "data"}}]);
            all.extend([pod, used(&path, &usage.0, &usage.1)]);
        }
        all
    })
}

fn bill_of(clusters: &[Vec<Value>; 2], node_cents: u32) -> Bill {
    let prices = format!(
        "{{nodes: [{{price: {node_cents}e-2}}], storage: 0.01, loadBalancer: 0.03, controlPlane: 0.1}}"
    );
    bill(&fleet(&[(NAMES[0], &clusters[0]), (NAMES[1], &clusters[1])]), &prices)
}

fn cost_of(report: &Report, is_counted: impl Fn(&Subject) -> bool) -> u128 {
    let rows = report.rows.iter().filter(|it| is_counted(&it.subject));
    rows.map(|it| it.cost.unwrap().total().0).sum()
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn rows_add_up_to_the_price_of_the_assets_in_every_view(
        clusters in [cluster(), cluster()],
        node_cents in 0..500_u32,
    ) {
        let bill = bill_of(&clusters, node_cents);
        let hourly = u128::from(2 * node_cents + 7 + 3 + 10);
        for (per, hours) in Period::ALL.into_iter().zip([1, 24, 730, 8760]) {
            for (selected, count) in [(None, 2), (Some(vec!["us".to_owned()]), 1)] {
                let plain = View { per, clusters: selected, ..View::default() };
                let total = bill.report(&plain).total;
                prop_assert_eq!(total.total(), Cents(hourly * hours * count));
                for (by, namespace) in By::ALL.iter().flat_map(|it| [(*it, None), (*it, Some("a"))]) {
                    let namespace = namespace.map(str::to_owned);
                    let report = bill.report(&View { by, namespace, ..plain.clone() });
                    prop_assert_eq!(report.total, total);
                    for (at, part) in total.0.iter().enumerate() {
                        let column = report.rows.iter().map(|it| it.cost.unwrap().0[at].0);
                        prop_assert_eq!(column.sum::<u128>(), part.0);
                    }
                }
            }
        }
    }

    #[test]
    fn namespace_costs_the_same_in_every_view(clusters in [cluster(), cluster()]) {
        let bill = bill_of(&clusters, 37);
        let all = bill.report(&View { by: By::Namespace, ..View::default() });
        let expected = cost_of(&all, |it| it.label() == "shop");
        for by in By::ALL {
            let report = bill.report(&View { by, namespace: Some("shop".into()), ..View::default() });
            prop_assert_eq!(cost_of(&report, |it| *it < Subject::OtherNamespaces), expected);
            prop_assert!(report.total_saving().0 <= expected + 1);
        }
    }

    #[test]
    fn order_of_objects_does_not_matter(
        (sorted, shuffled) in cluster().prop_flat_map(|it| (Just(it.clone()), Just(it).prop_shuffle())),
    ) {
        prop_assert_eq!(bill_of(&[sorted.clone(), sorted], 37), bill_of(&[shuffled.clone(), shuffled], 37));
    }
}
