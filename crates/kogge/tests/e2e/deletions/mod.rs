//! kogge deletes only what it applied, and data only on request. Controllers keep their fields.

mod data;
mod fields;
mod restarts;

use kogge_testkit::Api;

const NAMESPACE: &str = "{apiVersion: v1, kind: Namespace, metadata: {name: shop}}\n---\n";
const CLAIM: &str = "{accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}";
const PODS: &str = "selector: {matchLabels: {app: a}}, template: {metadata: {labels: {app: a}}, \
                    spec: {containers: [{name: a, image: a}]}}";

/// An object in the namespace. `what` is its API version, kind and name.
fn object(what: &str, fields: &str) -> String {
    let [version, kind, name] = what.split(' ').collect::<Vec<_>>()[..] else { panic!("{what}") };
    let metadata = format!("{{name: {name}, namespace: shop}}");
    format!("{{apiVersion: {version}, kind: {kind}, metadata: {metadata}, {fields}}}\n---\n")
}

fn claim(name: &str) -> String {
    object(&format!("v1 PersistentVolumeClaim {name}"), &format!("spec: {CLAIM}"))
}

fn definition(group: &str, kind: &str) -> String {
    let plural = format!("{}s", kind.to_lowercase());
    format!(
        "apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {{name: {plural}.{group}, annotations: {{api-approved.kubernetes.io: unapproved}}}}
spec:
  group: {group}
  scope: Namespaced
  names: {{kind: {kind}, plural: {plural}}}
  versions:
  - {{name: v1, served: true, storage: true,
     schema: {{openAPIV3Schema: {{type: object, x-kubernetes-preserve-unknown-fields: true}}}}}}
---
"
    )
}

/// Waits for the objects in the namespace `shop`.
trait Shop {
    fn uid(&self, object: &str) -> String;
    fn loses(&self, object: &str);
    fn reports(&self, cluster: &str, condition: &str, text: &str);
}

impl Shop for Api {
    #[track_caller]
    fn uid(&self, object: &str) -> String {
        let line = format!("get {object} -n shop -o jsonpath={{.metadata.uid}}");
        self.shows(&line, "-")
    }

    #[track_caller]
    fn loses(&self, object: &str) {
        self.wait_gone(["get", object, "-n", "shop"]);
    }

    /// Waits until a condition of a Cluster contains a text.
    #[track_caller]
    fn reports(&self, cluster: &str, condition: &str, text: &str) {
        let path = format!(r#"{{.status.conditions[?(@.type=="{condition}")].message}}"#);
        self.shows(format!("get clusters.cluster.karmada.io {cluster} -o jsonpath={path}"), text);
    }
}
