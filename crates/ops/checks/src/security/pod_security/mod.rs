//! The Pod Security Standards, v1.0 to v1.37, as Pod Security admission evaluates them.
//!
//! The admission plugin's own configuration (defaults and exemptions) is not visible in the API.
//! Reading order: `controls`, `baseline`, `restricted`, then the rules in this file.

mod baseline;
mod breach;
mod controls;
mod restricted;

use std::collections::BTreeMap;

use serde_json::json;

pub use breach::{Breach, describe};
pub use controls::{Control, evaluate};

use super::policy::{LABEL, Level, Policy, Settings, Version};
use super::template::Template;
use super::workloads::{self, Workload, is_system};
use crate::finding::{Command, Finding, Fix, Severity};
use crate::kinds::NAMESPACE;
use crate::snapshot::{Cluster, Snapshot, Target};

/// The newest standards that the cluster has. Manifests get the latest.
fn newest(cluster: &Cluster) -> Version {
    cluster.version.as_deref().and_then(Version::of_release).unwrap_or(Version::LATEST)
}

fn labelled(cluster: &Cluster, namespace: &str, mode: &str) -> Option<Policy> {
    Policy::of_labels(cluster.get(NAMESPACE, "", namespace)?, mode, newest(cluster))
}

/// The policy that a namespace's workloads should meet, whether or not it is enforced.
fn goal(settings: Settings, cluster: &Cluster, namespace: &str) -> Policy {
    let modes = ["enforce", "warn", "audit"].into_iter();
    let strictest = modes.filter_map(|mode| labelled(cluster, namespace, mode)).max();
    let own = strictest.map(|it| it.level);
    // The user wrote the manifests, whatever their namespace.
    let is_chosen = cluster.target == Target::Manifests && settings.level.is_some();
    let level = if is_system(namespace) && !is_chosen {
        own.unwrap_or(Level::Privileged)
    } else {
        settings.level.or(own).unwrap_or(Level::Baseline)
    };
    let version = settings.version.or(strictest.map(|it| it.version));
    Policy { level, version: version.unwrap_or_else(|| newest(cluster)) }
}

type Breaches = Vec<(&'static Control, Breach)>;

fn subtract(found: &mut Breaches, known: &Breaches) {
    found.retain(|(_, breach)| !known.iter().any(|(_, it)| it.is_like(breach)));
}

/// The breaches of a policy. A pod's list omits those of its workload's template.
fn breaches(workload: Workload<'_>, policy: Policy) -> Breaches {
    let mut found = evaluate(workload.template, policy);
    if let Some(owner) = workload.owner.filter(|_| !found.is_empty()).and_then(Template::of) {
        subtract(&mut found, &evaluate(owner, policy));
        // Kubernetes gives each port of a pod on the host's network a hostPort.
        if owner.spec["hostNetwork"] == true {
            found.retain(|(control, _)| control.id != "hostPorts");
        }
    }
    found
}

fn finding(workload: Workload<'_>, verdict: &str, breaches: Breaches) -> Option<Finding> {
    if breaches.is_empty() {
        return None;
    }
    let details = describe(breaches.iter().map(|(_, it)| it));
    let breaks = |ids: [&str; 2]| breaches.iter().any(|(control, _)| ids.contains(&control.id));
    let mut advice =
        "Correct these fields, and test that the program works with fewer rights.".to_owned();
    if breaks(["runAsNonRoot", "runAsUser"]) {
        advice += " An image that runs as root also needs a runAsUser above 0.";
    }
    if breaks(["hostPathVolumes", "restrictedVolumes"]) {
        advice += " Replace each such volume yourself, for example with a PersistentVolumeClaim.";
    }
    let patches = breaches.into_iter().filter_map(|(_, it)| it.patch).collect();
    // The verdict names a version, which differs between clusters. Equal faults still fold.
    Some(workload.finding(format!("{verdict} {details}"), &advice, patches).cause(details))
}

fn of_all_pods(cluster: &Cluster, check: impl Fn(Workload<'_>) -> Option<Finding>) -> Vec<Finding> {
    let found = workloads::with_pods(cluster).filter_map(|it| Some(it.for_replicas(check(it)?)));
    found.flatten().collect()
}

/// Workloads that break the policy which their namespace enforces.
pub(super) fn rejected(_: &Snapshot, cluster: &Cluster) -> Vec<Finding> {
    let check = |workload: Workload<'_>| {
        let policy = labelled(cluster, workload.object.namespace(), "enforce")?;
        let verdict = format!("The namespace enforces {policy}, which rejects such a pod.");
        finding(workload, &verdict, breaches(workload, policy))
    };
    of_all_pods(cluster, check)
}

/// Workloads that break their goal in further ways than [`rejected`] reports.
pub(super) fn below_goal(snapshot: &Snapshot, cluster: &Cluster) -> Vec<Finding> {
    let settings = snapshot.input::<Settings>().copied().unwrap_or_default();
    let check = |workload: Workload<'_>| {
        let namespace = workload.object.namespace();
        let policy = goal(settings, cluster, namespace);
        let mut found = breaches(workload, policy);
        if let Some(enforced) =
            labelled(cluster, namespace, "enforce").filter(|_| !found.is_empty())
        {
            subtract(&mut found, &breaches(workload, enforced));
        }
        let finding = finding(workload, &format!("The pod does not meet {policy}."), found)?;
        Some(if settings.level.is_some() { finding.severity(Severity::Error) } else { finding })
    };
    let mut found = of_all_pods(cluster, check);
    if settings.level.is_none() && !cluster.is_readable(NAMESPACE) {
        found.push(Finding::not_assessable(
            "The labels of namespaces could not be read, so only the baseline level was checked.",
            "Name the level with --level.",
        ));
    }
    found
}

/// Namespaces with workloads and no `enforce` label. The patch sets the strictest level that all
/// their pods meet.
pub(super) fn unenforced(_: &Snapshot, cluster: &Cluster) -> Vec<Finding> {
    let version = newest(cluster);
    let mut levels = BTreeMap::new();
    for workload in workloads::with_pods(cluster) {
        let met = levels.entry(workload.object.namespace()).or_insert(Level::Restricted);
        let meets = |level: &Level| {
            evaluate(workload.template, Policy { level: *level, version }).is_empty()
        };
        let mut candidates =
            [Level::Restricted, Level::Baseline].into_iter().filter(|it| *it <= *met);
        *met = candidates.find(meets).unwrap_or(Level::Privileged);
    }
    levels.retain(|name, _| !is_system(name) && labelled(cluster, name, "enforce").is_none());
    let report = |(name, level): (&str, Level)| {
        let namespace = cluster.get(NAMESPACE, "", name)?;
        let finding = Finding::new(namespace, format!("The label {LABEL}enforce is missing."))
            .show(Command::on("get", &namespace.key(), &["--show-labels"]))
            .cause(level.to_string());
        if level == Level::Privileged {
            let advice = "Some pods do not meet the baseline level. Fix them first, or set the label to privileged if they need their rights.";
            return Some(finding.advice(advice));
        }
        let patch = json!({"metadata": {"labels": {format!("{LABEL}enforce"): level.to_string()}}});
        Some(
            finding
                .advice(format!("All its pods meet the {level} level. Enforce it."))
                .fix(Fix::Patch(patch)),
        )
    };
    levels.into_iter().filter_map(report).collect()
}
