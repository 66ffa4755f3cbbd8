//! Creates the objects that a root needs before it can run with its settings.

use kogge_api::flux::Kustomization;
use kogge_client::{Apply, Error};
use kogge_flux_core::{
    bootstrap::Found,
    context::Shared,
    destination::{Destination, sharing::values_of},
};
use kogge_git::RenderedObject;
use kogge_model::{
    ObjectKey,
    object::{self, items, text},
};
use serde_json::Value;

use crate::{
    apply::{MANAGER, Refused},
    resolve::refused,
};

/// The objects of the directory that the root needs before its first run: its ServiceAccount with
/// the roles, and its ConfigMaps with variables. `flux bootstrap` applies them first too.
pub(super) fn among(found: &Found, objects: &[RenderedObject]) -> Vec<Value> {
    let namespace = object::namespace(&found.kustomization);
    let account = text(&found.kustomization, "/spec/serviceAccountName");
    let is_account = |subject: &Value| {
        subject["kind"] == "ServiceAccount"
            && subject["name"] == account
            && ["", namespace].contains(&text(subject, "/namespace"))
    };
    let all = || objects.iter().map(|it| &it.value);
    let mut keys = values_of(&found.kustomization);
    keys.retain(|it| it.kind == "ConfigMap");
    keys.push(ObjectKey::new("", "ServiceAccount", namespace, account));
    for binding in all().filter(|it| items(it, "/subjects").iter().any(is_account)) {
        let key = ObjectKey::of(binding);
        let kind = text(binding, "/roleRef/kind");
        let namespace = if kind == "Role" { key.namespace.as_str() } else { "" };
        keys.push(ObjectKey::new(&key.group, kind, namespace, text(binding, "/roleRef/name")));
        keys.push(key);
    }
    let needed = || all().filter(|it| keys.contains(&ObjectKey::of(it)) && it["sops"].is_null());
    let is_used = |it: &&Value| needed().any(|other| object::namespace(other) == object::name(it));
    all().filter(|it| it["kind"] == "Namespace").filter(is_used).chain(needed()).cloned().collect()
}

/// Writes with the rights of the `written` instance, and changes no object that exists.
pub(super) async fn create(
    hub: &Shared,
    written: &Kustomization,
    objects: Vec<Value>,
) -> Result<(), Refused> {
    let to = Destination::open(hub, written.into()).await.delivering(&objects);
    let failed = |error: Error| refused(&error.target, &Value::Null, &error);
    for located in to.locate(objects, "default").await {
        let (resource, manifest) = located.map_err(failed)?;
        let key = ObjectKey::of(&manifest);
        to.load(vec![key.clone()]).await.map_err(failed)?;
        if to.get(&key).is_none() {
            let admitted = to.admit(to.version).map_err(Refused::Waits)?;
            let options = Apply { manager: MANAGER, force: false, dry_run: false };
            admitted.client().apply(&resource, &manifest, options).await.map_err(failed)?;
        }
    }
    Ok(())
}
