//! Objects that a [`View`](crate::view::View) supplies.

use kogge_store::Entry;
use serde_json::Value;

use super::selector;
use crate::{
    call::Call,
    object::to_stored,
    selector::Selector,
    status::Failure,
    view::{Source, ViewRequest},
};

/// Sets the source of a get, list or watch that a view serves.
pub(super) async fn read_view(call: &mut Call) -> Result<(), Failure> {
    if !call.info.is_read_only() {
        return Ok(());
    }
    let selector = if call.info.name.is_some() { Selector::default() } else { selector(call)? };
    let (user, info, resource) = (&call.user, &call.info, &call.resource);
    let request = ViewRequest { user, info, resource, selector: &selector };
    let Some(view) = call.state.views().find(|it| it.serves(&request)) else { return Ok(()) };
    if view.limits_itself(&request) {
        call.permit = None;
    }
    let reading = view.read(request).await?;
    if matches!(reading.source, Source::Unpaged(_)) {
        call.options.limit = 0;
    }
    call.warnings.extend(reading.warnings);
    (call.source, call.column) = (reading.source, reading.column);
    Ok(())
}

/// The computed objects of the call as store entries. `None` if it reads a store.
pub(super) fn entries(call: &Call) -> Option<Vec<Entry>> {
    let (Source::Computed(objects) | Source::Unpaged(objects)) = &call.source else { return None };
    let newest = call.state.store.revision();
    let entry = |object: &Value| {
        let text = |name: &str| object["metadata"][name].as_str();
        let key = call.resource.key(text("namespace"), text("name").unwrap_or_default());
        let value = to_stored(object, call.resource.api_version());
        let revision = text("resourceVersion").and_then(|it| it.parse().ok()).unwrap_or(newest);
        Entry { key: key.into(), value, created: revision, modified: revision }
    };
    let mut entries: Vec<Entry> = objects.iter().map(entry).collect();
    entries.sort_by(|a, b| a.key.cmp(&b.key));
    Some(entries)
}
