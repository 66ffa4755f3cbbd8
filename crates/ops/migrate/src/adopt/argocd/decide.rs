//! Judges the takeover of one Application on one cluster. Pure.

use kogge_model::{ObjectKey, object, text::list};
use serde_json::Value;

use super::compare::{Compared, Effect};

const MOST_NAMED: usize = 10;

pub struct Observed<'a> {
    /// Argo CD's Application, unless only Git has it.
    pub application: Option<&'a Value>,
    pub objects: &'a [Compared],
    /// The names of the hooks that a sync runs.
    pub hooks: &'a [String],
    pub is_automated: bool,
    /// Somebody has told Argo CD to skip the Application.
    pub is_suspended: bool,
}

/// The first thing that the hub does with an Application.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Start {
    /// It becomes the owner of the objects as they are.
    Adopts,
    Syncs,
    AwaitsApproval,
    Suspended,
}

/// Whether Argo CD has run all hooks of the present objects.
pub fn has_synced(application: &Value) -> bool {
    let phase = object::text(application, "/status/operationState/phase");
    ["", "Succeeded"].contains(&phase) && application["operation"].is_null()
}

pub fn start(seen: &Observed<'_>) -> Start {
    let is_equal = seen.objects.iter().all(|it| it.effect == Effect::None);
    match seen.application {
        _ if seen.is_suspended => Start::Suspended,
        Some(application) if is_equal && has_synced(application) => Start::Adopts,
        _ if seen.is_automated => Start::Syncs,
        _ => Start::AwaitsApproval,
    }
}

/// The findings that need `--force`. A change that waits for an approval is none.
pub fn risks(seen: &Observed<'_>) -> Vec<String> {
    let named = |wanted: fn(&Effect) -> bool| {
        list(seen.objects.iter().filter(|it| wanted(&it.effect)).map(|it| &it.key), MOST_NAMED)
    };
    let mut found = vec![("the hub cannot apply", named(|it| matches!(it, Effect::Refused(_))))];
    if start(seen) == Start::Syncs {
        found.push(("the hub would create", named(|it| *it == Effect::Create)));
        found.push(("the hub would change", named(|it| matches!(it, Effect::Change { .. }))));
        found.push(("the hub would run the hooks", list(seen.hooks, MOST_NAMED)));
    }
    let found = found.into_iter().filter(|(_, names)| !names.is_empty());
    let mut risks: Vec<_> = found.map(|(text, names)| format!("{text} {names}")).collect();
    let phase = seen.application.map(|it| object::text(it, "/status/operationState/phase"));
    if matches!(phase, Some("Running" | "Terminating")) {
        risks.push("Argo CD is syncing it; wait until that has ended".to_owned());
    }
    risks
}

/// The objects that Argo CD has rendered, and the hub has not.
pub fn left_out(of_argo: impl Iterator<Item = ObjectKey>, objects: &[Compared]) -> Vec<ObjectKey> {
    // Argo CD may list a namespace for a kind without one.
    let is_it = |own: &ObjectKey, listed: &ObjectKey| {
        (&own.group, &own.kind, &own.name) == (&listed.group, &listed.kind, &listed.name)
            && (own.namespace.is_empty() || own.namespace == listed.namespace)
    };
    of_argo.filter(|listed| !objects.iter().any(|it| is_it(&it.key, listed))).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn hooks_are_skipped_only_for_equal_objects_after_a_complete_sync() {
        let hooks = ["Job migrate".to_owned()];
        for (phase, effect, is_automated, want, risk_count) in [
            ("Succeeded", Effect::None, false, Start::Adopts, 0),
            ("Failed", Effect::None, true, Start::Syncs, 1),
            ("Running", Effect::None, false, Start::AwaitsApproval, 1),
            ("Succeeded", Effect::Create, true, Start::Syncs, 2),
            ("Succeeded", Effect::Create, false, Start::AwaitsApproval, 0),
            ("Succeeded", Effect::Refused(String::new()), false, Start::AwaitsApproval, 1),
        ] {
            let application = json!({"status": {"operationState": {"phase": phase}}});
            let key = ObjectKey::new("", "ConfigMap", "shop", "web");
            let seen = Observed {
                application: Some(&application),
                objects: &[Compared { key, effect, tracking: None }],
                hooks: &hooks,
                is_automated,
                is_suspended: false,
            };
            assert_eq!(
                (start(&seen), risks(&seen).len()),
                (want, risk_count),
                "{:?}",
                risks(&seen)
            );
        }
    }
}
