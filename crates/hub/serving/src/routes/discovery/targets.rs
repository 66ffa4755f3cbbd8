//! Converts the objects of one cluster to targets in Prometheus' format. Pure.

use std::{
    collections::BTreeMap,
    net::{IpAddr, SocketAddr},
};

use kogge_model::{names, object};
use serde::Serialize;
use serde_json::Value;

const SCRAPE: &str = "prometheus.io/scrape";
const PORT: &str = "prometheus.io/port";
const PATH: &str = "prometheus.io/path";
const SCHEME: &str = "prometheus.io/scheme";

/// The addresses of one Service, times its ports.
const MAX_ENDPOINTS: usize = 5000;

type Labels = BTreeMap<String, String>;

/// A target group with one target, since each has its own path.
#[derive(Debug, Serialize)]
pub struct Target {
    pub targets: [String; 1],
    pub labels: Labels,
}

pub(super) fn is_scraped(object: &Value) -> bool {
    object::annotation(object, SCRAPE) == Some("true")
}

/// The annotations of a pod or a Service.
struct Exporter<'a> {
    scheme: &'a str,
    port: Option<u16>,
    path: &'a str,
}

impl<'a> Exporter<'a> {
    /// Prometheus sends its credentials to the resulting path. So no annotation may lead out of the
    /// pod's proxy.
    fn of(kind: &str, object: &'a Value) -> Result<Self, String> {
        let namespace = object::namespace(object);
        let name = object::name(object);
        let invalid = |annotation, rule| format!("{kind} {namespace}/{name}: {annotation} {rule}");
        let scheme = object::annotation(object, SCHEME).unwrap_or("http");
        if scheme != "http" && scheme != "https" {
            return Err(invalid(SCHEME, "must be http or https"));
        }
        let port = object::annotation(object, PORT).map(|text| {
            let port = text.parse().ok().filter(|port| *port != 0);
            port.ok_or_else(|| invalid(PORT, "must be a number from 1 to 65535"))
        });
        let path = object::annotation(object, PATH).unwrap_or("metrics");
        let is_plain = path.chars().all(|it| it.is_ascii_alphanumeric() || "/-_.~:".contains(it));
        if !is_plain || path.contains("..") {
            return Err(invalid(PATH, "may contain only letters, digits and /-_.~: and no .."));
        }
        Ok(Self { scheme, port: port.transpose()?, path: path.trim_start_matches('/') })
    }
}

/// A pod, or an address of a Service.
struct Endpoint<'a> {
    namespace: &'a str,
    /// Empty if the address belongs to no pod.
    pod: &'a str,
    ip: &'a str,
    port: Option<u16>,
}

/// The way from Prometheus to one cluster.
pub(super) struct Route<'a> {
    /// The host and port at which the caller reaches the hub.
    pub hub: &'a str,
    pub cluster: &'a str,
    pub is_direct: bool,
}

impl Route<'_> {
    pub fn api_server(&self) -> Target {
        self.through_hub("/metrics", self.labels(&[("instance", self.cluster)]))
    }

    /// `path` is that of the kubelet, such as `metrics/cadvisor`.
    pub fn kubelet(&self, node: &Value, path: &str) -> Option<Target> {
        let name = object::name(node);
        names::dns_subdomain(name).ok()?;
        let mut labels = self.labels(&[("instance", name), ("node", name)]);
        labels.extend(meta_labels("node", node));
        Some(self.through_hub(&format!("/api/v1/nodes/{name}/proxy/{path}"), labels))
    }

    /// Without an annotation the port is the pod's first one, which the cluster's proxy also chooses.
    pub fn pod(&self, pod: &Value) -> Result<Vec<Target>, String> {
        let exporter = Exporter::of("pod", pod)?;
        let containers = object::items(pod, "/spec/containers").iter();
        let mut ports = containers.flat_map(|it| object::items(it, "/ports"));
        let endpoint = Endpoint {
            namespace: object::namespace(pod),
            pod: object::name(pod),
            ip: object::text(pod, "/status/podIP"),
            port: exporter.port.or_else(|| port_of(&ports.next()?["containerPort"])),
        };
        let target = self.target(&exporter, &endpoint, meta_labels("pod", pod).collect());
        Ok(Vec::from_iter(target))
    }

    /// A target for each pod behind a Service. The Service's own address would lead to another pod
    /// at each scrape. `slices` are those of this Service.
    pub fn service(&self, service: &Value, slices: &[&Value]) -> Result<Vec<Target>, String> {
        let exporter = Exporter::of("service", service)?;
        let mut labels: Labels = meta_labels("service", service).collect();
        labels.insert("service".to_owned(), object::name(service).to_owned());
        let namespace = object::namespace(service);
        let endpoints = slices.iter().flat_map(|it| endpoints(namespace, it, exporter.port));
        let endpoints: Vec<_> = endpoints.take(MAX_ENDPOINTS + 1).collect();
        if endpoints.len() > MAX_ENDPOINTS {
            let name = object::name(service);
            return Err(format!(
                "service {namespace}/{name} has more than {MAX_ENDPOINTS} targets"
            ));
        }
        let targets = endpoints.iter().filter_map(|it| self.target(&exporter, it, labels.clone()));
        // A pod with two families of addresses is in two slices.
        let unique: BTreeMap<_, _> =
            targets.map(|it| (it.labels["instance"].clone(), it)).collect();
        Ok(unique.into_values().collect())
    }

    /// Returns `None` for an endpoint that this route cannot reach.
    fn target(&self, exporter: &Exporter<'_>, at: &Endpoint<'_>, more: Labels) -> Option<Target> {
        let Endpoint { namespace, pod, ip, port } = *at;
        let Exporter { scheme, path, .. } = *exporter;
        let host = if pod.is_empty() { ip } else { pod };
        let instance = port.map_or_else(|| host.to_owned(), |port| format!("{host}:{port}"));
        let mut labels =
            self.labels(&[("instance", &instance), ("namespace", namespace), ("pod", pod)]);
        labels.extend(more);
        if self.is_direct {
            let address = SocketAddr::new(ip.parse::<IpAddr>().ok()?, port?);
            return Some(target(address.to_string(), scheme, format!("/{path}"), labels));
        }
        names::dns_label(namespace).and(names::dns_subdomain(pod)).ok()?;
        let name = match (scheme, port) {
            ("http", _) => instance,
            (_, Some(_)) => format!("{scheme}:{instance}"),
            (_, None) => format!("{scheme}:{instance}:"),
        };
        let path = format!("/api/v1/namespaces/{namespace}/pods/{name}/proxy/{path}");
        Some(self.through_hub(&path, labels))
    }

    fn through_hub(&self, path: &str, labels: Labels) -> Target {
        target(self.hub.to_owned(), "https", format!("/clusters/{}{path}", self.cluster), labels)
    }

    fn labels(&self, own: &[(&str, &str)]) -> Labels {
        let all = own.iter().copied().chain([("cluster", self.cluster)]);
        all.filter(|(_, value)| !value.is_empty())
            .map(|(name, value)| (name.to_owned(), value.to_owned()))
            .collect()
    }
}

fn target(address: String, scheme: &str, path: String, mut labels: Labels) -> Target {
    labels.insert("__scheme__".to_owned(), scheme.to_owned());
    labels.insert("__metrics_path__".to_owned(), path);
    Target { targets: [address], labels }
}

/// The endpoints of a slice, at the annotation's port or else at each of its TCP ports.
fn endpoints<'a>(namespace: &'a str, slice: &'a Value, port: Option<u16>) -> Vec<Endpoint<'a>> {
    let declared = object::items(slice, "/ports").iter();
    let declared = declared.filter(|it| matches!(object::text(it, "/protocol"), "" | "TCP"));
    let declared = declared.filter_map(|it| port_of(&it["port"]));
    let ports: Vec<u16> = port.map_or_else(|| declared.collect(), |it| vec![it]);
    let mut all = Vec::new();
    for endpoint in object::items(slice, "/endpoints") {
        let is_pod = endpoint["targetRef"]["kind"] == "Pod";
        let pod = if is_pod { object::text(endpoint, "/targetRef/name") } else { "" };
        let ip = object::text(endpoint, "/addresses/0");
        all.extend(ports.iter().map(|it| Endpoint { namespace, pod, ip, port: Some(*it) }));
    }
    all
}

fn port_of(number: &Value) -> Option<u16> {
    number.as_u64()?.try_into().ok()
}

/// An object's labels for relabeling, under the names of Prometheus' own discovery for Kubernetes.
fn meta_labels<'a>(
    kind: &'a str,
    object: &'a Value,
) -> impl Iterator<Item = (String, String)> + 'a {
    let labels = object["metadata"]["labels"].as_object().into_iter().flatten();
    labels.filter_map(move |(name, value)| {
        let name = name.replace(|it: char| !it.is_ascii_alphanumeric(), "_");
        Some((format!("__meta_kubernetes_{kind}_label_{name}"), value.as_str()?.to_owned()))
    })
}
