use serde_json::json;

use super::*;
use crate::{listing::Health, settings::NAMES};

fn metadata(names: &str) -> Value {
    json!({"name": "web", "namespace": "shop", "annotations": {NAMES: names}})
}

fn slice(service: &str, is_ready: bool) -> Value {
    json!({"apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice",
        "metadata": {"name": service, "namespace": "shop", "labels": {SERVICE_NAME_LABEL: service}},
        "endpoints": [{"conditions": {"ready": is_ready}}]})
}

/// Only the Service `web` has a ready pod. `want` has a line for each name.
#[track_caller]
fn check(given: &[&Value], want: &[&str]) {
    let mut objects = Objects::default();
    for it in given.iter().copied().cloned().chain([slice("web", true), slice("cart", false)]) {
        objects.upsert(it);
    }
    let line = |entrance: &Entrance| match entrance.health() {
        Health::Serves { addresses, lacks } => [addresses, lacks].concat().join(" "),
        other => format!("{other:?}"),
    };
    assert!(objects.entrances().entries().iter().all(Entrance::is_valid));
    assert_eq!(objects.entrances().entries().iter().map(line).collect::<Vec<_>>(), want);
}

const NO_POD: &str = r#"Down("no pod is ready behind cart")"#;
const NO_ROUTE: &str = r#"Down("no route leads from this name to a Service")"#;

#[test]
fn service_needs_an_address_and_a_ready_endpoint() {
    let mut service = json!({"apiVersion": "v1", "kind": "Service", "metadata": metadata("a.org")});
    check(&[&service], &[r#"Down("the Service has no address")"#]);
    service["status"] = json!({"loadBalancer": {"ingress": [{"hostname": "LB.example.com."}]}});
    check(&[&service], &["lb.example.com"]);
    service["metadata"]["name"] = "cart".into();
    check(&[&service], &[NO_POD]);
}

#[test]
fn each_name_of_an_ingress_has_the_backends_of_its_rules() {
    let rule = |host: &str, service: &str| {
        let path = json!({"backend": {"service": {"name": service}}});
        json!({"host": host, "http": {"paths": [path]}})
    };
    let ingress = json!({"apiVersion": "networking.k8s.io/v1", "kind": "Ingress",
        "metadata": metadata("a.org, b.b.org, c.org"),
        "spec": {"rules": [rule("a.org", "web"), rule("*.b.org", "cart")]},
        "status": {"loadBalancer": {"ingress": [{"ip": "192.0.2.1"}]}}});
    check(&[&ingress], &["192.0.2.1", NO_POD, "192.0.2.1 cart"]);
}

#[test]
fn gateway_has_the_backends_of_the_routes_that_it_has_accepted() {
    let holds = |kind: &str| json!([{"type": kind, "status": "True"}]);
    let mut gateway = json!({"apiVersion": "gateway.networking.k8s.io/v1", "kind": "Gateway",
        "metadata": metadata("a.org"),
        "spec": {"listeners": [{"name": "all"}, {"name": "other", "hostname": "b.org"}]},
        "status": {"addresses": [{"value": "2001:db8::1"}, {"type": "NamedAddress", "value": "a"}]}});
    let route = json!({"apiVersion": "gateway.networking.k8s.io/v1", "kind": "HTTPRoute",
        "metadata": {"name": "web", "namespace": "shop"},
        "spec": {"hostnames": ["a.org"],
            "rules": [{"backendRefs": [{"name": "web"}, {"name": "cart", "weight": 0}]}]},
        "status": {"parents": [{"parentRef": {"name": "web", "sectionName": "all"},
            "conditions": holds("Accepted")}]}});
    check(&[&gateway, &route], &[r#"Down("the Gateway is not Programmed")"#]);
    gateway["status"]["conditions"] = holds("Programmed");
    check(&[&gateway, &route], &["2001:db8::1"]);
    for (path, value, want) in [
        ("/spec/hostnames/0", "b.org", NO_ROUTE),
        ("/status/parents/0/conditions/0/status", "False", NO_ROUTE),
        ("/status/parents/0/parentRef/sectionName", "other", NO_ROUTE),
        ("/status/parents/0/parentRef/name", "other", NO_ROUTE),
        ("/spec/rules/0/backendRefs/0/name", "cart", NO_POD),
    ] {
        let mut changed = route.clone();
        *changed.pointer_mut(path).unwrap() = value.into();
        check(&[&gateway, &changed], &[want]);
    }
}

#[test]
fn routes_of_one_namespace_do_not_push_a_shared_gateway_out() {
    let mut objects = Objects::default();
    let names: Vec<_> = (0..50).map(|it| format!("n{it}.a.org")).collect();
    let mut gateway = json!({"apiVersion": "gateway.networking.k8s.io/v1", "kind": "Gateway",
        "metadata": metadata(&names.join(",")), "spec": {"listeners": [{"name": "http"}]}});
    gateway["metadata"]["namespace"] = "edge".into();
    objects.upsert(gateway);
    let route = |namespace: &str, services: Vec<String>| {
        let parent = json!({"parentRef": {"name": "web", "namespace": "edge"},
            "conditions": [{"type": "Accepted", "status": "True"}]});
        let backends: Value = services.iter().map(|it| json!({"name": it})).collect();
        json!({"apiVersion": "gateway.networking.k8s.io/v1", "kind": "HTTPRoute",
            "metadata": {"name": "web", "namespace": namespace},
            "spec": {"rules": [{"backendRefs": backends}]}, "status": {"parents": [parent]}})
    };
    objects.upsert(route("ads", (0..100).map(|it| format!("s{it}")).collect()));
    objects.upsert(route("shop", vec!["web".to_owned()]));
    let report = objects.entrances();
    let has_shop = |it: &&Entrance| it.backends.last().unwrap().service.namespace == "shop";
    assert_eq!(report.entries().iter().filter(has_shop).count(), 50);
    assert_eq!(report.cut(), &["ads".to_owned()].into());

    for number in 0..8 {
        let services = (0..100).map(|it| format!("s{it}")).collect();
        objects.upsert(route(&format!("ads{number}"), services));
    }
    let report = objects.entrances();
    assert_eq!(report.entries().iter().filter(has_shop).count(), 50);
    assert!(!report.cut().contains("shop"));
}
