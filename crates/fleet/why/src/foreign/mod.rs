//! The applications that Argo CD and Flux run on clusters, and the workloads that kogge has not deployed.
//!
//! A tool's status is only its last word, so kogge judges the workloads itself, by the rules of its own.
//! Objects of other kinds are listed and not judged.
//!
//! Reading order: `contents` keeps the few fields of a cluster's objects that matter, as an `application`
//! (from `argocd` or `flux`, with texts through `messages`) or a `workload`. `place` finds the cluster of a
//! destination. `judge` joins them all into each `run`, `family` adds the verdicts on child
//! applications, and `explain` writes the result of `kogge why`.

mod application;
mod argocd;
mod contents;
mod explain;
mod family;
mod flux;
mod judge;
mod messages;
mod place;
mod run;
#[cfg(test)]
mod tests;
mod workload;

pub use kogge_api::argo::APPLICATION;
use kogge_api::{
    Kind,
    kind::{HELM_RELEASE, KUSTOMIZATION},
};

pub use self::{
    application::{Application, Destination, Outcome, Tool, ToolStatus},
    contents::{Contents, Item},
    explain::{Explanation, explain},
    family::Families,
    judge::{Judged, JudgedWorkload, Observed, judge},
    place::Place,
    run::{Run, summary},
};

/// The kinds of applications. A cluster may serve them in other versions.
pub const KINDS: [Kind; 3] = [APPLICATION, KUSTOMIZATION, HELM_RELEASE];

/// The kinds that kogge judges.
pub const WORKLOADS: [Kind; 5] = [
    Kind::namespaced("apps", "v1", "Deployment", "deployments"),
    Kind::namespaced("apps", "v1", "StatefulSet", "statefulsets"),
    Kind::namespaced("apps", "v1", "DaemonSet", "daemonsets"),
    JOB,
    CRON_JOB,
];

pub const JOB: Kind = Kind::namespaced("batch", "v1", "Job", "jobs");
pub const CRON_JOB: Kind = Kind::namespaced("batch", "v1", "CronJob", "cronjobs");

pub const POD: Kind = Kind::namespaced("", "v1", "Pod", "pods");

/// Stands for the cluster of an application whose destination is no cluster of the fleet.
pub const OUTSIDE: &str = "outside the fleet";
