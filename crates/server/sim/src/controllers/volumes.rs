//! Binds claims to volumes: to an existing volume that fits, or to a new one of their class.
//!
//! Simulated volumes store nothing, so any node can mount any of them. A class with the binding
//! mode `WaitForFirstConsumer` provisions a volume when a pod uses the claim.

use kogge_model::{Quantity, object, well_known::BIND_COMPLETED};
use serde_json::{Value, json};

use super::{
    Effect,
    cache::{Cache, claims_of},
    kind::{Key, Kind},
    pods::is_active,
};
use crate::storage::{DEFAULT, PROVISIONER, claim_reference, new_volume};

pub(super) fn claim(cache: &Cache, key: &Key) -> Vec<Effect> {
    let Some(claim) = cache.get(key).filter(|it| !object::is_deleting(it)) else {
        return Vec::new();
    };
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
    if waits && !is_used(cache, key) {
        return Vec::new();
    }
    if let Some(volume) = fitting(cache, claim) {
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
    let volume = new_volume(class, claim);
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
    classes.find(|it| object::annotation(it, DEFAULT) == Some("true"))
}

/// Whether an active pod mounts the claim.
fn is_used(cache: &Cache, key: &Key) -> bool {
    let mut pods = cache.in_namespace(Kind::Pod, &key.namespace).filter(|it| is_active(it));
    pods.any(|it| claims_of(it).any(|claim| claim == key.name))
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
fn fitting<'a>(cache: &'a Cache, claim: &Value) -> Option<&'a Value> {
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
        if !matches!(kind, Kind::StorageClass | Kind::PersistentVolume) {
            it["metadata"]["namespace"] = "shop".into();
        }
        cache.upsert(kind, it);
    }

    fn of_size(size: &str, class: &Value) -> Value {
        json!({"spec": {"storageClassName": class, "accessModes": ["ReadWriteOnce"],
            "resources": {"requests": {"storage": size}}}})
    }

    fn class(mode: &str) -> Value {
        json!({"metadata": {"annotations": {DEFAULT: "true"}}, "provisioner": PROVISIONER,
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
    fn a_late_binding_volume_is_created_for_the_first_pod() {
        let mut cache = Cache::default();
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
