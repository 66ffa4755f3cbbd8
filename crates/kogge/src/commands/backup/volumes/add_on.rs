//! The objects on the hub that install Velero's chart on clusters. No IO.

use std::time::Duration;

use base64::{Engine as _, engine::general_purpose::STANDARD};
use kogge_api::{
    kind::{HELM_RELEASE, HELM_REPOSITORY},
    placing,
    velero::{API_VERSION, CRON, LOCATION},
};
use kogge_backup::{
    GoDuration,
    data::{
        keys::{ADD_ON, VALUES},
        schedule_name,
    },
};
use kogge_model::{
    object::text,
    well_known::{KUBE_SYSTEM, SYSTEM_NAMESPACE},
};
use serde_json::{Value, json};

/// The name of the objects on the hub, and of the release. A Velero that a user has installed has another
/// one, so Helm refuses to take that Velero over and to replace its password.
pub const NAME: &str = ADD_ON;
/// Velero's namespace on a cluster.
pub const NAMESPACE: &str = "velero";
/// The key of the password in the Secret on the hub.
pub const PASSWORD: &str = "password";
/// Selects the Secrets with the key of one cluster.
pub const KEY_LABEL: &str = "app.kubernetes.io/name=kogge-velero-key";
pub const CHARTS: &str = "https://vmware-tanzu.github.io/helm-charts";

// `cargo xtask judge volumes` runs these versions.
const CHART_VERSION: &str = "12.2.0";
pub const VERSION: &str = "v1.18.3";
pub const PLUGIN: &str = "velero/velero-plugin-for-aws:v1.14.3";

const CLUSTER: &str = "${MEMBER-CLUSTER-NAME}";

/// A restore of these would give a new cluster an old agent, a second hub, or an old network.
pub const EXCLUDED: [&str; 4] = [NAMESPACE, SYSTEM_NAMESPACE, "kogge", KUBE_SYSTEM];

/// Velero would also copy the scratch space of each pod.
const VOLUME_POLICY: &str = "version: v1
volumePolicies:
- {conditions: {volumeTypes: [emptyDir]}, action: {type: skip}}
";

pub struct AddOn<'a> {
    /// The spec of a location for the prefix that all clusters share.
    pub storage: &'a Value,
    pub has_credentials: bool,
    pub has_key_per_cluster: bool,
    pub affinity: Value,
    pub cron: &'a str,
    pub ttl: Duration,
    pub charts: &'a str,
    /// The user's values, which win.
    pub values: Value,
}

impl AddOn<'_> {
    /// The policy is first, so that the release never runs for the fleet.
    pub fn objects(&self) -> [Value; 3] {
        let mut policy = placing::policy(NAME, &[selector()], &self.affinity);
        // A taint keeps workloads away. The cluster still has data.
        policy["spec"]["placement"]["clusterTolerations"] = json!([{"operator": "Exists"}]);
        let kind = if self.charts.starts_with("oci://") { "oci" } else { "default" };
        let repository = json!({"apiVersion": HELM_REPOSITORY.api_version(), "kind": HELM_REPOSITORY.name,
            "metadata": {"name": NAME, "namespace": SYSTEM_NAMESPACE},
            "spec": {"url": self.charts, "type": kind, "interval": "1h"}});
        [policy, repository, self.release()]
    }

    fn release(&self) -> Value {
        let retry = json!({"name": "RetryOnFailure", "retryInterval": "1m"});
        let mut secrets = vec![json!({"kind": "Secret", "name": NAME})];
        // Each instance names only its own cluster's Secret, so the hub sends it no other.
        secrets.extend(
            self.has_key_per_cluster.then(|| json!({"kind": "Secret", "name": key_name(CLUSTER)})),
        );
        json!({"apiVersion": HELM_RELEASE.api_version(), "kind": HELM_RELEASE.name,
        "metadata": {"name": NAME, "namespace": SYSTEM_NAMESPACE,
            "annotations": {"kogge.dev/instances": "true"}},
        "spec": {
            "interval": "10m",
            "releaseName": NAME,
            "targetNamespace": NAMESPACE,
            "storageNamespace": NAMESPACE,
            "chart": {"spec": {"chart": "velero", "version": CHART_VERSION,
                "sourceRef": {"kind": HELM_REPOSITORY.name, "name": NAME}}},
            "install": {"createNamespace": true, "disableTakeOwnership": true, "strategy": retry},
            "upgrade": {"disableTakeOwnership": true, "strategy": retry},
            "healthCheckExprs": [{"apiVersion": API_VERSION, "kind": LOCATION,
                "current": "status.phase == 'Available'"}],
            "valuesFrom": secrets,
            "values": self.values(),
        }})
    }

    pub fn values(&self) -> Value {
        let storage = self.storage;
        let mut location = storage["objectStorage"].clone();
        let rest = json!({"name": "default", "default": true, "provider": storage["provider"],
            "prefix": prefix(storage, CLUSTER), "config": storage["config"]});
        json_patch::merge(&mut location, &rest);
        let mut values = json!({
            "fullnameOverride": "velero",
            "image": {"tag": VERSION},
            "initContainers": [{"name": "aws", "image": PLUGIN,
                "volumeMounts": [{"name": "plugins", "mountPath": "/target"}]}],
            "configuration": {"backupStorageLocation": [location]},
            "configMaps": {"volumes": {"data": {"policy.yaml": VOLUME_POLICY}}},
            "credentials": {"useSecret": self.has_credentials},
            "snapshotsEnabled": false,
            "deployNodeAgent": true,
            // Databases often have tainted nodes of their own.
            "nodeAgent": {"tolerations": [{"operator": "Exists"}]},
        });
        json_patch::merge(&mut values, &self.values);
        // A merge replaces lists, but the user's first location only adds settings to this one.
        if let Some(first) = values.pointer_mut("/configuration/backupStorageLocation/0") {
            json_patch::merge(&mut location, first);
            *first = location;
        }
        let mut extra = values["extraObjects"].as_array().cloned().unwrap_or_default();
        extra.extend([password_secret(), self.schedule()]);
        values["extraObjects"] = extra.into();
        values
    }

    fn schedule(&self) -> Value {
        json!({"apiVersion": API_VERSION, "kind": "Schedule",
        "metadata": {"name": schedule_name(CLUSTER), "annotations": {CRON: self.cron}},
        "spec": {"schedule": self.cron, "template": {
            "ttl": GoDuration(self.ttl),
            "excludedNamespaces": EXCLUDED,
            "defaultVolumesToFsBackup": true,
            "resourcePolicy": {"kind": "configmap", "name": "velero-volumes"},
        }}})
    }
}

/// Selects the release in a policy.
pub fn selector() -> Value {
    json!({"apiVersion": HELM_RELEASE.api_version(), "kind": HELM_RELEASE.name,
        "namespace": SYSTEM_NAMESPACE, "name": NAME})
}

/// Without this Secret, Velero encrypts with a password that is in its source code.
fn password_secret() -> Value {
    json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "velero-repo-credentials"},
        "data": {"repository-password": "{{ .Values.repositoryPassword | b64enc }}"}})
}

/// The prefix of one cluster.
pub fn prefix(storage: &Value, cluster: &str) -> String {
    format!("{}/{cluster}", text(storage, "/objectStorage/prefix"))
        .trim_start_matches('/')
        .to_owned()
}

/// The secret values of all clusters.
pub fn secret(password: &str, credentials: Option<&str>) -> Value {
    let mut values = credentials.map_or_else(|| json!({}), key_values);
    values["repositoryPassword"] = password.into();
    let mut secret = with_values(NAME, &values);
    secret["data"][PASSWORD] = STANDARD.encode(password).into();
    secret
}

/// The secret values of one cluster.
pub fn key_secret(cluster: &str, credentials: &str) -> Value {
    let mut secret = with_values(&key_name(cluster), &key_values(credentials));
    let (label, value) = KEY_LABEL.split_once('=').expect("the selector has a value");
    secret["metadata"]["labels"][label] = value.into();
    secret
}

fn key_name(cluster: &str) -> String {
    format!("{NAME}-key-{cluster}")
}

fn key_values(credentials: &str) -> Value {
    json!({"credentials": {"secretContents": {"cloud": credentials}}})
}

/// The label makes a change of the values start an upgrade.
fn with_values(name: &str, values: &Value) -> Value {
    json!({"apiVersion": "v1", "kind": "Secret",
        "metadata": {"name": name, "namespace": SYSTEM_NAMESPACE,
            "labels": {"reconcile.fluxcd.io/watch": "Enabled"}},
        "data": {VALUES: STANDARD.encode(values.to_string())}})
}
