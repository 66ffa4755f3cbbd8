//! The workload of a pod, and the place where its requests are defined.

use std::{collections::BTreeMap, fmt};

use kogge_model::{
    json::items,
    object::{annotation, label},
    terminal::printable,
    well_known::{
        HELM_RELEASE_NAME, HELM_RELEASE_NAMESPACE, KUSTOMIZATION_NAME, KUSTOMIZATION_NAMESPACE,
        MANAGED_LABEL,
    },
};
use serde_json::Value;

use crate::fields::{Amounts, amounts, key, shown};

/// The object that pays for a pod, a volume or a load balancer.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Workload {
    pub namespace: String,
    pub kind: String,
    pub name: String,
}

impl fmt::Display for Workload {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.kind.to_lowercase(), self.name)
    }
}

impl Workload {
    /// Derives Deployments and CronJobs from the names of their ReplicaSets and Jobs.
    pub fn of_pod(pod: &Value) -> Self {
        let (namespace, own_name) = key(pod);
        // A node owns its static pods.
        let Some(owner) = owner(pod).filter(|it| it["kind"] != "Node") else {
            return Self { namespace, kind: "Pod".into(), name: own_name };
        };
        let kind = shown(&owner["kind"]);
        let name = shown(&owner["name"]);
        let hash = label(pod, "pod-template-hash");
        // The Job of a CronJob ends with its time in minutes since 1970.
        let is_time = |suffix: &str| {
            suffix.len() == 8 && suffix.parse::<u32>().is_ok_and(|it| it > 25_000_000)
        };
        let (kind, name) = match (kind.as_str(), name.rsplit_once('-')) {
            ("ReplicaSet", Some((name, end))) if hash == Some(end) => ("Deployment", name),
            ("Job", Some((name, end))) if is_time(end) => ("CronJob", name),
            (kind, _) => (kind, name.as_str()),
        };
        Self { namespace, kind: kind.into(), name: name.into() }
    }
}

fn owner(object: &Value) -> Option<&Value> {
    items(&object["metadata"]["ownerReferences"]).iter().find(|it| it["controller"] == true)
}

/// A Deployment, a StatefulSet or a DaemonSet.
#[derive(Clone, Debug)]
pub(crate) struct Controller {
    /// Whether the hub places the workload, so that a change reaches all its clusters.
    pub is_managed: bool,
    /// The place of the workload's definition, if something would revert a change by kubectl.
    pub source: Option<String>,
    /// The requests of the pod template, by container. A webhook may add containers to the pods.
    pub requests: BTreeMap<String, Amounts>,
}

impl Controller {
    pub fn of(object: &Value) -> Self {
        let containers = items(&object["spec"]["template"]["spec"]["containers"]);
        Self {
            is_managed: label(object, MANAGED_LABEL).is_some(),
            source: source(object),
            requests: containers
                .iter()
                .map(|it| (shown(&it["name"]), amounts(&it["resources"]["requests"])))
                .collect(),
        }
    }
}

fn source(object: &Value) -> Option<String> {
    let named = |namespace: Option<&str>, name: Option<&str>| {
        Some(printable(&format!("{}/{}", namespace?, name?)))
    };
    let operator = owner(object).map(|it| format!("{} {}", shown(&it["kind"]), shown(&it["name"])));
    let release = named(label(object, HELM_RELEASE_NAMESPACE), label(object, HELM_RELEASE_NAME));
    let git = named(label(object, KUSTOMIZATION_NAMESPACE), label(object, KUSTOMIZATION_NAME));
    let helm = named(
        annotation(object, "meta.helm.sh/release-namespace"),
        annotation(object, "meta.helm.sh/release-name"),
    );
    (operator.map(|it| format!("its owner, {it}")))
        .or(release.map(|it| format!("the values of HelmRelease {it}")))
        .or(git.map(|it| format!("Git, in the files of Kustomization {it}")))
        .or(helm.map(|it| format!("the values of Helm release {it}")))
}
