//! Objects that a [`View`](crate::view::View) supplies.

use kogge_store::Entry;

use super::selector;
use crate::{
    authz,
    call::Call,
    request::RequestInfo,
    selector::Selector,
    status::Failure,
    view::{Encoded, Source, ViewRequest},
};

/// Sets the source of a get, list or watch that a view serves.
pub(super) async fn read_view(call: &mut Call) -> Result<(), Failure> {
    if !call.info.is_read_only() {
        return Ok(());
    }
    let selector = if call.info.name.is_some() { Selector::default() } else { selector(call)? };
    let user = &call.user;
    let info = &call.info;
    let resource = &call.resource;
    let mut request =
        ViewRequest { user, info, resource, selector: &selector, is_allowed_everywhere: false };
    let Some(view) = call.state.views().find(|it| it.serves(&request)) else { return Ok(()) };
    if view.limits_itself(&request) {
        call.permit = None;
    }
    let everywhere = RequestInfo { namespace: None, ..info.clone() };
    request.is_allowed_everywhere =
        authz::check(&*call.state.authorizer, user, &everywhere).is_ok();
    if let Some(right) = call.right.as_mut().filter(|_| request.is_allowed_everywhere) {
        right.require(everywhere);
    }
    let reading = view.read(request).await?;
    if matches!(reading.source, Source::Unpaged(_)) {
        call.options.limit = 0;
    }
    call.warnings.extend(reading.warnings);
    call.more = reading.more;
    call.source = reading.source;
    call.column = reading.column;
    call.withheld = reading.withheld;
    Ok(())
}

/// The computed objects of the call as store entries. `None` if it reads a store.
pub(super) fn entries(call: &Call) -> Option<Vec<Entry>> {
    let mut entries: Vec<Entry> = match &call.source {
        Source::Computed(all) => all.iter().map(|it| Encoded::new(&call.resource, it).0).collect(),
        Source::Unpaged(all) => all.iter().map(|it| it.0.clone()).collect(),
        Source::Store | Source::Mirror(_) => return None,
    };
    let newest = call.state.store.revision();
    for it in entries.iter_mut().filter(|it| it.modified == 0) {
        it.created = newest;
        it.modified = newest;
    }
    entries.sort_by(|a, b| a.key.cmp(&b.key));
    Some(entries)
}
