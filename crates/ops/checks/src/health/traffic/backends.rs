//! The pods and workloads behind a Service.

use std::collections::{BTreeMap, BTreeSet};

use kogge_model::{
    ObjectKey,
    json::{items, text},
    well_known::SERVICE_NAME_LABEL,
};
use serde_json::Value;

use crate::health::pods::fault;
use crate::health::status::{SETTLE, is_deleted, is_settled};
use crate::kinds::{DAEMON_SET, DEPLOYMENT, ENDPOINT_SLICE, STATEFUL_SET, WORKLOADS};
use crate::{Cluster, Object, Snapshot};

/// The name of an EndpointSlice starts with up to this many characters of its Service's name.
const MAX_PREFIX: usize = 58;

/// The reason why a Service has no ready endpoint.
pub enum Outage {
    /// This pod has a fault, or this workload has no pod.
    Faulty(ObjectKey),
    /// The workload has no replicas on purpose, or runs on other clusters.
    Idle,
    NothingSelected,
}

/// Pods or workloads by the namespace and each label of their pods.
pub struct LabelIndex<'a>(BTreeMap<[&'a str; 3], Vec<&'a Object>>);

impl<'a> LabelIndex<'a> {
    /// One pod stands for all that are alike.
    pub fn of_pods(cluster: &'a Cluster) -> Self {
        Self::new(cluster.replicas().map(|it| &it[0]).filter(|it| !fault::has_ended(it)))
    }

    pub fn of_workloads(cluster: &'a Cluster) -> Self {
        Self::new(WORKLOADS.into_iter().flat_map(|it| cluster.all(it)))
    }

    fn new(objects: impl Iterator<Item = &'a Object>) -> Self {
        let mut index = BTreeMap::<_, Vec<_>>::new();
        for object in objects {
            for (key, value) in pairs(pod_labels(object)) {
                index.entry([object.namespace(), key, value]).or_default().push(object);
            }
        }
        Self(index)
    }

    /// Returns the objects that a Service selects. It tests only those with the rarest label.
    pub fn selected(&self, service: &'a Object) -> Vec<&'a Object> {
        let selector = &service["spec"]["selector"];
        let with_label = |(key, value)| {
            self.0.get(&[service.namespace(), key, value]).map_or(&[][..], Vec::as_slice)
        };
        let candidates =
            pairs(selector).map(with_label).min_by_key(|it| it.len()).unwrap_or_default();
        let matches =
            |it: &&Object| pairs(selector).all(|(key, value)| pod_labels(it)[key] == value);
        candidates.iter().copied().filter(matches).collect()
    }
}

pub fn pairs(labels: &Value) -> impl Iterator<Item = (&str, &str)> {
    labels.as_object().into_iter().flatten().map(|(key, value)| (key.as_str(), text(value)))
}

/// Returns the references of an Ingress to Services, each with `name` and `port`.
pub fn routes(ingress: &Value) -> impl Iterator<Item = &Value> {
    let paths = items(&ingress["spec"]["rules"]).iter().flat_map(|it| items(&it["http"]["paths"]));
    let backends = paths.map(|it| &it["backend"]).chain([&ingress["spec"]["defaultBackend"]]);
    backends.filter_map(|it| it.get("service"))
}

fn pod_labels(object: &Object) -> &Value {
    object.pod_template().map_or(&Value::Null, |it| &it["metadata"]["labels"])
}

pub struct Backends<'a> {
    snapshot: &'a Snapshot,
    cluster: &'a Cluster,
    /// The namespaces and names of the Services with a ready endpoint.
    serving: BTreeSet<(&'a str, &'a str)>,
    pods: LabelIndex<'a>,
    workloads: LabelIndex<'a>,
}

impl<'a> Backends<'a> {
    pub fn of(snapshot: &'a Snapshot, cluster: &'a Cluster) -> Self {
        let serving = cluster.all(ENDPOINT_SLICE).iter().filter_map(served).collect();
        let pods = LabelIndex::of_pods(cluster);
        let workloads = LabelIndex::of_workloads(cluster);
        Self { snapshot, cluster, serving, pods, workloads }
    }

    /// Returns `None` if the Service answers, if its pods are starting, or if it has no selector.
    pub fn outage(&self, service: &'a Object) -> Option<Outage> {
        let name = (service.namespace(), service.name());
        let now = self.snapshot.now;
        let selects = service["spec"]["type"] != "ExternalName"
            && pairs(&service["spec"]["selector"]).next().is_some();
        if !selects || self.serving.contains(&name) {
            return None;
        }
        let pods = self.pods.selected(service);
        if pods.iter().any(|it| fault::is_ready(it) && !is_deleted(it)) {
            return None;
        }
        if !pods.is_empty() {
            let faulty = pods.iter().find(|it| fault::of(self.cluster, it, now).is_some())?;
            return Some(Outage::Faulty(faulty.key()));
        }
        let workloads = self.workloads.selected(service);
        if let Some(workload) = workloads.iter().find(|it| needs_pods(it)) {
            return is_settled(workload, SETTLE, now).then(|| Outage::Faulty(workload.key()));
        }
        if !workloads.is_empty() || self.is_served_elsewhere(name) {
            return Some(Outage::Idle);
        }
        is_settled(service, SETTLE, now).then_some(Outage::NothingSelected)
    }

    /// A policy may place a Service on more clusters than its workload.
    fn is_served_elsewhere(&self, service: (&str, &str)) -> bool {
        let (namespace, name) = service;
        let prefix = name.get(..MAX_PREFIX).unwrap_or(name);
        self.snapshot.clusters.iter().any(|cluster| {
            let slices = cluster.within(ENDPOINT_SLICE, namespace);
            let rest = slices[slices.partition_point(|it| it.name() < prefix)..].iter();
            rest.take_while(|it| it.name().starts_with(prefix))
                .any(|it| served(it) == Some(service))
        })
    }
}

/// Returns the namespace and name of a slice's Service, if the slice has a ready endpoint.
fn served(slice: &Object) -> Option<(&str, &str)> {
    let name = slice.label(SERVICE_NAME_LABEL)?;
    let is_ready = items(&slice["endpoints"]).iter().any(|it| it["conditions"]["ready"] != false);
    is_ready.then_some((slice.namespace(), name))
}

fn needs_pods(workload: &Object) -> bool {
    if workload.is(DAEMON_SET) {
        return workload["status"]["desiredNumberScheduled"] != 0;
    }
    (workload.is(DEPLOYMENT) || workload.is(STATEFUL_SET)) && workload["spec"]["replicas"] != 0
}
