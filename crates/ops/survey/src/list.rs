//! Lists one kind, page by page, from the hub, a cluster, the fleet view or a plain context.
//!
//! A list is complete or fails. A part of one would make rules report objects as missing.

use std::{sync::LazyLock, thread::available_parallelism, time::Duration};

use bytes::Bytes;
use kogge_api::{
    Kind,
    fleet::{HUB_DECIDES, OUTSIDE_ROLE},
    kind,
};
use kogge_checks::{Packed, Unread, kinds};
use kogge_client::{Client, encode};
use kogge_model::{Resource, text, well_known::CLUSTER_LABEL};
use serde_json::Value;
use tokio::{
    sync::Semaphore,
    time::{Instant, sleep},
};

use crate::{page::Page, view};

/// All pages of a list may take this many timeouts. The limit ends an endless list.
const TOTAL_TIMEOUTS: u32 = 20;

/// Packing takes longer than the transfer, so it uses several cores. But a parsed page has ten times
/// the size of its JSON, and further pages at once would only cost memory.
static PACKING: LazyLock<Semaphore> =
    LazyLock::new(|| Semaphore::new(available_parallelism().map_or(1, |it| it.get().min(4))));

const RETRY_AFTER: Duration = Duration::from_millis(500);

/// The hub waits only briefly for a cluster's first list, which then goes on.
const SLOW: &str = "did not answer within";

pub(crate) const ASK: &str = "Ask an admin for that right.";
const RETRY: &str = "Try again. To find the cause, an admin can run: kogge doctor";

/// The server that holds a list.
#[derive(Debug, Clone, Copy)]
pub enum Source<'a> {
    /// The hub's own objects.
    Hub,
    /// A cluster's API, with the caller's rights on that cluster.
    Cluster(&'a str),
    /// A cluster's objects in the fleet view, with the caller's rights on the hub.
    View(&'a str),
    /// The objects of all clusters in the fleet view, with the view's names and labels.
    Fleet,
    /// The client's own server, which is no hub.
    Direct,
}

impl<'a> Source<'a> {
    /// Returns the fleet view if it has the kind, and else the cluster's API.
    pub fn of(cluster: &'a str, kind: Kind) -> Self {
        if view::has(kind) { Self::View(cluster) } else { Self::Cluster(cluster) }
    }
}

/// The reason why a list failed.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, thiserror::Error)]
pub enum Failure {
    #[error("the hub denies the request")]
    DeniedByHub,
    #[error("the hub denies requests to the cluster")]
    NoProxy,
    #[error("the cluster denies the request")]
    DeniedByCluster,
    /// The field is the way to add the kind.
    #[error("kogge's read-only role lacks the kind")]
    OutsideRole(String),
    #[error("the cluster has no metrics API")]
    NoMetrics,
    #[error("no answer within {0:?}")]
    Timeout(Duration),
    /// The same request may succeed in a moment.
    #[error("{0}")]
    Busy(String),
    #[error("{0}")]
    Unavailable(String),
}

impl Failure {
    /// Reads the denial of a request to a read-only cluster.
    pub(crate) fn of_read_only(status: &Value) -> Option<Self> {
        let cause = &status["details"]["causes"][0];
        match cause["reason"].as_str()? {
            HUB_DECIDES => Some(Self::DeniedByHub),
            OUTSIDE_ROLE => Some(Self::OutsideRole(format!("{}.", cause["message"].as_str()?))),
            _ => None,
        }
    }

    /// Returns the reason and the fix for a report.
    pub fn unread(&self, kind: Kind) -> Unread {
        self.unread_all(&[kind])
    }

    /// Returns the fix for a reader without a hub, if that of [`Self::unread`] needs one.
    pub(crate) fn direct_fix(&self) -> Option<&'static str> {
        let is_outage = matches!(self, Self::Timeout(_) | Self::Busy(_) | Self::Unavailable(_));
        is_outage.then_some("Try again.")
    }

    /// Returns one reason for all kinds that have failed in this way.
    pub(crate) fn unread_all(&self, kinds: &[Kind]) -> Unread {
        let resources = text::list(kinds.iter().map(Kind::qualified_plural), 4);
        let ask = ASK;
        let (reason, fix) = match self {
            Self::OutsideRole(way) => {
                (format!("On the cluster, kogge's read-only role lacks {resources}."), way.as_str())
            }
            Self::DeniedByHub => (format!("You may not list {resources} on the hub."), ask),
            Self::DeniedByCluster => (format!("You may not list {resources} on the cluster."), ask),
            Self::NoProxy => (
                "You may not send requests to the cluster through the hub.".to_owned(),
                "Ask an admin for the right to get clusters/proxy on the hub.",
            ),
            Self::NoMetrics => {
                ("The cluster has no metrics API.".to_owned(), "Install metrics-server there.")
            }
            Self::Timeout(limit) => (format!("The server did not answer within {limit:?}."), RETRY),
            Self::Busy(why) | Self::Unavailable(why) => (format!("Reading failed: {why}."), RETRY),
        };
        Unread { reason, fix: fix.to_owned() }
    }
}

/// Returns the pages with the trimmed objects of a namespace, or of all if it is empty.
///
/// `timeout` limits each response. A kind that the server does not serve has no objects.
pub(crate) async fn list(
    hub: &Client,
    source: Source<'_>,
    kind: Kind,
    namespace: &str,
    timeout: Duration,
) -> Result<Vec<Packed>, Failure> {
    let listing = Listing { hub, source, kind, namespace, timeout };
    let start = Instant::now();
    let attempts = async {
        loop {
            match listing.read().await {
                Err(Failure::Busy(_)) if start.elapsed() < timeout => sleep(RETRY_AFTER).await,
                result => return result,
            }
        }
    };
    within(timeout.saturating_mul(TOTAL_TIMEOUTS), attempts).await
}

async fn within<T>(
    limit: Duration,
    work: impl Future<Output = Result<T, Failure>>,
) -> Result<T, Failure> {
    tokio::time::timeout(limit, work).await.unwrap_or(Err(Failure::Timeout(limit)))
}

struct Listing<'a> {
    hub: &'a Client,
    source: Source<'a>,
    kind: Kind,
    namespace: &'a str,
    timeout: Duration,
}

impl Listing<'_> {
    async fn read(&self) -> Result<Vec<Packed>, Failure> {
        let mut pages = Vec::new();
        let mut next = String::new();
        loop {
            let Some(body) = within(self.timeout, self.get(&self.path(&next))).await? else {
                return if next.is_empty() { Ok(pages) } else { Err(invalid()) };
            };
            let viewed =
                if let Source::View(it) = self.source { Some(it.to_owned()) } else { None };
            let page = Page { kind: self.kind, viewed, is_single: self.is_single() };
            let turn = PACKING.acquire().await;
            let packed = tokio::task::spawn_blocking(move || page.pack(&body)).await;
            drop(turn);
            let (packed, token) = packed.ok().flatten().ok_or_else(invalid)?;
            pages.push(packed);
            next = token;
            if next.is_empty() {
                return Ok(pages);
            }
        }
    }

    /// A tenant may get its own Namespace, but may not list Namespaces.
    fn is_single(&self) -> bool {
        self.kind == kinds::NAMESPACE && !self.namespace.is_empty()
    }

    fn path(&self, next: &str) -> String {
        let Kind { group, version, name, plural, namespaced } = self.kind;
        let resource = Resource::new(group, version, name, plural, namespaced);
        let (prefix, selector) = match self.source {
            Source::Cluster(cluster) => (format!("/clusters/{}", encode(cluster)), String::new()),
            Source::View(cluster) => (String::new(), format!("{CLUSTER_LABEL}={cluster}")),
            Source::Fleet => (String::new(), CLUSTER_LABEL.to_owned()),
            Source::Hub if view::has(self.kind) => (String::new(), format!("!{CLUSTER_LABEL}")),
            Source::Hub | Source::Direct => (String::new(), String::new()),
        };
        let namespace = encode(self.namespace);
        if self.is_single() {
            return prefix + &resource.path("", Some(&namespace));
        }
        // One of these objects may have a megabyte.
        let is_large = [kinds::SECRET, kinds::CONFIG_MAP, kinds::CRD].contains(&self.kind);
        let limit = match self.source {
            _ if is_large => 100,
            // A cluster's own pods have their managed fields, which the fleet view leaves out.
            Source::Direct => 200,
            _ => 500,
        };
        let mut path = format!("{prefix}{}?limit={limit}", resource.path(&namespace, None));
        for (name, value) in [("labelSelector", &*selector), ("continue", next)] {
            if !value.is_empty() {
                path += &format!("&{name}={}", encode(value));
            }
        }
        path
    }

    /// Returns `None` if the server does not serve the path.
    async fn get(&self, path: &str) -> Result<Option<Bytes>, Failure> {
        let mut request = http::Request::default();
        *request.uri_mut() = path.parse().map_err(|_| unavailable("the path is not valid"))?;
        request.headers_mut().insert("accept", http::HeaderValue::from_static("application/json"));
        let response = self.hub.forward(request).await;
        let (head, body) = response.map_err(|it| unavailable(&it.fault.to_string()))?.into_parts();
        let body =
            body.collect_bytes().await.map_err(|_| unavailable("the response was cut off"))?;
        if !head.status.is_success() {
            let status = serde_json::from_slice(&body).unwrap_or_default();
            return self.refusal(head.status.as_u16(), &status).map(|()| None);
        }
        if matches!(self.source, Source::Direct) {
            return Ok(Some(body));
        }
        let warnings = head.headers.get_all("warning").into_iter();
        let mut warnings = warnings.map(|it| String::from_utf8_lossy(it.as_bytes()));
        match warnings.find_map(|it| view::incompleteness(&it).map(str::to_owned)) {
            None => Ok(Some(body)),
            // A list over the whole fleet only finds clusters, so a lost cluster must not fail it.
            Some(why) if matches!(self.source, Source::Fleet) && !why.contains(SLOW) => {
                Ok(Some(body))
            }
            Some(why) if why.contains("has no metrics API") => Err(Failure::NoMetrics),
            Some(why) if why.contains(SLOW) => Err(Failure::Busy(why)),
            Some(why) => Err(Failure::Unavailable(why)),
        }
    }

    /// Succeeds if the status means that there are no such objects.
    fn refusal(&self, code: u16, status: &Value) -> Result<(), Failure> {
        let message = status["message"].as_str().map_or(format!("HTTP status {code}"), Into::into);
        Err(match (code, self.source) {
            (403, Source::Cluster(_)) if message.contains("clusters/proxy") => Failure::NoProxy,
            (403, Source::Cluster(_)) if let Some(failure) = Failure::of_read_only(status) => {
                failure
            }
            (403, Source::Cluster(_)) if message.contains(self.kind.plural) => {
                Failure::DeniedByCluster
            }
            (403, Source::Direct) => Failure::DeniedByCluster,
            (403, Source::Hub | Source::View(_) | Source::Fleet) => Failure::DeniedByHub,
            (404, _) if self.kind.group == kinds::POD_METRICS.group => Failure::NoMetrics,
            // A context of one cluster, or a cluster that has left the fleet.
            (404, _) if self.kind == kind::CLUSTER => {
                unavailable("the server is not a hub; select the fleet's context with --context")
            }
            (404, _) if status["details"]["kind"] != kind::CLUSTER.plural => return Ok(()),
            (410 | 429, _) => Failure::Busy(message),
            _ => Failure::Unavailable(message),
        })
    }
}

fn unavailable(why: &str) -> Failure {
    Failure::Unavailable(why.to_owned())
}

fn invalid() -> Failure {
    unavailable("the response is not a list of objects")
}
