//! Tells the fleet's controllers which templates pass to instances. `flux-instances/switch` has the steps.

use kogge_api::flux::{Switch, SwitchPhase};
use kogge_engine::cache::{Cache, Changed, Object};
use kogge_model::ObjectKey;
use kogge_sync::inventory::Id;
use serde::Deserialize as _;
use serde_json::Value;

use crate::{
    lineage::{kustomization_of, release_of},
    owner::is_owner,
};

fn of(owner: &Object) -> Option<Switch> {
    let stored = owner.mentions(r#""switch":"#).then(|| owner.unmanaged())?;
    Switch::deserialize(&stored["status"]["switch"]).ok()
}

/// The switch that an owner is in.
pub fn running(cache: &Cache, owner: &ObjectKey) -> Option<Switch> {
    of(&cache.get(owner).filter(|_| is_owner(owner))?)
}

/// The templates of a switch.
pub fn objects(switch: &Switch) -> impl Iterator<Item = ObjectKey> + '_ {
    switch.objects.iter().filter_map(|id| Some(Id::parse(id)?.key()))
}

/// The phase of the switch that a template is in.
pub fn phase(cache: &Cache, template: &Value) -> Option<SwitchPhase> {
    let owner = release_of(template).or_else(|| kustomization_of(template))?;
    let switch = running(cache, &owner)?;
    switch.objects.contains(&Id::of(template).to_string()).then_some(switch.phase)
}

/// Whether a template has no more copies, and is about to be deleted.
pub fn is_released(cache: &Cache, template: &Value) -> bool {
    phase(cache, template) == Some(SwitchPhase::Releasing)
}

/// The templates whose [`phase`] a change affects.
pub fn affected_keys(change: &Changed) -> Vec<ObjectKey> {
    if !is_owner(&change.key) {
        return Vec::new();
    }
    let [now, before] = [&change.object, &change.previous].map(|it| of(it.as_ref()?));
    if now == before { Vec::new() } else { now.iter().chain(&before).flat_map(objects).collect() }
}
