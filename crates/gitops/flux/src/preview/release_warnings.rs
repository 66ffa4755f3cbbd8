//! The warnings about a change of an owner that its renders do not show.

use kogge_api::flux::{HelmRelease, InstanceStage};
use kogge_flux_kustomizations::Obstacle;
use kogge_flux_releases::changes_apis;
use kogge_release::Target;
use serde::Deserialize as _;
use serde_json::Value;

use super::{
    Objects,
    side::{HiddenInput, Side},
};

/// The warning for a Kustomization or a release whose values come from a Secret that changes, comes or goes. No render reads a Secret.
pub(super) fn hidden_values(old: &[HiddenInput], new: &[HiddenInput]) -> Option<Obstacle> {
    let added = new.iter().find(|it| !old.contains(it));
    let removed = || old.iter().find(|it| !new.contains(it));
    let moved = || old.iter().zip(new).find(|(old, new)| old != new).map(|(_, new)| new);
    let changed = &added.or_else(removed).or_else(moved)?.key;
    Some(Obstacle::Waits(format!(
        "not fully planned: its values from {} {} change, so any of its objects may change or be deleted",
        changed.kind, changed.name
    )))
}

/// The warning for the upgrade of a release for the fleet whose chart gets other APIs. The renders have none of them.
pub(super) fn other_apis(
    running: Option<&Value>,
    sides: &[Side; 2],
    planned: &Objects,
) -> Option<Obstacle> {
    let release = HelmRelease::deserialize(running.filter(|_| !planned.is_empty())?).ok()?;
    let objects: Vec<Value> = planned.values().cloned().collect();
    let why = "not fully planned: its chart will see other APIs, since it sees only those of all its clusters, so objects \
               that depend on them may change, or be deleted unless they have data";
    changes_apis(sides.each_ref().map(|it| &*it.hub), &release, &objects)
        .then(|| Obstacle::Waits(why.to_owned()))
}

/// The warning for a step from or to a release that was taken over from templates.
pub(super) fn kept_release(versions: [Option<&Value>; 2]) -> Option<Obstacle> {
    let [old, new] = versions.map(|it| Some(InstanceStage::of(it?)?.kept_release));
    let step = match old.zip(new)? {
        (Some(_), None) => "Helm upgrades the release from before the switch",
        (None, Some(kept)) if !kept.overridden_on.is_empty() => {
            let why = "the cluster cannot go back to the release from before the switch, since Helm's record lacks the overrides of its templates";
            return Some(Obstacle::Waits(why.to_owned()));
        }
        (None, Some(_)) => {
            "Helm rolls back to the release from before the switch, with its rollback hooks and its values, also those from Secrets"
        }
        _ => return None,
    };
    Some(Obstacle::Waits(format!(
        "{step}; the values in Helm's record are hidden, and a field that comes from a Secret may show as a change"
    )))
}

/// The warning for a change after which a release is uninstalled and installed again. The renders do not
/// show that.
pub(super) fn reinstall(versions: [Option<&Value>; 2]) -> Option<Obstacle> {
    let [old, new] = versions.map(|it| HelmRelease::deserialize(it?).ok());
    let (old, new) = old.zip(new)?;
    let chart = |release: &HelmRelease| {
        let named = release.spec.chart.as_ref()?.spec.rest.get("chart")?.as_str()?;
        named.trim_end_matches('/').rsplit('/').next().map(str::to_owned)
    };
    let has_other_chart = chart(&old).zip(chart(&new)).is_some_and(|(old, new)| old != new)
        && new.spec.upgrade.chart_name_change_strategy != "InPlaceUpdate";
    let cause = if Target::wanted(&old) != Target::wanted(&new) {
        "its name or one of its namespaces changes"
    } else if has_other_chart {
        "its chart has another name"
    } else {
        return None;
    };
    Some(Obstacle::Waits(format!(
        "the release is uninstalled and installed again, since {cause}; that deletes all its objects without data for a moment"
    )))
}
