//! Prepares the rendered objects of an instance.
//!
//! Flux's kinds among them become instances of the same cluster. Flux's own programs are left out,
//! since the hub does their work. Its ServiceAccounts and roles stay, since repositories name them.

use kogge_api::{
    Kind, ObjectMeta,
    flux::{INSTANCE_STAGE, Instance, Kustomization},
    kind::{ARTIFACT_GENERATOR, EXTERNAL_ARTIFACT, KUSTOMIZATION},
};
use kogge_git::RenderedObject;
use kogge_model::{ObjectKey, object, well_known::RBAC_GROUP};
use kogge_owners::{kinds, tenancy::Identity};
use serde_json::Value;

use super::{manifest, stages, triggers::Targets};
use crate::context::Context;

/// The name of the Kustomization that `flux bootstrap` writes.
const BOOTSTRAP: &str = "flux-system";

/// Changes nothing if `writer` is no instance. `source` is the key of its source.
pub(crate) fn adapt(
    hub: &Context,
    writer: &Kustomization,
    source: &ObjectKey,
    objects: &mut Vec<RenderedObject>,
) -> Result<(), String> {
    if Instance::of_metadata(&writer.metadata).is_none() {
        return Ok(());
    }
    objects.retain(|it| !is_program(&it.value) && !is_own(&it.value, writer, source));
    let is_child = |it: &&mut Value| kinds::runs_on_hub(&hub.cache, &ObjectKey::of(it));
    let children = objects.iter_mut().map(|it| &mut it.value).filter(is_child).collect();
    make_instances(hub, KUSTOMIZATION, &writer.metadata, &hub.tenants.identity(writer), children)
}

/// Turns objects of Flux's kinds into instances of the cluster of their writer, which has `kind`.
pub(crate) fn make_instances(
    hub: &Context,
    kind: Kind,
    writer: &ObjectMeta,
    identity: &Identity,
    mut children: Vec<&mut Value>,
) -> Result<(), String> {
    let Some(instance) = Instance::of_metadata(writer) else { return Ok(()) };
    let clusters = hub.fleet.clusters();
    let cluster = clusters.iter().find(|it| it.name == instance.cluster);
    let cluster =
        cluster.ok_or_else(|| format!("cluster {} is not in the fleet", instance.cluster))?;
    for child in children.iter_mut().filter(|it| object::namespace(it).is_empty()) {
        child["metadata"]["namespace"] = "default".into();
    }
    let mut targets =
        Targets::of_children(hub, children.iter().flat_map(|it| made_by(it)).collect());
    // The author of a repository with a ServiceAccount must not read the Secrets of its writer.
    let is_trusted = *identity == Identity::Hub;
    for child in children {
        let key = ObjectKey::of(child);
        let home = if is_trusted { instance.home } else { &key.namespace };
        // Selectors name the present version of a kind.
        let written = child["apiVersion"].take();
        let (group, version) = kinds::group_and_version(&key.kind).unwrap_or_default();
        child["apiVersion"] = format!("{group}/{version}").into();
        *child = manifest::overridden(child.take(), &hub.fleet.overrides(&key), cluster, home)
            .map_err(|it| format!("{key}: {it}"))?;
        child["apiVersion"] = written;
        manifest::for_cluster(child, &cluster.name, home, |it| targets.is_own(it, &cluster.name));
        let stage = writer.annotations.get(INSTANCE_STAGE);
        if let Some(stage) = stage.filter(|_| stages::reads_sources(&key)) {
            child["metadata"]["annotations"][INSTANCE_STAGE] = stage.as_str().into();
        }
    }
    targets.record(&kind.key(&writer.namespace, &writer.name));
    Ok(())
}

/// Whether an object installs one of Flux's controllers or kinds.
fn is_program(object: &Value) -> bool {
    let is_kept = ["Namespace", "ServiceAccount"].contains(&object::text(object, "/kind"))
        || object::group(object) == RBAC_GROUP;
    let has_label = |name: &str| object::label(object, &format!("app.kubernetes.io/{name}"));
    // Users give the first label to their dashboards and monitors too.
    has_label("part-of") == Some("flux")
        && has_label("version").is_some()
        && !is_kept
        && !kinds::is_served(object::group(object), object::text(object, "/kind"))
}

/// Whether an object is the writer or its source, as `flux bootstrap` has put them into Git. The
/// objects on the hub take their place.
fn is_own(object: &Value, writer: &Kustomization, source: &ObjectKey) -> bool {
    let key = ObjectKey::of(object);
    let plain = |path: &str| path.trim_start_matches("./").trim_matches('/').to_owned();
    let is_bootstrap = key.name == BOOTSTRAP
        && plain(object::text(object, "/spec/path")) == plain(&writer.spec.path);
    let is_writer = key.namespace == writer.metadata.namespace
        && key.name == Instance::plain_name(&writer.metadata);
    key == *source || KUSTOMIZATION.matches(&key) && (is_writer || is_bootstrap)
}

/// The key of an object, and those of the artifacts that it generates.
fn made_by(object: &Value) -> Vec<ObjectKey> {
    let key = ObjectKey::of(object);
    let artifacts = object::items(object, "/spec/artifacts")
        .iter()
        .filter(|_| ARTIFACT_GENERATOR.matches(&key));
    let artifacts =
        artifacts.map(|it| EXTERNAL_ARTIFACT.key(&key.namespace, object::text(it, "/name")));
    artifacts.chain([key.clone()]).collect()
}
