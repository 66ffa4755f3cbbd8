//! Detects changes by others to objects that kogge applied. The metadata is enough: a change or
//! removal of a field ends kogge's ownership in managedFields.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use serde_json::Value;

use crate::fields::{Entry, entries, owns, paths, show};

/// A field that kogge no longer owns.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TakenField {
    /// In dotted form, such as `spec.replicas`.
    pub path: String,
    /// The new owner. For a removed field, the last writer after kogge.
    pub manager: Option<String>,
    pub time: Option<Timestamp>,
    pub removed: bool,
}

/// Returns the fields of `before` that manager `ours` has lost on `live`, sorted by path. Omits
/// parents of lost fields.
pub fn fields_taken(before: &Value, live: &Value, ours: &str) -> Vec<TakenField> {
    let (mine, others): (Vec<Entry<'_>>, Vec<Entry<'_>>) = entries(live)
        .partition(|it| it.manager == ours && it.operation == "Apply" && it.subresource.is_empty());
    let lost: Vec<_> = paths(before)
        .into_iter()
        .filter(|path| !mine.iter().any(|it| owns(it.fields, path)))
        .collect();
    let since = mine.iter().filter_map(|it| it.time).max();
    lost.iter()
        .filter(|path| !lost.iter().any(|it| path.len() < it.len() && it.starts_with(path)))
        .map(|path| taken(path, &others, since))
        .collect()
}

fn taken(path: &[&str], others: &[Entry<'_>], since: Option<Timestamp>) -> TakenField {
    let owner = others.iter().filter(|it| owns(it.fields, path)).max_by_key(|it| it.time);
    let last_writer = || {
        let later = |it: &&Entry<'_>| since.is_none() || since <= it.time;
        let writers = others.iter().filter(|it| it.subresource.is_empty());
        writers.filter(later).max_by_key(|it| it.time)
    };
    let by = owner.or_else(last_writer);
    TakenField {
        path: show(path),
        manager: by.map(|it| it.manager.to_owned()),
        time: by.and_then(|it| it.time),
        removed: owner.is_none(),
    }
}

/// Returns the fields of `taken` that an apply has restored. `fields`: the `FieldsV1` that kogge
/// owns after the apply.
pub fn restored(mut taken: Vec<TakenField>, fields: &Value) -> Vec<TakenField> {
    let owned: BTreeSet<String> = paths(fields).iter().map(|it| show(it)).collect();
    taken.retain(|it| owned.contains(&it.path));
    taken
}

/// Whether fields were removed or changed, by which manager, and when.
type Change<'a> = (bool, Option<&'a str>, Option<Timestamp>);

/// Most paths in one sentence.
const MAX_PATHS: usize = 3;

/// Describes the fields that `ours` has lost on `live`.
pub fn describe(before: &Value, live: &Value, ours: &str) -> String {
    let taken = fields_taken(before, live, ours);
    if taken.is_empty() { "changed, no field was lost".to_owned() } else { describe_taken(&taken) }
}

/// Describes changes for an event: the fields, their new manager and the time.
pub fn describe_taken(taken: &[TakenField]) -> String {
    let mut by_change: BTreeMap<Change<'_>, Vec<&str>> = BTreeMap::new();
    for it in taken {
        by_change.entry((it.removed, it.manager.as_deref(), it.time)).or_default().push(&it.path);
    }
    let texts = by_change.iter().map(|((removed, manager, time), paths)| {
        let mut text = paths[..paths.len().min(MAX_PATHS)].join(", ");
        if paths.len() > MAX_PATHS {
            text += &[" and ", &(paths.len() - MAX_PATHS).to_string(), " more"].concat();
        }
        text += if *removed { " removed by " } else { " changed by " };
        text += manager.unwrap_or("an unknown manager");
        text += &time.map(|it| format!(" at {it:.0}")).unwrap_or_default();
        text
    });
    texts.collect::<Vec<_>>().join("; ")
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn live(entries: &[(&str, &str, Value)]) -> Value {
        let entries: Vec<Value> = entries
            .iter()
            .map(|(manager, time, fields)| {
                let operation = if *manager == "kogge" { "Apply" } else { "Update" };
                json!({"manager": manager, "operation": operation, "time": time, "fieldsV1": fields})
            })
            .collect();
        json!({"metadata": {"managedFields": entries}})
    }

    const THEN: &str = "2024-01-01T00:00:00Z";
    const LATER: &str = "2024-01-01T00:00:09Z";

    fn before() -> Value {
        json!({"f:metadata": {"f:labels": {"f:app": {}}}, "f:spec": {"f:replicas": {}, "f:paused": {}}})
    }

    #[test]
    fn fields_that_others_add_are_not_drift() {
        let object = live(&[
            ("kogge", THEN, before()),
            ("hpa", LATER, json!({"f:spec": {"f:minReadySeconds": {}, "f:replicas": {}}})),
        ]);
        assert_eq!(fields_taken(&before(), &object, "kogge"), []);
    }

    #[test]
    fn drift_names_the_manager_of_each_change() {
        let mine = json!({"f:metadata": {"f:labels": {"f:app": {}}}});
        let object = live(&[
            ("kogge", THEN, mine),
            ("kubectl-edit", LATER, json!({"f:spec": {"f:replicas": {}}})),
        ]);
        insta::assert_snapshot!(describe(&before(), &object, "kogge"), @"spec.replicas changed by kubectl-edit at 2024-01-01T00:00:09Z; spec.paused removed by kubectl-edit at 2024-01-01T00:00:09Z");
    }

    #[test]
    fn an_older_writer_is_not_blamed_for_a_removal() {
        let object = live(&[
            ("kogge", LATER, json!({"f:spec": {"f:replicas": {}, "f:paused": {}}})),
            ("old", THEN, json!({})),
        ]);
        insta::assert_snapshot!(describe(&before(), &object, "kogge"), @"metadata.labels.app removed by an unknown manager");
    }

    #[test]
    fn only_fields_that_kogge_owns_again_are_restored() {
        let object = live(&[("kubectl", LATER, before())]);
        let taken = fields_taken(&before(), &object, "kogge");
        assert_eq!(taken.len(), 3);
        let after = json!({"f:spec": {"f:paused": {}}});
        let back = restored(taken, &after);
        insta::assert_snapshot!(describe_taken(&back), @"spec.paused changed by kubectl at 2024-01-01T00:00:09Z");
    }

    #[test]
    fn losing_everything_names_a_few_fields() {
        let fields = json!({"f:data": {"f:a": {}, "f:b": {}, "f:c": {}, "f:d": {}, "f:e": {}}});
        let object = live(&[("kubectl", LATER, fields.clone())]);
        insta::assert_snapshot!(describe(&fields, &object, "kogge"), @"data.a, data.b, data.c and 2 more changed by kubectl at 2024-01-01T00:00:09Z");
    }
}
