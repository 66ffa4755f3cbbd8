//! Writes the planned objects of a release for the fleet to the hub's copy, which then places them.

use kogge_api::flux::HelmRelease;
use kogge_client::{Apply, DeleteOptions, Error};
use kogge_flux_core::context::Context;
use kogge_flux_kustomizations::restore;
use kogge_model::object;
use kogge_sync::ownership::HELM_MANAGER;
use serde::Deserialize as _;
use serde_json::Value;

use super::Objects;

/// Writes the changes of a release to a hub's copy, with the release's rights. Fields that the change
/// leaves alone keep the values that the hub has. `written` takes the hub's defaults out of an object.
pub async fn apply(
    hub: &Context,
    (release, [old, new]): &(Value, [Objects; 2]),
    written: impl Fn(&Value) -> Value,
) -> Result<(), Error> {
    let release = HelmRelease::deserialize(release).unwrap_or_default();
    let account = release.spec.service_account_name.as_deref();
    let client = hub.tenants.client(&hub.tenants.identity_in(&release.metadata.namespace, account));
    let mut all: Vec<_> =
        new.iter().chain(old.iter().filter(|(key, _)| !new.contains_key(*key))).collect();
    all.sort_by_key(|(_, manifest)| kogge_sync::order::phase(manifest));
    for (key, manifest) in all.into_iter().filter(|(key, _)| old.get(*key) != new.get(*key)) {
        let resource = hub.resource(object::text(manifest, "/apiVersion"), &key.kind).await?;
        let mut planned = manifest.clone();
        let live = hub.cache.value(key);
        if !new.contains_key(key) {
            if live.is_some_and(|it| !kogge_sync::marks::is_protected(&it)) {
                client
                    .delete(&resource, &key.namespace, &key.name, &DeleteOptions::default())
                    .await?;
            }
            continue;
        }
        kogge_sync::write::prepare_template(&mut planned, live.as_ref(), HELM_MANAGER);
        if let Some((before, live)) = old.get(key).zip(live) {
            restore(&mut planned, before, &written(&live));
        }
        let options = Apply { manager: HELM_MANAGER, force: true, dry_run: false };
        hub.revisions.reached(&client.apply(&resource, &planned, options).await?).await;
    }
    Ok(())
}
