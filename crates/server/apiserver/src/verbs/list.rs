//! Lists objects of one revision, in pages if the client requests them.

use base64::{Engine, prelude::BASE64_URL_SAFE_NO_PAD};
use http::Response;
use kogge_store::{Entry, HistoryError, Page, RangeQuery, Revision};
use serde::{Deserialize, Serialize};

use super::{computed, selector};
use crate::{
    body::Body,
    call::Call,
    encode::{self, ListMeta, Stored},
    options::VersionMatch,
    selector::Selector,
    status::{Cause, Failure},
    view::Encoded,
    view::Source,
};

/// The number of entries to read at once when a selector filters them.
const MIN_PAGE: usize = 1000;

/// The default of `kubectl get --chunk-size`, and the rows that its later pages get instead.
const KUBECTL_PAGE: usize = 500;
const LONG_PAGE: usize = 2_000;

/// The position of the next page. Opaque to clients.
#[derive(Serialize, Deserialize)]
struct Token {
    v: String,
    rv: Revision,
    start: String,
}

pub(super) fn list(call: &Call) -> Result<Response<Body>, Failure> {
    let selector = selector(call)?;
    let (query, continues) = first_query(call)?;
    let (mut entries, meta) = gather(call, &selector, query, continues)?;
    let more = call.more.iter().filter(|_| !continues).map(|it| Encoded::new(&call.resource, it).0);
    let more = more.filter(|it| selector.matches(&it.value));
    entries.extend(more.map(|it| Entry { modified: meta.revision, ..it }));
    let items: Vec<Stored> =
        entries.into_iter().map(|it| Stored { bytes: it.value, revision: it.modified }).collect();
    Ok(encode::list(call, &items, &meta))
}

/// All objects of one revision that match the selectors.
pub(super) fn all(call: &Call, selector: &Selector) -> Result<(Vec<Entry>, ListMeta), Failure> {
    gather(call, selector, RangeQuery::default(), false)
}

/// The key prefix that covers all possible matches of a list or watch.
pub(super) fn prefix(call: &Call, selector: &Selector) -> String {
    let namespace = call.namespace();
    match selector.name().filter(|_| namespace.is_some() || !call.resource.is_namespaced()) {
        Some(name) => call.resource.key(namespace, name),
        None => call.resource.range(namespace),
    }
}

fn first_query(call: &Call) -> Result<(RangeQuery, bool), Failure> {
    let options = &call.options;
    let mut query = RangeQuery::default();
    if options.continue_token.is_empty() {
        query.at = requested_revision(call)?;
        return Ok((query, false));
    }
    if !matches!(options.resource_version.as_str(), "" | "0") || options.version_match.is_some() {
        return Err(Failure::bad_request(
            "specifying resource version is not allowed when using continue",
        ));
    }
    let token = BASE64_URL_SAFE_NO_PAD
        .decode(&options.continue_token)
        .ok()
        .and_then(|it| serde_json::from_slice::<Token>(&it).ok())
        .ok_or_else(|| Failure::bad_request("continue key is not valid"))?;
    query.at = Some(token.rv);
    query.after = Some(format!("{}{}", call.resource.range(None), token.start).into());
    Ok((query, true))
}

/// The revision to list. `None` for the newest.
fn requested_revision(call: &Call) -> Result<Option<Revision>, Failure> {
    let options = &call.options;
    let text = options.resource_version.as_str();
    if text.is_empty() && options.version_match.is_some() {
        return Err(crate::options::forbidden(
            "resourceVersionMatch",
            "resourceVersionMatch is forbidden unless resourceVersion is provided",
        ));
    }
    let Some(revision) = revision(text)? else { return Ok(None) };
    if options.version_match == Some(VersionMatch::Exact) {
        return Ok(Some(revision));
    }
    let newest = call.store().revision();
    if revision > newest { Err(too_large(revision, newest)) } else { Ok(None) }
}

/// Parses a resourceVersion of the query. `None` if it is unset or 0.
pub(super) fn revision(text: &str) -> Result<Option<Revision>, Failure> {
    if matches!(text, "" | "0") {
        return Ok(None);
    }
    text.parse().map(Some).map_err(|_| {
        Failure::bad_request(format!("resourceVersion: Invalid value: {text:?}: not a number"))
    })
}

/// kubectl limits itself to five requests a second after the first ten. With its default length, it
/// would spend most of a long table waiting for itself.
fn page_length(call: &Call, continues: bool) -> usize {
    let is_default = call.options.limit == KUBECTL_PAGE;
    if continues && is_default && encode::is_printed_table(call) {
        LONG_PAGE
    } else {
        call.options.limit
    }
}

fn gather(
    call: &Call,
    selector: &Selector,
    mut query: RangeQuery,
    continues: bool,
) -> Result<(Vec<Entry>, ListMeta), Failure> {
    let limit = page_length(call, continues);
    query.prefix = prefix(call, selector);
    query.limit = match (limit, selector.is_empty()) {
        (0, _) => 0,
        (limit, true) => limit,
        (limit, false) => limit.max(MIN_PAGE),
    };
    let mut found: Vec<Entry> = Vec::new();
    loop {
        let page = range(call, selector, &query, continues)?;
        let revision = page.revision;
        query.at = Some(revision);
        let mut more = page.remaining;
        let entries = page.entries.len();
        let mut last = None;
        for (index, entry) in page.entries.into_iter().enumerate() {
            last = Some(entry.key.clone());
            if selector.matches(&entry.value) {
                found.push(entry);
            }
            if limit > 0 && found.len() == limit {
                more += entries - index - 1;
                break;
            }
        }
        let full = limit > 0 && found.len() == limit;
        match last {
            Some(last) if more > 0 && full => {
                let meta = ListMeta {
                    revision,
                    continue_token: Some(token(call, revision, &last)),
                    remaining: selector.is_empty().then_some(more),
                };
                return Ok((found, meta));
            }
            Some(last) if more > 0 => query.after = Some(last),
            _ => return Ok((found, ListMeta { revision, ..ListMeta::default() })),
        }
    }
}

fn token(call: &Call, revision: Revision, last: &str) -> String {
    let start = last.strip_prefix(&call.resource.range(None)).unwrap_or(last).to_owned();
    let token = Token { v: "meta.k8s.io/v1".into(), rv: revision, start };
    BASE64_URL_SAFE_NO_PAD
        .encode(serde_json::to_vec(&token).expect("JSON always serialises into memory"))
}

fn range(
    call: &Call,
    selector: &Selector,
    query: &RangeQuery,
    continues: bool,
) -> Result<Page, Failure> {
    if let Source::Mirror(mirror) = &call.source
        && let Some(page) = mirror.range_of_origins(selector, query)
    {
        return Ok(page);
    }
    if let Some(mut entries) = computed::entries(call) {
        let is_before = |it: &Entry| query.after.as_ref().is_some_and(|after| it.key <= *after);
        entries.retain(|it| it.key.starts_with(&*query.prefix) && !is_before(it));
        return Ok(Page { entries, revision: call.state.store.revision(), remaining: 0 });
    }
    call.store().range(query).map_err(|error| match error {
        HistoryError::Compacted { .. } if continues => Failure::expired(
            "The provided continue parameter is too old to display a consistent list result. \
             You must start a new list without the continue parameter.",
        ),
        HistoryError::Compacted { wanted, oldest } => too_old(wanted, oldest),
        HistoryError::Future { wanted, newest } => too_large(wanted, newest),
    })
}

pub(super) fn too_old(wanted: Revision, oldest: Revision) -> Failure {
    Failure::expired(format!("too old resource version: {wanted} ({oldest})"))
}

/// The client requests a revision that this store has not reached. It may retry soon.
fn too_large(wanted: Revision, newest: Revision) -> Failure {
    let message = format!("Too large resource version: {wanted}, current: {newest}");
    let cause = Cause::new("ResourceVersionTooLarge", "", "Too large resource version");
    let mut failure = Failure::new(504, "Timeout", message).causes(vec![cause]);
    failure.retry_after_seconds = Some(1);
    failure
}
