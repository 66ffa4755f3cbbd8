//! A list in pages. The next page is fetched while the caller handles the last one.

use bytes::Bytes;
use kogge_client::encode;
use kogge_model::Resource;
use serde::Deserialize;
use serde_json::value::RawValue;
use tokio::task::JoinSet;

use super::{Answer, Api, Refusal, path};
use crate::error::Error;

/// A list that expires more often than this would probably never end.
const MAX_RESTARTS: u32 = 3;

/// A list with more pages would probably never end. Pages of large objects are short.
const MAX_PAGES: u32 = 100_000;
/// A page without objects counts as this many.
const EMPTY_PAGE: u32 = 10;

/// Pages aim at this fraction of the largest response.
const MARGIN: usize = 8;

pub struct Pages {
    api: Api,
    /// The URL without the parameters `limit` and `continue`.
    url: String,
    limit: usize,
    token: String,
    restarts: u32,
    /// The pages so far, of which an empty one counts as [`EMPTY_PAGE`].
    count: u32,
    /// The request for the next page. It is empty at the end of the list.
    fetch: JoinSet<Result<Answer<Bytes>, Error>>,
}

pub struct Page {
    pub items: Vec<Bytes>,
    /// The number of objects on later pages, or 0 if the server does not count them.
    pub remaining: u64,
}

#[derive(Deserialize)]
struct List<'a> {
    metadata: ListMeta,
    #[serde(borrow)]
    items: Option<Vec<&'a RawValue>>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct ListMeta {
    r#continue: Option<String>,
    remaining_item_count: Option<u64>,
}

impl Pages {
    /// Starts the list. An empty namespace stands for all, and an empty selector selects all.
    pub fn new(api: &Api, resource: &Resource, namespace: &str, selector: &str) -> Self {
        let mut url = format!("{}?", path(resource, namespace, None));
        if !selector.is_empty() {
            url.push_str(&format!("labelSelector={}&", encode(selector)));
        }
        let limit = api.limits.page_size;
        let fetch = JoinSet::new();
        let mut pages = Self {
            api: api.clone(),
            url,
            limit,
            token: String::new(),
            restarts: 0,
            count: 0,
            fetch,
        };
        pages.request();
        pages
    }

    /// Returns the next page. The list ends after a refusal. If its token expires, it may start
    /// again, so objects can come twice.
    pub async fn next(&mut self) -> Result<Option<Answer<Page>>, Error> {
        while let Some(joined) = self.fetch.join_next().await {
            // A list that ends early without a refusal would look complete.
            let answer = joined.map_err(|it| Error::Unreachable { reason: it.to_string() })??;
            match answer {
                Ok(body) => return Ok(Some(self.read(&body))),
                Err(refusal) if self.recover(&refusal) => self.request(),
                Err(refusal) => return Ok(Some(Err(refusal))),
            }
        }
        Ok(None)
    }

    fn read(&mut self, body: &Bytes) -> Answer<Page> {
        let list: List = serde_json::from_slice(body).map_err(|_| Refusal::malformed())?;
        let items = list.items.unwrap_or_default();
        let token = list.metadata.r#continue.unwrap_or_default();
        if !token.is_empty() {
            if token == self.token {
                return Err(Refusal::malformed());
            }
            self.count += if items.is_empty() { EMPTY_PAGE } else { 1 };
            if self.count > MAX_PAGES {
                return Err(Refusal::no_response("the list has too many pages"));
            }
            let Api { limits, .. } = &self.api;
            let fitting = limits.response_bytes / MARGIN / (body.len() / items.len().max(1));
            self.limit = fitting.min(limits.page_size).max(1);
            self.token = token;
            self.request();
        }
        let items = items.iter().map(|it| body.slice_ref(it.get().as_bytes())).collect();
        Ok(Page { items, remaining: list.metadata.remaining_item_count.unwrap_or(0) })
    }

    /// Changes the request so that it can succeed, and returns whether that is possible.
    fn recover(&mut self, refusal: &Refusal) -> bool {
        if refusal.is_too_large() && self.limit > 1 {
            self.limit = self.limit.div_ceil(MARGIN);
            return true;
        }
        if !refusal.is(410) || self.token.is_empty() {
            return false;
        }
        let continues = !refusal.continue_token.is_empty() && refusal.continue_token != self.token;
        self.restarts += u32::from(!continues);
        self.token.clone_from(&refusal.continue_token);
        self.count += EMPTY_PAGE;
        self.restarts <= MAX_RESTARTS && self.count <= MAX_PAGES
    }

    fn request(&mut self) {
        let mut url = format!("{}limit={}", self.url, self.limit);
        if !self.token.is_empty() {
            url.push_str(&format!("&continue={}", encode(&self.token)));
        }
        let api = self.api.clone();
        self.fetch.spawn(async move { api.bytes(&url).await });
    }
}
