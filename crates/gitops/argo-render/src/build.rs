//! The inputs of a render.

use std::path::PathBuf;

use kogge_api::argo::{ApplicationSpec, Source};
use kogge_charts::Repository;
use kogge_git::{Options, Renderer};
use kogge_model::ObjectKey;
use serde::Serialize;

use crate::{
    files::{Content, Files},
    store::Store,
};

pub struct Build<'a> {
    /// The name of the Application.
    pub name: &'a str,
    pub spec: &'a ApplicationSpec,
    /// One item for each source of `spec`, in their order.
    pub sources: Vec<Fetched>,
    /// `None` while the cluster has not reported them. Only charts wait for that.
    pub cluster: Option<Capabilities>,
    /// `kustomize.buildOptions`. `None` if the hub has no ConfigMap `argocd-cm`.
    pub build_options: Option<String>,
    /// The limits of the tenant, the labels of the owner, and the keys for SOPS.
    pub options: &'a Options,
    /// The sources may have a commit that nobody has reviewed.
    pub is_proposal: bool,
    pub renderer: &'a Renderer,
    /// `None` runs Helm for each render.
    pub store: Option<Store>,
    pub hub: &'a dyn Hub,
}

/// The artifact of one source.
pub struct Fetched {
    /// The GitRepository, the OCIRepository or the HelmChart.
    pub key: ObjectKey,
    /// As the status of that object has it.
    pub revision: String,
    pub content: Content,
}

/// The facts about a cluster that a chart can read.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Capabilities {
    /// The version of Kubernetes.
    pub version: String,
    /// The API versions, alone and with their kinds.
    pub apis: Vec<String>,
}

/// The parts of a render that depend on the hub's machine and on its objects.
pub trait Hub {
    /// The program `helm`. The error has the command that installs it.
    fn helm(&self) -> Result<PathBuf, String>;

    /// A client for a URL that the files of `source` name, with the limits of its tenant.
    fn repository(&self, source: &ObjectKey, url: &str) -> kogge_charts::Result<Repository>;

    /// Whether a CRD on the hub defines a kind without namespaces.
    fn is_cluster_wide(&self, group: &str, kind: &str) -> bool;
}

/// One source of a build.
pub(crate) struct Part<'a> {
    pub build: &'a Build<'a>,
    pub source: &'a Source,
    pub fetched: &'a Fetched,
    pub files: Files<'a>,
    /// The place of the source in the Application, for messages.
    pub field: String,
}

impl Part<'_> {
    pub fn repository(&self, url: &str) -> kogge_charts::Result<Repository> {
        self.build.options.allowed.check(url).map_err(kogge_charts::Error::Reference)?;
        self.build.hub.repository(&self.fetched.key, url)
    }
}
