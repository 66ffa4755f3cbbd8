//! Endpoints and EndpointSlices.

use std::net::IpAddr;

use kogge_model::object::{items, text};
use serde_json::Value;

use super::{causes::Causes, containers, texts};
use crate::path::Path;

pub fn of_service(object: &Value, causes: &mut Causes) {
    let path = Path::Root.field("subsets");
    for (index, subset) in items(object, "subsets").iter().enumerate() {
        let path = path.index(index);
        let groups = ["addresses", "notReadyAddresses"];
        if groups.iter().all(|it| items(subset, it).is_empty()) {
            causes.required(&path, "must specify `addresses` or `notReadyAddresses`");
        }
        causes.each(subset, &path, "ports", |port, path, causes| {
            containers::port_number(
                port.get("port").unwrap_or(&0.into()),
                &path.field("port"),
                causes,
            );
            self::port(port, path, causes);
            if items(subset, "ports").len() > 1 {
                causes.present(port, path, &["name"]);
            }
        });
        for group in groups {
            let path = path.field(group);
            for (index, it) in items(subset, group).iter().enumerate() {
                causes.non_loopback_address(text(it, "ip"), &path.index(index).field("ip"));
                host(it, &path.index(index), causes);
            }
        }
    }
}

pub fn slice(object: &Value, causes: &mut Causes) {
    let root = Path::Root;
    let kind = text(object, "addressType");
    causes.required_one_of(object, &root, "addressType", &["FQDN", "IPv4", "IPv6"]);
    causes.each(object, &root, "endpoints", |endpoint, path, causes| {
        causes.present(endpoint, path, &["addresses"]);
        causes.each(endpoint, path, "addresses", |it, path, causes| {
            let address = kogge_model::json::text(it);
            if kind == "FQDN" {
                return causes.check(address.trim_end_matches('.'), path, texts::subdomain);
            }
            causes.non_loopback_address(address, path);
            if address.parse::<IpAddr>().is_ok_and(|parsed| parsed.is_ipv4() != (kind == "IPv4")) {
                causes.invalid(path, it, format!("must be an {kind} address"));
            }
        });
        host(endpoint, path, causes);
        let hints = &endpoint["hints"];
        let at = path.field("hints");
        for (field, rule) in
            [("forNodes", texts::subdomain as texts::Rule), ("forZones", texts::label_value)]
        {
            causes.unique(hints, &at, field, "name");
            causes.each(hints, &at, field, |it, path, causes| causes.text(it, path, "name", rule));
        }
    });
    causes.unique(object, &root, "ports", "name");
    causes.each(object, &root, "ports", port);
}

fn host(endpoint: &Value, path: &Path, causes: &mut Causes) {
    causes.text(endpoint, path, "hostname", texts::label);
    causes.text(endpoint, path, "nodeName", texts::subdomain);
}

fn port(port: &Value, path: &Path, causes: &mut Causes) {
    causes.text(port, path, "name", |it| texts::label(it).filter(|_| !it.is_empty()));
    causes.one_of(port, path, "protocol", &containers::PROTOCOLS);
    causes.text(port, path, "appProtocol", texts::label_key);
}
