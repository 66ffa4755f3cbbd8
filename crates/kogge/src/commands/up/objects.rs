//! The objects that `up` writes to its hub: the members at each start, the sample once.

use std::{fs, path::Path};

use anyhow::Context as _;
use jiff::Timestamp;
use kogge_api::{
    fleet::SyncMode,
    kind::{AUTOSCALER, CLUSTER, CLUSTER_POLICY, GIT_REPOSITORY, KUSTOMIZATION},
};
use kogge_client::{Apply, Client, Credentials};
use kogge_git::Author;
use kogge_model::well_known::{OS_LABEL, SYSTEM_NAMESPACE};
use kogge_sim::PROVIDER;
use serde_json::{Value, json};

use super::members::Member;
use crate::commands::init;

/// The name of the sample's repository, source, Kustomization and namespace.
pub const PROJECT: &str = "my-project";

const APPLY: Apply<'_> = Apply { manager: "kogge-up", force: true, dry_run: false };

/// Writes the members' Clusters and Secrets. Runs at each start, since members get new ports.
pub async fn join(hub: &Client, members: &[Member]) -> anyhow::Result<()> {
    apply(hub, &kogge_join::namespace_object()).await?;
    for member in members {
        let secret = kogge_join::secret_name(&member.name);
        let credentials = Credentials {
            server: member.url().to_owned(),
            ca: Some(member.admin.ca.clone().into()),
            token: member.token.clone(),
            ..Credentials::default()
        };
        apply(hub, &kogge_join::secret_object(&member.name, &credentials)).await?;
        apply(
            hub,
            &json!({
                "apiVersion": CLUSTER.api_version(), "kind": CLUSTER.name,
                "metadata": {"name": member.name},
                "spec": {
                    "syncMode": SyncMode::Push, "apiEndpoint": member.url(),
                    "provider": PROVIDER, "region": member.region,
                    "secretRef": {"namespace": SYSTEM_NAMESPACE, "name": secret},
                },
            }),
        )
        .await?;
    }
    Ok(())
}

/// Creates the sample's Git repository, and the objects that deploy it. Runs once, so that users
/// can change or delete them.
pub async fn sample(hub: &Client, dir: &Path, now: Timestamp) -> anyhow::Result<()> {
    let marker = dir.join("sample");
    if marker.exists() {
        return Ok(());
    }
    let files = init::FILES.map(|(path, _, content)| (path, content));
    for object in sample_objects(&repository(&dir.join(PROJECT), &files, now)?) {
        apply(hub, &object).await?;
    }
    fs::write(&marker, "").with_context(|| format!("could not write {}", marker.display()))
}

/// Creates a Git repository, unless it exists. Returns its URL.
pub fn repository(dir: &Path, files: &[(&str, &str)], now: Timestamp) -> anyhow::Result<String> {
    if !dir.join(".git").exists() {
        let author = Author { name: "kogge".into(), email: "kogge@localhost".into() };
        kogge_git::init_with(dir, files, "A first version", &author, now)?;
    }
    Ok(format!("file://{}", dir.display()))
}

fn sample_objects(url: &str) -> [Value; 4] {
    let metadata = json!({"name": PROJECT, "namespace": SYSTEM_NAMESPACE});
    [
        json!({
            "apiVersion": CLUSTER_POLICY.api_version(), "kind": CLUSTER_POLICY.name,
            "metadata": {"name": "everywhere"},
            "spec": {
                "resourceSelectors": [{"apiVersion": "*", "kind": "*"}],
                "propagateDeps": true,
                "placement": {"clusterAffinity": {}},
            },
        }),
        json!({
            "apiVersion": AUTOSCALER.api_version(), "kind": AUTOSCALER.name,
            "metadata": {"name": "kubernetes-autoscaler"},
            "spec": {
                "scaleDownUnneededWorkloads": true,
                "nodeSelector": {OS_LABEL: "linux"},
                "minAvailable": 1, "maxAvailable": 10, "minPods": 5, "maxPods": 50,
                "scaleDownUnneededTime": "10s",
            },
        }),
        json!({
            "apiVersion": GIT_REPOSITORY.api_version(), "kind": GIT_REPOSITORY.name,
            "metadata": metadata,
            "spec": {"url": url, "interval": "2s", "ref": {"branch": "main"}},
        }),
        json!({
            "apiVersion": KUSTOMIZATION.api_version(), "kind": KUSTOMIZATION.name,
            "metadata": metadata,
            "spec": {
                "interval": "1m", "path": "./manifests", "prune": true,
                "sourceRef": {"kind": "GitRepository", "name": PROJECT},
            },
        }),
    ]
}

pub async fn apply(hub: &Client, object: &Value) -> anyhow::Result<()> {
    let text = |path: &str| kogge_model::object::text(object, path).to_owned();
    let failed = || format!("could not write {} {}", text("/kind"), text("/metadata/name"));
    let resource = hub.resource(&text("/apiVersion"), &text("/kind")).await.with_context(failed)?;
    hub.apply(&resource, object, APPLY).await.with_context(failed)?;
    Ok(())
}
