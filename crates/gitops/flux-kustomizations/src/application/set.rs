//! Builds a Kustomization that runs an ApplicationSet. Its objects are the generated Applications.

use std::sync::Arc;

use kogge_api::{
    argo::{APPLICATION_SET, SetDefinition},
    condition,
    flux::{Artifact, Kustomization},
    kind::{CLUSTER, KUSTOMIZATION},
    reason,
};
use kogge_argo::{
    set::{self, Error, Set, convert::set_name, git::Checkout},
    sources,
};
use kogge_engine::cache::{Cache, Changed};
use kogge_flux_core::{
    artifacts::{git::Git, sources::SourceFiles},
    set_clusters,
};
use kogge_git::{Options, RenderedObject, finish_objects};
use kogge_model::{ObjectKey, chain};

use crate::{
    KustomizationController,
    build::{self, Failure, Rendered, without_tree},
    source_of,
};

/// The revision of a set without a Git generator.
const WITHOUT_GIT: &str = "generators";

const FIELD: &str = "applicationSet";

pub(crate) fn is_set(kustomization: &Kustomization) -> bool {
    kustomization.spec.rest.contains_key(FIELD)
}

/// Stands for the files of a set that reads none. `None` for any other Kustomization.
pub(crate) fn no_files(reader: &Kustomization) -> Option<SourceFiles> {
    let artifact = || Artifact { revision: WITHOUT_GIT.to_owned(), ..Artifact::default() };
    let has_none = is_set(reader) && reader.spec.source_ref.name == sources::NONE;
    has_none.then(|| SourceFiles::earlier(&source_of(reader), "", artifact()))
}

/// All sets, if a cluster has come or gone, or has other labels.
pub(crate) fn affected_keys(cache: &Cache, change: &Changed) -> Vec<ObjectKey> {
    if !CLUSTER.matches(&change.key) || change.is_status_only() {
        return Vec::new();
    }
    let all =
        cache.select(KUSTOMIZATION.group, KUSTOMIZATION.name, |_, name| set_name(name).is_some());
    all.into_iter().filter(|(_, it)| it.mentions(FIELD)).map(|(key, _)| key).collect()
}

impl KustomizationController {
    pub(crate) async fn build_set(
        &self,
        kustomization: &Kustomization,
        definition: SetDefinition,
        source: SourceFiles,
        options: Options,
    ) -> Result<Rendered, Failure> {
        super::refuse_flux_fields(kustomization)?;
        let reads_git = no_files(kustomization).is_none();
        let metadata = kustomization.metadata.clone();
        let hub = self.hub.clone();
        let git = self.git.clone();
        let expand = move || {
            let SetDefinition { stored_on, spec, .. } = &definition;
            let name = set_name(&metadata.name).unwrap_or(&metadata.name);
            let checkouts = source.all().filter(|_| reads_git).map(|it| checkout(&git, it));
            let objects = set::expand(&Set {
                name,
                namespace: &metadata.namespace,
                spec,
                clusters: &set_clusters::known_to(&hub, &metadata.namespace, stored_on),
                checkouts: &checkouts.collect::<Result<Vec<_>, _>>()?,
                find: &|destination| set_clusters::name_of(&hub, stored_on, destination),
            });
            let file = format!("{} {name}", APPLICATION_SET.name);
            let rendered = |value| RenderedObject { value, file: file.clone(), line: 0 };
            let objects = objects.and_then(set::check_names).map_err(failure)?;
            let objects = objects.into_iter().map(rendered).collect();
            finish_objects(objects, &options).map(Arc::new).map_err(|it| build::failure(&it))
        };
        tokio::task::spawn_blocking(expand).await.map_err(|it| Failure::of_task(&it))?
    }
}

fn checkout(git: &Git, files: &SourceFiles) -> Result<Checkout<'static>, Failure> {
    let tree = files.tree(git, "").map_err(without_tree)?.checkout([]);
    let paths = tree.paths(true).map_err(|it| Failure::new(reason::BUILD_FAILED, chain(&it)))?;
    let read = move |path: &str| {
        tree.file(path).map_err(|it| chain(&it))?.ok_or_else(|| format!("{path} is no file"))
    };
    Ok(Checkout::new(paths.into_iter().collect(), Box::new(read)))
}

fn failure(error: Error) -> Failure {
    match error {
        Error::Unsupported(why) => Failure::new(condition::UNSUPPORTED, why),
        Error::Invalid(why) => Failure::new(reason::BUILD_FAILED, why),
    }
}
