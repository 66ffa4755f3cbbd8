//! The DNSEndpoint of a name, as external-dns reads it.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::IpAddr,
};

use kogge_api::dns::{DnsCluster, DnsName, ENDPOINT, KIND};
use kogge_model::{
    ObjectKey,
    object::{self, items, text},
    well_known::SYSTEM_NAMESPACE,
};
use kogge_sync::canonical;
use serde_json::{Value, json};

use crate::settings::{WILDCARD, normalized};

/// Marks the DNSEndpoints that the hub keeps.
const LABEL: &str = "kogge.dev/dns";
/// The annotation with the [`application`] that has had the name last. A backup has no DNSNames.
const OWNER: &str = "kogge.dev/dns-owner";
/// The annotations with the object and its listed clusters. A DNSName ends with its namespace, and the
/// object may outlive that on a frozen cluster.
const OBJECT: &str = "kogge.dev/dns-object";
const CLUSTERS: &str = "kogge.dev/dns-clusters";

/// Stands for the objects that may hand a name to each other.
pub(crate) fn application(home: &str, origin: &str) -> String {
    format!("{home}/{origin}")
}

pub(crate) fn last_owner(endpoint: &Value) -> Option<&str> {
    object::annotation(endpoint, OWNER)
}

/// No tenant writes in this namespace, and no policy places its objects.
pub fn endpoint_key(name: &str) -> ObjectKey {
    ENDPOINT.key(SYSTEM_NAMESPACE, &name.replace('*', WILDCARD))
}

/// The DNSName for an object's claim. `home` is the namespace of its template or of its instances.
pub fn claim_key(name: &str, home: &str, object: &ObjectKey) -> ObjectKey {
    let hash = canonical::hash(object.to_string().as_bytes());
    KIND.key(home, &format!("{}-{}", endpoint_key(name).name, &hash[..8]))
}

pub fn is_own(endpoint: &Value) -> bool {
    object::namespace(endpoint) == SYSTEM_NAMESPACE && object::label(endpoint, LABEL).is_some()
}

/// Whether external-dns would merge a record of this DNSEndpoint with those of the hub.
pub fn has_addresses_for(endpoint: &Value, name: &str) -> bool {
    items(endpoint, "/spec/endpoints").iter().any(|record| {
        matches!(text(record, "/recordType"), "A" | "AAAA" | "CNAME")
            && normalized(text(record, "/dnsName")) == name
    })
}

/// Whether the records lead to this object.
pub fn leads_to(endpoint: &Value, entrance: &ObjectKey) -> bool {
    object::annotation(endpoint, OBJECT).is_some_and(|it| it == entrance.to_string())
}

/// The namespace of the object to which the records lead.
pub fn namespace_of_entrance(endpoint: &Value) -> &str {
    let object = object::annotation(endpoint, OBJECT).unwrap_or_default();
    object.rsplit_once(" -n ").map_or("", |(_, namespace)| namespace)
}

pub fn has_cluster(endpoint: &Value, cluster: &str) -> bool {
    object::annotation(endpoint, CLUSTERS).unwrap_or_default().split(',').any(|it| it == cluster)
}

pub fn targets(endpoint: &Value) -> impl Iterator<Item = &str> {
    let records = items(endpoint, "/spec/endpoints").iter();
    records.flat_map(|it| items(it, "/targets")).filter_map(Value::as_str)
}

/// The DNSEndpoint with only these targets, unless none remains.
pub(crate) fn narrowed(endpoint: &Value, kept: &BTreeSet<String>) -> Option<Value> {
    let mut next = endpoint.clone();
    let records = next.pointer_mut("/spec/endpoints")?.as_array_mut()?;
    for targets in records.iter_mut().filter_map(|it| it.get_mut("targets")?.as_array_mut()) {
        targets.retain(|target| target.as_str().is_some_and(|it| kept.contains(it)));
    }
    records.retain(|it| !items(it, "/targets").is_empty());
    (!records.is_empty()).then_some(next)
}

pub(crate) fn differ(stored: &Value, wanted: &Value) -> bool {
    let is_changed = |name| object::annotation(stored, name) != object::annotation(wanted, name);
    stored["spec"] != wanted["spec"] || [OWNER, OBJECT, CLUSTERS].into_iter().any(is_changed)
}

/// external-dns sets this field when it reads the object, and calls its provider afterwards.
pub(crate) fn is_read(endpoint: &Value) -> bool {
    let generation = object::count(endpoint, "/metadata/generation");
    object::number(endpoint, "/status/observedGeneration") == Some(generation)
}

pub(crate) fn has_ip(cluster: &DnsCluster) -> bool {
    cluster.addresses.iter().any(|it| it.parse::<IpAddr>().is_ok())
}

/// `None` until a cluster is listed, since external-dns would give an empty list its default targets.
pub(crate) fn endpoint(DnsName { metadata, spec, status, .. }: &DnsName) -> Option<Value> {
    let addresses = || status.listed().flat_map(|it| &it.addresses);
    let mut by_type: BTreeMap<&str, BTreeSet<String>> = BTreeMap::new();
    for ip in addresses().filter_map(|it| it.parse::<IpAddr>().ok()) {
        by_type.entry(if ip.is_ipv4() { "A" } else { "AAAA" }).or_default().insert(ip.to_string());
    }
    if by_type.is_empty() {
        by_type.insert("CNAME", [addresses().next()?.clone()].into());
    }
    let records = by_type.iter().map(|(kind, targets)| {
        json!({"dnsName": spec.name, "recordType": kind, "recordTTL": spec.ttl, "targets": targets})
    });
    let key = endpoint_key(&spec.name);
    Some(json!({"apiVersion": ENDPOINT.api_version(), "kind": key.kind,
        "metadata": {"name": key.name, "namespace": key.namespace, "labels": {LABEL: "true"},
            "annotations": {OWNER: application(&metadata.namespace, &spec.origin),
                OBJECT: spec.object.to_string(), CLUSTERS: status.points_to}},
        "spec": {"endpoints": records.collect::<Vec<_>>()}}))
}
