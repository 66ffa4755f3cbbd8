//! Decides whether the hub runs the objects of one of Flux's kinds, or leaves them to clusters.
//!
//! Earlier releases did not have the kinds of [`OPTIONAL`]. Users stored their definitions, and
//! placed the objects on clusters that run Flux. A definition with [`ON_CLUSTERS`] keeps that
//! meaning: it replaces the built-in kind. Every other definition of a built-in kind has no effect
//! on the hub, since most repositories contain Flux's own installation.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::LazyLock,
};

use kogge_api::{
    argo::{APPLICATION, APPLICATION_SET, PROJECT, RUN_ON_HUB},
    kind::ARTIFACT_GENERATOR,
};
use kogge_client::Client;
use kogge_engine::cache::{Cache, Object};
use kogge_model::{ObjectKey, command, object, well_known::DEFINITION_GROUP};
use serde_json::Value;

/// The annotation of a CustomResourceDefinition. Its value is `true`.
pub const ON_CLUSTERS: &str = "kogge.dev/flux-on-clusters";

pub const DEFINITION: &str = "CustomResourceDefinition";

/// The kinds that a definition can replace, each with the name of that definition.
const OPTIONAL: [(&str, &str); 9] = [
    ("Alert", "alerts.notification.toolkit.fluxcd.io"),
    ("ArtifactGenerator", "artifactgenerators.source.extensions.fluxcd.io"),
    ("ExternalArtifact", "externalartifacts.source.toolkit.fluxcd.io"),
    ("HelmChart", "helmcharts.source.toolkit.fluxcd.io"),
    ("HelmRelease", "helmreleases.helm.toolkit.fluxcd.io"),
    ("HelmRepository", "helmrepositories.source.toolkit.fluxcd.io"),
    ("OCIRepository", "ocirepositories.source.toolkit.fluxcd.io"),
    ("Provider", "providers.notification.toolkit.fluxcd.io"),
    ("Receiver", "receivers.notification.toolkit.fluxcd.io"),
];

pub fn is_flux(group: &str) -> bool {
    group.ends_with(".toolkit.fluxcd.io") || group == ARTIFACT_GENERATOR.group
}

/// The group and the version of one of Flux's kinds that the hub serves.
pub fn group_and_version(kind: &str) -> Option<(&'static str, &'static str)> {
    static SERVED: LazyLock<BTreeMap<&str, (&str, &str)>> = LazyLock::new(|| {
        let rows = kogge_api::rows().into_iter().filter(|it| it.group.ends_with(".fluxcd.io"));
        rows.map(|it| (it.kind, (it.group, it.version))).collect()
    });
    SERVED.get(kind).copied()
}

/// Whether this is one of Flux's kinds that the hub serves.
pub fn is_served(group: &str, kind: &str) -> bool {
    group_and_version(kind).is_some_and(|(served, _)| served == group)
}

/// Whether the hub itself acts on the objects of this kind.
pub fn runs_on_hub(cache: &Cache, key: &ObjectKey) -> bool {
    is_served(&key.group, &key.kind) && !is_left_to_clusters(cache, key) || runs_argo(cache, key)
}

/// Whether this is one of Argo CD's kinds. Argo Rollouts and Workflows have the same group.
pub fn is_argos(key: &ObjectKey) -> bool {
    [APPLICATION, APPLICATION_SET, PROJECT].iter().any(|it| it.matches(key))
}

/// Whether this is one of Argo CD's kinds, and the hub runs those.
pub fn runs_argo(cache: &Cache, key: &ObjectKey) -> bool {
    is_argos(key) && runs_applications(cache)
}

pub fn set_definition() -> ObjectKey {
    ObjectKey::new(DEFINITION_GROUP, DEFINITION, "", &APPLICATION_SET.qualified_plural())
}

/// The CRD whose annotation lets the hub run Applications.
pub fn application_definition() -> ObjectKey {
    ObjectKey::new(DEFINITION_GROUP, DEFINITION, "", &APPLICATION.qualified_plural())
}

pub fn runs_applications(cache: &Cache) -> bool {
    struct Runs;
    let definition = cache.get(&application_definition());
    let read = |stored: &Object| is_run_on_hub(&stored.value()).then_some(Runs);
    definition.is_some_and(|it| it.mentions(RUN_ON_HUB) && it.derive(read).is_some())
}

pub fn is_run_on_hub(definition: &Value) -> bool {
    object::annotation(definition, RUN_ON_HUB) == Some("true")
}

/// The names of the definitions that can replace a built-in kind.
pub fn definitions() -> impl Iterator<Item = &'static str> {
    OPTIONAL.iter().map(|(_, definition)| *definition)
}

/// The name of the definition that can replace this kind.
pub fn definition_of(group: &str, kind: &str) -> Option<&'static str> {
    let (_, name) = OPTIONAL.iter().find(|(own, _)| *own == kind)?;
    let (_, suffix) = name.split_once('.')?;
    (suffix == group).then_some(name)
}

/// The group and the kind that this object can replace, if it is such a definition.
pub fn defined_by(key: &ObjectKey) -> Option<(&'static str, &'static str)> {
    let (kind, name) =
        OPTIONAL.iter().find(|(_, definition)| key.is_definition() && *definition == key.name)?;
    let (_, group) = name.split_once('.')?;
    Some((group, kind))
}

/// The advice for a kind that is left to clusters by mistake.
pub fn how_to_run(definition: &str) -> String {
    format!(
        "to change that, an admin can run: {run}",
        run = command!("kubectl annotate crd {} {}=false --overwrite", definition, ON_CLUSTERS)
    )
}

pub fn is_on_clusters(definition: &Value) -> bool {
    object::annotation(definition, ON_CLUSTERS) == Some("true")
}

/// Adds [`ON_CLUSTERS`] to an object if it is a definition that can replace a built-in kind.
pub fn leave_to_clusters(object: &mut Value) {
    if defined_by(&ObjectKey::of(object)).is_some() {
        object["metadata"]["annotations"][ON_CLUSTERS] = "true".into();
    }
}

/// Whether a hub runs this object itself, as one of [`OPTIONAL`]. That is the default, so it is also
/// the answer for a user who may not read definitions.
pub async fn is_run_by_hub(hub: &Client, key: &ObjectKey) -> bool {
    let Some(name) = definition_of(&key.group, &key.kind) else { return false };
    let Ok(definitions) = hub.resource_of_kind(DEFINITION_GROUP, DEFINITION).await else {
        return true;
    };
    !hub.get(&definitions, "", name).await.is_ok_and(|it| is_on_clusters(&it))
}

/// Whether a definition has replaced the kind of this object. The hub must not act on it then.
pub fn is_left_to_clusters(cache: &Cache, key: &ObjectKey) -> bool {
    let Some(name) = definition_of(&key.group, &key.kind) else { return false };
    let definition = cache.get(&ObjectKey::new(DEFINITION_GROUP, DEFINITION, "", name));
    // A definition has up to 100 kB, so most are not parsed.
    definition.is_some_and(|it| it.mentions(ON_CLUSTERS) && is_on_clusters(&it.value()))
}

/// Whether this is a kind that the hub adds to those of Kubernetes, such as a policy or a source.
pub fn is_kogges(key: &ObjectKey) -> bool {
    static KINDS: LazyLock<BTreeSet<(&str, &str)>> =
        LazyLock::new(|| kogge_api::rows().iter().map(|row| (row.group, row.kind)).collect());
    is_served(&key.group, &key.kind) || KINDS.contains(&(&*key.group, &*key.kind))
}
