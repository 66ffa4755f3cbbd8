//! Pods, reduced to the fields that the planners use.

use std::sync::Arc;

use jiff::Timestamp;
use serde_json::Value;

use crate::{
    Error, Labels, PodSpec, duration,
    json::{self, text},
    labels_of, object,
    pod_spec::requests_of,
    well_known::RELEASED_AT,
};

const SAFE_TO_EVICT: &str = "cluster-autoscaler.kubernetes.io/safe-to-evict";
const SAFE_VOLUMES: &str = "cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes";
const DO_NOT_DISRUPT: [&str; 2] = ["karpenter.sh/do-not-disrupt", "karpenter.sh/do-not-evict"];

/// `status.phase`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Phase {
    /// `Pending`, or no phase yet.
    #[default]
    Pending,
    /// `Running`, or `Unknown`: its node does not report.
    Running,
    /// `Succeeded` or `Failed`.
    Finished,
}

/// The controller among the owner references.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Owner {
    /// Such as `ReplicaSet`.
    pub kind: String,
    /// `metadata.name`.
    pub name: String,
    /// `metadata.uid`.
    pub uid: String,
}

/// The wish of a pod, by the annotations of cluster-autoscaler and Karpenter.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Eviction {
    #[default]
    Unmarked,
    /// The pod may be evicted even without a controller, or with local storage.
    Safe,
    /// The annotation with this name refuses an eviction, for ever or until a time.
    Refused(&'static str, Option<Timestamp>),
}

/// A pod.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Pod {
    /// `metadata.namespace`.
    pub namespace: String,
    /// `metadata.name`.
    pub name: String,
    /// `metadata.uid`.
    pub uid: String,
    /// `metadata.labels`.
    pub labels: Labels,
    /// The controller that would replace it.
    pub owner: Option<Owner>,
    /// In an `Arc`, so that copies are cheap.
    pub spec: Arc<PodSpec>,
    /// `spec.priority`.
    pub priority: i64,
    /// `status.phase`.
    pub phase: Phase,
    /// `spec.nodeName`.
    pub node: Option<String>,
    /// The pod's condition `Ready` is True.
    pub ready: bool,
    /// `metadata.creationTimestamp`.
    pub created: Timestamp,
    /// `metadata.deletionTimestamp`: the end of the grace period.
    pub deleted_at: Option<Timestamp>,
    /// The time since which the pod's Deployment controls it in place of its ReplicaSet, because the
    /// node autoscaler has asked for a successor.
    pub released_at: Option<Timestamp>,
    /// The scheduler has found no node for the pod.
    pub unschedulable: bool,
    /// `status.nominatedNodeName`: the node on which the pod preempts others.
    pub nominated: Option<String>,
    /// The pod has a scheduling gate.
    pub gated: bool,
    /// The pod is the mirror of a static pod, which its kubelet owns.
    pub mirror: bool,
    pub eviction: Eviction,
    /// The pod keeps data in a hostPath or an emptyDir on disk, and does not call that safe.
    pub local_storage: bool,
    /// The names of its PersistentVolumeClaims, also those of ephemeral volumes.
    pub claims: Vec<String>,
    /// The error of a spec that could not be read. [`Self::spec`] then has at most the requests.
    pub unreadable: Option<Box<str>>,
}

impl Pod {
    /// Reads a `v1.Pod`.
    pub fn from_value(pod: &Value) -> Result<Self, Error> {
        let labels = labels_of(&pod["metadata"]["labels"]);
        let spec = PodSpec::of_pod(&pod["spec"], &labels, &pod["status"]);
        Ok(Self::with_spec(pod, labels, spec.map_err(|error| error.within("spec"))?))
    }

    /// Reads a `v1.Pod` as far as possible. An error becomes [`Self::unreadable`].
    pub fn read(pod: &Value) -> Self {
        Self::from_value(pod).unwrap_or_else(|error| {
            let requests = requests_of(&pod["spec"], &pod["status"]).unwrap_or_default();
            let spec = PodSpec { requests, ..PodSpec::default() };
            let read = Self::with_spec(pod, labels_of(&pod["metadata"]["labels"]), spec);
            Self { unreadable: Some(error.to_string().into()), ..read }
        })
    }

    fn with_spec(pod: &Value, labels: Labels, spec: PodSpec) -> Self {
        let meta = &pod["metadata"];
        let name = |value: &Value| value.as_str().filter(|it| !it.is_empty()).map(str::to_owned);
        let created = json::time(&meta["creationTimestamp"]).unwrap_or_default();
        let scheduled = object::condition(pod, "PodScheduled");
        let owner = owner_of(meta);
        let is_of_deployment = owner.as_ref().is_some_and(|it| it.kind == "Deployment");
        let released_at =
            json::time(&meta["annotations"][RELEASED_AT]).filter(|_| is_of_deployment);
        Self {
            namespace: text(&meta["namespace"]).to_owned(),
            name: text(&meta["name"]).to_owned(),
            uid: text(&meta["uid"]).to_owned(),
            labels,
            owner,
            spec: Arc::new(spec),
            priority: json::count(&pod["spec"]["priority"]),
            phase: match pod["status"]["phase"].as_str() {
                Some("Succeeded" | "Failed") => Phase::Finished,
                Some("Running" | "Unknown") => Phase::Running,
                _ => Phase::Pending,
            },
            node: name(&pod["spec"]["nodeName"]),
            ready: object::is_ready(pod),
            created,
            deleted_at: json::time(&meta["deletionTimestamp"]),
            released_at,
            unschedulable: scheduled
                .is_some_and(|it| it["status"] == "False" && it["reason"] == "Unschedulable"),
            nominated: name(&pod["status"]["nominatedNodeName"]),
            gated: !json::items(&pod["spec"]["schedulingGates"]).is_empty(),
            mirror: object::annotation(pod, "kubernetes.io/config.mirror").is_some(),
            eviction: eviction_of(pod, json::time(&pod["status"]["startTime"]).unwrap_or(created)),
            local_storage: has_local_storage(pod),
            claims: claims_of(pod),
            unreadable: None,
        }
    }

    /// Whether a DaemonSet created it.
    pub fn daemon(&self) -> bool {
        self.owner.as_ref().is_some_and(|o| o.kind == "DaemonSet")
    }

    /// Returns the kind and the name of the pod's controller, or of the Deployment of that. A pod
    /// without a controller is its own workload.
    pub fn workload(&self) -> (&str, &str) {
        let Some(owner) = &self.owner else { return ("Pod", &self.name) };
        let hash = self.labels.get("pod-template-hash").map(String::as_str);
        object::workload_of(&owner.kind, &owner.name, hash)
    }

    /// Whether the pod has a deletion timestamp.
    pub fn deleting(&self) -> bool {
        self.deleted_at.is_some()
    }

    /// Whether the pod has no node yet.
    pub fn pending(&self) -> bool {
        self.node.is_none() && self.phase != Phase::Finished && !self.deleting()
    }
}

fn owner_of(meta: &Value) -> Option<Owner> {
    let owner = meta["ownerReferences"].as_array()?.iter().find(|o| o["controller"] == true)?;
    let text = |name: &str| owner[name].as_str().unwrap_or_default().to_owned();
    Some(Owner { kind: text("kind"), name: text("name"), uid: text("uid") })
}

fn eviction_of(pod: &Value, started: Timestamp) -> Eviction {
    let safe = object::annotation(pod, SAFE_TO_EVICT);
    let is_set = |key: &&str| object::annotation(pod, key) == Some("true");
    // Besides `false` there is `on-completion`. Each value that is unknown here refuses too.
    let refused = safe.filter(|it| *it != "true").map(|_| SAFE_TO_EVICT);
    if let Some(key) = DO_NOT_DISRUPT.into_iter().find(is_set).or(refused) {
        return Eviction::Refused(key, None);
    }
    let time = object::annotation(pod, DO_NOT_DISRUPT[0]).and_then(duration::parse_go);
    match time.and_then(|it| started.checked_add(it).ok()) {
        Some(until) => Eviction::Refused(DO_NOT_DISRUPT[0], Some(until)),
        None if safe.is_some() => Eviction::Safe,
        None => Eviction::Unmarked,
    }
}

fn has_local_storage(pod: &Value) -> bool {
    let safe = object::annotation(pod, SAFE_VOLUMES).unwrap_or_default();
    json::items(&pod["spec"]["volumes"]).iter().any(|volume| {
        let on_disk = volume["emptyDir"].is_object() && volume["emptyDir"]["medium"] != "Memory";
        (on_disk || volume["hostPath"].is_object())
            && !safe.split(',').any(|name| volume["name"] == name.trim())
    })
}

fn claims_of(pod: &Value) -> Vec<String> {
    let claim = |volume: &Value| {
        if volume["ephemeral"].is_object() {
            return Some(format!("{}-{}", object::name(pod), text(&volume["name"])));
        }
        volume["persistentVolumeClaim"]["claimName"].as_str().map(str::to_owned)
    };
    json::items(&pod["spec"]["volumes"]).iter().filter_map(claim).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn unreadable_pod_keeps_its_node_and_requests() {
        let pod = Pod::read(&json!({"spec": {"nodeName": "a",
            "tolerations": [{"key": "k", "operator": "Like"}],
            "containers": [{"resources": {"requests": {"cpu": "1"}}}]}}));
        assert_eq!((pod.node.as_deref(), pod.spec.requests.milli_cpu()), (Some("a"), 1000));
        assert!(pod.unreadable.unwrap().starts_with("spec.tolerations.operator"));
    }

    #[test]
    fn annotations_of_both_autoscalers_are_read() {
        let wish = |key: &str, value: &str| {
            Pod::read(&json!({"metadata": {"annotations": {key: value}}})).eviction
        };
        assert_eq!(wish(SAFE_TO_EVICT, "true"), Eviction::Safe);
        assert_eq!(wish(SAFE_TO_EVICT, "on-completion"), Eviction::Refused(SAFE_TO_EVICT, None));
        let key = DO_NOT_DISRUPT[0];
        assert_eq!(wish(key, "true"), Eviction::Refused(key, None));
        assert_eq!(wish(key, "1m"), Eviction::Refused(key, Some(Timestamp::constant(60, 0))));
        assert_eq!(wish(key, "false"), Eviction::Unmarked);
        let both = json!({"metadata": {"annotations": {key: "1m", SAFE_TO_EVICT: "false"}}});
        assert_eq!(Pod::read(&both).eviction, Eviction::Refused(SAFE_TO_EVICT, None));
    }

    #[test]
    fn errors_name_the_field() {
        let pod = json!({"spec": {"containers": [{"resources": {"requests": {"cpu": "1x"}}}]}});
        assert!(
            Pod::from_value(&pod)
                .unwrap_err()
                .to_string()
                .starts_with("spec.resources.cpu: \"1x\"")
        );
    }
}
