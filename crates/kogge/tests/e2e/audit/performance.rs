//! `kogge check performance` on the fleet of `kogge up`, with the metrics of its clusters.

use kogge_testkit::{Fleet, SOON, kogge, wait_until};

const UNSIZED: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/e2e/audit/unsized.yaml");

#[test]
fn printed_patch_gives_a_container_its_request() {
    let Some(fleet) = Fleet::or_skip(&[]) else { return };
    let api = &fleet.hub;
    let check = || {
        let mut command = kogge();
        command.args(["check", "performance", "-n", "search", "--kubeconfig"]);
        String::from_utf8(command.arg(&api.kubeconfig).output().unwrap().stdout).unwrap()
    };
    api.kubectl(["apply", "-f", UNSIZED]).ok();
    let patch = wait_until(SOON, "the check proposes a request", || {
        let report = Some(check()).filter(|it| it.contains("the same in 3 clusters"))?;
        let (_, rest) = report.split_once("fix: kubectl patch deployment.apps/index -n search")?;
        Some(rest.split('\'').nth(1)?.to_owned())
    });
    api.kubectl(["patch", "deployment.apps/index", "-n", "search", "-p", &patch]).ok();
    wait_until(SOON, "all rules pass", || check().contains("4 of 4 rules passed").then_some(()));
}
