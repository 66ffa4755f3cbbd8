//! The part of a Cluster's status about single objects: data that was left, deletions that hang, and
//! contested fields. `status.notices` has them for programs, and a condition for each kind has the text.

use jiff::Timestamp;
use kogge_agent::link::{NOTICES, NoticeKind, Notices};
use kogge_api::{
    Condition,
    ConditionStatus::{False, True},
    condition::DATA_LEFT,
    fleet::{ClusterStatus, DeleteOn, ObjectNotice},
    set_condition,
};
use kogge_model::ObjectKey;
use kogge_owners::left::Left;
use kogge_state::reports::notices::{CONDITIONS, removal, removal_on_hub, state};

const NO_OBJECTS: &str = "NoObjects";

/// The objects of one cluster.
pub(super) struct Sources<'a> {
    pub cluster: &'a str,
    pub of_agent: &'a Notices,
    /// The data that Kustomizations and HelmReleases have left.
    pub of_owners: &'a [Left],
}

/// A condition appears with its first object, and stays afterwards.
pub(super) fn update(status: &mut ClusterStatus, sources: &Sources<'_>, now: Timestamp) {
    let Sources { cluster, of_agent, of_owners } = *sources;
    status.notices.clear();
    for (kind, reason, kinds) in CONDITIONS {
        let mut total: usize = kinds.iter().filter_map(|it| of_agent.totals.get(it)).sum();
        let reported = of_agent.listed.iter().filter(|it| kinds.contains(&it.kind)).map(|found| {
            let delete_on = (found.kind == NoticeKind::Left).then_some(DeleteOn::Cluster);
            notice(kind, &found.key, state(found), delete_on)
        });
        let mut notices: Vec<ObjectNotice> = reported.collect();
        if kind == DATA_LEFT {
            total += of_owners.len();
            notices.extend(of_owners.iter().take(NOTICES.entries).map(|left| {
                let delete_on =
                    if left.cluster.is_some() { DeleteOn::Cluster } else { DeleteOn::Hub };
                notice(kind, &left.key, left.message.clone(), Some(delete_on))
            }));
        }
        let conditions = &mut status.conditions;
        let lines: Vec<String> = notices.iter().map(|it| line(cluster, it)).collect();
        if !lines.is_empty() {
            let message =
                format!("{}\n{}", summary(kinds[0], total, lines.len()), lines.join("\n"));
            set_condition(conditions, Condition::new(kind, True, reason, message), now);
        } else if conditions.iter().any(|it| it.kind == kind) {
            set_condition(conditions, Condition::new(kind, False, NO_OBJECTS, ""), now);
        }
        status.notices.append(&mut notices);
    }
}

fn notice(
    condition: &str,
    key: &ObjectKey,
    message: String,
    delete_on: Option<DeleteOn>,
) -> ObjectNotice {
    let ObjectKey { group, kind, namespace, name } = key.clone();
    ObjectNotice {
        condition: condition.to_owned(),
        group,
        kind,
        namespace,
        name,
        message,
        delete_on,
    }
}

fn line(cluster: &str, notice: &ObjectNotice) -> String {
    let key = notice.key();
    let advice = match notice.delete_on {
        Some(DeleteOn::Cluster) => format!("; {}", removal(cluster, &key)),
        Some(DeleteOn::Hub) => format!("; {}", removal_on_hub(&key)),
        None => String::new(),
    };
    format!("{key}: {}{advice}", notice.message)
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
