//! The part of a pod's spec that determines which nodes it fits on.

use serde_json::Value;

use crate::{
    Effect, Error, Labels, Node, NodeSelectorTerm, PodAffinityTerm, ResourceName, Resources,
    Spread, Taint, Toleration, first_untolerated, json, labels_of,
};

/// The fields that determine which nodes a pod fits on.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct PodSpec {
    /// The resources that the pod requests, including one `pods`.
    pub requests: Resources,
    /// `nodeSelector`.
    pub node_selector: Labels,
    /// Required node affinity: one of the terms must match. `None` when there is none.
    pub node_affinity: Option<Vec<NodeSelectorTerm>>,
    /// Required affinity to pods.
    pub pod_affinity: Vec<PodAffinityTerm>,
    /// Required anti-affinity to pods.
    pub pod_anti_affinity: Vec<PodAffinityTerm>,
    /// Tolerations.
    pub tolerations: Vec<Toleration>,
    /// `DoNotSchedule` spread constraints.
    pub spread: Vec<Spread>,
    /// Host ports: port, protocol, address (empty is every address).
    pub host_ports: Vec<(i64, String, String)>,
    /// The pod claims devices by dynamic resource allocation.
    pub claims_devices: bool,
}

impl PodSpec {
    /// Reads the `v1.PodSpec` of a pod template.
    pub fn from_value(spec: &Value) -> Result<Self, Error> {
        Self::of_pod(spec, &Labels::new(), &Value::Null)
    }

    /// Whether the node selector and the required node affinity select the node.
    pub fn selects(&self, node: &Node) -> bool {
        let terms = self.node_affinity.as_ref();
        self.node_selector.iter().all(|(key, value)| node.labels.get(key) == Some(value))
            && terms.is_none_or(|any| any.iter().any(|it| it.matches(&node.name, &node.labels)))
    }

    /// Returns the first of the taints that keeps the scheduler from placing the pod.
    pub fn untolerated<'a>(&self, taints: &'a [Taint]) -> Option<&'a Taint> {
        first_untolerated(taints, &self.tolerations, &[Effect::NoSchedule, Effect::NoExecute])
    }

    pub(crate) fn of_pod(spec: &Value, labels: &Labels, status: &Value) -> Result<Self, Error> {
        let term = |term: &Value| PodAffinityTerm::from_value(term, labels);
        let affinity = &spec["affinity"];
        let required =
            |kind: &str| &affinity[kind]["requiredDuringSchedulingIgnoredDuringExecution"];
        let terms = &required("nodeAffinity")["nodeSelectorTerms"];
        let spread = spec["topologySpreadConstraints"].as_array().into_iter().flatten();
        let hard: Vec<_> =
            spread.filter(|s| s["whenUnsatisfiable"] != "ScheduleAnyway").cloned().collect();
        Ok(Self {
            requests: requests_of(spec, status)?,
            node_selector: labels_of(&spec["nodeSelector"]),
            node_affinity: terms
                .is_array()
                .then(|| read(terms, "affinity.nodeAffinity", NodeSelectorTerm::from_value))
                .transpose()?,
            pod_affinity: read(required("podAffinity"), "affinity.podAffinity", term)?,
            pod_anti_affinity: read(required("podAntiAffinity"), "affinity.podAntiAffinity", term)?,
            tolerations: read(&spec["tolerations"], "tolerations", Toleration::from_value)?,
            spread: read(&Value::Array(hard), "topologySpreadConstraints", |it| {
                Spread::from_value(it, labels)
            })?,
            host_ports: host_ports_of(spec),
            claims_devices: !json::items(&spec["resourceClaims"]).is_empty(),
        })
    }
}

fn read<T>(
    list: &Value,
    field: &str,
    one: impl Fn(&Value) -> Result<T, Error>,
) -> Result<Vec<T>, Error> {
    list.as_array().into_iter().flatten().map(|v| one(v).map_err(|e| e.within(field))).collect()
}

fn host_ports_of(spec: &Value) -> Vec<(i64, String, String)> {
    let sidecars = json::items(&spec["initContainers"]).iter().filter(|it| is_sidecar(it));
    let containers = json::items(&spec["containers"]).iter().chain(sidecars);
    // The API server copies the port for a pod, but not for a template.
    let field = if spec["hostNetwork"] == true { "containerPort" } else { "hostPort" };
    let ports = containers.flat_map(|c| c["ports"].as_array().into_iter().flatten());
    let held = ports.filter_map(|p| {
        let port = p[field].as_i64().filter(|n| *n > 0)?;
        let address = p["hostIP"].as_str().filter(|a| *a != "0.0.0.0").unwrap_or_default();
        Some((port, p["protocol"].as_str().unwrap_or("TCP").to_owned(), address.to_owned()))
    });
    held.collect()
}

fn is_sidecar(init_container: &Value) -> bool {
    init_container["restartPolicy"] == "Always"
}

/// The larger of the containers' sum and the peak during initialisation, plus the overhead. Init
/// containers run one after the other, next to the sidecars (init containers that restart) started
/// before them.
pub(crate) fn requests_of(spec: &Value, status: &Value) -> Result<Resources, Error> {
    let mut sum = Resources::default();
    for container in spec["containers"].as_array().into_iter().flatten() {
        sum.add(&resized(container, &status["containerStatuses"])?);
    }
    let mut sidecars = Resources::default();
    let mut peak = Resources::default();
    for init in spec["initContainers"].as_array().into_iter().flatten() {
        let mut step = resized(init, &status["initContainerStatuses"])?;
        if is_sidecar(init) {
            sidecars.add(&step);
            step = sidecars.clone();
        } else {
            step.add(&sidecars);
        }
        peak.raise_to(&step);
    }
    sum.add(&sidecars);
    sum.raise_to(&peak);
    for (name, amount) in requests_or_limits(spec)?.iter() {
        sum.set(&name, amount);
    }
    sum.add(&Resources::from_value(&spec["overhead"]).map_err(|e| e.within("overhead"))?);
    sum.set(&ResourceName::Pods, 1);
    Ok(sum)
}

/// The requests of a container. During a resize it holds the larger of its old and new ones.
fn resized(container: &Value, statuses: &Value) -> Result<Resources, Error> {
    let mut requests = requests_or_limits(container)?;
    for status in json::items(statuses).iter().filter(|it| it["name"] == container["name"]) {
        for held in [&status["resources"]["requests"], &status["allocatedResources"]] {
            requests.raise_to(&Resources::from_value(held).unwrap_or_default());
        }
    }
    Ok(requests)
}

/// The requests of a container or a pod. The limit replaces a missing request, as in the API
/// server.
fn requests_or_limits(spec: &Value) -> Result<Resources, Error> {
    let field = |e: Error| e.within("resources");
    let requests = &spec["resources"]["requests"];
    let mut read = Resources::from_value(requests).map_err(field)?;
    for (name, amount) in Resources::from_value(&spec["resources"]["limits"]).map_err(field)?.iter()
    {
        if requests[name.as_str()].is_null() {
            read.set(&name, amount);
        }
    }
    Ok(read)
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn requests_follow_the_formula_with_sidecars_and_overhead() {
        let asks = |cpu: &str| json!({"resources": {"requests": {"cpu": cpu}}});
        let sidecar = json!({"restartPolicy": "Always", "resources": {"requests": {"cpu": "1"}}});
        #[track_caller]
        fn check(spec: &Value, want: i64) {
            assert_eq!(PodSpec::from_value(spec).unwrap().requests.milli_cpu(), want, "{spec}");
        }
        check(&json!({"containers": [asks("1"), asks("500m")]}), 1500);
        check(&json!({"containers": [asks("1")], "initContainers": [asks("3"), asks("2")]}), 3000);
        check(
            &json!({"containers": [asks("1")], "initContainers": [sidecar, asks("3")], "overhead": {"cpu": "100m"}}),
            4100,
        );
        check(
            &json!({"containers": [asks("1")], "initContainers": [asks("1500m"), sidecar]}),
            2000,
        );
        check(&json!({"containers": [{"resources": {"limits": {"cpu": "2"}}}]}), 2000);
    }

    #[test]
    fn resized_container_keeps_the_larger_request() {
        let cpu = |cpu: &str| json!({"name": "a", "resources": {"requests": {"cpu": cpu}}});
        let request = |spec: &str, status: &str| {
            let spec = json!({"containers": [cpu(spec)]});
            let status = json!({"containerStatuses": [cpu(status)]});
            PodSpec::of_pod(&spec, &Labels::new(), &status).unwrap().requests.milli_cpu()
        };
        assert_eq!([request("1", "2"), request("2", "1")], [2000, 2000]);
    }

    #[test]
    fn sidecars_and_the_host_network_hold_host_ports() {
        let ports = |spec: Value| -> Vec<i64> {
            PodSpec::from_value(&spec).unwrap().host_ports.iter().map(|it| it.0).collect()
        };
        let init = json!([{"ports": [{"hostPort": 1}]}, {"restartPolicy": "Always", "ports": [{"hostPort": 2}]}]);
        assert_eq!(ports(json!({"initContainers": init})), [2]);
        let containers = json!([{"ports": [{"containerPort": 3}]}]);
        assert_eq!(ports(json!({"containers": containers, "hostNetwork": true})), [3]);
        assert!(ports(json!({"containers": containers})).is_empty());
    }
}
