//! Turns an object of Flux's kinds into its instance for one cluster. Pure.
//!
//! The stored references already name their targets on the hub. So no controller and no tool needs
//! a rule for finding the cluster's own source or dependency.

use kogge_api::{
    flux::{HelmRelease, INSTANCE_HOME, Instance},
    hub_annotations,
};
use kogge_model::{ObjectKey, object, well_known::CLUSTER_LABEL};
use kogge_owners::kinds;
use kogge_placement::{
    Cluster,
    overrides::{self, OverridePolicy},
};
use kogge_release::Target;
use serde::Deserialize as _;
use serde_json::{Map, Value, json};

/// The kind of an object, the path of a reference or of a list of them, the path within an item,
/// and the kind of a target that names none.
const REFERENCES: [(&str, &str, &str, &str); 12] = [
    ("Alert", "/spec/eventSources", "", ""),
    ("Alert", "/spec/providerRef", "", "Provider"),
    ("ArtifactGenerator", "/spec/sources", "", ""),
    ("GitRepository", "/spec/include", "/repository", "GitRepository"),
    ("HelmChart", "/spec/sourceRef", "", ""),
    ("HelmRelease", "/spec/chart/spec/sourceRef", "", ""),
    ("HelmRelease", "/spec/chartRef", "", ""),
    ("HelmRelease", "/spec/dependsOn", "", "HelmRelease"),
    ("Kustomization", "/spec/dependsOn", "", "Kustomization"),
    ("Kustomization", "/spec/healthChecks", "", ""),
    ("Kustomization", "/spec/sourceRef", "", ""),
    ("Receiver", "/spec/resources", "", ""),
];

/// `is_own` answers whether a reference means the cluster's instance of its target.
pub fn for_cluster(
    object: &mut Value,
    cluster: &str,
    home: &str,
    mut is_own: impl FnMut(&ObjectKey) -> bool,
) {
    keep_defaults(object);
    visit_references(object, |reference, target| {
        if target.name == "*" {
            map(reference, "matchLabels").insert(CLUSTER_LABEL.to_owned(), cluster.into());
        } else if is_own(target) {
            rename(reference, cluster);
        }
    });
    if object["kind"] == "ArtifactGenerator" {
        each(object, "/spec/artifacts").for_each(|it| rename(it, cluster));
    }
    let metadata = &mut object["metadata"];
    rename(metadata, cluster);
    map(metadata, "labels").insert(CLUSTER_LABEL.to_owned(), cluster.into());
    map(metadata, "annotations").retain(|name, _| hub_annotations::may_copy(name));
    map(metadata, "annotations").insert(INSTANCE_HOME.to_owned(), home.into());
}

/// A wildcard of an Alert covers only the cluster's instances. With Flux it would cover the source of
/// the root too, so the Alert gets that name.
pub(super) fn add_shared_source(alert: &mut Value, source: &ObjectKey) {
    let wildcard = Some(ObjectKey { name: "*".to_owned(), ..source.clone() });
    let namespace = object::namespace(alert).to_owned();
    let Some(Value::Array(all)) = alert.pointer_mut("/spec/eventSources") else { return };
    let covers =
        |it: &&Value| target(it, "", &namespace) == wildcard && it["matchLabels"].is_null();
    if let Some(mut named) = all.iter().find(covers).cloned() {
        named["name"] = source.name.as_str().into();
        all.push(named);
    }
}

/// Lets the references to one object name another one of the same kind and namespace.
pub(super) fn redirect(object: &mut Value, from: &ObjectKey, to: &str) {
    visit_references(object, |reference, target| {
        if target == from {
            reference["name"] = to.into();
        }
    });
}

/// Calls `visit` with each reference to one of the hub's kinds, and with its target.
fn visit_references(object: &mut Value, mut visit: impl FnMut(&mut Value, &ObjectKey)) {
    // All clusters share the sources of Applications.
    if !object["spec"]["application"].is_null() {
        return;
    }
    let ObjectKey { kind, namespace, .. } = ObjectKey::of(object);
    for (_, path, within, default) in REFERENCES.iter().filter(|(referrer, ..)| *referrer == kind) {
        for reference in each(object, path).filter_map(|it| it.pointer_mut(within)) {
            if let Some(target) = target(reference, default, &namespace) {
                visit(reference, &target);
            }
        }
    }
}

/// Applies those of the policies that may also change objects of the namespace `home`.
pub(super) fn overridden(
    object: Value,
    policies: &[OverridePolicy],
    cluster: &Cluster,
    home: &str,
) -> Result<Value, String> {
    let policies: Vec<_> = policies.iter().filter(|it| it.covers(home)).collect();
    if policies.is_empty() {
        return Ok(object);
    }
    let mut defaulted = object.clone();
    if object["kind"] == "HelmRelease" && object["spec"]["values"].is_null() {
        defaulted["spec"]["values"] = json!({});
    }
    overrides::apply(&policies, cluster, object, defaulted).map(|(overridden, _)| overridden)
}

/// Sets the fields whose default is a name that is about to change.
fn keep_defaults(object: &mut Value) {
    if object["kind"] == "HelmRelease"
        && let Ok(release) = HelmRelease::deserialize(&*object)
        && release.spec.release_name.is_empty()
    {
        object["spec"]["releaseName"] = Target::wanted(&release).name.into();
    }
    for include in each(object, "/spec/include").filter(|it| it.is_object()) {
        if object::text(include, "/toPath").is_empty() {
            include["toPath"] = include["repository"]["name"].clone();
        }
    }
}

/// The value at a path, or its items if it is a list.
fn each<'a>(object: &'a mut Value, path: &str) -> impl Iterator<Item = &'a mut Value> + use<'a> {
    match object.pointer_mut(path) {
        Some(Value::Array(items)) => items.iter_mut(),
        Some(one) => std::slice::from_mut(one).iter_mut(),
        None => [].iter_mut(),
    }
}

/// `None` if the target is not one of the hub's kinds.
fn target(reference: &Value, default: &str, namespace: &str) -> Option<ObjectKey> {
    let field = |name: &str| reference[name].as_str().filter(|it| !it.is_empty());
    let kind = field("kind").unwrap_or(default);
    let (group, _) = kinds::group_and_version(kind)?;
    let key = ObjectKey::new(group, kind, field("namespace").unwrap_or(namespace), field("name")?);
    field("apiVersion").is_none_or(|it| object::group_of(it) == group).then_some(key)
}

fn rename(named: &mut Value, cluster: &str) {
    if let Some(Value::String(name)) = named.get_mut("name") {
        *name = Instance::name_on_hub(name, cluster);
    }
}

/// A map in an object. Any other value in its place is replaced.
pub(super) fn map<'a>(object: &'a mut Value, field: &str) -> &'a mut Map<String, Value> {
    let value = &mut object[field];
    if !value.is_object() {
        *value = Map::new().into();
    }
    value.as_object_mut().expect("the value has just become a map")
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn instance(kind: &str, spec: &Value) -> Value {
        let metadata = json!({"name": "dns", "namespace": "addons"});
        let mut object = json!({"kind": kind, "metadata": metadata, "spec": spec});
        for_cluster(&mut object, "eu-1", "root", |it| it.name != "shared");
        object
    }

    #[test]
    fn a_release_keeps_its_plain_name_and_finds_the_targets_of_its_cluster() {
        let source = json!({"kind": "OCIRepository", "name": "shared"});
        let spec =
            json!({"chartRef": source, "dependsOn": [{"name": "cni"}], "targetNamespace": "x"});
        let made = instance("HelmRelease", &spec);
        assert_eq!(
            Instance::of(&made),
            Some(Instance { name: "dns", cluster: "eu-1", home: "root" })
        );
        assert_eq!(made["spec"]["releaseName"], "x-dns");
        assert_eq!(made["spec"]["dependsOn"], json!([{"name": "cni.eu-1"}]));
        assert_eq!(made["spec"]["chartRef"], source);
    }

    #[test]
    fn only_objects_of_the_hub_get_other_names() {
        let checks = |release: &str| {
            let other = json!({"apiVersion": "example.com/v1", "kind": "Provider", "name": "a"});
            json!([{"kind": "Deployment", "name": "a"}, other, {"kind": "HelmRelease", "name": release}])
        };
        let made = instance("Kustomization", &json!({"healthChecks": checks("a")}));
        assert_eq!(made["spec"]["healthChecks"], checks("a.eu-1"));
    }

    #[test]
    fn a_wildcard_covers_one_cluster_and_an_include_keeps_its_path() {
        let alert =
            instance("Alert", &json!({"eventSources": [{"kind": "HelmRelease", "name": "*"}]}));
        assert_eq!(alert["spec"]["eventSources"][0]["matchLabels"], json!({CLUSTER_LABEL: "eu-1"}));
        let source =
            instance("GitRepository", &json!({"include": [{"repository": {"name": "a"}}]}));
        assert_eq!(
            source["spec"]["include"],
            json!([{"repository": {"name": "a.eu-1"}, "toPath": "a"}])
        );
    }
}
