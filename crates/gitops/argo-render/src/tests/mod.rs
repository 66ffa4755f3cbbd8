//! Renders Applications from a repository on disk, with the real Helm and kustomize.

mod directory;
mod helm;
mod kustomize;

use std::{cell::Cell, fs, path::PathBuf};

use jiff::Timestamp;
use kogge_api::{argo::ApplicationSpec, kind::KUSTOMIZATION};
use kogge_charts::{Repository, Settings};
use kogge_git::{Access, Options, Renderer, Tree};
use kogge_model::{ObjectKey, chain, yaml};
use kogge_testkit::kubectl::{self, Version};
use serde_json::Value;
use tempfile::TempDir;

use crate::{Build, Capabilities, Content, Error, Fetched, Hub, Store, render};

const REVISION: &str = "main@sha1:0123456789abcdef";

/// A repository, and the hub that renders it for one cluster.
struct Shop {
    directory: TempDir,
    cluster: Capabilities,
    build_options: Option<String>,
    uid: &'static str,
    helm_runs: Cell<usize>,
}

impl Hub for Shop {
    fn helm(&self) -> Result<PathBuf, String> {
        self.helm_runs.set(self.helm_runs.get() + 1);
        kubectl::helm().ok_or_else(String::new)
    }

    fn repository(&self, _: &ObjectKey, url: &str) -> kogge_charts::Result<Repository> {
        Repository::new(Settings::new(url, kogge_fetch::Options::new(Access::Machine)))
    }

    fn is_cluster_wide(&self, _: &str, kind: &str) -> bool {
        kind == "ClusterIssuer"
    }
}

impl Shop {
    fn with(files: &[(&str, &str)]) -> Self {
        let version = "v1.33.4-eks-1".to_owned();
        let shop = Self {
            directory: tempfile::tempdir().unwrap(),
            cluster: Capabilities { version, apis: vec!["a.example/v1".to_owned()] },
            build_options: None,
            uid: "1",
            helm_runs: Cell::default(),
        };
        shop.write(files);
        shop
    }

    /// `None` without Helm or kubectl.
    fn with_tools(files: &[(&str, &str)]) -> Option<Self> {
        kubectl::helm_or_skip().zip(kubectl::or_skip(Version::V1_37)).map(|_| Self::with(files))
    }

    fn root(&self) -> PathBuf {
        self.directory.path().join("repository")
    }

    fn write(&self, files: &[(&str, &str)]) {
        for (path, text) in files {
            let path = self.root().join(path);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, text).unwrap();
        }
    }

    /// `sources` is the field `source` or `sources` in YAML. A `chart` is the path of an archive.
    fn try_render(&self, sources: &str) -> Result<Vec<Value>, Error> {
        let text = format!("destination: {{namespace: shop}}\n{sources}");
        let spec = yaml::documents(&text, yaml::Reading::Kubectl).unwrap().remove(0).value;
        let spec: ApplicationSpec = serde_json::from_value(spec).unwrap();
        let key = KUSTOMIZATION.key("argocd", "web.eu");
        let fetch = |source: &kogge_api::argo::Source| {
            let (revision, content) = match source.chart.as_str() {
                "" => (REVISION, Content::Tree(Box::new(Tree::of_directory(&self.root())))),
                chart => ("1.0.0", Content::Chart(fs::read(self.root().join(chart)).unwrap())),
            };
            Fetched { key: key.clone(), revision: revision.to_owned(), content }
        };
        let labels = [("owner".to_owned(), "web".to_owned())].into();
        let kustomize = kubectl::path(Version::V1_37);
        let store = Store::new(self.directory.path(), &key, self.uid, Timestamp::UNIX_EPOCH);
        let objects = render(&Build {
            name: "web",
            spec: &spec,
            sources: spec.all_sources().iter().map(fetch).collect(),
            cluster: Some(self.cluster.clone()),
            build_options: self.build_options.clone(),
            options: &Options { labels, kustomize, ..Options::default() },
            is_proposal: false,
            renderer: &Renderer::new(0),
            store: Some(store),
            hub: self,
        })?;
        Ok(objects.into_iter().map(|it| it.value).collect())
    }

    #[track_caller]
    fn render(&self, sources: &str) -> Vec<Value> {
        self.try_render(sources).map_err(|it| chain(&it)).unwrap()
    }

    /// `NAMESPACE/NAME` of each object.
    #[track_caller]
    fn names(&self, sources: &str) -> String {
        let keys = self.render(sources).into_iter().map(|it| ObjectKey::of(&it));
        keys.map(|it| format!("{}/{}", it.namespace, it.name)).collect::<Vec<_>>().join(" ")
    }

    #[track_caller]
    fn fails(&self, sources: &str, text: &str) -> Error {
        let error = self.try_render(sources).unwrap_err();
        assert!(chain(&error).contains(text), "{}", chain(&error));
        error
    }

    #[track_caller]
    fn is_unsupported(&self, sources: &str, text: &str) {
        assert!(matches!(self.fails(sources, text), Error::Unsupported(_)));
    }
}

fn config_map(name: &str) -> String {
    format!("---\napiVersion: v1\nkind: ConfigMap\nmetadata: {{name: {name}}}\n")
}
