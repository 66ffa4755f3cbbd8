//! The annotations with which an object asks for names.

use std::{collections::BTreeSet, net::IpAddr};

use kogge_api::dns::ENDPOINT;
use kogge_model::{
    ObjectKey, names,
    object::{self, items, text},
};
use serde::{Deserialize, Serialize};
use serde_json::Value;

pub const NAMES: &str = "kogge.dev/dns-names";
pub const TTL: &str = "kogge.dev/dns-ttl";
pub const PREFER: &str = "kogge.dev/dns-prefer";

pub(crate) const GATEWAY_GROUP: &str = "gateway.networking.k8s.io";
/// Stands for `*` in the name of an object.
pub(crate) const WILDCARD: &str = "wild--card";

/// Cloudflare refuses a shorter one.
const DEFAULT_TTL: u32 = 60;
/// The default of earlier versions. Their names keep it.
const FORMER_DEFAULT_TTL: u32 = 30;
/// A move waits twice as long.
const LONGEST_TTL: u32 = 3_600;
/// The names of the hub's objects add a hash, and external-dns adds a prefix for its TXT records.
const LONGEST_NAME: usize = 230;
const MOST_ENTRIES: usize = 50;

/// The settings that all names of an object share.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Terms {
    pub ttl: u32,
    pub prefer: Vec<String>,
    /// No annotation has set the TTL.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub has_default_ttl: bool,
}

/// An annotation that cannot have its effect.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Fault {
    pub annotation: &'static str,
    pub value: String,
    pub why: &'static str,
}

impl Terms {
    /// A value with a [`Fault`] counts as missing.
    pub fn of(object: &Value) -> Self {
        let prefer = entries(object, PREFER).filter(|it| is_term(it)).take(MOST_ENTRIES);
        let ttl = object::annotation(object, TTL).and_then(parse_ttl);
        Self {
            ttl: ttl.unwrap_or(DEFAULT_TTL),
            prefer: prefer.map(str::to_owned).collect(),
            has_default_ttl: ttl.is_none(),
        }
    }

    /// The terms that a name gets from these, if it has the `stored` ones.
    pub(crate) fn settled(&self, stored: Option<&Self>) -> Self {
        let kept = stored.filter(|it| self.has_default_ttl && it.ttl == FORMER_DEFAULT_TTL);
        Self { ttl: kept.unwrap_or(self).ttl, prefer: self.prefer.clone(), has_default_ttl: false }
    }

    pub(crate) fn is_valid(&self) -> bool {
        (1..=LONGEST_TTL).contains(&self.ttl)
            && self.prefer.len() <= MOST_ENTRIES
            && self.prefer.iter().all(|it| is_term(it))
    }
}

pub fn may_have_names(group: &str, kind: &str) -> bool {
    matches!(
        (group, kind),
        ("", "Service") | ("networking.k8s.io", "Ingress") | (GATEWAY_GROUP, "Gateway")
    )
}

/// The valid names in the annotation of a Service, an Ingress or a Gateway.
pub fn names_of(object: &Value) -> BTreeSet<String> {
    if !may_have_names(object::group(object), text(object, "/kind")) {
        return BTreeSet::new();
    }
    entries(object, NAMES).map(normalized).filter(|it| is_name(it)).take(MOST_ENTRIES).collect()
}

/// Like [`names_of`], and for a DNSEndpoint the names of all its records.
pub fn published_by(object: &Value) -> BTreeSet<String> {
    if !ENDPOINT.matches(&ObjectKey::of(object)) {
        return names_of(object);
    }
    items(object, "/spec/endpoints").iter().map(|it| normalized(text(it, "/dnsName"))).collect()
}

/// Other kinds have no faults, since a chart may give the same annotations to all its objects.
pub fn faults(object: &Value) -> Vec<Fault> {
    let mut all = Vec::new();
    if !may_have_names(object::group(object), text(object, "/kind")) {
        return all;
    }
    let mut add =
        |annotation, value: &str, why| all.push(Fault { annotation, value: value.to_owned(), why });
    for name in entries(object, NAMES).filter(|it| !is_name(&normalized(it))) {
        add(NAMES, name, "must be a name such as shop.example.com or *.example.com");
    }
    for term in entries(object, PREFER).filter(|it| !is_term(it)) {
        add(PREFER, term, "must be a cluster, a pattern such as eu-*, or a term such as region=eu");
    }
    for annotation in [NAMES, PREFER] {
        if let Some(entry) = entries(object, annotation).nth(MOST_ENTRIES) {
            add(annotation, entry, "must have at most 50 entries");
        }
    }
    if let Some(ttl) = object::annotation(object, TTL).filter(|it| parse_ttl(it).is_none()) {
        add(TTL, ttl, "must be a number of seconds from 1 to 3600");
    }
    if let Some(name) = entries(object, NAMES).next()
        && object["kind"] == "Service"
        && object["spec"]["type"] != "LoadBalancer"
    {
        add(NAMES, name, "needs a Service of the type LoadBalancer");
    }
    all
}

/// The first fault among objects that pass no admission of the hub, as a message.
pub fn refusal<'a>(objects: impl IntoIterator<Item = &'a Value>) -> Option<String> {
    objects.into_iter().find_map(|object| {
        let Fault { annotation, value, why } = faults(object).into_iter().next()?;
        Some(format!("{}: annotation {annotation}: {value:?} {why}", ObjectKey::of(object)))
    })
}

/// DNS ignores the case of letters, and a final dot.
pub fn normalized(name: &str) -> String {
    name.trim().trim_end_matches('.').to_ascii_lowercase()
}

pub(crate) fn is_name(name: &str) -> bool {
    let host = name.strip_prefix("*.").unwrap_or(name);
    name.len() <= LONGEST_NAME
        && !name.starts_with(WILDCARD)
        && host.contains('.')
        && host.parse::<IpAddr>().is_err()
        && host.split('.').all(|it| names::dns_label(it).is_ok())
}

fn is_term(term: &str) -> bool {
    let (key, pattern) = term.split_once('=').unwrap_or(("cluster", term));
    names::qualified_name(key).is_ok()
        && !pattern.is_empty()
        && names::label_value(&pattern.replace('*', "x")).is_ok()
}

fn parse_ttl(text: &str) -> Option<u32> {
    text.parse().ok().filter(|it| (1..=LONGEST_TTL).contains(it))
}

fn entries<'a>(object: &'a Value, annotation: &'a str) -> impl Iterator<Item = &'a str> {
    let all = object::annotation(object, annotation).unwrap_or_default().split(',');
    all.map(str::trim).filter(|it| !it.is_empty())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn service(annotation: &str, value: &str) -> Value {
        json!({"apiVersion": "v1", "kind": "Service", "spec": {"type": "LoadBalancer"},
            "metadata": {"annotations": {annotation: value}}})
    }

    #[test]
    fn each_annotation_has_its_form() {
        for (annotation, good, bad) in [
            (
                NAMES,
                "a.org|*.a.org, B.org.|",
                "shop|a.*.org|a.org b.org|192.0.2.1|wild--card.a.org",
            ),
            (TTL, "1|3600", "0|30s|3601|"),
            (PREFER, "eu-1|eu-*,example.com/tier=a", "region=|=eu|region!=eu|a b"),
        ] {
            for value in good.split('|') {
                assert_eq!(faults(&service(annotation, value)), [], "{value}");
            }
            for value in bad.split('|') {
                assert_eq!(faults(&service(annotation, value)).len(), 1, "{value}");
            }
        }
    }

    #[test]
    fn spellings_of_a_name_are_one_name() {
        let names = names_of(&service(NAMES, "Shop.org., shop.org"));
        assert_eq!(Vec::from_iter(names), ["shop.org"]);
    }
}
