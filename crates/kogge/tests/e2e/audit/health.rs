//! `kogge check health` on the fleet of `kogge up`.

use kogge_testkit::{Api, Fleet, SOON, kogge, wait_until};

const BROKEN: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/e2e/audit/broken.yaml");

/// Returns whether the command has succeeded, and its report.
fn check(api: &Api) -> (bool, String) {
    let mut command = kogge();
    command.args(["check", "health", "--kubeconfig"]).arg(&api.kubeconfig);
    let output = command.output().expect("kogge runs");
    (output.status.success(), String::from_utf8_lossy(&output.stdout).into_owned())
}

#[test]
fn healthy_fleet_passes_and_faults_fold_over_clusters() {
    let Some(fleet) = Fleet::or_skip(&["--demo=shop"]) else { return };
    let api = &fleet.hub;
    let (has_passed, report) = check(api);
    assert!(has_passed && report.starts_with("0 errors, 0 warnings"), "{report}");

    api.kubectl(["apply", "-f", BROKEN]).ok();
    let faults =
        ["Service broken/web, the same in 3 clusters", "ConfigMap broken/lost, on the hub"];
    let (has_passed, report) = wait_until(SOON, "the check finds both faults", || {
        Some(check(api)).filter(|it| faults.iter().all(|fault| it.1.contains(fault)))
    });
    let patch = r#"{"spec":{"ports":[{"port":80,"targetPort":"http"}]}}"#;
    assert!(!has_passed);
    for fix in [
        &format!("kubectl patch service/web -n broken -p '{patch}'"),
        "kubectl edit propagationpolicy.policy.karmada.io/nowhere -n broken",
    ] {
        assert!(report.contains(&format!("fix: {fix}\n")), "{report}");
    }

    api.kubectl(["patch", "service/web", "-n", "broken", "-p", patch]).ok();
    wait_until(SOON, "the patch fixes all clusters", || {
        check(api).1.contains("\n1 error, 0 warnings").then_some(())
    });
}
