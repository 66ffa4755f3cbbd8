//! Reads a Kustomization's spec: the options for the renderer, and fields that kogge does not
//! support.

use kogge_api::{
    flux::{Instance, Kustomization},
    kind::KUSTOMIZATION,
};
use kogge_engine::cache::Cache;
use kogge_flux_sources::source::Unsupported;
use kogge_git::{BuildError, Options};
use kogge_model::{ObjectKey, well_known::KUSTOMIZATION_NAME};
use serde_json::{Value, json};

pub(super) fn unsupported(kustomization: &Kustomization) -> Unsupported {
    let mut found = Unsupported::of_running(&as_reader(kustomization));
    let has = |field| kustomization.spec.rest.contains_key(field);
    if has("sources") && !has("application") && !has("applicationSet") {
        found.blocking.push("spec.sources without spec.application".to_owned());
    }
    found
}

/// The fields that decide on the inputs and the identities of a Kustomization.
pub(super) fn as_reader(kustomization: &Kustomization) -> Value {
    json!({"apiVersion": KUSTOMIZATION.api_version(), "kind": KUSTOMIZATION.name,
        "metadata": kustomization.metadata, "spec": kustomization.spec})
}

/// The ConfigMaps and Secrets with the variables and the keys of a Kustomization.
pub(super) fn inputs(kustomization: &Kustomization) -> Vec<ObjectKey> {
    let key =
        |kind: &str, name: &str| ObjectKey::new("", kind, &kustomization.metadata.namespace, name);
    let variables =
        kustomization.spec.post_build().ok().flatten().unwrap_or_default().substitute_from;
    let keys = kustomization.spec.decryption().ok().flatten().and_then(|it| it.secret_ref);
    let variables = variables.iter().map(|it| key(&it.kind, &it.name));
    variables.chain(keys.map(|it| key("Secret", &it.name))).collect()
}

/// The options for the renderer, with the variables and keys of the Kustomization's namespace.
pub(super) fn render_options(
    kustomization: &Kustomization,
    cache: &Cache,
) -> Result<Options, BuildError> {
    let namespace = &kustomization.metadata.namespace;
    let lookup = |kind: &str, name: &str| cache.value(&ObjectKey::new("", kind, namespace, name));
    let mut options = Options::of(kustomization, &lookup)?;
    options.labels.insert(
        KUSTOMIZATION_NAME.to_owned(),
        Instance::plain_name(&kustomization.metadata).to_owned(),
    );
    Ok(Options { marks_secrets: true, ..options })
}

/// Flux reads a path that starts above its source from the source's root.
pub(super) fn within_source(path: &str) -> &str {
    path.trim_start_matches("./")
        .strip_prefix("../")
        .map_or(path, |it| it.trim_start_matches("../"))
}

/// Flux can have one age key for all Kustomizations, which then name no Secret.
pub(super) fn advice_for_age(kustomization: &Kustomization, failure: &str) -> Option<&'static str> {
    let decryption = kustomization.spec.decryption().ok()??;
    (decryption.secret_ref.is_none() && failure.contains("for age1")).then_some(
        "; the hub has no age key of its own, so set spec.decryption.secretRef, in Git or by an override policy",
    )
}
