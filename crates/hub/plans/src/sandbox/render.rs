//! Renders the works of the scope in the copy. It starts from the hub's works, since these also
//! depend on the past: a suspended cluster keeps its version, and a volume claim its cluster.

use std::collections::{BTreeMap, BTreeSet};

use kogge_client::Error;
use kogge_controllers::works::WorksController;
use kogge_engine::{bindings, cache::Changed, runner::Controller as _};
use kogge_model::ObjectKey;
use kogge_state::{
    HubState,
    works::{DesiredObjects, snapshot::Snapshot},
};

use super::{Sandbox, place::affected};

pub(crate) struct Rendered {
    pub before: Snapshot,
    pub after: Snapshot,
    /// Like `after`, but suspended works have their newest content.
    pub resumed: Snapshot,
    /// The clusters on which an override fails, by template and message.
    pub failures: BTreeMap<(ObjectKey, String), Vec<String>>,
}

pub(crate) async fn render(sandbox: &mut Sandbox) -> Result<Rendered, Error> {
    let live = &sandbox.origin.clone();
    let HubState { hub, policies, reports } = sandbox.state.clone();
    let controller = WorksController::new(hub.clone(), policies, reports).for_plan();
    let mut templates = BTreeSet::from_iter(sandbox.templates());
    for key in &templates {
        controller.index(&Changed::new(key.clone(), hub.cache.get(key), None));
    }
    for (template, desired) in hub.works.copy_from(&live.hub.works, |it| sandbox.scope.has(it)) {
        controller.restore_needs(&template, desired);
    }
    let before = hub.works.snapshot();
    templates.extend(affected(&controller, &sandbox.log));
    templates.retain(|it| bindings::may_be_placed(it) && sandbox.scope.has(it));
    for key in &templates {
        if may_freeze(live, &sandbox.state, key) {
            hub.works.copy_overridden(&live.hub.works, key);
        }
        sandbox.run(controller.reconcile(key)).await?;
    }
    let after = hub.works.snapshot();
    let failures = hub.works.override_failures();
    for key in hub.works.suspended_templates().intersection(&templates) {
        if !failures.keys().any(|(template, _)| template == key) {
            hub.works.set(key, DesiredObjects::default(), None);
            sandbox.run(controller.reconcile(key)).await?;
        }
    }
    Ok(Rendered { before, after, resumed: hub.works.snapshot(), failures })
}

/// Whether the hub would freeze a template that loses an override. The controller needs the former
/// overrides for that. For a selected template they would only make it wait.
fn may_freeze(live: &HubState, copy: &HubState, key: &ObjectKey) -> bool {
    !live.hub.works.overridden_copies(key).is_empty()
        && live.hub.works.staging(key).is_none()
        && copy.hub.cache.value(key).is_some_and(|it| copy.policies.select(&it).is_none())
}
