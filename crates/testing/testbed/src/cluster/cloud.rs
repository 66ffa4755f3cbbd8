//! The work of a cloud's controllers: addresses for load balancers, and volumes for claims.

use std::fs;
use std::path::Path;

use anyhow::Context as _;
use serde_json::{Value, json};

use super::addresses::Addresses;
use super::api::{Api, text};

const ADDRESS: &str = "/status/loadBalancer/ingress/0/ip";

/// The scheduler sets this annotation of a claim when it has chosen a node for the claim's pod.
const NODE: &str = "/metadata/annotations/volume.kubernetes.io~1selected-node";

/// Gives each Service of type LoadBalancer the first free address. kube-proxy forwards its traffic.
pub(super) fn assign_addresses(api: &Api, addresses: Addresses) -> anyhow::Result<()> {
    let services = api.list("/api/v1/services?resourceVersion=0")?;
    let all = (1..u8::MAX).map(|host| addresses.load_balancer(host).to_string());
    let mut free = all.filter(|ip| {
        !services.iter().any(|service| text(service, ADDRESS).is_ok_and(|it| it == ip))
    });
    let waits = |it: &&Value| it["spec"]["type"] == "LoadBalancer" && it.pointer(ADDRESS).is_none();
    for service in services.iter().filter(waits) {
        let namespace = text(service, "/metadata/namespace")?;
        let name = text(service, "/metadata/name")?;
        let address = free.next().context("all addresses of load balancers are in use")?;
        let status = json!({
            "apiVersion": "v1", "kind": "Service", "metadata": {"name": name},
            "status": {"loadBalancer": {"ingress": [{"ip": address}]}},
        });
        api.apply(&format!("/api/v1/namespaces/{namespace}/services/{name}/status"), &status)?;
    }
    Ok(())
}

/// Gives each claim a folder on its pod's node. A volume outlives its claim.
pub(super) fn provision_volumes(api: &Api, cluster: &Path) -> anyhow::Result<()> {
    for claim in api.list("/api/v1/persistentvolumeclaims?resourceVersion=0")? {
        let (Ok(node), None) = (text(&claim, NODE), claim.pointer("/spec/volumeName")) else {
            continue;
        };
        let name = format!("pvc-{}", text(&claim, "/metadata/uid")?);
        fs::create_dir_all(cluster.join(node).join("var/volumes").join(&name))?;
        api.apply(&format!("/api/v1/persistentvolumes/{name}"), &volume(&name, &claim, node))?;
    }
    Ok(())
}

/// A `local` volume, since the kubelet does not apply `fsGroup` to a `hostPath`.
fn volume(name: &str, claim: &Value, node: &str) -> Value {
    let owner = &claim["metadata"];
    let spec = &claim["spec"];
    let on_node = json!({"key": "kubernetes.io/hostname", "operator": "In", "values": [node]});
    json!({
        "apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": name},
        "spec": {
            "claimRef": {"namespace": owner["namespace"], "name": owner["name"], "uid": owner["uid"]},
            "accessModes": spec["accessModes"], "storageClassName": spec["storageClassName"],
            "capacity": spec["resources"]["requests"],
            "local": {"path": format!("/var/volumes/{name}")},
            "nodeAffinity": {"required": {"nodeSelectorTerms": [{"matchExpressions": [on_node]}]}},
        },
    })
}
