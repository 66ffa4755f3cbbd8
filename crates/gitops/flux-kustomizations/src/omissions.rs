//! Leaves out the objects that must not or cannot be applied, so that the others are.

use std::{collections::BTreeMap, sync::Arc};

use kogge_api::{
    Condition, condition,
    flux::{INSTANCE_OF, Instance, Kustomization},
    kind::HELM_RELEASE,
};
use kogge_argo_render::installation;
use kogge_client::Fault;
use kogge_engine::cache::Cache;
use kogge_flux_core::artifacts::git::Git;
use kogge_flux_core::{
    bootstrap::{Variant, own_keys},
    caveats::FIELDS_LEFT_OUT,
    context::Context,
    destination::{Destination, Place},
    programs::{self, IMAGE_GROUP},
};
use kogge_flux_instances::children;
use kogge_flux_sources::on_cluster::AWAITS_CHANGE;
use kogge_git::{BuildError, Options, RenderedObject, Tree};
use kogge_model::{ObjectKey, object, text::list};
use kogge_sync::inventory;

use super::{application, build::Rendered, source_of, unknown_fields};

const OBJECTS_LEFT_OUT: &str = "ObjectsLeftOut";
const ONLY_ROOTS: &str = "it selects other files than the hub's source, which only the directory of the \
    root can do; move it there";
const MOST_NAMED: usize = 10;

pub(super) struct Omitted {
    /// No health check waits for these objects.
    pub keys: Vec<ObjectKey>,
    pub condition: Option<Condition>,
}

/// Flux's own installation has expressions such as `${var}` in its descriptions. It is left out, so they must not fail
/// the build.
pub(super) fn render_tree(
    git: &Git,
    tree: &Tree,
    writer: &Kustomization,
    options: Options,
) -> Result<Rendered, BuildError> {
    let failure = match git.renderer.render(tree, &options) {
        Err(failure @ BuildError::Invalid { .. }) if options.variables.is_some() => failure,
        other => return other,
    };
    let as_written = git.renderer.render(tree, &Options { variables: None, ..options.clone() })?;
    let left_out = children::programs_to_leave_out(writer, &as_written);
    if left_out.is_empty() {
        return Err(failure);
    }
    git.renderer.render(tree, &Options { left_out, ..options })
}

/// Turns a render into the objects to apply. An object in the inventory stays, or it would be pruned.
/// `is_repeated`: the revision and the spec are applied already, and nobody has asked for this run.
pub(super) async fn prepare(
    to: &Destination,
    kustomization: &Kustomization,
    rendered: &mut Rendered,
    is_repeated: bool,
) -> Result<Omitted, String> {
    let mut by_reason = BTreeMap::<String, Vec<ObjectKey>>::new();
    if let Some(source) = redefined_source(&to.hub.cache, kustomization, rendered) {
        by_reason.insert(ONLY_ROOTS.to_owned(), vec![source]);
    }
    let mut keys = children::adapt(&to.hub, kustomization, &source_of(kustomization), rendered)?;
    let starts_unasked = is_repeated && matches!(to.place, Place::Cluster(_));
    // A cluster outside the fleet may have its own Flux.
    let may_install =
        matches!(to.place, Place::KubeConfig { .. }) || may_install(&to.hub, kustomization);
    for it in rendered.iter() {
        let why = if programs::starts_flux(&it.value) && !may_install {
            programs::why_held("that")
        } else if starts_unasked && programs::is_program(&it.value) && !may_install {
            AWAITS_CHANGE.to_owned()
        } else if lacks_image_kind(to, it, rendered).await {
            why_unserved(to)
        } else {
            continue;
        };
        let key = ObjectKey::of(&it.value);
        if !inventory::has(kustomization, &key) {
            by_reason.entry(why).or_default().push(key);
        }
    }
    for key in application::held(kustomization, rendered) {
        by_reason.entry(installation::why_held()).or_default().push(key);
    }
    let fields = unknown_fields::drop_all(to, rendered).await;
    if by_reason.is_empty() && fields.is_empty() {
        return Ok(Omitted { keys, condition: None });
    }
    let mut messages: Vec<_> = by_reason
        .iter()
        .map(|(why, all)| format!("left out {}, because {why}", list(all, MOST_NAMED)))
        .collect();
    if !fields.is_empty() {
        let fields = list(fields, MOST_NAMED);
        messages.push(format!(
            "left out {fields}, because the kind has no such field; correct it in Git"
        ));
    }
    let reason = if by_reason.is_empty() { FIELDS_LEFT_OUT } else { OBJECTS_LEFT_OUT };
    let left_out: Vec<_> = by_reason.into_values().flatten().collect();
    Arc::make_mut(rendered).retain(|it| !left_out.contains(&ObjectKey::of(&it.value)));
    keys.extend(left_out);
    let found = Condition::new(condition::FULLY_APPLIED, false, reason, messages.join("; "));
    Ok(Omitted { keys, condition: Some(found) })
}

/// The source of a nested instance, if its directory gives that another branch.
fn redefined_source(
    cache: &Cache,
    kustomization: &Kustomization,
    rendered: &[RenderedObject],
) -> Option<ObjectKey> {
    let metadata = &kustomization.metadata;
    Instance::of_metadata(metadata).filter(|_| !metadata.annotations.contains_key(INSTANCE_OF))?;
    let source = source_of(kustomization);
    let key = own_keys(cache, rendered, kustomization, &source)
        .into_iter()
        .find(|it| it.kind == source.kind)?;
    let in_git = rendered.iter().find(|it| ObjectKey::of(&it.value) == key)?;
    Variant::between(&cache.unmanaged(&source)?, &in_git.value["spec"]).map(|_| key)
}

/// Leaves a second Flux out of the plan of an instance, as [`prepare`] does in its run.
pub(super) fn drop_second_flux(hub: &Context, instance: &Kustomization, rendered: &mut Rendered) {
    let is_held = |object: &RenderedObject| {
        programs::starts_flux(&object.value)
            && !inventory::has(instance, &ObjectKey::of(&object.value))
    };
    if !may_install(hub, instance) {
        Arc::make_mut(rendered).retain(|it| !is_held(it));
    }
}

/// Leaves Argo CD itself out of the plan of an Application, as [`prepare`] does in its run.
pub(super) fn drop_argo_cd(instance: &Kustomization, rendered: &mut Rendered) {
    let held = application::held(instance, rendered);
    if !held.is_empty() {
        Arc::make_mut(rendered).retain(|it| !held.contains(&ObjectKey::of(&it.value)));
    }
}

/// A fleet that leaves its releases to Flux needs that on the clusters.
fn may_install(hub: &Context, kustomization: &Kustomization) -> bool {
    programs::is_allowed(&kustomization.metadata)
        || hub.is_left_to_clusters(&HELM_RELEASE.key("", ""))
}

async fn lacks_image_kind(
    to: &Destination,
    object: &RenderedObject,
    all: &[RenderedObject],
) -> bool {
    let is_definition = |it: &RenderedObject| it.value["spec"]["group"] == IMAGE_GROUP;
    if object::group(&object.value) != IMAGE_GROUP || all.iter().any(is_definition) {
        return false;
    }
    let [version, kind] = ["/apiVersion", "/kind"].map(|it| object::text(&object.value, it));
    to.resource(version, kind).await.is_err_and(|it| matches!(it.fault, Fault::NoSuchKind { .. }))
}

fn why_unserved(to: &Destination) -> String {
    let first =
        if to.is_remote() { "" } else { "apply them with an instance for one cluster, and " };
    format!(
        "{} does not serve their apiVersion, so no image is updated; {first}install Flux's \
         image-reflector-controller and image-automation-controller there as an add-on, or raise an \
         old apiVersion with flux migrate -f .",
        to.place
    )
}
