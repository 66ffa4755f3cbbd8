//! `kogge check`, `cost`, `upgrade plan` and `console` on plain contexts, without a hub.

mod console;
mod fixture;

use std::collections::BTreeSet;

use kogge_model::object::{items, text};
use kogge_testkit::{Printed, SOON, wait_until};
use serde_json::Value;

use self::fixture::{ARN, Laptop};

#[track_caller]
fn has(printed: &Printed, code: i32, parts: &[&str]) {
    let all = format!("{}{}", printed.out, printed.err);
    assert_eq!(printed.code, Some(code), "{all}");
    for part in parts {
        assert!(all.contains(part), "{part}: {all}");
    }
}

#[track_caller]
fn json(printed: &Printed) -> Value {
    serde_json::from_str(&printed.out).unwrap_or_else(|_| panic!("{printed:?}"))
}

/// The findings on one cluster, and the rules that are not assessable there.
fn findings(report: &Value, cluster: &str) -> BTreeSet<String> {
    let mut all = BTreeSet::new();
    for problem in items(report, "/problems") {
        let own = items(problem, "/occurrences").iter().filter(|it| it["cluster"] == cluster);
        all.extend(own.map(|it| format!("{} {} {}", problem["rule"], it["object"], it["message"])));
    }
    let gaps = items(report, "/notAssessable").iter();
    let gaps = gaps.filter(|gap| items(gap, "/clusters").iter().any(|it| it == cluster));
    all.extend(gaps.flat_map(|it| items(it, "/rules")).map(Value::to_string));
    all
}

#[test]
fn cluster_has_the_same_findings_and_cost_with_and_without_its_hub() {
    let Some(laptop) = Laptop::or_skip() else { return };
    let hub = &laptop.fleet.hub;
    let direct = || json(&laptop.kogge(&format!("check -o json --context {ARN}")));
    // Findings come with time, so the two reports must be of one moment.
    let report = wait_until(SOON, "both reports have the same findings", || {
        let report = direct();
        let through_hub = json(&hub.kogge("check -o json --cluster member1"));
        let own = findings(&report, ARN);
        let others = findings(&through_hub, "member1");
        eprintln!("differences: {:#?}", &own ^ &others);
        (own == others).then_some(report)
    });
    assert!(findings(&report, ARN).iter().any(|it| it.contains("image-latest")), "{report}");
    assert!(items(&report, "/skipped").iter().any(|it| it == "cluster-not-ready"));
    for problem in items(&report, "/problems") {
        assert!(!text(problem, "/advice").contains("hub"), "{problem}");
    }
    let shows = items(&report, "/problems").iter().filter_map(|it| it["show"].as_str());
    for command in shows.collect::<BTreeSet<_>>() {
        assert!(command.contains(ARN), "{command}");
        laptop.shell(command).ok();
    }

    let total_of = |cost: Value| cost["cents"].get("total").cloned().unwrap_or_default();
    let total = total_of(json(&laptop.kogge(&format!("cost -o json --context {ARN}"))));
    assert!(!total.is_null());
    assert_eq!(total, total_of(json(&hub.kogge("cost -o json --cluster member1"))));

    let who = laptop.kogge("check who-can get secrets -n shop --contexts arn:*,ada@*");
    has(&who, 0, &["system:masters", "all 2 clusters"]);
    let reach = laptop.kogge("check reach deploy/web -n shop --contexts arn:*,ada@*");
    has(&reach, 0, &["all 2 clusters"]);
    assert!(!(who.out + &reach.out).contains("hub"));
}

#[test]
fn contexts_that_fail_are_named_and_the_others_go_on() {
    let Some(laptop) = Laptop::or_skip() else { return };
    let rule = "check --rule image-latest";
    has(&laptop.kogge(&format!("{rule} --contexts arn:*")), 0, &["Deployment shop/web"]);
    let all = laptop.kogge(&format!("{rule} --contexts * --timeout 5s"));
    has(
        &all,
        4,
        &[
            "Deployment shop/web, the same in 2 clusters",
            "not assessable in down",
            "credential plugin false failed",
            "its credential plugin did not end within 5s",
            "slow: hanging",
            "Not read: down, expired, hanging. Left out: fleet, twin.",
            "Context fleet is a hub",
            &format!("Context twin is left out: it is the cluster of {ARN}"),
        ],
    );
    let junit = laptop.kogge("check --rule pod-crash-loop --contexts arn:*,down -o junit");
    has(&junit, 4, &[r#"tests="1" failures="1""#]);
    has(&laptop.kogge("cost --contexts arn:*,down"), 1, &[ARN, "The total lacks cluster down"]);
    has(&laptop.kogge("upgrade plan --contexts arn:*,down"), 3, &[ARN, "down: Reading failed"]);
    has(&laptop.kogge(&format!("{rule} --context narrow")), 4, &["You may not list", "With -n"]);
    has(&laptop.kogge(&format!("{rule} --context narrow -n shop")), 0, &["Deployment shop/web"]);
    has(&laptop.kogge("why deploy/web -n shop --context twin"), 0, &["is healthy"]);

    for (line, error) in [
        ("check --contexts prod-*", "did you mean '*prod-*'?"),
        ("check --contexts fleet", "only hubs match"),
        ("check --contexts down --context fleet", "not both"),
        ("check --contexts arn:* --cluster eu", "--cluster needs a hub"),
        ("check --contexts arn:* --rule cluster-not-ready", "does not apply to plain contexts"),
        ("check --contexts arn:* --rule image-latest -n shpo", "no context has the namespace"),
        ("upgrade plan --contexts arn:* --wave-size 2", "do not apply to plain contexts"),
        ("check --context down", "could not use context down"),
        ("check --context hanging --timeout 1s", "credential plugin did not end within 1s"),
        ("why deploy/wbe -n shop --context twin", "cluster twin has no deployment.apps/wbe"),
        ("why configmap/a --context twin", "context twin is no hub"),
    ] {
        has(&laptop.kogge(line), 1, &[error]);
    }
}
