//! The templates of this hub: their replicas, and the policy that a binding records for them.

use kogge_api::{
    argo::SECRET_TYPE,
    hub_annotations::DERIVED_FROM,
    policy::Placement,
    work::{BindingSpec, ResourceBinding, policy_name},
};
use kogge_engine::{bindings, cache::Cache};
use kogge_model::{
    ObjectKey, object,
    well_known::{ADOPTED_FROM, WRITTEN_AS},
};
use kogge_owners::kinds;
use kogge_placement::LastPolicy;
use serde_json::Value;

/// [`bindings::may_be_placed`], without the objects of Flux and Argo CD that this hub runs itself.
pub fn is_template(cache: &Cache, key: &ObjectKey) -> bool {
    let is_optional = kinds::definition_of(&key.group, &key.kind).is_some();
    bindings::may_be_placed(key)
        && (!is_optional || kinds::is_left_to_clusters(cache, key))
        && !kinds::runs_argo(cache, key)
        && !is_credential(cache, key)
        && !is_adopted_setting(cache, key)
}

/// Whether `kogge adopt argocd` has written a ConfigMap for the hub itself. On a cluster, it would replace
/// the settings of the Argo CD that is the way back.
fn is_adopted_setting(cache: &Cache, key: &ObjectKey) -> bool {
    if !key.group.is_empty() || key.kind != "ConfigMap" {
        return false;
    }
    let stored = cache.get(key).filter(|it| it.mentions(ADOPTED_FROM));
    stored.is_some_and(|it| object::label(&it.value(), ADOPTED_FROM) == Some("argocd"))
}

/// Whether a Secret has the hub's credentials for a repository of Applications. One that a policy has
/// placed before stays placed, since an Argo CD on a cluster may need it.
fn is_credential(cache: &Cache, key: &ObjectKey) -> bool {
    if !key.group.is_empty() || key.kind != "Secret" || !kinds::runs_applications(cache) {
        return false;
    }
    let stored = cache.get(key).filter(|it| it.mentions(SECRET_TYPE) || it.mentions(DERIVED_FROM));
    let is_marked = stored.map(|it| it.value()).is_some_and(|secret| {
        object::label(&secret, SECRET_TYPE).or(object::annotation(&secret, DERIVED_FROM)).is_some()
    });
    is_marked && bindings::keys_for(key).iter().all(|it| cache.get(it).is_none())
}

/// The keys of all templates.
pub fn all(cache: &Cache) -> Vec<ObjectKey> {
    in_namespace(cache, "")
}

/// An empty namespace stands for all, and for the templates without one.
pub fn in_namespace(cache: &Cache, namespace: &str) -> Vec<ObjectKey> {
    let mut kinds = cache.kinds();
    kinds.retain(|(group, kind)| is_template(cache, &ObjectKey::new(group, kind, "any", "any")));
    let is_placed = |group: &str, kind: &str| {
        kinds.iter().any(|(its_group, its_kind)| its_group == group && its_kind == kind)
    };
    let mut keys = cache.keys_named(is_placed, namespace, "");
    keys.retain(|it| is_template(cache, it));
    keys
}

/// The namespace that is placed with a template. `None` for those that every cluster has.
pub fn namespace_of(key: &ObjectKey) -> Option<ObjectKey> {
    let name = key.namespace.as_str();
    let is_everywhere = name == "default" || bindings::OWN_NAMESPACES.contains(&name);
    (!name.is_empty() && !is_everywhere).then(|| ObjectKey::new("", "Namespace", "", name))
}

/// The annotation of a binding whose policy selects by `*`, and yields to a policy that names the
/// template's kind. Earlier releases did not write it, so an upgrade moves nothing.
pub const YIELDS: &str = "kogge.dev/policy-yields";

/// The policy that the binding records for the template. `None` if the binding belongs to a deleted
/// template of the same name.
pub fn recorded_policy<'a>(
    binding: &'a ResourceBinding,
    template: &Value,
) -> Option<LastPolicy<'a>> {
    let uid = &binding.spec.resource.uid;
    if !uid.is_empty() && uid != object::uid(template) {
        return None;
    }
    let (namespace, name) = policy_name(&binding.metadata)?;
    let yields = binding.metadata.annotations.contains_key(YIELDS);
    let runs = !binding.spec.clusters.is_empty();
    Some(LastPolicy { namespace, name, is_of_earlier_release: runs && !yields })
}

/// The names of a binding's clusters.
pub fn clusters(binding: BindingSpec) -> impl Iterator<Item = String> {
    binding.clusters.into_iter().map(|it| it.name)
}

/// Whether the replicas are divided among the clusters.
pub fn is_divided(binding: &BindingSpec) -> bool {
    binding.replicas.is_some() && binding.placement.as_ref().is_some_and(Placement::is_divided)
}

/// The number of replicas of a workload of Kubernetes. `None` for other kinds: the `spec.replicas` of
/// a custom resource may be the members of one quorum.
///
/// A workload without a number has one replica, as in Kubernetes. A Job never runs more pods at a
/// time than it needs to complete.
pub fn replicas(template: &Value) -> Option<u32> {
    let key = ObjectKey::of(template);
    let number = |field: &str| {
        let number = template.pointer(field).and_then(Value::as_u64);
        number.map(|it| u32::try_from(it).unwrap_or(u32::MAX))
    };
    match (key.group.as_str(), key.kind.as_str()) {
        ("batch", "Job") => {
            let parallelism = number("/spec/parallelism").unwrap_or(1);
            Some(number("/spec/completions").map_or(parallelism, |it| it.min(parallelism)))
        }
        ("apps", "Deployment" | "StatefulSet") => Some(number("/spec/replicas").unwrap_or(1)),
        _ => None,
    }
}

/// The objects that a template's pods name: ConfigMaps, Secrets, its ServiceAccount and the like.
pub fn dependencies(template: &Value) -> Vec<ObjectKey> {
    let mut all = kogge_placement::dependencies::of(template);
    all.retain(|it| !bindings::is_hub_state(it));
    all
}

/// The apiVersion in which clusters get a template.
pub(crate) fn written_version(template: &Value) -> &str {
    let stored = object::text(template, "/apiVersion");
    let is_of_kind =
        |it: &&str| it.contains('/') && object::group_of(it) == object::group_of(stored);
    let is_custom = || kogge_sync::ownership::is_custom(object::group_of(stored));
    object::annotation(template, WRITTEN_AS)
        .filter(|it| is_of_kind(it) && is_custom())
        .unwrap_or(stored)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[track_caller]
    fn check_replicas(api_version: &str, kind: &str, spec: &Value, want: Option<u32>) {
        let template = json!({"apiVersion": api_version, "kind": kind,
            "metadata": {"name": "a", "namespace": "shop"}, "spec": spec});
        assert_eq!(replicas(&template), want, "{template}");
    }

    #[test]
    fn only_known_workloads_have_replicas_to_divide() {
        check_replicas("apps/v1", "Deployment", &json!({"replicas": 3}), Some(3));
        check_replicas("apps/v1", "StatefulSet", &json!({}), Some(1));
        check_replicas("example.com/v1", "Queue", &json!({"replicas": 3}), None);
        check_replicas("batch/v1", "Job", &json!({"parallelism": 3}), Some(3));
        check_replicas("batch/v1", "Job", &json!({"parallelism": 3, "completions": 2}), Some(2));
        check_replicas("batch/v1", "Job", &json!({"parallelism": 3, "completions": 9}), Some(3));
        check_replicas("batch/v1", "Job", &json!({}), Some(1));
    }
}
