//! Builds a kustomization with the field `kustomize` of its source.
//!
//! `edit` changes the kustomization as `kustomize edit` would. `walk` then visits its bases, and
//! replaces each item of `helmCharts` by the objects that `charts` renders. So kustomize needs
//! neither Helm nor the network.

mod charts;
mod edit;
mod walk;

use std::sync::Arc;

use kogge_git::{Options, RenderedObject, read_kustomization};
use serde_json::Value;

use self::walk::Walk;
use crate::{build::Part, error::Error, files::Files, settings::Kustomize};

/// The flags of `kustomize.buildOptions` that change no result here. Plugins stop the build.
const HARMLESS: [&str; 7] = [
    "--enable-helm",
    "--load-restrictor",
    "--load_restrictor",
    "--enable-alpha-plugins",
    "--enable-exec",
    "--reorder",
    "--helm-debug",
];

pub(crate) fn render(part: &Part<'_>, settings: &Kustomize) -> Result<Vec<RenderedObject>, Error> {
    let missing = || {
        Error::Invalid(format!("{} has kustomize, but its path has no kustomization", part.field))
    };
    let Files::Tree(tree) = &part.files else { return Err(missing()) };
    let (file, kustomization) = read_kustomization(tree, tree.path())?.ok_or_else(missing)?;
    let edited = edit::apply(part, tree, settings, &kustomization)?;
    let mut walk = Walk::new(part, tree, settings, enables_helm(part)?);
    walk.all(file, &kustomization, edited)?;
    // The objects of all sources get their variables and their labels together.
    let options = Options { variables: None, ..part.build.options.clone() };
    let built = part.build.renderer.render(&tree.checkout(walk.edits), &options)?;
    let mut objects = Arc::unwrap_or_clone(built);
    for it in &mut objects {
        remove_mark(&mut it.value);
    }
    Ok(objects)
}

/// Fails for a flag that would change the result.
fn enables_helm(part: &Part<'_>) -> Result<bool, Error> {
    let Some(options) = &part.build.build_options else { return Ok(true) };
    let mut flags = options.split_whitespace().filter(|it| it.starts_with('-'));
    let is_harmless = |flag: &&str| flag.split('=').next().is_some_and(|it| HARMLESS.contains(&it));
    if let Some(flag) = flags.clone().find(|it| !is_harmless(it)) {
        return Err(Error::Unsupported(format!(
            "{flag} in kustomize.buildOptions is not supported; remove it from the ConfigMap \
             argocd-cm on the hub"
        )));
    }
    Ok(flags.any(|it| ["--enable-helm", "--enable-helm=true"].contains(&it)))
}

/// kustomize removes the mark itself from version 5.8 on.
fn remove_mark(object: &mut Value) {
    if let Some(Value::Object(annotations)) = object.pointer_mut("/metadata/annotations")
        && annotations.remove(charts::MARK).is_some()
        && annotations.is_empty()
    {
        object["metadata"].as_object_mut().map(|it| it.remove("annotations"));
    }
}
