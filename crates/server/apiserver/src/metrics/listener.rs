//! Metrics of a listening server: refusals by its limits, and the expiry of its certificates.

use std::{fmt, sync::Mutex};

use kogge_metrics::{DescriptorEncoder, Encode as _};
use kogge_model::locks;
use prometheus_client::metrics::counter::Counter;
use x509_parser::pem::parse_x509_pem;

/// A limit of docs/operations/limits.md.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Limit {
    Requests,
    MutatingRequests,
    Timeout,
    Handshakes,
    AnonymousConnections,
}

const LIMITS: [(Limit, &str); 5] = [
    (Limit::Requests, "requests"),
    (Limit::MutatingRequests, "mutating_requests"),
    (Limit::Timeout, "timeout"),
    (Limit::Handshakes, "handshakes"),
    (Limit::AnonymousConnections, "anonymous_connections"),
];

#[derive(Default)]
pub(crate) struct Listener {
    /// Indexed by [`Limit`].
    refusals: [Counter; LIMITS.len()],
    /// Unix times, by the role of the certificate.
    expiries: Mutex<Vec<(&'static str, i64)>>,
}

impl Listener {
    pub fn record_refusal(&self, limit: Limit) {
        self.refusals[limit as usize].inc();
    }

    pub fn record_certificates(&self, serving_pem: &str, authority_pem: Option<&str>) {
        let all = [("ca", authority_pem), ("serving", Some(serving_pem))];
        let expiries = all.into_iter().filter_map(|(role, pem)| Some((role, expiry(pem?)?)));
        *locks::lock(&self.expiries) = expiries.collect();
    }

    pub(super) fn collect(&self, out: &mut DescriptorEncoder) -> fmt::Result {
        out.counters(
            "kogge_limit_refusals",
            "Requests and connections that a limit refused or ended.",
            LIMITS.map(|(limit, name)| ([("limit", name)], self.refusals[limit as usize].get())),
        )?;
        let expiries = locks::lock(&self.expiries).clone();
        out.gauges(
            "kogge_certificate_expiration_timestamp_seconds",
            "Expiry of a certificate since the Unix epoch.",
            expiries.into_iter().map(|(role, at)| ([("certificate", role)], at)),
        )
    }
}

fn expiry(pem: &str) -> Option<i64> {
    let (_, pem) = parse_x509_pem(pem.as_bytes()).ok()?;
    Some(pem.parse_x509().ok()?.validity().not_after.timestamp())
}
