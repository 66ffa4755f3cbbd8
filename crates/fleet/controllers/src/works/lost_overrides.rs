//! Keeps the copies of a template unchanged after its override and its propagation policy are deleted.
//!
//! A user who deletes both does not expect more replicas or another image. An annotation of the
//! binding holds the copies, until the template changes or placement writes the binding.

use std::{collections::BTreeMap, sync::Mutex, time::Duration};

use kogge_client::Error;
use kogge_model::{ObjectKey, locks, object};
use kogge_state::{
    context::Context,
    overrides::{self, FROZEN},
    policies::{self, Policies},
};
use serde_json::{Value, json};
use tokio::time::Instant;

use crate::placement::fingerprint;

/// The time in which the deletion of the propagation policy may follow that of the override.
const TOGETHER: Duration = Duration::from_secs(2);

pub(super) enum Copies {
    Follow,
    Stay,
    /// The template must not be rendered for this time.
    Undecided(Duration),
}

/// The end of that time, for each template that has lost an override.
#[derive(Default)]
pub(super) struct LostOverrides(Mutex<BTreeMap<ObjectKey, Instant>>);

impl LostOverrides {
    pub async fn check(
        &self,
        hub: &Context,
        policies: &Policies,
        key: &ObjectKey,
        placed: Option<&Value>,
    ) -> Result<Copies, Error> {
        let until = locks::lock(&self.0).remove(key);
        let Some(template) = placed else { return Ok(Copies::Follow) };
        let recorded = recorded(hub, key);
        // The revision of a staged rollout has its own copy of each override.
        let has_lost = has_lost_override(hub, key) && hub.works.staging(key).is_none();
        if recorded.is_none() && !has_lost {
            return Ok(Copies::Follow);
        }
        let is_selected = policies.select(template).is_some();
        let until = until.unwrap_or_else(|| Instant::now() + TOGETHER);
        if has_lost && is_selected && Instant::now() < until {
            locks::lock(&self.0).insert(key.clone(), until);
            return Ok(Copies::Undecided(until.saturating_duration_since(Instant::now())));
        }
        let hash = fingerprint(template);
        let stays = !is_selected && recorded.as_ref().is_none_or(|it| *it == hash);
        if stays != recorded.is_some() {
            record(hub, key, stays.then_some(hash.as_str())).await?;
        }
        Ok(if stays { Copies::Stay } else { Copies::Follow })
    }
}

/// Parses only the few bindings that contain the annotation's text.
fn recorded(hub: &Context, template: &ObjectKey) -> Option<String> {
    let binding = hub.cache.stored_binding(template).filter(|it| it.mentions(FROZEN))?;
    object::annotation(&binding.value(), FROZEN).map(str::to_owned)
}

async fn record(hub: &Context, template: &ObjectKey, hash: Option<&str>) -> Result<(), Error> {
    let key = hub.cache.binding_key(template);
    let resource = hub.resource("work.karmada.io/v1alpha2", &key.kind).await?;
    let patch = json!({"metadata": {"annotations": {FROZEN: hash}}});
    let written = hub.client.merge(&resource, &key.namespace, &key.name, None, &patch).await?;
    hub.revisions.reached(&written).await;
    Ok(())
}

/// Whether the present works of a template have the settings of a deleted policy.
fn has_lost_override(hub: &Context, template: &ObjectKey) -> bool {
    let [cluster_wide, namespaced] = overrides::KINDS;
    let is_gone = |kind, namespace: &str, name: &str| {
        hub.cache.get(&ObjectKey::new(policies::GROUP, kind, namespace, name)).is_none()
    };
    hub.works.overridden_copies(template).iter().any(|copy| {
        copy.cluster_policies.iter().any(|it| is_gone(cluster_wide, "", it))
            || copy.policies.iter().any(|it| is_gone(namespaced, &template.namespace, it))
    })
}
