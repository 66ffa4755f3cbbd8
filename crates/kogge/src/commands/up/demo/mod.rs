//! The objects of `kogge up --demo`.

use std::{io::Write, path::Path};

use kogge_client::Client;
use kogge_model::yaml::{self, Reading};
use serde_json::Value;

use super::{objects, ready};
use crate::clock;

/// The directory with the Git repository of the chart.
pub const CHARTS: &str = "demo-charts";
const CHART: [(&str, &str); 3] = [
    ("cache/Chart.yaml", "apiVersion: v2\nname: cache\nversion: 1.4.0\nappVersion: \"8.1\"\n"),
    ("cache/values.yaml", "replicas: 1\n"),
    ("cache/templates/deployment.yaml", include_str!("chart.yaml.tpl")),
];

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub enum Demo {
    /// The shop, a crashing workload, a waiting approval, a chart, and a cluster to upgrade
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
        apply_all(hub, include_str!("shop.yaml"), |_| ()).await?;
        if self == Self::Shop {
            return Ok(());
        }
        let url = objects::repository(&dir.join(CHARTS), &CHART, clock::now())?;
        let set_url = |object: &mut Value| {
            if object["kind"] == "GitRepository" {
                object["spec"]["url"] = url.as_str().into();
            }
        };
        apply_all(hub, include_str!("problems.yaml"), set_url).await?;
        let [runs, is_recorded] = ready::demo();
        let search = include_str!("search.yaml");
        apply_all(hub, search, |_| ()).await?;
        ready::wait(hub, &[runs], out).await?;
        apply_all(hub, include_str!("rollout.yaml"), |_| ()).await?;
        ready::wait(hub, &[is_recorded], out).await?;
        apply_all(hub, &search.replace("search:2.3.0", "search:2.4.0"), |_| ()).await
    }
}

async fn apply_all(hub: &Client, text: &str, edit: impl Fn(&mut Value)) -> anyhow::Result<()> {
    for mut document in yaml::documents(text, Reading::Kubectl)? {
        edit(&mut document.value);
        objects::apply(hub, &document.value).await?;
    }
    Ok(())
}
