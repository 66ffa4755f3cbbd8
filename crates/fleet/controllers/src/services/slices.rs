//! Reads the EndpointSlices of clusters, and builds their imported copies. Pure.

use std::{collections::BTreeSet, net::IpAddr};

use kogge_agent::IMPORTED_SLICE_LABEL;
use kogge_api::services::{GROUP, IMPORT};
use kogge_apiserver::decode::count_values;
use kogge_model::{
    ObjectKey, object,
    well_known::{HEADLESS_LABEL, IMPORTED_LABEL, SERVICE_NAME_LABEL},
};
use kogge_sync::services::{DERIVED, IMPORT_NAME, SOURCE_CLUSTER, derived_key};
use serde_json::{Value, json};

pub(super) const API_VERSION: &str = "discovery.k8s.io/v1";

/// The limits of one service on one exporter. Each importer gets a copy of all its slices. They
/// allow about 30,000 endpoints.
const MAX_SLICES: usize = 1000;
const MAX_BYTES: usize = 8 << 20;
const MAX_VALUES: usize = 500_000;

/// The part of a slice that the hub keeps in memory.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Slice {
    /// The name, ports and endpoints as JSON text, which is far smaller than its parsed form.
    Local(String),
    /// A copy from this cluster. It is never exported again.
    Imported(String),
    /// A local slice for which its namespace had no space.
    Omitted,
}

impl Slice {
    /// Returns the slice with the key of the import that it would belong to. That is always in the
    /// slice's own namespace.
    pub fn read(slice: &Value) -> Option<(ObjectKey, Self)> {
        let key = |name| ObjectKey::new(GROUP, IMPORT, object::namespace(slice), name);
        let service = object::label(slice, SERVICE_NAME_LABEL)?;
        let (managed_by, _) = IMPORTED_SLICE_LABEL;
        let manager = object::label(slice, managed_by);
        if manager.is_some_and(|it| it.ends_with(".karmada.io")) {
            let import = object::label(slice, IMPORT_NAME).or(service.strip_prefix(DERIVED))?;
            // A copy that was adopted from Karmada has its source only in its name.
            let name = object::name(slice).strip_prefix("imported-")?;
            let in_name = name.rsplit_once(&format!("-{import}-")).map(|(prefix, _)| prefix);
            let source = object::label(slice, SOURCE_CLUSTER).or(in_name)?.to_owned();
            return Some((key(import), Self::Imported(source)));
        }
        let mut kept = json!({"metadata": {"name": object::name(slice)}});
        for field in ["addressType", "endpoints", "ports"] {
            if !slice[field].is_null() && slice[field] != json!([]) {
                kept[field] = slice[field].clone();
            }
        }
        Some((key(service), Self::Local(kept.to_string())))
    }

    pub fn bytes(&self) -> usize {
        match self {
            Self::Local(text) | Self::Imported(text) => text.len(),
            Self::Omitted => 0,
        }
    }
}

/// Parses the slices of one service on one exporter. An error names the limit that they exceed.
pub(super) fn parse(local: &[&str]) -> Result<Vec<Value>, String> {
    if local.len() > MAX_SLICES {
        Err(format!("more than {MAX_SLICES} EndpointSlices"))
    } else if local.iter().map(|it| it.len()).sum::<usize>() > MAX_BYTES {
        Err(format!("more than {} MiB of EndpointSlices", MAX_BYTES >> 20))
    } else if local.iter().map(|it| count_values(it.as_bytes())).sum::<usize>() > MAX_VALUES {
        Err(format!("more than {MAX_VALUES} values in its EndpointSlices"))
    } else {
        Ok(local.iter().filter_map(|it| serde_json::from_str(it).ok()).collect())
    }
}

/// Whether the importers can use the addresses of a slice. Kubernetes refuses the others, since
/// they lead to the importer's own node or to the metadata service of its cloud.
pub(super) fn has_valid_addresses(slice: &Value) -> bool {
    let is_valid = |address: &Value| {
        let text = address.as_str().unwrap_or_default();
        match (object::text(slice, "/addressType"), text.parse::<IpAddr>()) {
            (_, Ok(it)) if it.is_unspecified() || it.is_loopback() || it.is_multicast() => false,
            ("IPv4", Ok(IpAddr::V4(it))) => !it.is_link_local(),
            ("IPv6", Ok(IpAddr::V6(it))) => {
                !it.is_unicast_link_local() && it.to_ipv4_mapped().is_none()
            }
            ("FQDN", Err(_)) => {
                kogge_model::names::dns_subdomain(text.trim_end_matches('.')).is_ok()
            }
            _ => false,
        }
    };
    let endpoints = object::items(slice, "/endpoints").iter();
    endpoints.flat_map(|it| object::items(it, "/addresses")).all(is_valid)
}

/// The differences between an exporter's slices and their copies on an importer.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Form {
    pub exporter: String,
    pub is_automatic: bool,
    pub is_headless: bool,
    /// The importer may have nodes of the same names, and would take their endpoints for local.
    pub hides_nodes: bool,
    pub lost_ports: BTreeSet<String>,
}

/// The copy of an exporter's slice, with Karmada's name and labels.
pub(super) fn imported(key: &ObjectKey, form: &Form, slice: &Value) -> Value {
    let exporter = &form.exporter;
    let (managed_by, manager) = IMPORTED_SLICE_LABEL;
    let mut labels = json!({
        SERVICE_NAME_LABEL: derived_key(key).name, managed_by: manager,
        IMPORT_NAME: key.name, SOURCE_CLUSTER: exporter,
    });
    if form.is_automatic {
        labels[IMPORTED_LABEL] = "true".into();
    }
    if form.is_headless {
        labels[HEADLESS_LABEL] = "".into();
    }
    let name = format!("imported-{exporter}-{}", object::name(slice));
    let mut copy = slice.clone();
    copy["apiVersion"] = API_VERSION.into();
    copy["kind"] = "EndpointSlice".into();
    copy["metadata"] = json!({"name": name, "namespace": key.namespace, "labels": labels});
    if let Some(Value::Array(ports)) = copy.get_mut("ports") {
        ports.retain(|it| !form.lost_ports.contains(object::text(it, "/name")));
    }
    if let Some(Value::Array(endpoints)) = copy.get_mut("endpoints").filter(|_| form.hides_nodes) {
        for endpoint in endpoints.iter_mut().filter_map(Value::as_object_mut) {
            endpoint.remove("nodeName");
            if let Some(Value::Object(hints)) = endpoint.get_mut("hints") {
                hints.remove("forNodes");
            }
        }
    }
    copy
}
