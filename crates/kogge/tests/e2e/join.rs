//! A join that is refused or fails leaves nothing behind, on the hub and on the cluster.

use std::process::Output;

use crate::common::{Kubectl, kogge, up_with};

fn join(fleet: &Kubectl, other: &Kubectl, args: &[&str]) -> Output {
    let mut command = kogge();
    command.arg("join").args(args).args(["--cluster-context", "member1", "--cluster-kubeconfig"]);
    command.arg(&other.kubeconfig).arg("--kubeconfig").arg(&fleet.kubeconfig);
    command.output().expect("kogge runs")
}

/// Checks that a join of another fleet's member fails and leaves no objects behind.
#[track_caller]
fn fails(fleet: &Kubectl, other: &Kubectl, args: &[&str], because: &str) {
    let output = join(fleet, other, args);
    let stderr = String::from_utf8_lossy(&output.stderr).into_owned();
    assert!(!output.status.success(), "kogge join {args:?} succeeded");
    assert!(stderr.contains(because), "kogge join {args:?}: {stderr}");
    let remaining = ["get", "serviceaccounts,clusterrolebindings", "-n", "kogge-system"];
    let remaining = other.ok(&[&remaining[..], &["-o", "name", "--context", "member1"]].concat());
    assert!(
        !remaining.lines().any(|it| it.ends_with("/kogge")),
        "kogge join {args:?} left {remaining}"
    );
    let remaining = fleet.ok(&["get", "clusters,secrets", "-n", "kogge-system", "-o", "name"]);
    assert!(!remaining.contains(args[0]), "kogge join {args:?} left {remaining}");
}

#[test]
fn failed_join_leaves_nothing_behind() {
    let dir = tempfile::tempdir().expect("temp dir");
    let data = ["fleet", "other"].map(|it| dir.path().join(it));
    let Some(fleet) = Kubectl::or_skip(data[0].join("kubeconfig")) else { return };
    let other = Kubectl { kubeconfig: data[1].join("kubeconfig"), binary: fleet.binary.clone() };
    let running = data.map(|it| up_with(&it, &["--members", "1"], &[]));
    fails(&fleet, &other, &["Bad_Name"], "RFC 1123");
    // The hub validates the Cluster before anything is written to the cluster.
    let labels = ["odd", "--labels", "tier=not a value"];
    fails(&fleet, &other, &labels, "the hub rejects the cluster");
    fails(&fleet, &other, &["theirs"], "belongs to another hub");
    // This user may not write namespaces, so the join fails after the account was created.
    for line in [
        "create clusterrole joins --verb=* --resource=clusters,secrets",
        "create clusterrolebinding joins --clusterrole=joins --serviceaccount=default:joins",
        "create serviceaccount joins",
        "config set-context joins --cluster=fleet --user=joins",
    ] {
        fleet.ok(&line.split(' ').collect::<Vec<_>>());
    }
    let token = fleet.ok(&["create", "token", "joins"]);
    fleet.ok(&["config", "set-credentials", "joins", "--token", token.trim()]);
    let late = ["late", "--take-over", "--context=joins"];
    fails(&fleet, &other, &late, "could not write the cluster to the hub");

    // The administrator's join succeeds, with a token of the simulated cluster.
    let joined = join(&fleet, &other, &late[..2]);
    assert!(joined.status.success(), "{}", String::from_utf8_lossy(&joined.stderr));
    fleet.ok(&["wait", "cluster/late", "--for=condition=Ready", "--timeout=60s"]);
    drop(running);
}
