//! Server-side apply. The rules: docs/internals/server-side-apply.md.

use kogge_model::well_known::LAST_APPLIED;
use serde_json::{Value, json};

use crate::{
    fields::{
        combine,
        compare::{Changes, compare},
        extract::{closed, extract},
        managed::{Operation, Owned, Owner, Owners, Write, never_owned},
        record,
        set::Set,
        zero,
    },
    schema::{Type, normalize::canonical},
    status::{Cause, Failure},
};

/// The field manager of kubectl. It takes over the fields of kubectl's client-side apply, which
/// this annotation records.
const KUBECTL: &str = "kubectl";

/// Applies `config` for `write.manager`. Returns the new object with its `managedFields`.
///
/// Creates the object if `live` is `None`. If the result equals `live`, nothing needs to be
/// written. Fails with 400 if `config` does not match the type, and with 409 if other managers own
/// fields that would change and `force` is not set.
pub fn apply(
    live: Option<&Value>,
    config: &Value,
    ty: Type,
    write: &Write,
    force: bool,
) -> Result<Value, Failure> {
    check(config, ty, write)?;
    let given = config;
    let mut config = given.clone();
    canonical(ty, &mut config);
    let nothing = json!({});
    let live = live.unwrap_or(&nothing);
    let owners = owners_before(live, ty, write);
    let attempt = match force_apply(live, &config, ty, write, owners.clone()) {
        attempt if force || attempt.conflicts.is_empty() => attempt,
        attempt => {
            let remaining = remaining_conflicts(&attempt, live, ty, write);
            if !remaining.is_empty() {
                return Err(conflict_error(&remaining));
            }
            attempt
        }
    };
    let mut object = attempt.finish(live, write);
    if write.manager == KUBECTL && object["metadata"]["annotations"].get(LAST_APPLIED).is_some() {
        object["metadata"]["annotations"][LAST_APPLIED] = format!("{given}\n").into();
    }
    Ok(object)
}

/// The result of a forced apply, with the conflicts that force would override.
struct Attempt {
    object: Value,
    owners: Owners,
    before: Owners,
    changes: Changes,
    conflicts: Vec<(Owner, Set)>,
}

fn force_apply(live: &Value, config: &Value, ty: Type, write: &Write, before: Owners) -> Attempt {
    let mut owners = before.clone();
    let manager = write.owner(Operation::Apply);
    let last = owners.0.get(&manager).cloned();
    let set = extract(Some(ty), config).recursive_difference(write.read_only());
    let time = last.as_ref().and_then(|it| it.time.clone());
    let own = Owned { api_version: write.api_version.into(), time, set };
    owners.0.insert(manager.clone(), own);

    let merged = combine::merge(Some(ty), live, config);
    let object = match &last {
        Some(last) => prune(merged, &last.set, &owners, ty),
        None => merged,
    };
    let start = if live.get("metadata").is_some() { live.clone() } else { zero(Some(ty), &object) };
    let changes = compare(Some(ty), &start, &object).without(write.read_only());
    let touched = changes.modified.union(&changes.added);

    let mut conflicts = Vec::new();
    for (owner, owned) in owners.0.iter_mut().filter(|(owner, _)| **owner != manager) {
        let conflict = owned.set.intersection(&touched);
        if !conflict.is_empty() {
            owned.set.remove(&conflict);
            conflicts.push((owner.clone(), conflict));
        }
        owned.set.remove(&changes.removed);
    }
    if let Some(own) = owners.0.get_mut(&manager) {
        own.set.remove(never_owned());
    }
    owners.drop_empty();
    Attempt { object, owners, before, changes, conflicts }
}

impl Attempt {
    /// Updates the timestamp of the manager if values or its fields have changed. Otherwise the
    /// object stays the same byte for byte.
    fn finish(mut self, live: &Value, write: &Write) -> Value {
        let manager = write.owner(Operation::Apply);
        let before = self.before.0.get(&manager);
        if let Some(own) = self.owners.0.get_mut(&manager) {
            let unchanged = before.is_some_and(|it| it.set == own.set && it.time.is_some());
            if !self.changes.is_empty() || !unchanged {
                own.time = Some(write.time());
            }
        }
        let object = if self.changes.is_empty() && live.get("metadata").is_some() {
            // Values that differ only in their notation stay as they are stored.
            live.clone()
        } else {
            self.object
        };
        let mut object = object;
        self.owners.write_to(&mut object);
        object
    }
}

/// Removes the fields of this manager's last configuration that no manager owns any more.
fn prune(merged: Value, last: &Set, owners: &Owners, ty: Type) -> Value {
    let ty = Some(ty);
    let last = closed(last, ty);
    let kept = |object: &Value| closed(&extract(ty, object), ty);
    // Emptied containers become null here. Null is a member of the set, an empty list is not.
    let without = |set: &Set| combine::remove(ty, &merged, set, |_| Value::Null);

    let all = kept(&merged);
    let owned = closed(&owners.union(), ty);
    let unowned = all.difference(&kept(&without(&last)).union(&owned));
    let mine_alone = all.difference(&kept(&without(&unowned))).intersection(&last);
    if mine_alone.is_empty() {
        return merged;
    }
    combine::remove(ty, &merged, &mine_alone, Value::clone)
}

/// The owners before this apply. Objects without owners belong to `before-first-apply`.
fn owners_before(live: &Value, ty: Type, write: &Write) -> Owners {
    let mut owners = Owners::of(live);
    if owners.0.is_empty() && live.get("metadata").is_some() {
        let first = Write { manager: "before-first-apply", subresource: "", ..*write };
        record(&mut owners, compare(Some(ty), &zero(Some(ty), live), live), &first);
    }
    owners
}

/// The conflicts that need force. When kubectl switches to server-side apply, it may take over the
/// fields that its client-side apply has set.
fn remaining_conflicts(
    attempt: &Attempt,
    live: &Value,
    ty: Type,
    write: &Write,
) -> Vec<(Owner, Set)> {
    let allowed = match write.manager {
        KUBECTL => last_applied(live, ty).unwrap_or_default(),
        _ => Set::default(),
    };
    let remaining =
        attempt.conflicts.iter().map(|(owner, set)| (owner.clone(), set.difference(&allowed)));
    remaining.filter(|(_, set)| !set.is_empty()).collect()
}

/// The fields of the last-applied annotation that the live object has with the same values.
fn last_applied(live: &Value, ty: Type) -> Option<Set> {
    let text = live["metadata"]["annotations"].get(LAST_APPLIED)?.as_str()?;
    let last_config: Value = serde_json::from_str(text).ok()?;
    let Changes { removed, modified, added } = compare(Some(ty), &last_config, live);
    Some(
        extract(Some(ty), &last_config)
            .difference(&modified)
            .difference(&added)
            .difference(&removed),
    )
}

fn check(config: &Value, ty: Type, write: &Write) -> Result<(), Failure> {
    let meta = &config["metadata"];
    if !meta["managedFields"].is_null() {
        return Err(Failure::bad_request("metadata.managedFields must be nil"));
    }
    if write.manager.is_empty() {
        return Err(Failure::bad_request("fieldManager is required for apply patch"));
    }
    let api_version = config["apiVersion"].as_str().unwrap_or_default();
    if api_version != write.api_version {
        return Err(Failure::bad_request(format!(
            "incorrect version specified in apply patch. Specified patch version: {api_version}, \
             expected: {}",
            write.api_version
        )));
    }
    let mut errors = Vec::new();
    combine::check(Some(ty), config, &mut String::new(), &mut errors);
    let Some(first) = errors.first() else { return Ok(()) };
    let text = |it: &Value| it.as_str().unwrap_or_default().to_owned();
    let what = format!(
        "{}/{}; {api_version}, Kind={}",
        text(&meta["namespace"]),
        text(&meta["name"]),
        text(&config["kind"])
    );
    let more = match errors.len() {
        1 => String::new(),
        several => format!(" (and {} more)", several - 1),
    };
    Err(Failure::bad_request(format!(
        "failed to create typed patch object ({what}): {first}{more}"
    )))
}

fn conflict_error(conflicts: &[(Owner, Set)]) -> Failure {
    let mut causes = Vec::new();
    let mut lines = Vec::new();
    for (owner, set) in conflicts {
        lines.push(format!("conflicts with {owner}:"));
        for path in set.paths() {
            let field: String = path.iter().map(ToString::to_string).collect();
            lines.push(format!("- {field}"));
            let message = format!("conflict with {owner}");
            causes.push(Cause { reason: "FieldManagerConflict", message, field });
        }
    }
    let message = match causes.as_slice() {
        [only] => format!("Apply failed with 1 conflict: {}: {}", only.message, only.field),
        several => {
            format!("Apply failed with {} conflicts: {}", several.len(), lines.join("\n"))
        }
    };
    Failure::conflict(message).causes(causes)
}
