//! Counts and times requests.
//!
//! No label has a client's text. Kinds come from the server's table, and other values from the
//! lists in this file.

use std::{
    cmp::Ordering,
    collections::BTreeMap,
    fmt,
    sync::{Arc, Mutex},
};

use http::{Method, Uri};
use kogge_metrics::{DescriptorEncoder, Encode as _};
use kogge_model::locks;
use prometheus_client::metrics::{counter::Counter, gauge::Gauge, histogram::Histogram};
use tokio::time::Instant;

use crate::{
    options::asks_watch,
    registry::{Registry, Resource},
    request::RequestInfo,
};

/// Upper bounds in seconds.
const BUCKETS: [f64; 10] = [0.001, 0.002, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 1.0, 10.0];

/// Further combinations of labels are counted with only their verb and code.
const MAX_SERIES: usize = 4000;

/// The verbs of RBAC, and the methods of non-resource paths.
const VERBS: [&str; 11] = [
    "GET",
    "LIST",
    "WATCH",
    "CREATE",
    "UPDATE",
    "PATCH",
    "DELETE",
    "DELETECOLLECTION",
    "HEAD",
    "POST",
    "PUT",
];

const SUBRESOURCES: [&str; 13] = [
    "",
    "status",
    "scale",
    "approval",
    "attach",
    "binding",
    "eviction",
    "exec",
    "finalize",
    "log",
    "portforward",
    "proxy",
    "token",
];

#[derive(Default)]
pub(crate) struct Requests {
    answered: Mutex<BTreeMap<(Labels, u16), (Counter, Histogram)>>,
    watches: Mutex<BTreeMap<Labels, Gauge>>,
    reads: Gauge,
    writes: Gauge,
}

/// Decrements a gauge when it is dropped.
pub(crate) struct Counted(Gauge);

impl Counted {
    fn new(gauge: &Gauge) -> Self {
        gauge.inc();
        Self(gauge.clone())
    }
}

impl Drop for Counted {
    fn drop(&mut self) {
        self.0.dec();
    }
}

impl Requests {
    pub fn in_flight(&self, method: &Method) -> Counted {
        Counted::new(if method.is_safe() { &self.reads } else { &self.writes })
    }

    pub fn open_watch(&self, info: &RequestInfo, kind: &Arc<Resource>) -> Counted {
        Counted::new(locks::lock(&self.watches).entry(Labels::new(info, Some(kind))).or_default())
    }

    /// Records a request when it has been answered, and a watch when its response starts.
    pub fn record(
        &self,
        info: &RequestInfo,
        kind: Option<&Arc<Resource>>,
        code: u16,
        started: Instant,
    ) {
        let mut series = (Labels::new(info, kind), code);
        let took = started.elapsed();
        let mut answered = locks::lock(&self.answered);
        if answered.len() >= MAX_SERIES && !answered.contains_key(&series) {
            series.0 = Labels::new(info, None);
        }
        let new = || (Counter::default(), Histogram::new(BUCKETS));
        let (count, duration) = answered.entry(series).or_insert_with(new);
        count.inc();
        duration.observe(took.as_secs_f64());
    }

    /// Records a request that has not reached the handler of a kind.
    pub fn record_unrouted(&self, method: &Method, uri: &Uri, code: u16, started: Instant) {
        let watch = asks_watch(uri.query().unwrap_or_default());
        self.record(&RequestInfo::parse(method, uri.path(), watch), None, code, started);
    }

    /// Removes the series of kinds that are no longer served.
    pub fn retain(&self, kinds: &Registry) {
        let is_served = |labels: &Labels| {
            let (group, version, plural) = labels.kind.names();
            plural.is_empty() || kinds.find(group, version, plural).is_some()
        };
        locks::lock(&self.answered).retain(|(labels, _), _| is_served(labels));
        locks::lock(&self.watches).retain(|labels, _| is_served(labels));
    }

    #[expect(clippy::mutable_key_type, reason = "a kind compares only by its names")]
    pub(super) fn collect(&self, out: &mut DescriptorEncoder) -> fmt::Result {
        // The copies share their values, and no request waits while they are encoded.
        let answered = locks::lock(&self.answered).clone();
        let mut watches = locks::lock(&self.watches).clone();
        let each = || {
            let all = answered.iter();
            all.map(|((labels, code), it)| ((labels.pairs(), [("code", *code)]), it.clone()))
        };
        let counts = each().map(|(labels, (count, _))| (labels, count));
        out.family("apiserver_request", "Answered requests.", counts)?;
        let help = "Time from the headers of a request to the headers of its response.";
        let durations = each().map(|(labels, (_, duration))| (labels, duration));
        out.family("apiserver_request_duration_seconds", help, durations)?;
        let in_flight = [("readOnly", &self.reads), ("mutating", &self.writes)]
            .map(|(kind, it)| ([("request_kind", kind)], it.get()));
        let help = "Requests that wait for their response.";
        out.gauges("apiserver_current_inflight_requests", help, in_flight)?;
        if watches.is_empty() {
            watches.insert(Labels { verb: "WATCH", ..Labels::default() }, Gauge::default());
        }
        let watches = watches.iter().map(|(labels, it)| (labels.pairs(), it.get()));
        out.gauges("apiserver_longrunning_requests", "Open watches.", watches)
    }
}

#[derive(Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
struct Labels {
    kind: Kind,
    verb: &'static str,
    subresource: &'static str,
    scope: &'static str,
}

impl Labels {
    fn new(info: &RequestInfo, kind: Option<&Arc<Resource>>) -> Self {
        let verb = one_of(&VERBS, &info.verb);
        let Some(kind) = kind else { return Self { verb, ..Self::default() } };
        let scope = if info.name.is_some() || info.verb == "create" {
            "resource"
        } else if info.namespace.is_some() {
            "namespace"
        } else {
            "cluster"
        };
        let subresource = one_of(&SUBRESOURCES, &info.subresource);
        Self { kind: Kind(Some(kind.clone())), verb, subresource, scope }
    }

    fn pairs(&self) -> [(&'static str, &str); 6] {
        let (group, version, resource) = self.kind.names();
        [
            ("verb", self.verb),
            ("group", group),
            ("version", version),
            ("resource", resource),
            ("subresource", self.subresource),
            ("scope", self.scope),
        ]
    }
}

fn one_of(known: &[&'static str], text: &str) -> &'static str {
    known.iter().copied().find(|it| it.eq_ignore_ascii_case(text)).unwrap_or("other")
}

/// A kind that compares by its names. A request then needs no allocation to find its series.
#[derive(Clone, Default)]
struct Kind(Option<Arc<Resource>>);

impl Kind {
    /// Group, version and plural.
    fn names(&self) -> (&str, &str, &str) {
        self.0.as_ref().map_or(("", "", ""), |it| (&it.group, &it.version, &it.plural))
    }
}

impl Ord for Kind {
    fn cmp(&self, other: &Self) -> Ordering {
        match (&self.0, &other.0) {
            (Some(own), Some(other)) if Arc::ptr_eq(own, other) => Ordering::Equal,
            (Some(own), Some(other)) => {
                own.prefix.cmp(&other.prefix).then_with(|| own.version.cmp(&other.version))
            }
            (own, other) => own.is_some().cmp(&other.is_some()),
        }
    }
}

impl PartialOrd for Kind {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for Kind {
    fn eq(&self, other: &Self) -> bool {
        self.cmp(other).is_eq()
    }
}

impl Eq for Kind {}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::registry;

    fn series(requests: &Requests) -> usize {
        locks::lock(&requests.answered).len()
    }

    #[test]
    fn unknown_methods_and_paths_share_their_series() {
        let requests = Requests::default();
        let pods = Registry::new(registry::fixed(&[])).find("", "v1", "pods").cloned();
        for n in 0..10_000 {
            let method = Method::from_bytes(format!("M{n}").as_bytes()).unwrap();
            let uri = format!("/apis/g{n}/v{n}/r{n}").parse().unwrap();
            requests.record_unrouted(&method, &uri, 404, Instant::now());
            let path = format!("/api/v1/namespaces/n{n}/pods/p{n}/s{n}");
            let info = RequestInfo::parse(&Method::GET, &path, false);
            requests.record(&info, pods.as_ref(), 404, Instant::now());
        }
        assert_eq!(series(&requests), 2);
    }

    #[test]
    fn requests_past_the_limit_are_counted_without_their_kind() {
        let requests = Requests::default();
        let kinds = registry::fixed(&[]);
        let info = RequestInfo::parse(&Method::GET, "/api/v1/pods", false);
        for code in 200..400 {
            for kind in &kinds {
                requests.record(&info, Some(kind), code, Instant::now());
            }
        }
        assert!((MAX_SERIES..=MAX_SERIES + 200).contains(&series(&requests)));
        let counted: u64 = locks::lock(&requests.answered).values().map(|it| it.0.get()).sum();
        assert_eq!(counted, 200 * kinds.len() as u64);
        requests.retain(&Registry::default());
        assert!(series(&requests) <= 200, "the series of a kind vanish with it");
    }
}
