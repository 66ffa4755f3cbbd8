//! The values that Velero needs on OpenShift, where SELinux keeps other pods from the volumes.
//!
//! The chart gives Velero's ServiceAccount the role `cluster-admin`, which includes the SCC `privileged`.

use kogge_api::{fleet::Cluster, kind::CLUSTER_POLICY};
use kogge_client::{Client, DeleteOptions, Error};
use kogge_model::{Resource, json::strings};
use serde_json::{Value, json};

use super::{
    add_on::{AddOn, NAME, PLUGIN, selector},
    host_paths::serves,
};

const GROUP: &str = "security.openshift.io";
const CONFIG_FLAG: &str = "--node-agent-configmap";

fn resource() -> Resource {
    let kind = "ClusterOverridePolicy";
    Resource::new(
        CLUSTER_POLICY.group,
        CLUSTER_POLICY.version,
        kind,
        "clusteroverridepolicies",
        false,
    )
}

/// The override policy for the chosen clusters that run OpenShift, if there are any.
pub fn overrides(add_on: &AddOn<'_>, chosen: &[Cluster]) -> Option<Value> {
    let names: Vec<&String> =
        chosen.iter().filter(|it| serves(it, GROUP)).map(|it| &it.metadata.name).collect();
    let values = adapted(&add_on.values());
    let set = |key| json!({"path": format!("/spec/values/{key}"), "operator": "add", "value": values[key]});
    let rule = json!({"targetCluster": {"clusterNames": names},
        "overriders": {"plaintext": (["nodeAgent", "configMaps", "initContainers"].map(set))}});
    (!names.is_empty()).then(|| {
        json!({"apiVersion": resource().api_version(), "kind": resource().kind, "metadata": {"name": NAME},
            "spec": {"resourceSelectors": [selector()], "overrideRules": [rule]}})
    })
}

/// Removes the policy of an earlier run.
pub async fn remove_overrides(hub: &Client) -> Result<(), Error> {
    match hub.delete(&resource(), "", NAME, &DeleteOptions::default()).await {
        // Users need no right for override policies unless they have an OpenShift cluster.
        Err(error) if error.is_not_found() || error.is_forbidden() => Ok(()),
        deleted => deleted,
    }
}

/// The user's own values win.
fn adapted(usual: &Value) -> Value {
    let mut values = json!({"nodeAgent": {"containerSecurityContext": {"privileged": true}}});
    json_patch::merge(&mut values, usual);
    let mut flags = strings(&values["nodeAgent"]["extraArgs"]);
    // The node agent starts a pod for each volume, which needs the same privileges.
    if !flags.iter().any(|it| it.starts_with(CONFIG_FLAG)) {
        flags.push(format!("{CONFIG_FLAG}=velero-openshift"));
        let config = json!({"privilegedFsBackup": true}).to_string();
        let added = json!({"nodeAgent": {"extraArgs": flags},
            "configMaps": {"openshift": {"data": {"config.json": config}}}});
        json_patch::merge(&mut values, &added);
    }
    // CRI-O may refuse an image without a registry.
    if let Some(image) = values.pointer_mut("/initContainers/0/image").filter(|it| **it == PLUGIN) {
        *image = format!("docker.io/{PLUGIN}").into();
    }
    values
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn users_own_values_stay() {
        let own = json!({"initContainers": [{"image": "mirror/aws"}], "nodeAgent": {
            "containerSecurityContext": {"privileged": false}, "extraArgs": ["--node-agent-configmap=own"]}});
        assert_eq!(adapted(&own), own);
    }
}
