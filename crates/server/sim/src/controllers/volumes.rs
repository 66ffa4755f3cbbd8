//! Binds claims to volumes: to an existing volume that fits, or to a new one of their class.
//!
//! A class with the binding mode `WaitForFirstConsumer` provisions a volume when a pod uses the
//! claim. If nodes have zones, it also waits for the scheduler to select a node, and the volume
//! gets the zone of that node.

use kogge_model::{
    NodeSelectorTerm, Quantity, labels_of, object,
    well_known::{BIND_COMPLETED, DEFAULT_STORAGE_CLASS, SELECTED_NODE},
};
use serde_json::{Value, json};

use super::{
    Effect,
    cache::{Cache, claims_of},
    kind::{Key, Kind},
    pods::is_active,
};
use crate::{
    claim_protection::FINALIZER,
    storage::{PROVISIONER, any_zone, claim_reference, needs_selection, new_volume, zone_of},
};

pub(super) fn claim(cache: &Cache, key: &Key) -> Vec<Effect> {
    let Some(claim) = cache.get(key) else { return Vec::new() };
    if object::is_deleting(claim) {
        return Vec::from_iter(end_protection(cache, key, claim));
    }
    if claim["status"]["phase"] == "Bound" {
        return Vec::new();
    }
    // An interrupted run may have created the volume already.
    let reserved = cache.all(Kind::PersistentVolume).find(|it| is_reserved(it, claim));
    if let Some(volume) = reserved {
        return bind(key, claim, volume);
    }
    if claim["spec"]["storageClassName"].is_null()
        && let Some(class) = default_class(cache)
    {
        let patch = json!({"spec": {"storageClassName": object::name(class)}});
        return vec![Effect::Patch { key: key.clone(), subresource: None, patch }];
    }
    let class = cache.get(&Key::new(Kind::StorageClass, "", class_name(claim)));
    let waits = class.is_some_and(|it| it["volumeBindingMode"] == "WaitForFirstConsumer");
    let node = if waits { node_of(cache, key, claim) } else { None };
    if waits && node.is_none() {
        if object::annotation(claim, SELECTED_NODE).is_some() {
            // The node is gone, so the scheduler has to select another one.
            let patch = json!({"metadata": {"annotations": {SELECTED_NODE: null}}});
            return vec![Effect::Patch { key: key.clone(), subresource: None, patch }];
        }
        let zones = cache.all(Kind::Node).map(|it| zone_of(it).is_some());
        // The scheduler selects no node for a claim that names its volume.
        let is_open = object::text(claim, "/spec/volumeName").is_empty();
        if users(cache, key).next().is_none() || (is_open && needs_selection(zones)) {
            return Vec::new();
        }
    }
    bind_or_provision(cache, claim, class, node)
}

/// Lets a deleted claim go once no pod on a node names it. As in Kubernetes, a finished pod counts too.
fn end_protection(cache: &Cache, key: &Key, claim: &Value) -> Option<Effect> {
    let uses = |pod: &Value| {
        pod["spec"]["nodeName"].is_string() && claims_of(pod).any(|name| name == key.name)
    };
    let mut others = object::items(claim, "/metadata/finalizers").to_vec();
    others.remove(others.iter().position(|it| it == FINALIZER)?);
    let version = object::resource_version(claim);
    let patch = json!({"metadata": {"finalizers": others, "resourceVersion": version}});
    let is_used = cache.in_namespace(Kind::Pod, &key.namespace).any(uses);
    (!is_used).then(|| Effect::Patch { key: key.clone(), subresource: None, patch })
}

/// `node` is the node that has to mount the volume, if it is known.
fn bind_or_provision(
    cache: &Cache,
    claim: &Value,
    class: Option<&Value>,
    node: Option<&Value>,
) -> Vec<Effect> {
    let key = &Key::of(Kind::PersistentVolumeClaim, claim);
    if let Some(volume) = fitting(cache, claim, node) {
        let reference = json!({"spec": {"claimRef": claim_reference(claim)}});
        let mut effects = vec![Effect::Patch {
            key: Key::of(Kind::PersistentVolume, volume),
            subresource: None,
            patch: reference,
        }];
        effects.extend(bind(key, claim, volume));
        return effects;
    }
    let Some(class) = class.filter(|it| it["provisioner"] == PROVISIONER) else {
        return Vec::new();
    };
    let zone = node.map_or_else(|| any_zone(class, claim, cache.all(Kind::Node)), zone_of);
    let volume = new_volume(class, claim, zone);
    let mut effects = vec![Effect::Create { kind: Kind::PersistentVolume, object: volume.clone() }];
    effects.extend(bind(key, claim, &volume));
    effects
}

/// Updates the phase of a volume. A volume without its claim is released or deleted, as its
/// reclaim policy demands.
pub(super) fn volume(cache: &Cache, key: &Key) -> Vec<Effect> {
    let Some(volume) = cache.get(key).filter(|it| !object::is_deleting(it)) else {
        return Vec::new();
    };
    let reference = &volume["spec"]["claimRef"];
    let text = |field: &str| reference[field].as_str().unwrap_or_default();
    let claim = Key::new(Kind::PersistentVolumeClaim, text("namespace"), text("name"));
    let has_claim = cache.get(&claim).is_some_and(|it| is_reserved(volume, it));
    let phase = match (reference.is_object(), has_claim) {
        (false, _) => "Available",
        (true, true) => "Bound",
        (true, false) if volume["spec"]["persistentVolumeReclaimPolicy"] == "Delete" => {
            return vec![Effect::Delete(key.clone())];
        }
        (true, false) => "Released",
    };
    if volume["status"]["phase"] == phase {
        return Vec::new();
    }
    let patch = json!({"status": {"phase": phase}});
    vec![Effect::Patch { key: key.clone(), subresource: Some("status"), patch }]
}

fn class_name(holder: &Value) -> &str {
    object::text(holder, "/spec/storageClassName")
}

fn default_class(cache: &Cache) -> Option<&Value> {
    let mut classes = cache.all(Kind::StorageClass);
    classes.find(|it| object::annotation(it, DEFAULT_STORAGE_CLASS) == Some("true"))
}

/// Returns the active pods that mount the claim.
fn users<'a>(cache: &'a Cache, key: &'a Key) -> impl Iterator<Item = &'a Value> {
    let pods = cache.in_namespace(Kind::Pod, &key.namespace).filter(|it| is_active(it));
    pods.filter(|it| claims_of(it).any(|claim| claim == key.name))
}

/// Returns the node that the scheduler has selected for the claim, or that one of its pods names.
fn node_of<'a>(cache: &'a Cache, key: &Key, claim: &Value) -> Option<&'a Value> {
    let named = users(cache, key).map(|it| object::text(it, "/spec/nodeName"));
    let mut names = object::annotation(claim, SELECTED_NODE).into_iter().chain(named);
    names.find_map(|name| cache.get(&Key::new(Kind::Node, "", name)))
}

fn can_mount(node: &Value, volume: &Value) -> bool {
    let terms = object::items(volume, "/spec/nodeAffinity/required/nodeSelectorTerms");
    let labels = labels_of(&node["metadata"]["labels"]);
    let mut read = terms.iter().filter_map(|it| NodeSelectorTerm::from_value(it).ok());
    terms.is_empty() || read.any(|it| it.matches(object::name(node), &labels))
}

/// Whether the volume is reserved for the claim. A reservation by a user may lack the claim's uid.
fn is_reserved(volume: &Value, claim: &Value) -> bool {
    let reference = &volume["spec"]["claimRef"];
    let same = |field: &str| reference[field] == claim["metadata"][field];
    reference.is_object()
        && same("namespace")
        && same("name")
        && (reference["uid"].as_str().unwrap_or_default().is_empty() || same("uid"))
}

/// Returns the smallest free volume of the claim's class with its access modes and enough capacity.
fn fitting<'a>(cache: &'a Cache, claim: &Value, node: Option<&Value>) -> Option<&'a Value> {
    let amount = |it: &Value| it.as_str()?.parse::<Quantity>().ok();
    let requested = amount(&claim["spec"]["resources"]["requests"]["storage"])?;
    let size = |it: &&Value| amount(&it["spec"]["capacity"]["storage"]).unwrap_or_default();
    let modes = |it: &Value| it["spec"]["accessModes"].as_array().cloned().unwrap_or_default();
    let needed_modes = modes(claim);
    let volumes = cache.all(Kind::PersistentVolume).filter(|volume| {
        !object::is_deleting(volume)
            && volume["spec"]["claimRef"].is_null()
            && class_name(volume) == class_name(claim)
            && needed_modes.iter().all(|mode| modes(volume).contains(mode))
            && requested <= size(volume)
            && node.is_none_or(|node| can_mount(node, volume))
    });
    volumes.min_by_key(size)
}

fn bind(key: &Key, claim: &Value, volume: &Value) -> Vec<Effect> {
    let spec = json!({
        "metadata": {"uid": object::uid(claim),
            "annotations": {BIND_COMPLETED: "yes"}},
        "spec": {"volumeName": object::name(volume)},
    });
    let status = json!({"status": {
        "phase": "Bound", "accessModes": volume["spec"]["accessModes"],
        "capacity": volume["spec"]["capacity"],
    }});
    let patch = |subresource, patch| Effect::Patch { key: key.clone(), subresource, patch };
    vec![patch(None, spec), patch(Some("status"), status)]
}

#[cfg(test)]
mod tests {
    use super::*;

    fn set(cache: &mut Cache, kind: Kind, name: &str, more: &Value) {
        let mut it = more.clone();
        for (field, value) in [("name", name), ("uid", name)] {
            it["metadata"][field] = value.into();
        }
        if !matches!(kind, Kind::StorageClass | Kind::PersistentVolume | Kind::Node) {
            it["metadata"]["namespace"] = "shop".into();
        }
        cache.upsert(kind, it);
    }

    fn of_size(size: &str, class: &Value) -> Value {
        json!({"spec": {"storageClassName": class, "accessModes": ["ReadWriteOnce"],
            "resources": {"requests": {"storage": size}}}})
    }

    fn class(mode: &str) -> Value {
        json!({"metadata": {"annotations": {DEFAULT_STORAGE_CLASS: "true"}}, "provisioner": PROVISIONER,
            "volumeBindingMode": mode, "reclaimPolicy": "Delete"})
    }

    fn key() -> Key {
        Key::new(Kind::PersistentVolumeClaim, "shop", "data")
    }

    #[test]
    fn a_claim_without_a_class_gets_the_default_one() {
        let mut cache = Cache::default();
        set(&mut cache, Kind::PersistentVolumeClaim, "data", &of_size("1Gi", &Value::Null));
        assert_eq!(claim(&cache, &key()), []);
        set(&mut cache, Kind::StorageClass, "standard", &class("Immediate"));
        let patch = json!({"spec": {"storageClassName": "standard"}});
        let want = Effect::Patch { key: key(), subresource: None, patch };
        assert_eq!(claim(&cache, &key()), [want]);
    }

    #[test]
    fn a_finished_pod_keeps_a_deleted_claim() {
        let mut cache = Cache::default();
        let metadata =
            json!({"deletionTimestamp": "2026-01-01T00:00:00Z", "finalizers": [FINALIZER]});
        set(&mut cache, Kind::PersistentVolumeClaim, "data", &json!({"metadata": metadata}));
        let volumes = json!([{"persistentVolumeClaim": {"claimName": "data"}}]);
        set(&mut cache, Kind::Pod, "pending", &json!({"spec": {"volumes": volumes}}));
        assert_eq!(claim(&cache, &key()).len(), 1);
        let spec = json!({"nodeName": "n", "volumes": volumes});
        set(
            &mut cache,
            Kind::Pod,
            "done",
            &json!({"spec": spec, "status": {"phase": "Succeeded"}}),
        );
        assert_eq!(claim(&cache, &key()), []);
    }

    #[test]
    fn a_late_binding_volume_is_created_for_the_first_pod() {
        let mut cache = Cache::default();
        set(&mut cache, Kind::Node, "n", &json!({}));
        set(&mut cache, Kind::StorageClass, "late", &class("WaitForFirstConsumer"));
        set(&mut cache, Kind::PersistentVolumeClaim, "data", &of_size("1Gi", &"late".into()));
        assert_eq!(claim(&cache, &key()), []);
        let pod = json!({"spec": {"volumes": [{"persistentVolumeClaim": {"claimName": "data"}}]}});
        set(&mut cache, Kind::Pod, "db", &pod);
        let effects = claim(&cache, &key());
        let [Effect::Create { object: volume, .. }, Effect::Patch { patch, .. }, _] = &effects[..]
        else {
            panic!("{effects:?}")
        };
        assert_eq!(volume["spec"]["capacity"]["storage"], "1Gi");
        assert_eq!(patch["spec"]["volumeName"], volume["metadata"]["name"]);
    }

    #[test]
    fn an_immediate_volume_gets_a_zone_that_its_class_allows() {
        let mut cache = Cache::default();
        let label = "topology.kubernetes.io/zone";
        for zone in ["a", "b", "c"] {
            set(&mut cache, Kind::Node, zone, &json!({"metadata": {"labels": {label: zone}}}));
        }
        let mut class = class("Immediate");
        class["allowedTopologies"] =
            json!([{"matchLabelExpressions": [{"key": label, "values": ["b", "empty"]}]}]);
        set(&mut cache, Kind::StorageClass, "now", &class);
        set(&mut cache, Kind::PersistentVolumeClaim, "data", &of_size("1Gi", &"now".into()));
        let effects = claim(&cache, &key());
        let [Effect::Create { object: volume, .. }, ..] = &effects[..] else {
            panic!("{effects:?}")
        };
        let able = cache.all(Kind::Node).filter(|it| can_mount(it, volume));
        assert_eq!(able.map(object::name).collect::<Vec<_>>(), ["b"]);
    }

    #[test]
    fn a_claim_gets_the_smallest_free_volume_that_fits() {
        let mut cache = Cache::default();
        set(&mut cache, Kind::PersistentVolumeClaim, "data", &of_size("2Gi", &"manual".into()));
        for (name, size) in [("small", "1Gi"), ("large", "9Gi"), ("right", "3Gi")] {
            let volume = json!({"spec": {"storageClassName": "manual",
                "accessModes": ["ReadWriteOnce", "ReadOnlyMany"], "capacity": {"storage": size}}});
            set(&mut cache, Kind::PersistentVolume, name, &volume);
        }
        let effects = claim(&cache, &key());
        let [Effect::Patch { key, .. }, ..] = &effects[..] else { panic!("{effects:?}") };
        assert_eq!(key.name, "right");
    }

    #[test]
    fn a_volume_without_its_claim_is_deleted_or_released() {
        let mut cache = Cache::default();
        let mut volume = json!({"spec": {"persistentVolumeReclaimPolicy": "Delete",
            "claimRef": {"namespace": "shop", "name": "data", "uid": "data"}}});
        set(&mut cache, Kind::PersistentVolume, "v", &volume);
        let key = Key::new(Kind::PersistentVolume, "", "v");
        assert_eq!(super::volume(&cache, &key), [Effect::Delete(key.clone())]);
        volume["spec"]["persistentVolumeReclaimPolicy"] = "Retain".into();
        volume["metadata"]["resourceVersion"] = "2".into();
        set(&mut cache, Kind::PersistentVolume, "v", &volume);
        let phase = |phase: &str| Effect::Patch {
            key: key.clone(),
            subresource: Some("status"),
            patch: json!({"status": {"phase": phase}}),
        };
        assert_eq!(super::volume(&cache, &key), [phase("Released")]);
        set(&mut cache, Kind::PersistentVolumeClaim, "data", &json!({}));
        assert_eq!(super::volume(&cache, &key), [phase("Bound")]);
    }
}
