//! Converts an Event of `events.k8s.io` to the stored one of the core group. They differ only in names.

use std::sync::Arc;

use kogge_store::{Change, Expect, Op, RangeQuery, Store, TxnError};
use serde_json::Value;

use crate::object;

pub(super) const GROUP: &str = "events.k8s.io";

/// The served names, and the stored ones.
pub(super) const NAMES: [(&str, &str); 7] = [
    ("regarding", "involvedObject"),
    ("note", "message"),
    ("reportingController", "reportingComponent"),
    ("deprecatedSource", "source"),
    ("deprecatedCount", "count"),
    ("deprecatedFirstTimestamp", "firstTimestamp"),
    ("deprecatedLastTimestamp", "lastTimestamp"),
];

pub(super) fn to_core(event: &mut Value) {
    rename(event, NAMES);
}

pub(super) fn from_core(event: &mut Value) {
    rename(event, NAMES.map(|(served, stored)| (stored, served)));
    // The core group has these even if they are empty.
    if let Some(fields) = event.as_object_mut() {
        fields.retain(|name, it| !name.starts_with("reporting") || it != "");
    }
}

fn rename(event: &mut Value, names: [(&str, &str); 7]) {
    let Some(fields) = event.as_object_mut() else { return };
    for (from, to) in names {
        if let Some(value) = fields.remove(from) {
            fields.insert(to.to_owned(), value);
        }
    }
}

/// Moves the Events that earlier releases stored for this group. One whose name is taken gets its uid
/// appended.
pub(crate) async fn move_stored(store: &Arc<dyn Store>) -> Result<(), TxnError> {
    let [from, to] = [GROUP, "core"].map(|it| format!("/{it}/events/"));
    let all = store.range(&RangeQuery { prefix: from, ..RangeQuery::default() });
    for entries in all.expect("the newest revision is never compacted").entries.chunks(32) {
        let mut ops = Vec::new();
        for entry in entries {
            let mut event = object::parse(&entry.value, entry.modified, "v1");
            to_core(&mut event);
            let meta = |field| object::meta(&event, field);
            let key = |name: &str| format!("{to}{}/{name}", meta("namespace"));
            let mut name = meta("name").to_owned();
            if store.get(&key(&name)).is_some() {
                name = format!("{name}.{}", meta("uid"));
            }
            let key = key(&name).into();
            object::set_meta(&mut event, "name", name);
            let change = Change::Put(object::to_stored(&event, "v1"));
            ops.push(Op { key, expect: Expect::Absent, change });
            let expect = Expect::At(entry.modified);
            ops.push(Op { key: entry.key.clone(), expect, change: Change::Delete });
        }
        store.txn(ops).await?;
    }
    Ok(())
}
