//! The conditions about parts of Git that have no effect, although their owner is ready. Pure.

use std::{collections::BTreeMap, time::Duration};

use jiff::Timestamp;
use kogge_api::{Condition, condition, find_condition, set_condition};

/// The hub does not watch a cluster for missing controllers, so an owner runs again after this time.
const RECHECK: Duration = Duration::from_mins(1);

/// Only a commit ends a caveat with this reason.
pub const FIELDS_LEFT_OUT: &str = "FieldsLeftOut";

/// The findings of one run, by the types of [`condition::CAVEATS`]. `None` removes a condition, and a
/// missing type leaves it as it is.
pub type Caveats = BTreeMap<&'static str, Option<Condition>>;

/// Returns the reason and the message of a warning for each new caveat.
pub fn report(
    conditions: &mut Vec<Condition>,
    caveats: &Caveats,
    generation: i64,
    now: Timestamp,
) -> Vec<(&'static str, String)> {
    const WITHOUT_EFFECT: &str = "WithoutEffect";
    let mut warnings = Vec::new();
    for (kind, found) in caveats {
        let Some(found) = found else {
            conditions.retain(|it| it.kind != *kind);
            continue;
        };
        let is_new = find_condition(conditions, kind).is_none_or(|it| it.message != found.message);
        if is_new && !found.is_true() {
            warnings.push((WITHOUT_EFFECT, found.message.clone()));
        }
        set_condition(conditions, found.clone().observed(generation), now);
    }
    warnings
}

/// The end of the message of `Ready`, since tables show only that condition.
pub fn hint<'a>(conditions: impl IntoIterator<Item = &'a Condition>) -> String {
    let failed = conditions.into_iter().filter(|it| !it.is_true());
    failed.map(|it| ["; see the condition ", &it.kind].concat()).collect()
}

/// Shortens the time until the next run while the cluster lacks something.
pub fn next_run(caveats: &Caveats, usual: Duration) -> Duration {
    let waits = |found: &Condition| {
        !found.is_true() && found.kind != condition::BOOTSTRAP && found.reason != FIELDS_LEFT_OUT
    };
    if caveats.values().flatten().any(waits) { usual.min(RECHECK) } else { usual }
}
