//! `kogge check health` on the fleet of `kogge up`.

use kogge_testkit::wait_until;

use crate::common::{Kubectl, SOON, kogge, up_with};

const BROKEN: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/e2e/audit/broken.yaml");

/// Returns whether the command has succeeded, and its report.
fn check(kubectl: &Kubectl) -> (bool, String) {
    let mut command = kogge();
    command.args(["check", "health", "--kubeconfig"]).arg(&kubectl.kubeconfig);
    let output = command.output().expect("kogge runs");
    (output.status.success(), String::from_utf8_lossy(&output.stdout).into_owned())
}

#[test]
fn healthy_fleet_passes_and_faults_fold_over_clusters() {
    let dir = tempfile::tempdir().unwrap();
    let data = dir.path().join("data");
    let Some(kubectl) = Kubectl::or_skip(data.join("kubeconfig")) else { return };
    let _fleet = up_with(&data, &["--demo=shop"], &[]);
    let (has_passed, report) = check(&kubectl);
    assert!(has_passed && report.starts_with("0 errors, 0 warnings"), "{report}");

    kubectl.ok(&["apply", "-f", BROKEN]);
    let faults =
        ["Service broken/web, the same in 3 clusters", "ConfigMap broken/lost, on the hub"];
    let (has_passed, report) = wait_until(SOON, "the check finds both faults", || {
        Some(check(&kubectl)).filter(|it| faults.iter().all(|fault| it.1.contains(fault)))
    });
    let patch = r#"{"spec":{"ports":[{"port":80,"targetPort":"http"}]}}"#;
    assert!(!has_passed);
    for fix in [
        &format!("kubectl patch service/web -n broken -p '{patch}'"),
        "kubectl edit propagationpolicy.policy.karmada.io/nowhere -n broken",
    ] {
        assert!(report.contains(&format!("fix: {fix}\n")), "{report}");
    }

    kubectl.ok(&["patch", "service/web", "-n", "broken", "-p", patch]);
    wait_until(SOON, "the patch fixes all clusters", || {
        check(&kubectl).1.contains("\n1 error, 0 warnings").then_some(())
    });
}
