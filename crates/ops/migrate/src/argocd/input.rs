//! Reads Argo CD's objects and local copies of repositories.

use std::{
    collections::BTreeMap,
    fs, io,
    path::{Path, PathBuf},
};

pub use kogge_api::argo::{IN_CLUSTER_NAME, IN_CLUSTER_SERVER, SECRET_TYPE};
pub use kogge_argo::sources::normalized;
use kogge_client::{
    Client,
    command_error::{Context as _, Result},
};
pub use kogge_join::inventory::argocd::data;
use kogge_join::inventory::argocd::is_in_cluster;
use kogge_model::{Resource, object};
use serde_json::Value;

use super::render::Render;

const API_VERSION: &str = "argoproj.io/v1alpha1";

/// The files of a repository by their path. Only YAML and JSON files have their content.
pub type Checkout = BTreeMap<String, String>;

/// Argo CD's objects and the user's settings. The type has no `Debug`, since it contains Secrets.
pub struct Input {
    pub objects: Vec<Value>,
    /// By [`normalized`] URL.
    pub checkouts: BTreeMap<String, Checkout>,
    pub render: Render,
    /// Names in the fleet, by Argo CD's name or server.
    pub clusters: BTreeMap<String, String>,
    pub default_branch: String,
    pub namespace: String,
    pub overwrites: bool,
    /// Whether each chart gets an instance for each cluster.
    pub has_chart_instances: bool,
}

impl Input {
    pub fn all(&self, kind: &str) -> impl Iterator<Item = &Value> {
        self.objects.iter().filter(move |it| it["apiVersion"] == API_VERSION && it["kind"] == kind)
    }

    /// `kind` is `cluster`, `repository` or `repo-creds`.
    pub fn secrets(&self, kind: &str) -> impl Iterator<Item = &Value> {
        self.objects.iter().filter(move |it| object::label(it, SECRET_TYPE) == Some(kind))
    }

    pub fn has_clusters(&self) -> bool {
        self.secrets("cluster").next().is_some()
    }

    /// Whether the input has Secrets for clusters, but none for the cluster that runs Argo CD.
    pub fn lacks_own_secret(&self) -> bool {
        self.has_clusters() && !self.secrets("cluster").any(is_in_cluster)
    }

    pub fn checkout(&self, url: &str) -> Option<&Checkout> {
        self.checkouts.get(&normalized(url))
    }

    /// The server and the name of each cluster that Argo CD has.
    pub fn known_clusters(&self) -> impl Iterator<Item = (String, String)> {
        let stored = self.secrets("cluster").map(|it| (data(it, "server"), data(it, "name")));
        stored.chain([(IN_CLUSTER_SERVER.to_owned(), IN_CLUSTER_NAME.to_owned())])
    }
}

pub async fn from_cluster(client: &Client) -> Result<Vec<Value>> {
    let mut objects = Vec::new();
    for kind in ["Application", "ApplicationSet", "AppProject"] {
        let list = async { client.list(&client.resource(API_VERSION, kind).await?, "", "").await };
        objects.extend(list.await.with_context(|| format!("could not list Argo CD's {kind}s"))?);
    }
    let secrets = client.list(&Resource::secrets(), "", SECRET_TYPE).await;
    objects.extend(secrets.context("could not list Argo CD's clusters and repositories")?);
    Ok(objects)
}

pub fn checkouts(given: &[(String, PathBuf)]) -> Result<BTreeMap<String, Checkout>> {
    let read = |(url, directory): &(String, PathBuf)| {
        let mut files = Checkout::new();
        read_directory(directory, "", &mut files)
            .with_context(|| format!("--checkout: could not read {}", directory.display()))?;
        Ok((normalized(url), files))
    };
    given.iter().map(read).collect()
}

/// Follows no symlink, since its content would be copied to the output.
fn read_directory(directory: &Path, prefix: &str, files: &mut Checkout) -> io::Result<()> {
    for entry in fs::read_dir(directory)? {
        let entry = entry?;
        let kind = entry.file_type()?;
        let name = entry.file_name().to_string_lossy().into_owned();
        if kind.is_dir() && name != ".git" {
            read_directory(&entry.path(), &format!("{prefix}{name}/"), files)?;
        } else if kind.is_file() {
            let is_data = [".yaml", ".yml", ".json"].iter().any(|it| name.ends_with(it));
            let content = if is_data { fs::read(entry.path())? } else { Vec::new() };
            files.insert(format!("{prefix}{name}"), String::from_utf8_lossy(&content).into_owned());
        }
    }
    Ok(())
}
