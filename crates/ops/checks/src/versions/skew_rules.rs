//! Rules for the versions of control planes and kubelets.

use std::collections::BTreeSet;

use kogge_api::kind;
use kogge_model::{ObjectKey, command, json::text};

use super::{
    Minor, Support,
    api_rules::{input, minor_of, not_assessable, today, unknown_version},
};
use crate::{
    Cluster, Command, Finding, Fix, Group, Object, OwnContext, Rule, Severity, Snapshot, Target,
    kinds,
};

/// kubectl supports one version older and one newer than its own.
const FLEET_SKEW: u8 = 2;

pub const END_OF_LIFE: Rule = Rule {
    id: "version-end-of-life",
    group: Group::Versions,
    title: "A version of Kubernetes is at or near its end of life",
    severity: Severity::Error,
    targets: &[Target::Cluster],
    needs: &[],
    uses: &[],
    check: end_of_life,
};

pub const FLEET: Rule = Rule {
    id: "fleet-version-skew",
    title: "A cluster is far behind the others",
    severity: Severity::Warning,
    check: fleet,
    ..END_OF_LIFE
};

pub const KUBELETS: Rule = Rule {
    id: "kubelet-version-skew",
    title: "A kubelet is too old or too new for its API server",
    needs: &[kinds::NODE],
    check: kubelets,
    ..END_OF_LIFE
};

pub fn kubelet_of(node: &Object) -> Option<Minor> {
    Minor::of(text(&node["status"]["nodeInfo"]["kubeletVersion"]))
}

/// The version of each plain context, or of each cluster of the hub, also of those that the snapshot
/// leaves out.
pub fn fleet_versions(snapshot: &Snapshot) -> impl Iterator<Item = Minor> {
    reported_versions(snapshot).filter_map(Minor::of)
}

fn reported_versions(snapshot: &Snapshot) -> impl Iterator<Item = &str> {
    let clusters = snapshot.hub.iter().flat_map(|it| it.typed().clusters.values());
    let contexts = snapshot.clusters.iter().filter(|it| it.own_context().is_some());
    let of_contexts = contexts.filter_map(|it| it.version.as_deref());
    clusters.map(|it| it.status.kubernetes_version.as_str()).chain(of_contexts)
}

fn with_plan(cluster: &Cluster, object: ObjectKey, message: String) -> Finding {
    let plan = Command::Line(match cluster.own_context() {
        Some(own) => command!("kogge upgrade plan{}", OwnContext::selection(&[own])),
        None => command!("kogge upgrade plan --cluster {}", cluster.name),
    });
    Finding::about(object, &message).shared_cause(message).fix(Fix::Run(plan))
}

fn on_cluster(cluster: &Cluster, message: String) -> Finding {
    let show = match cluster.own_context() {
        Some(_) => Command::kubectl(["version"]),
        None => Command::line(["kubectl", "get", "clusters"]),
    };
    with_plan(cluster, kind::CLUSTER.key("", &cluster.name), message)
        .advice("Upgrade the cluster.")
        .show(show)
}

fn end_of_life(snapshot: &Snapshot, cluster: &Cluster) -> Vec<Finding> {
    let Some(minor) = minor_of(cluster) else {
        return vec![not_assessable(&unknown_version(cluster))];
    };
    let support = input(snapshot).tables.calendar.support(minor, today(snapshot));
    let message = support.sentence(minor);
    match support {
        Support::AtLeast(_) | Support::Until(_) => Vec::new(),
        Support::Ended(_) => vec![on_cluster(cluster, message)],
        Support::EndsSoon(_) => vec![on_cluster(cluster, message).severity(Severity::Warning)],
        Support::Unlisted | Support::Planned(_) | Support::Undated => {
            vec![Finding::not_assessable(message, "Pass a newer calendar with --calendar.")]
        }
    }
}

fn fleet(snapshot: &Snapshot, cluster: &Cluster) -> Vec<Finding> {
    let Some(minor) = minor_of(cluster) else {
        return vec![not_assessable(&unknown_version(cluster))];
    };
    let selected = snapshot.clusters.iter().filter_map(|it| it.version.as_deref());
    // A fleet has few versions, and this rule runs for each cluster.
    let distinct: BTreeSet<&str> = selected.chain(reported_versions(snapshot)).collect();
    let newest = distinct.into_iter().filter_map(Minor::of).max().unwrap_or(minor);
    if newest.0.saturating_sub(minor.0) <= FLEET_SKEW {
        return Vec::new();
    }
    let message = format!(
        "The cluster runs {minor}, and others run {newest}. No version of kubectl supports both."
    );
    vec![on_cluster(cluster, message)]
}

fn kubelets(_: &Snapshot, cluster: &Cluster) -> Vec<Finding> {
    let Some(server) = minor_of(cluster) else {
        return vec![not_assessable(&unknown_version(cluster))];
    };
    let check = |node: &Object| {
        let Some(kubelet) = kubelet_of(node) else {
            let fix = "A kubelet reports it when it starts.";
            return Some(Finding::not_assessable("A node reports no version.", fix));
        };
        let newest = kubelet.newest_server();
        let (severity, fault, advice) = if kubelet > server {
            (Severity::Error, "A kubelet must not be newer.", "Upgrade the control plane.")
        } else if server > newest {
            (Severity::Error, "The kubelet is too old for it.", "Upgrade the node.")
        } else if server == newest {
            (Severity::Warning, "The kubelet supports no newer one.", "Upgrade the node first.")
        } else {
            return None;
        };
        let message = format!("The kubelet runs {kubelet}, and the API server {server}. {fault}");
        let finding = with_plan(cluster, node.key(), message).severity(severity).advice(advice);
        Some(finding.show(Command::kubectl(["get", "nodes"])))
    };
    cluster.all(kinds::NODE).iter().filter_map(check).collect()
}
