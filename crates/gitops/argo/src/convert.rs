//! Turns an Application into the Kustomization that runs it, and back.

use kogge_api::{
    Object, ObjectMeta,
    argo::{APPLICATION, ApplicationSpec, Definition},
    flux::INSTANCES,
    hub_annotations::may_copy,
    kind::KUSTOMIZATION,
};
use kogge_model::{
    Labels, object,
    well_known::{CLUSTER_LABEL, KUSTOMIZATION_NAME, KUSTOMIZATION_NAMESPACE, LAST_APPLIED},
};
use serde_json::{Value, json};

use crate::{sources, sync};

/// With this finalizer, or one that starts with it, the deletion of an Application deletes its objects.
pub const FINALIZER: &str = "resources-finalizer.argocd.argoproj.io";

/// With `true`, Argo CD and the hub leave an Application alone.
pub const SKIP_RECONCILE: &str = "argocd.argoproj.io/skip-reconcile";

/// The starts of the annotations that tell a writer or the hub how to treat the Kustomization.
const ACTIVE: [&str; 3] =
    ["argocd.argoproj.io/sync-", "kogge.dev/", "kustomize.toolkit.fluxcd.io/"];

/// Whether a finalizer is one of those that Argo CD's controller removes.
pub fn is_argos(finalizer: &str) -> bool {
    finalizer.split('/').next().is_some_and(|it| it.ends_with("-finalizer.argocd.argoproj.io"))
}

/// The metadata that a Kustomization gets from an Application or an ApplicationSet.
pub(crate) struct Copied {
    pub labels: Labels,
    /// For the object that shows the Kustomization.
    pub annotations: Labels,
    /// For the Kustomization itself.
    pub active: Labels,
}

impl Copied {
    pub fn of(metadata: &ObjectMeta) -> Self {
        let mut annotations = metadata.annotations.clone();
        annotations.retain(|name, _| may_copy(name) && name != LAST_APPLIED);
        let mut active = annotations.clone();
        active.retain(|name, _| name != INSTANCES && ACTIVE.iter().any(|it| name.starts_with(it)));
        let mut labels = metadata.labels.clone();
        labels.remove(CLUSTER_LABEL);
        Self { labels, annotations, active }
    }
}

/// Returns a parent. `stored_on` is the cluster of the instance whose result has the Application, if any.
pub fn to_kustomization(application: &Value, stored_on: &str) -> Result<Value, String> {
    let mut application = application.clone();
    drop_nulls(&mut application);
    let read: Result<Object<ApplicationSpec, Value>, _> =
        serde_path_to_error::deserialize(&application);
    let Object { metadata, spec, .. } = read.map_err(|it| it.to_string())?;
    let Copied { labels, annotations, mut active } = Copied::of(&metadata);
    active.insert(INSTANCES.to_owned(), "true".to_owned());
    let cascades = metadata.finalizers.iter().any(|it| it.starts_with(FINALIZER));
    let mut own = sources::fields(sources::references(&spec));
    own["prune"] = sync::prunes(&spec).into();
    own["deletionPolicy"] = if cascades { "Delete" } else { "Orphan" }.into();
    if annotations.get(SKIP_RECONCILE).is_some_and(|it| it == "true") {
        own["suspend"] = true.into();
    }
    let finalizers = metadata.finalizers.into_iter().filter(|it| is_argos(it)).collect();
    let stored_on = stored_on.to_owned();
    own["application"] = json!(Definition { annotations, finalizers, stored_on, spec });
    let metadata = json!({"name": metadata.name, "namespace": metadata.namespace,
        "labels": labels, "annotations": active});
    Ok(json!({"apiVersion": KUSTOMIZATION.api_version(), "kind": KUSTOMIZATION.name,
        "metadata": metadata, "spec": own}))
}

/// Returns the Application that shows a Kustomization from Git. It has no finalizer, since nothing
/// depends on it.
pub fn to_application(kustomization: &Value) -> Option<Value> {
    let Definition { annotations, spec, .. } = Definition::of(kustomization)?;
    let mut application = json!({
        "apiVersion": APPLICATION.api_version(),
        "kind": APPLICATION.name,
        "metadata": {
            "name": object::name(kustomization),
            "namespace": object::namespace(kustomization),
            "labels": kustomization["metadata"]["labels"].as_object().cloned().unwrap_or_default(),
            "annotations": annotations,
        },
        "spec": spec,
    });
    drop_writer(&mut application);
    Some(application)
}

/// Removes the labels that name a Kustomization as the writer of an object.
pub fn drop_writer(object: &mut Value) {
    if let Some(Value::Object(labels)) = object.pointer_mut("/metadata/labels") {
        labels.remove(KUSTOMIZATION_NAME);
        labels.remove(KUSTOMIZATION_NAMESPACE);
    }
}

/// An API server drops the empty fields that charts often render. In values, a null has a meaning.
pub(crate) fn drop_nulls(value: &mut Value) {
    match value {
        Value::Object(fields) => {
            fields.retain(|_, it| !it.is_null());
            let others = fields.iter_mut().filter(|(name, _)| *name != "valuesObject");
            others.for_each(|(_, it)| drop_nulls(it));
        }
        Value::Array(items) => items.iter_mut().for_each(drop_nulls),
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn application(metadata: &Value, spec: &Value) -> Result<Value, String> {
        let mut it = json!({"kind": "Application", "metadata": metadata, "spec": spec});
        it["metadata"]["name"] = "shop".into();
        to_kustomization(&it, "")
    }

    #[test]
    fn only_the_finalizer_lets_a_deletion_delete_objects() {
        for (finalizer, want) in [
            (FINALIZER, "Delete"),
            ("resources-finalizer.argocd.argoproj.io/background", "Delete"),
            ("example.com/other", "Orphan"),
        ] {
            let made = application(&json!({"finalizers": [finalizer]}), &json!({})).unwrap();
            assert_eq!(made["spec"]["deletionPolicy"], want);
        }
    }

    #[test]
    fn git_cannot_set_the_annotations_of_the_hub() {
        let annotations = json!({"kogge.dev/instance-home": "kogge-system", "note": "a",
            "argocd.argoproj.io/sync-wave": "1"});
        let made = application(&json!({"annotations": annotations}), &json!({})).unwrap();
        let active = json!({"argocd.argoproj.io/sync-wave": "1", INSTANCES: "true"});
        assert_eq!(made["metadata"]["annotations"], active);
        assert!(!to_application(&made).unwrap().to_string().contains("instance-home"));
    }

    #[test]
    fn nulls_stay_only_in_values() {
        let helm = json!({"values": null, "valuesObject": {"tracing": null}});
        let spec = json!({"sources": null, "source": {"repoURL": "a", "path": null, "helm": helm}});
        let made = application(&json!({}), &spec).unwrap();
        let want = json!({"repoURL": "a", "helm": {"valuesObject": {"tracing": null}}});
        assert_eq!(to_application(&made).unwrap()["spec"]["source"], want);
    }

    #[test]
    fn field_of_a_wrong_type_is_named() {
        let spec = json!({"destination": {"namespace": 7}});
        let error = application(&json!({}), &spec).unwrap_err();
        assert!(error.contains("spec.destination.namespace"), "{error}");
    }
}
