//! The objects of `kogge up --demo`.

use std::{fs, io::Write, path::Path};

use anyhow::Context as _;
use kogge_api::kind::CLUSTER;
use kogge_client::Client;
use kogge_git::Author;
use kogge_model::{
    object,
    yaml::{self, Reading},
};
use serde_json::json;

use super::{objects, ready};
use crate::clock;

/// The directory with the Git repository of the charts.
pub const CHARTS: &str = "demo-charts";
const CHART: [(&str, &str); 5] = [
    ("cache/Chart.yaml", "apiVersion: v2\nname: cache\nversion: 1.4.0\nappVersion: \"8.1\"\n"),
    ("cache/values.yaml", "replicas: 1\n"),
    ("cache/templates/deployment.yaml", include_str!("chart.yaml.tpl")),
    ("node-exporter/Chart.yaml", "apiVersion: v2\nname: node-exporter\nversion: 4.2.0\n"),
    ("node-exporter/templates/daemonset.yaml", include_str!("node-exporter.yaml")),
];

/// The directory with the Git repository of staging and production.
pub const PAYMENTS: &str = "demo-payments";
const MANIFESTS: (&str, &str) = ("base/payments.yaml", include_str!("payments.yaml"));
const ENVIRONMENTS: [(&str, &str); 4] = [
    MANIFESTS,
    ("base/kustomization.yaml", "resources: [payments.yaml]\n"),
    ("staging/kustomization.yaml", "resources: [../base]\n"),
    (
        "production/kustomization.yaml",
        "resources: [../base]\nreplicas: [{name: payments, count: 2}]\n",
    ),
];

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub enum Demo {
    /// The shop, staging and production, charts, and problems to find
    All,
    /// Only the shop, which is healthy
    Shop,
}

impl Demo {
    /// Applies the whole demo only once, so that its problems stay solved.
    pub async fn apply(self, hub: &Client, dir: &Path, out: &mut dyn Write) -> anyhow::Result<()> {
        if dir.join(CHARTS).exists() {
            return Ok(());
        }
        apply_all(hub, include_str!("shop.yaml"), "").await?;
        if self == Self::Shop {
            return Ok(());
        }
        let charts = objects::repository(&dir.join(CHARTS), &CHART, clock::now())?;
        let payments = objects::repository(&dir.join(PAYMENTS), &ENVIRONMENTS, clock::now())?;
        label_clusters(hub).await?;
        apply_all(hub, include_str!("problems.yaml"), &charts).await?;
        apply_all(hub, include_str!("environments.yaml"), &payments).await?;
        let [run, are_recorded] = ready::demo();
        let search = include_str!("search.yaml");
        apply_all(hub, search, "").await?;
        ready::wait(hub, &run, out).await?;
        apply_all(hub, include_str!("rollout.yaml"), "").await?;
        ready::wait(hub, &are_recorded, out).await?;
        commit_release(&dir.join(PAYMENTS))?;
        apply_all(hub, &search.replace("search:2.3.0", "search:2.4.0"), "").await
    }
}

/// The first cluster is for staging.
async fn label_clusters(hub: &Client) -> anyhow::Result<()> {
    for cluster in hub.list(&CLUSTER.resource(), "", "").await? {
        let name = object::name(&cluster);
        let env = if name == "member1" { "staging" } else { "production" };
        let patch = json!({"metadata": {"labels": {"env": env}}});
        hub.merge(&CLUSTER.resource(), "", name, None, &patch).await?;
    }
    Ok(())
}

fn commit_release(repository: &Path) -> anyhow::Result<()> {
    let (path, text) = MANIFESTS;
    let path = repository.join(path);
    fs::write(&path, text.replace("payments:3.0.0", "payments:3.1.0"))
        .with_context(|| format!("could not write {}", path.display()))?;
    let author = Author { name: "Ada".into(), email: "ada@example.com".into() };
    kogge_git::commit_all(repository, "Accept payments by invoice", &author, clock::now())?;
    Ok(())
}

/// `url` is that of the GitRepository among the objects.
async fn apply_all(hub: &Client, text: &str, url: &str) -> anyhow::Result<()> {
    for mut document in yaml::documents(text, Reading::Kubectl)? {
        if document.value["kind"] == "GitRepository" {
            document.value["spec"]["url"] = url.into();
        }
        objects::apply(hub, &document.value).await?;
    }
    Ok(())
}
