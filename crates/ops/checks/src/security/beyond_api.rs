//! Parts of a cluster's security that its API does not show. Their rules never pass.

use crate::finding::Finding;
use crate::snapshot::{Cluster, Snapshot};

pub fn etcd_encryption(_: &Snapshot, _: &Cluster) -> Vec<Finding> {
    vec![Finding::manual(
        "The API does not show whether Secrets are encrypted in etcd.",
        "Check that kube-apiserver has --encryption-provider-config, and that the first provider for secrets is not identity. For a managed cluster, see the provider's settings.",
    )]
}

pub fn audit_log(_: &Snapshot, _: &Cluster) -> Vec<Finding> {
    vec![Finding::manual(
        "The API does not show whether requests are written to an audit log.",
        "Check that kube-apiserver has --audit-policy-file, and --audit-log-path or --audit-webhook-config-file. For a managed cluster, see the provider's settings.",
    )]
}

pub fn kubelet(_: &Snapshot, _: &Cluster) -> Vec<Finding> {
    vec![Finding::manual(
        "The settings of kubelets are not among the API's objects.",
        "Run kube-bench on a node. The kubelet needs authentication.anonymous.enabled: false, authorization.mode: Webhook and readOnlyPort: 0.",
    )]
}

pub fn vulnerabilities(_: &Snapshot, _: &Cluster) -> Vec<Finding> {
    vec![Finding::manual(
        "The API does not show the contents of images.",
        "Scan the images for known vulnerabilities, for example with Trivy or Grype.",
    )]
}
