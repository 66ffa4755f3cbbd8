//! Fetches and renders the directory of a root for a search.

use kogge_api::{
    condition,
    flux::{Kustomization, KustomizationSpec, STRICT_SUBSTITUTE},
    reason,
};
use kogge_flux_core::{
    artifacts::{git::Git, sources::SourceFiles},
    bootstrap::{Found, Variant},
    destination::inputs,
};
use kogge_flux_instances::variants;
use kogge_git::{Decryption, Options};
use kogge_model::object;
use serde_json::Value;

use super::search::{Search, Stop, refused};
use crate::{
    build::{self, Rendered},
    decide::Attempt,
    source_of, spec,
};

/// A directory that defines the root.
pub(super) struct Directory {
    files: SourceFiles,
    path: String,
    /// Rendered without keys, variables and the patches of the root.
    pub objects: Rendered,
    pub found: Found,
}

/// The directory that `flux bootstrap` applies, if it exists. A root may leave it out of its own render.
pub(super) async fn of_flux(git: &Git, files: &SourceFiles, root: &str) -> Option<String> {
    let path = format!("./{}/flux-system", root.trim_matches('/'));
    let git = git.clone();
    let files = files.clone();
    tokio::task::spawn_blocking(move || files.tree(&git, &path).is_ok().then_some(path))
        .await
        .ok()?
}

impl Search<'_> {
    pub(super) async fn files(&self, variant: Option<&Variant>) -> Result<SourceFiles, Stop> {
        let hub = &self.controller.hub;
        let Some(variant) = variant.filter(|_| !self.origin.is_null()) else {
            let files = self.controller.files(&self.root);
            return files.map_err(|it| Stop::Unreadable(Box::new(build::without_files(it))));
        };
        let fields = variant.describe();
        if variant.origin.namespace != self.root.metadata.namespace {
            return Err(refused(format!(
                "Git sets {fields}, but {} is in another namespace; move the source to the \
                 namespace of the parent",
                variant.origin
            )));
        }
        if !self.is_plan {
            variants::ensure(hub, variant).await.map_err(|it| refused(it.chain()))?;
        }
        let key = variant.key();
        SourceFiles::for_reader(&hub.cache, &key, &self.root.metadata).map_err(|_| {
            match fetch_failure(&hub.cache.unmanaged(&key).unwrap_or_default()) {
                Some(why) => refused(format!("Git sets {fields}, but {key} has no files: {why}")),
                None => Stop::Unfetched(fields),
            }
        })
    }

    pub(super) async fn find(&self, files: SourceFiles) -> Result<Option<Directory>, Box<Attempt>> {
        let path = &self.root.spec.path;
        if let Some(found) = self.find_in(&files, path.clone()).await? {
            return Ok(Some(found));
        }
        let Some(path) = of_flux(&self.controller.git, &files, path).await else { return Ok(None) };
        // A directory that the root does not use may be broken.
        Ok(self.find_in(&files, path).await.ok().flatten())
    }

    async fn find_in(
        &self,
        files: &SourceFiles,
        path: String,
    ) -> Result<Option<Directory>, Box<Attempt>> {
        let objects = self.render(files, &path, &self.written, &[]).await?;
        let found =
            Found::among(&self.controller.hub.cache, &objects, &self.root, &source_of(&self.root));
        Ok(found.map(|found| Directory { files: files.clone(), path, objects, found }))
    }

    /// Renders a directory with these fields of `reader`, unless the root does not render it.
    pub(super) async fn render_again(
        &self,
        directory: &Directory,
        reader: &Value,
        fields: &[&str],
    ) -> Result<Rendered, Stop> {
        if directory.path != self.root.spec.path {
            return Ok(directory.objects.clone());
        }
        self.render(&directory.files, &directory.path, reader, fields).await.map_err(Stop::Refused)
    }

    async fn render(
        &self,
        files: &SourceFiles,
        path: &str,
        reader: &Value,
        fields: &[&str],
    ) -> Result<Rendered, Box<Attempt>> {
        let used = fields.iter().filter(|it| !reader["spec"][**it].is_null());
        let spec = KustomizationSpec {
            path: path.to_owned(),
            interval: self.root.spec.interval.clone(),
            target_namespace: self.root.spec.target_namespace.clone(),
            service_account_name: self.root.spec.service_account_name.clone(),
            rest: used.map(|it| ((*it).to_owned(), reader["spec"][*it].clone())).collect(),
            ..KustomizationSpec::default()
        };
        let mut plain = Kustomization { spec, ..self.root.clone() };
        plain.metadata.annotations.insert(STRICT_SUBSTITUTE.to_owned(), "false".to_owned());
        let revision = &files.artifact.revision;
        let failed = |failure| Box::new(self.controller.failed_build(&plain, revision, failure));
        let found = inputs::read(&self.controller.hub, reader, spec::inputs(&plain)).await;
        let found = found
            .map_err(|it| Attempt::failed(revision, it.reason(reason::BUILD_FAILED), it.message))?;
        let options =
            spec::render_options(&plain, &found).map_err(|it| failed(build::failure(&it)))?;
        let options = Options { decryption: Decryption::Keep, ..options };
        self.controller.build_with(&plain, files.clone(), options).await.map_err(failed)
    }
}

/// The reason why a source gets no new artifact.
pub(super) fn fetch_failure(source: &Value) -> Option<&str> {
    if source["spec"]["suspend"] == true {
        return Some("it is suspended");
    }
    let ready = object::condition(source, condition::READY)?;
    (ready["status"] == "False").then(|| object::text(ready, "/message"))
}
