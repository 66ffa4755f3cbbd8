//! Renders the sources of an Application to objects, as Argo CD's repo-server does.
//!
//! All functions block. Helm and kustomize run confined and offline, so the hub fetches each chart for them.
//!
//! Reading order: this file, `build`, `settings`, then `directory` with `manifests`, `helm` with
//! `environment` and `store`, and `kustomize`. `objects` joins the results of all sources.
//! `installation` recognises Argo CD itself.

mod build;
mod directory;
mod environment;
mod error;
mod files;
mod helm;
pub mod installation;
mod kustomize;
mod manifests;
mod objects;
mod settings;
mod store;
#[cfg(test)]
mod tests;

use kogge_git::RenderedObject;

use self::{
    build::Part,
    files::Files,
    settings::{Settings, Tool},
};

pub use self::{
    build::{Build, Capabilities, Fetched, Hub},
    error::Error,
    files::Content,
    store::Store,
};

/// The objects of an Application, with its hooks. Only a hook may have a `generateName` instead of a name.
pub fn render(build: &Build<'_>) -> Result<Vec<RenderedObject>, Error> {
    let sources = build.spec.all_sources();
    if sources.len() != build.sources.len() {
        let message = "spec.sourceRef and spec.sources must name one object for each source";
        return Err(Error::Invalid(message.to_owned()));
    }
    let is_list = !build.spec.sources.is_empty();
    let mut all = Vec::new();
    for (index, (source, fetched)) in sources.iter().zip(&build.sources).enumerate() {
        // Such a source only lends its files to the others.
        if is_list && source.path.is_empty() && source.chart.is_empty() {
            continue;
        }
        let field = if is_list { format!("spec.sources[{index}]") } else { "spec.source".into() };
        let files = Files::of(&fetched.content, source)?;
        let part = Part { build, source, fetched, files, field };
        all.extend(render_part(&part)?);
    }
    objects::join(build, all)
}

fn render_part(part: &Part<'_>) -> Result<Vec<RenderedObject>, Error> {
    match Settings::read(part)?.tool(part)? {
        Tool::Directory(settings) => directory::render(part, &settings),
        Tool::Helm(settings) => helm::render(part, &settings),
        Tool::Kustomize(settings) => kustomize::render(part, &settings),
    }
}
