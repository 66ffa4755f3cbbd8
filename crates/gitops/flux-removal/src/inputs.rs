//! Finds the other owners that have yet to read a changed ConfigMap or Secret.
//!
//! An owner reads these only at its interval, and nothing in its status shows that they have changed. Yet a
//! commit can move a PVC into a chart by one line in a ConfigMap of values.

use jiff::Timestamp;
use kogge_flux_core::{
    context::Context,
    destination::{Destination, inputs, sharing::values_of},
};
use kogge_model::duration;
use kogge_owners::owner::Owner;
use kogge_sync::{
    fields::entries,
    removal::{LONGEST_WAIT, OtherOwner, Progress, Wait},
};
use serde_json::Value;

use super::others::is_foreign;

/// Marks such owners as behind, if they write to one of the `namespaces` whose data is about to go.
pub(super) async fn mark_readers(to: &Destination, others: &mut [OtherOwner], namespaces: &[&str]) {
    let hub = &to.hub;
    let remover = Owner::find(&hub.cache, to.owner());
    for other in others {
        let has_doubt = matches!(other.progress, Progress::New | Progress::NeverRan);
        let Some(reader) = Owner::find(&hub.cache, &other.key).filter(|_| !has_doubt) else {
            continue;
        };
        // A tenant may name any namespace, also without rights there.
        let is_trusted = remover.as_ref().is_none_or(|remover| !is_foreign(hub, remover, &reader));
        let target = reader.target_namespace().filter(|_| is_trusted);
        let is_near = |name: &&str| other.namespaces.contains(*name) || target == Some(name);
        if !namespaces.iter().any(is_near) {
            continue;
        }
        match has_unread_input(hub, &reader).await {
            Some(false) => continue,
            // The cluster may answer at the next try. An owner that fails at this input is not awaited.
            None if reader.unready_since().is_none() => other.wait = Wait::OnlyData,
            Some(true) | None => {}
        }
        other.progress = Progress::Behind;
        other.namespaces.extend(target.map(str::to_owned));
    }
}

/// `None` if an input cannot be read.
async fn has_unread_input(hub: &Context, reader: &Owner) -> Option<bool> {
    let keys = values_of(&reader.stored);
    let found = inputs::read(hub, &reader.stored, keys.clone()).await.ok()?;
    let written = keys.iter().filter_map(|key| written_at(&found.value(key)?)).max();
    Some(written.is_some_and(|time| may_be_unread(reader, time, (hub.now)())))
}

/// The time of the last change of a ConfigMap's or a Secret's content.
fn written_at(input: &Value) -> Option<Timestamp> {
    let content = ["f:data", "f:stringData", "f:binaryData"];
    let writes =
        entries(input).filter(|write| content.iter().any(|name| write.fields.get(name).is_some()));
    writes.filter_map(|write| write.time).max()
}

/// A write that changes none of the reader's objects leaves no trace, so its interval has to end the doubt.
fn may_be_unread(reader: &Owner, written: Timestamp, now: Timestamp) -> bool {
    let changed = reader.status.applied.as_ref().and_then(|last| last.change_time);
    let interval = duration::parse_go(&reader.spec.interval).unwrap_or_default();
    let is_due = written.checked_add(interval + LONGEST_WAIT).is_ok_and(|due| due < now);
    changed < Some(written) && (reader.spec.suspend || !is_due)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn minute(number: i64) -> Timestamp {
        Timestamp::from_second(60 * number).unwrap()
    }

    #[test]
    fn doubt_ends_with_a_change_of_the_reader_or_some_time_after_its_interval() {
        let is_unread = |changed, is_suspended: bool, now| {
            let reader = Owner::of(json!({"spec": {"interval": "5m", "suspend": is_suspended},
                "status": {"applied": {"changeTime": minute(changed)}}}));
            may_be_unread(&reader, minute(100), minute(now))
        };
        assert!(is_unread(90, false, 114));
        assert!(!is_unread(101, false, 114));
        assert!(!is_unread(90, false, 116));
        assert!(is_unread(90, true, 500));
    }
}
