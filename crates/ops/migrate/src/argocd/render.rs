//! Renders one source of an Application from the checkouts, as Argo CD does. It runs Helm and kustomize.
//!
//! A chart sees Helm's default version of Kubernetes and no CRDs, because the import reads no cluster.

use std::{
    cell::RefCell,
    collections::{BTreeMap, BTreeSet},
    path::PathBuf,
};

use kogge_api::argo::{ApplicationSpec, Source};
use kogge_argo_render::{Build, Capabilities, Content, Error, Fetched, Hub};
use kogge_charts::Repository;
use kogge_git::{Options, Renderer, Tree};
use kogge_model::{ObjectKey, chain};
use kogge_release::helm::Program;
use serde_json::{Value, json};

use super::{charts, input::normalized};

/// The objects of one source, each in the namespace that Argo CD gives it.
#[derive(Clone, Default)]
pub struct Rendered {
    pub objects: Vec<Value>,
    /// Whether its kustomization or a base has `helmCharts`.
    pub has_helm_charts: bool,
    /// The reason why `objects` is empty, if the source could not be rendered.
    pub failure: Option<String>,
}

impl Rendered {
    pub fn failed(why: impl Into<String>) -> Self {
        Self { failure: Some(why.into()), ..Self::default() }
    }
}

/// Takes the name and the spec of an Application, and blocks. Only the first source has content,
/// and the others lend their value files.
pub type Render = Box<dyn Fn(&str, &ApplicationSpec) -> Rendered + Send>;

/// `checkouts` has URLs with their directories. Offline, a source with a remote dependency fails.
pub async fn renderer(checkouts: &[(String, PathBuf)], is_online: bool) -> Render {
    let helm = if checkouts.is_empty() { None } else { Program::find().await.ok() };
    let machine = Machine {
        directories: checkouts.iter().map(|(url, it)| (normalized(url), it.clone())).collect(),
        helm: helm.map(|it| it.path().to_owned()),
        is_online,
        last_url: RefCell::default(),
        failed_urls: RefCell::default(),
    };
    // The import converts an ApplicationSet several times.
    let done = RefCell::new(BTreeMap::new());
    Box::new(move |name, spec| {
        let mut done = done.borrow_mut();
        let result = done.entry(json!([name, spec]).to_string());
        result.or_insert_with(|| machine.render(name, spec)).clone()
    })
}

struct Machine {
    /// By [`normalized`] URL.
    directories: BTreeMap<String, PathBuf>,
    helm: Option<PathBuf>,
    is_online: bool,
    /// The Helm repository that a render has used last.
    last_url: RefCell<String>,
    /// These Helm repositories are not asked again, since each attempt may last until its timeout.
    failed_urls: RefCell<BTreeSet<String>>,
}

impl Machine {
    fn render(&self, name: &str, spec: &ApplicationSpec) -> Rendered {
        let mut result = self.objects(name, spec, "");
        let has_helm_charts =
            matches!(&result, Err(error) if error.to_string().contains("needs --enable-helm"));
        if has_helm_charts {
            result = self.objects(name, spec, "--enable-helm");
        }
        if matches!(result, Err(Error::Chart(kogge_charts::Error::Fetch(_)))) {
            self.failed_urls.borrow_mut().insert(self.last_url.take());
        }
        match result {
            Ok(objects) => Rendered { objects, has_helm_charts, failure: None },
            Err(error) => {
                let line = chain(&error).split_whitespace().collect::<Vec<_>>().join(" ");
                Rendered { has_helm_charts, ..Rendered::failed(line) }
            }
        }
    }

    fn objects(
        &self,
        name: &str,
        spec: &ApplicationSpec,
        build_options: &str,
    ) -> Result<Vec<Value>, Error> {
        let sources = spec.all_sources().iter().map(|it| self.fetch(it));
        let objects = kogge_argo_render::render(&Build {
            name,
            spec,
            sources: sources.collect::<Result<_, _>>()?,
            cluster: Some(Capabilities::default()),
            build_options: Some(build_options.to_owned()),
            options: &Options { remote_bases: self.is_online, ..Options::default() },
            is_proposal: false,
            // Without a cache, since the hash of a directory does not identify its content.
            renderer: &Renderer::new(0),
            store: None,
            hub: self,
        })?;
        Ok(objects.into_iter().map(|it| it.value).collect())
    }

    fn fetch(&self, source: &Source) -> Result<Fetched, Error> {
        if !source.chart.is_empty() {
            return Err(Error::Invalid("its chart is in a Helm repository".to_owned()));
        }
        let directory = self.directories.get(&normalized(&source.repo_url));
        let missing = || Error::Invalid("no --checkout has its files".to_owned());
        Ok(Fetched {
            key: kogge_api::kind::GIT_REPOSITORY.key("", "checkout"),
            revision: source.target_revision.clone(),
            content: Content::Tree(Box::new(Tree::of_directory(directory.ok_or_else(missing)?))),
        })
    }
}

impl Hub for Machine {
    fn helm(&self) -> Result<PathBuf, String> {
        self.helm.clone().ok_or_else(|| "the PATH has no helm of version 4 or later".to_owned())
    }

    fn repository(&self, _: &ObjectKey, url: &str) -> kogge_charts::Result<Repository> {
        let refused = |why| Err(kogge_charts::Error::Reference(format!("{url}: {why}")));
        if !self.is_online {
            return refused("downloads are off");
        }
        if self.failed_urls.borrow().contains(url) {
            return refused("an earlier download has failed");
        }
        self.last_url.replace(url.to_owned());
        charts::repository(url)
    }

    fn is_cluster_wide(&self, _: &str, _: &str) -> bool {
        false
    }
}
