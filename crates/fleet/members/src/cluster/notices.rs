//! The conditions of a Cluster about single objects: data that was left, deletions that hang, and
//! contested fields. After its first line a message has one line `OBJECT: TEXT` for each object.
//! `kogge check` reads these lines.

use jiff::Timestamp;
use kogge_agent::link::{NoticeKind, Notices};
use kogge_api::{
    Condition,
    ConditionStatus::{False, True},
    set_condition,
};
use kogge_state::reports::notices::{CONDITIONS, describe};

const NO_OBJECTS: &str = "NoObjects";

/// A condition appears with its first object, and stays afterwards.
pub(super) fn update(conditions: &mut Vec<Condition>, name: &str, all: &Notices, now: Timestamp) {
    for (kind, reason, kinds) in CONDITIONS {
        let total: usize = kinds.iter().filter_map(|it| all.totals.get(it)).sum();
        let listed = all.listed.iter().filter(|it| kinds.contains(&it.kind));
        let lines: Vec<String> =
            listed.map(|it| format!("{}: {}", it.key, describe(name, it))).collect();
        if !lines.is_empty() {
            let message =
                format!("{}\n{}", summary(kinds[0], total, lines.len()), lines.join("\n"));
            set_condition(conditions, Condition::new(kind, True, reason, message), now);
        } else if conditions.iter().any(|it| it.kind == kind) {
            set_condition(conditions, Condition::new(kind, False, NO_OBJECTS, ""), now);
        }
    }
}

fn summary(kind: NoticeKind, total: usize, listed: usize) -> String {
    let what = match kind {
        NoticeKind::Left | NoticeKind::InUse => {
            "objects that stay although they are no longer placed here"
        }
        NoticeKind::Hangs => "deletions that do not end",
        NoticeKind::Contested => "objects that another program keeps changing",
    };
    if total <= listed {
        format!("{what}: {listed}")
    } else {
        format!("{what}: {total}, of which {listed} follow")
    }
}
