//! The events at which Helm runs the hooks of a chart.

use kogge_api::flux::HelmReleaseSpec;
use kogge_model::{ObjectKey, object, well_known::HELM_HOOK};
use kogge_sync::pod::runs_once;
use serde_json::Value;

use crate::Action;

pub fn is_hook(object: &Value) -> bool {
    object::annotation(object, HELM_HOOK).is_some()
}

/// Whether an object is a Job or a Pod that Helm runs before or after an action.
pub fn runs_at(hook: &Value, action: Action, spec: &HelmReleaseSpec) -> bool {
    let (step, options) = match action {
        Action::Install => ("install", &spec.install),
        Action::Upgrade => ("upgrade", &spec.upgrade),
        Action::Rollback(_) => ("rollback", &spec.rollback),
        Action::Uninstall | Action::UninstallFailed => ("delete", &spec.uninstall),
        _ => return false,
    };
    !options.disable_hooks
        && runs_once(&ObjectKey::of(hook))
        && events(hook).any(|it| it.split_once('-').is_some_and(|(_, own)| own == step))
}

/// Changes the hooks of an upgrade, so that it runs exactly those that a rollback would run.
///
/// The migration of an earlier version must not run on the data of a later one.
pub fn as_rollback(hooks: Vec<Value>, spec: &HelmReleaseSpec) -> Vec<Value> {
    let changed = |mut hook: Value| {
        let mut all: Vec<String> = events(&hook).filter(|it| !it.ends_with("-upgrade")).collect();
        let times = all.iter().filter_map(|it| it.strip_suffix("-rollback"));
        let added: Vec<String> = times.map(|time| format!("{time}-upgrade")).collect();
        all.extend(added.into_iter().filter(|_| !spec.rollback.disable_hooks));
        hook["metadata"]["annotations"][HELM_HOOK] = all.join(",").into();
        (!all.is_empty()).then_some(hook)
    };
    hooks.into_iter().filter_map(changed).collect()
}

/// Helm ignores their case and the spaces around them.
fn events(hook: &Value) -> impl Iterator<Item = String> {
    let all = object::annotation(hook, HELM_HOOK).unwrap_or_default().split(',');
    all.map(|it| it.trim().to_lowercase())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn job(events: &str) -> Value {
        json!({"apiVersion": "batch/v1", "kind": "Job", "metadata": {"annotations": {HELM_HOOK: events}}})
    }

    #[test]
    fn hook_runs_only_at_its_events() {
        let mut spec = HelmReleaseSpec::default();
        let hook = job("pre-install, Post-Upgrade");
        assert!(
            runs_at(&hook, Action::Upgrade, &spec) && !runs_at(&hook, Action::Uninstall, &spec)
        );
        spec.upgrade.disable_hooks = true;
        assert!(!runs_at(&hook, Action::Upgrade, &spec) && runs_at(&hook, Action::Install, &spec));
    }

    #[test]
    fn undo_runs_the_hooks_of_a_rollback() {
        let hooks = ["pre-upgrade", "pre-install,pre-upgrade", "post-rollback", "test"].map(job);
        let want = ["pre-install", "post-rollback,post-upgrade", "test"].map(job);
        assert_eq!(as_rollback(hooks.to_vec(), &HelmReleaseSpec::default()), want);
    }
}
