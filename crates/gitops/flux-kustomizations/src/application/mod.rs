//! Builds a Kustomization that runs an Application: gathers the inputs of `kogge_argo_render` from the hub.

mod files;
pub(super) mod set;

use std::{collections::BTreeSet, path::PathBuf, sync::Arc};

use kogge_api::{
    argo::{Definition, Source},
    condition,
    flux::{Instance, Kustomization},
    kind::{CLUSTER, HELM_CHART, KUSTOMIZATION},
    reason,
};
use kogge_argo::sources;
use kogge_argo_render::{Build, Capabilities, Error, Hub, Store, installation};
use kogge_flux_core::{artifacts::sources::SourceFiles, context::Shared};
use kogge_flux_sources::{charts::Charts, source};
use kogge_git::{Options, RenderedObject};
use kogge_model::{ObjectKey, chain, json::is_set, object, well_known::DEFINITION_GROUP};
use kogge_release::helm::Program;
use kogge_sync::inventory;
use tokio::runtime::Handle;

use super::{
    KustomizationController,
    build::{Failure, Rendered},
};

/// Marks an instance that is built for a plan. No stored object can have an annotation with spaces.
pub(super) const PLANNED: &str = "for a plan";

/// The fields of Flux that change a build. An Application has its own.
const FLUX_FIELDS: [&str; 7] = [
    "targetNamespace",
    "namePrefix",
    "nameSuffix",
    "images",
    "patches",
    "components",
    "buildMetadata",
];

impl KustomizationController {
    pub(super) async fn build_application(
        &self,
        kustomization: &Kustomization,
        application: Definition,
        source: SourceFiles,
        options: Options,
    ) -> Result<Rendered, Failure> {
        refuse_flux_fields(kustomization)?;
        let metadata = &kustomization.metadata;
        let charts = Charts::new(self.hub.clone(), self.git.clone(), self.git.charts.clone());
        let project = application.spec.project.clone();
        let is_plan = metadata.annotations.contains_key(PLANNED) || self.git.is_untrusted;
        let mut sources = Vec::new();
        for (index, files) in source.all().enumerate() {
            sources.push(match application.spec.all_sources().get(index) {
                Some(chart) if is_plan && HELM_CHART.matches(&files.key) => {
                    self.planned_chart(&charts, files, chart, &project).await?
                }
                _ => self.fetched(&charts, files).await?,
            });
        }
        let name = Instance::plain_name(metadata).to_owned();
        let cluster = Instance::of_metadata(metadata).and_then(|it| self.capabilities(it.cluster));
        let settings = self.hub.cache.unmanaged(&settings_key(kustomization));
        let build_options =
            settings.map(|it| object::text(&it, "/data/kustomize.buildOptions").to_owned());
        let store = self.store(kustomization);
        let hub = Machine { hub: self.hub.clone(), charts, project };
        let git = self.git.clone();
        let rendered = tokio::task::spawn_blocking(move || {
            kogge_argo_render::render(&Build {
                name: &name,
                spec: &application.spec,
                sources,
                cluster,
                build_options,
                options: &options,
                is_proposal: is_plan,
                renderer: &git.renderer,
                store,
                hub: &hub,
            })
        });
        let rendered = rendered.await.map_err(|it| Failure::of_task(&it))?;
        rendered.map(Arc::new).map_err(|it| failure(&it))
    }

    fn capabilities(&self, cluster: &str) -> Option<Capabilities> {
        let stored = self.hub.cache.unmanaged(&CLUSTER.key("", cluster))?;
        let version = object::text(&stored, "/status/kubernetesVersion").to_owned();
        let clusters = self.hub.fleet.all_clusters();
        let mut apis = Vec::new();
        for (version, kinds) in clusters.iter().find(|it| it.name == cluster)?.apis.as_deref()? {
            apis.push(version.clone());
            apis.extend(kinds.iter().map(|it| format!("{version}/{it}")));
        }
        (!version.is_empty()).then_some(Capabilities { version, apis })
    }

    /// `None` for an instance that only a plan has.
    fn store(&self, kustomization: &Kustomization) -> Option<Store> {
        let key =
            KUSTOMIZATION.key(&kustomization.metadata.namespace, &kustomization.metadata.name);
        let stored = self.hub.cache.unmanaged(&key)?;
        Some(Store::new(&self.git.charts, &key, object::uid(&stored), (self.hub.now)()))
    }
}

/// The ConfigMap on the hub with the settings of Argo CD.
fn settings_key(kustomization: &Kustomization) -> ObjectKey {
    ObjectKey::new("", "ConfigMap", &kustomization.metadata.namespace, "argocd-cm")
}

pub(super) fn is_application(kustomization: &Kustomization) -> bool {
    kustomization.spec.rest.contains_key("application")
}

/// The sources of an Application or a set after its first one.
pub(super) fn further_sources(kustomization: &Kustomization) -> Vec<ObjectKey> {
    // The build fails if it lacks a source.
    let named = kustomization.spec.further_sources().unwrap_or_default();
    let is_argos = is_application(kustomization) || set::is_set(kustomization);
    let keys = named.iter().filter(|_| is_argos).map(|reference| {
        let namespace = reference.namespace.as_deref().unwrap_or(&kustomization.metadata.namespace);
        ObjectKey::new(source::GROUP, &reference.kind, namespace, &reference.name)
    });
    keys.collect()
}

/// The objects that only the build of an Application reads.
pub(super) fn inputs(kustomization: &Kustomization) -> Vec<ObjectKey> {
    let mut keys = further_sources(kustomization);
    keys.extend(is_application(kustomization).then(|| settings_key(kustomization)));
    keys
}

/// The parts of Argo CD's own installation that an Application does not apply.
pub(super) fn held(kustomization: &Kustomization, all: &[RenderedObject]) -> BTreeSet<ObjectKey> {
    let Ok(Some(application)) = kustomization.spec.application() else { return BTreeSet::new() };
    let held = installation::held(&application, all.iter().map(|it| &it.value));
    held.into_iter().map(ObjectKey::of).filter(|it| !inventory::has(kustomization, it)).collect()
}

fn refuse_flux_fields(kustomization: &Kustomization) -> Result<(), Failure> {
    let spec = serde_json::json!(kustomization.spec);
    let Some(field) = FLUX_FIELDS.iter().find(|it| is_set(&spec[it])) else { return Ok(()) };
    let message = format!(
        "spec.{field} is not supported for an Application; set the field kustomize or helm of its \
         source instead"
    );
    Err(Failure::new(condition::UNSUPPORTED, message))
}

fn failure(error: &Error) -> Failure {
    let reason = match error {
        Error::Unsupported(_) => condition::UNSUPPORTED,
        Error::Waits(_) => reason::ARTIFACT_FAILED,
        _ => reason::BUILD_FAILED,
    };
    Failure { retry: error.retry(), ..Failure::new(reason, chain(error)) }
}

/// The hub, for a thread that may block.
struct Machine {
    hub: Shared,
    charts: Charts,
    project: String,
}

impl Hub for Machine {
    fn helm(&self) -> Result<PathBuf, String> {
        Handle::current().block_on(Program::find()).map(|it| it.path().to_owned())
    }

    fn repository(
        &self,
        source: &ObjectKey,
        url: &str,
    ) -> kogge_charts::Result<kogge_charts::Repository> {
        // The credentials of another project must not reach this one.
        let chart = Source { repo_url: url.into(), chart: "any".into(), ..Source::default() };
        let own = sources::objects(&chart, &self.project);
        let is_usable =
            |name: &str| !name.starts_with(sources::PREFIX) || own.iter().any(|it| it.name == name);
        self.charts.repository_at(source, url, &is_usable)
    }

    fn is_cluster_wide(&self, group: &str, kind: &str) -> bool {
        let all = ObjectKey::new(DEFINITION_GROUP, "CustomResourceDefinition", "", "");
        let is_in_group = |name: &str| name.split_once('.').is_some_and(|(_, it)| it == group);
        let definitions = self.hub.cache.with_prefix(&all, is_in_group);
        definitions.iter().filter(|definition| definition.mentions(kind)).any(|definition| {
            let spec = &definition.unmanaged()["spec"];
            spec["names"]["kind"] == kind && spec["scope"] == "Cluster"
        })
    }
}
