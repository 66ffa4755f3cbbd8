//! Decides which of the hub's ConfigMaps and Secrets one of Flux's objects gets.
//!
//! A cluster's own values shape the instances that another instance writes. So such a nested instance
//! gets only what a user has named for it, or what the owner has shared.

use kogge_api::{
    flux::{INSTANCE_OF, Instance},
    kind::{HELM_RELEASE, KUSTOMIZATION},
};
use kogge_engine::{cache::Object, fleet_secrets};
use kogge_model::{ObjectKey, command, glob, object, well_known::SHARE_WITH_CLUSTERS};
use kogge_owners::{lineage, tenancy::Identity};
use serde_json::{Value, json};

use crate::{bootstrap::as_written, context::Context};

const VALUES: [&str; 2] = ["/spec/valuesFrom", "/spec/postBuild/substituteFrom"];

/// The ConfigMaps and Secrets with the values or the variables of an object.
pub fn values_of(reader: &Value) -> Vec<ObjectKey> {
    let key = |reference: &Value| {
        let [kind, name] = ["/kind", "/name"].map(|it| object::text(reference, it));
        ObjectKey::new("", kind, object::namespace(reader), name)
    };
    value_references(reader).map(key).collect()
}

/// The entries from which [`values_of`] has its keys, in the same order.
pub fn value_references(reader: &Value) -> impl Iterator<Item = &Value> {
    VALUES.iter().flat_map(|it| object::items(reader, it))
}

/// The user that reads the inputs of an object. A source's ServiceAccount only names a login.
pub fn identity(hub: &Context, reader: &Value) -> Identity {
    let is_owner = [KUSTOMIZATION.name, HELM_RELEASE.name].contains(&object::text(reader, "/kind"));
    let account = reader["spec"]["serviceAccountName"].as_str().filter(|_| is_owner);
    hub.tenants.identity_in(object::namespace(reader), account)
}

/// The only namespace of the hub in which an object reads. That of a tenant is its own, whoever has
/// written it.
pub(super) fn home<'a>(hub: &Context, reader: &'a Value) -> &'a str {
    let instance = Instance::of(reader).filter(|_| identity(hub, reader) == Identity::Hub);
    instance.map_or(object::namespace(reader), |it| it.home)
}

/// Returns the hub's copy of an input, or the reason why the reader must not run without it. `root`
/// is the instance at the top of those that have written the reader.
pub fn from_hub(
    hub: &Context,
    reader: &Value,
    root: Option<&Value>,
    input: &ObjectKey,
) -> Result<Option<Object>, String> {
    let key = ObjectKey { namespace: home(hub, reader).to_owned(), ..input.clone() };
    let Some(found) = hub.cache.get(&key) else {
        return refuse_other_home(hub, reader, input).map_or(Ok(None), Err);
    };
    let stored = found.value();
    if let Some(content) = fleet_secrets::content(&hub.cache, &stored) {
        return Err(format!("{key} has {content}, which never leaves the hub"));
    }
    let Some(Instance { cluster, .. }) = Instance::of(reader) else { return Ok(Some(found)) };
    let is_allowed = key.kind == "ServiceAccount"
        || is_made_by_policy(reader) && parent_names(reader, input, &stored)
        || lists(&stored, SHARE_WITH_CLUSTERS, cluster)
        || root.is_some_and(|it| passes_on(&as_written(it), reader, input, &stored));
    if is_allowed { Ok(Some(found)) } else { Err(not_shared(&stored, cluster)) }
}

/// The stored root of a nested instance.
pub(super) fn root_of(hub: &Context, reader: &Value) -> Option<Value> {
    hub.cache.value(&lineage::writers(&hub.cache, reader).last()?)
}

/// Its spec comes from a user's parent and from override policies.
fn is_made_by_policy(instance: &Value) -> bool {
    object::annotation(instance, INSTANCE_OF).is_some()
}

/// The settings that Git adds to a root count like those of a nested instance.
fn parent_names(instance: &Value, input: &ObjectKey, stored: &Value) -> bool {
    let written = as_written(instance);
    let decrypts = |it: &Value| object::text(it, "/spec/decryption/secretRef/name") == input.name;
    keys_read(&written, input) == keys_read(instance, input)
        && decrypts(&written) == decrypts(instance)
        || passes_on(&written, instance, input, stored)
}

/// Whether the patterns in an annotation match a cluster.
pub fn lists(stored: &Value, annotation: &str, cluster: &str) -> bool {
    let patterns = object::annotation(stored, annotation).unwrap_or_default();
    patterns.split(',').any(|it| glob::matches(it.trim(), cluster))
}

/// The keys of an input that an object reads for values or variables. `None` stands for all.
fn keys_read<'a>(reader: &'a Value, input: &ObjectKey) -> Vec<Option<&'a str>> {
    let is_input =
        |reference: &&Value| reference["kind"] == input.kind && reference["name"] == input.name;
    let [values, variables] = VALUES.map(|it| object::items(reader, it).iter().filter(is_input));
    let key = |reference: &'a Value| {
        reference["valuesKey"].as_str().filter(|it| !it.is_empty()).or(Some("values.yaml"))
    };
    values.map(key).chain(variables.map(|_| None)).collect()
}

/// Whether the root names the `stored` input for the same use. Its key for SOPS only decrypts on the
/// hub, so it must not become a variable or a login.
fn passes_on(root: &Value, reader: &Value, input: &ObjectKey, stored: &Value) -> bool {
    let named = keys_read(root, input);
    let wanted = keys_read(reader, input);
    let is_named =
        named.contains(&None) || !wanted.is_empty() && wanted.iter().all(|it| named.contains(it));
    // Without a list of addresses, an encrypted file chooses the server that gets the token.
    let has_open_token = !stored["data"]["sops.vault-token"].is_null()
        && stored["data"]["sops.vault-address"].is_null();
    let decrypts_with_it = |owner: &Value| {
        input.kind == "Secret"
            && object::text(owner, "/spec/decryption/secretRef/name") == input.name
            && owner["kind"] == KUSTOMIZATION.name
    };
    let only_decrypts = decrypts_with_it(reader) && wanted.is_empty() && !has_open_token;
    is_made_by_policy(root)
        && object::namespace(root) == object::namespace(stored)
        && (is_named || only_decrypts && decrypts_with_it(root))
}

/// An optional input that the writer's home has must not count as missing, or the result would
/// change without a word.
fn refuse_other_home(hub: &Context, reader: &Value, input: &ObjectKey) -> Option<String> {
    let Instance { cluster, home, .. } = Instance::of(reader)?;
    let there = ObjectKey { namespace: home.to_owned(), ..input.clone() };
    hub.cache.get(&there).map(|_| {
        format!(
            "cluster {cluster} does not give {input}, and an instance with a ServiceAccount reads on \
             the hub only in its own namespace; create it on the cluster, or there on the hub with \
             the annotation {SHARE_WITH_CLUSTERS}"
        )
    })
}

fn not_shared(stored: &Value, cluster: &str) -> String {
    let key = ObjectKey::of(stored);
    let share = how_to_list(stored, SHARE_WITH_CLUSTERS, cluster);
    format!("{key} of the hub is not shared with cluster {cluster}; its owner can run: {share}")
}

/// The command that adds a cluster to the patterns in an annotation. It fails if the annotation has
/// changed, so that the commands for two clusters cannot undo each other.
pub fn how_to_list(stored: &Value, annotation: &str, cluster: &str) -> String {
    let key = ObjectKey::of(stored);
    let target = command!("{} {} -n {}", key.kind.to_lowercase(), key.name, key.namespace);
    let Some(others) = object::annotation(stored, annotation) else {
        return command!("kubectl annotate {} {}={}", target, annotation, cluster).to_string();
    };
    let path = format!("/metadata/annotations/{}", annotation.replace('/', "~1"));
    let patch = json!([
        {"op": "test", "path": path, "value": others},
        {"op": "replace", "path": path, "value": format!("{others},{cluster}")},
    ]);
    command!("kubectl patch {} --type=json -p {}", target, patch.to_string()).to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn command_to_share_replaces_only_the_list_that_it_has_read() {
        let mut secret = json!({"kind": "Secret", "metadata": {"name": "a", "namespace": "b"}});
        assert_eq!(how_to_list(&secret, "x/y", "eu"), "kubectl annotate secret a -n b x/y=eu");
        secret["metadata"]["annotations"] = json!({"x/y": "us-*"});
        let command = how_to_list(&secret, "x/y", "eu");
        let test = r#"'[{"op":"test","path":"/metadata/annotations/x~1y","value":"us-*"}"#;
        assert!(command.contains(test) && command.ends_with(r#""us-*,eu"}]'"#), "{command}");
    }
}
