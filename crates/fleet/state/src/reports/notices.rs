//! The objects on each cluster that need a user's attention, and the text about each.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use kogge_agent::link::{Notice, NoticeKind, Notices};
use kogge_api::{Condition, condition, set_condition};
use kogge_model::{ObjectKey, shell::Command};
use kogge_sync::steered::ANNOTATION;

use super::{ReportEvent, Reports};

/// The type and the reason of each condition, and its notices.
pub const CONDITIONS: [(&str, &str, &[NoticeKind]); 3] = [
    (condition::DATA_LEFT, "NotRequested", &[NoticeKind::Left, NoticeKind::InUse]),
    (condition::DELETIONS_HANG, "StillThere", &[NoticeKind::Hangs]),
    (condition::FIELDS_CONTESTED, "RevertedRepeatedly", &[NoticeKind::Contested]),
];

#[derive(Default)]
pub(super) struct FleetNotices {
    by_cluster: BTreeMap<String, Notices>,
    /// The clusters with a notice about each object.
    clusters: BTreeMap<ObjectKey, BTreeSet<String>>,
}

impl FleetNotices {
    /// Returns the objects whose notice has changed.
    fn replace(&mut self, cluster: &str, now: Option<Notices>) -> BTreeSet<ObjectKey> {
        let before = self.by_cluster.remove(cluster).unwrap_or_default().listed;
        let listed = now.as_ref().map_or(&[][..], |it| &it.listed);
        for notice in &before {
            let clusters = self.clusters.entry(notice.key.clone()).or_default();
            clusters.remove(cluster);
            if clusters.is_empty() {
                self.clusters.remove(&notice.key);
            }
        }
        for notice in listed {
            self.clusters.entry(notice.key.clone()).or_default().insert(cluster.to_owned());
        }
        let gone = before.iter().filter(|it| !listed.contains(it));
        let changed = gone.chain(listed.iter().filter(|it| !before.contains(it)));
        let changed = changed.map(|it| it.key.clone()).collect();
        self.by_cluster.extend(now.map(|it| (cluster.to_owned(), it)));
        changed
    }
}

impl Reports {
    /// `None` discards the notices of a cluster.
    pub(super) fn record_notices(&self, cluster: &str, notices: Option<Notices>) {
        let changed = self.lock().notices.replace(cluster, notices);
        for key in changed {
            self.send(ReportEvent::Placement(key));
        }
    }

    /// `None` until the cluster's agent has reported.
    pub fn notices(&self, cluster: &str) -> Option<Notices> {
        self.lock().notices.by_cluster.get(cluster).cloned()
    }

    /// The notices about an object, with their clusters.
    pub fn notices_about(&self, key: &ObjectKey) -> Vec<(String, Notice)> {
        let all = &self.lock().notices;
        let of = |cluster: &String| {
            let notice = all.by_cluster.get(cluster)?.listed.iter().find(|it| it.key == *key)?;
            Some((cluster.clone(), notice.clone()))
        };
        all.clusters.get(key).into_iter().flatten().filter_map(of).collect()
    }
}

/// The most clusters in a condition of a binding.
const MAX_CLUSTERS: usize = 10;

/// Sets the conditions of a binding from the notices about its template.
pub fn update_binding(conditions: &mut Vec<Condition>, all: &[(String, Notice)], now: Timestamp) {
    for (kind, reason, kinds) in CONDITIONS {
        let notices =
            all.iter().filter(|(_, notice)| kinds.contains(&notice.kind)).take(MAX_CLUSTERS);
        let lines: Vec<_> =
            notices.map(|(name, it)| format!("{name}: {}", describe(name, it))).collect();
        if lines.is_empty() {
            conditions.retain(|it| it.kind != kind);
        } else {
            set_condition(conditions, Condition::new(kind, true, reason, lines.join("\n")), now);
        }
    }
}

/// Returns the state of an object and the action that helps, in one line.
pub fn describe(cluster: &str, notice: &Notice) -> String {
    match notice.kind {
        NoticeKind::Left => format!("{}; {}", state(notice), removal(cluster, &notice.key)),
        _ => state(notice),
    }
}

/// Like [`describe`], without the command that removes a left object.
pub fn state(Notice { kind, detail, .. }: &Notice) -> String {
    match kind {
        NoticeKind::Left if detail.is_empty() => "it may hold data".to_owned(),
        NoticeKind::Left => format!("it may hold data; {detail}"),
        NoticeKind::InUse => format!("{detail}; kogge deletes it after those objects"),
        NoticeKind::Hangs => format!("its deletion does not end: {detail}"),
        NoticeKind::Contested => format!(
            "kogge keeps reverting this change: {detail}; remove the field from the object on the \
             hub, or name it in the object's annotation {ANNOTATION}"
        ),
    }
}

/// Returns the advice with the command that removes a left object.
pub fn removal(cluster: &str, key: &ObjectKey) -> String {
    // The reader of a plan may have no context for the cluster.
    format!("to remove it, an admin can run: {}", deletion(&["--context", cluster], key))
}

/// Like [`removal`], for a template.
pub fn removal_on_hub(key: &ObjectKey) -> String {
    format!("to remove it, run: {}", deletion(&[], key))
}

fn deletion(context: &[&str], key: &ObjectKey) -> Command {
    let object = ObjectKey { namespace: String::new(), ..key.clone() }.to_string();
    let namespace = ["-n", &key.namespace].into_iter().filter(|_| !key.namespace.is_empty());
    let words = ["kubectl"].into_iter().chain(context.iter().copied()).chain(["delete", &object]);
    Command::of(words.chain(namespace))
}
