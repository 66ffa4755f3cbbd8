//! Manifests for tests of placement, in the namespace `shop`. Each is a YAML document that starts
//! with `---`, so that they can be joined.

use std::fmt;

/// The namespace `shop`.
pub const NAMESPACE: &str = "---\napiVersion: v1\nkind: Namespace\nmetadata: {name: shop}\n";

/// A definition of external-dns's kind, without its schema.
pub const DNS_ENDPOINTS: &str = "---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: dnsendpoints.externaldns.k8s.io
  annotations: {api-approved.kubernetes.io: 'unapproved, for tests'}
spec:
  group: externaldns.k8s.io
  scope: Namespaced
  names: {kind: DNSEndpoint, plural: dnsendpoints}
  versions:
  - name: v1alpha1
    served: true
    storage: true
    subresources: {status: {}}
    schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}
";

/// Returns a Deployment.
pub fn deployment(name: &str, replicas: u32) -> String {
    format!(
        "---\napiVersion: apps/v1\nkind: Deployment\nmetadata: {{name: {name}, namespace: shop}}\n\
         spec:\n  replicas: {replicas}\n  selector: {{matchLabels: {{app: {name}}}}}\n  \
         template:\n    metadata: {{labels: {{app: {name}}}}}\n    \
         spec: {{containers: [{{name: {name}, image: 'nginx:1.29'}}]}}\n"
    )
}

/// Starts a PropagationPolicy for the Deployment of the same name. Without further calls, it places
/// all replicas on every cluster.
pub fn policy(name: &str) -> Policy {
    Policy { name: name.to_owned(), kind: "Deployment", placement: Vec::new(), failover: None }
}

/// A PropagationPolicy. `to_string` returns the manifest.
#[derive(Clone, Debug)]
pub struct Policy {
    name: String,
    kind: &'static str,
    /// The fields of `spec.placement`.
    placement: Vec<String>,
    /// The value of `spec.failover.cluster`.
    failover: Option<String>,
}

impl Policy {
    /// Selects another kind of the group `apps`.
    #[must_use]
    pub fn kind(self, kind: &'static str) -> Self {
        Self { kind, ..self }
    }

    /// Allows only these clusters.
    #[must_use]
    pub fn on(self, clusters: &[&str]) -> Self {
        self.with(format!("clusterAffinity: {{clusterNames: [{}]}}", clusters.join(", ")))
    }

    /// Chooses a single cluster.
    #[must_use]
    pub fn single(self) -> Self {
        let constraint = "{spreadByField: cluster, minGroups: 1, maxGroups: 1}";
        self.with(format!("spreadConstraints: [{constraint}]"))
    }

    /// Divides the replicas between the clusters.
    #[must_use]
    pub fn divided(self) -> Self {
        self.with("replicaScheduling: {replicaSchedulingType: Divided}".to_owned())
    }

    /// Sets `spec.failover.cluster`, in YAML's flow style.
    #[must_use]
    pub fn failover(self, cluster: &str) -> Self {
        Self { failover: Some(cluster.to_owned()), ..self }
    }

    fn with(mut self, field: String) -> Self {
        self.placement.push(field);
        self
    }
}

impl fmt::Display for Policy {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { name, kind, placement, failover } = self;
        let placement = placement.join(", ");
        write!(
            f,
            "---\napiVersion: policy.karmada.io/v1alpha1\nkind: PropagationPolicy\n\
             metadata: {{name: {name}, namespace: shop}}\nspec:\n  \
             resourceSelectors: [{{apiVersion: apps/v1, kind: {kind}, name: {name}}}]\n  \
             placement: {{{placement}}}\n"
        )?;
        match failover {
            Some(cluster) => writeln!(f, "  failover: {{cluster: {cluster}}}"),
            None => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn policy_contains_the_chosen_fields() {
        let policy = policy("db").kind("StatefulSet").on(&["eu", "us"]).divided();
        let text = "---
apiVersion: policy.karmada.io/v1alpha1
kind: PropagationPolicy
metadata: {name: db, namespace: shop}
spec:
  resourceSelectors: [{apiVersion: apps/v1, kind: StatefulSet, name: db}]
  placement: {clusterAffinity: {clusterNames: [eu, us]}, replicaScheduling: {replicaSchedulingType: Divided}}
";
        assert_eq!(policy.to_string(), text);
        let with_failover = policy.failover("{purgeMode: Gracefully}").to_string();
        assert_eq!(
            with_failover,
            format!("{text}  failover: {{cluster: {{purgeMode: Gracefully}}}}\n")
        );
    }
}
