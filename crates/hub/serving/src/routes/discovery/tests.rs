use serde_json::{Value, json};

use super::{
    Query,
    targets::{Route, Target},
};

const PROXY: Route<'_> = Route { hub: "hub:6443", cluster: "eu", is_direct: false };
const DIRECT: Route<'_> = Route { is_direct: true, ..PROXY };
const PODS: &str = "https://hub:6443/clusters/eu/api/v1/namespaces/shop/pods";

fn annotated(annotations: &[(&str, &str)]) -> Value {
    let mut object = json!({
        "metadata": {"namespace": "shop", "name": "web"},
        "spec": {"containers": [{}, {"ports": [{"containerPort": 8080}]}]},
        "status": {"podIP": "fd00::1"},
    });
    for (name, value) in annotations {
        object["metadata"]["annotations"][format!("prometheus.io/{name}")] = json!(value);
    }
    object
}

fn urls(targets: &[Target]) -> String {
    let url = |Target { targets: [address], labels }: &Target| {
        format!("{}://{address}{}", labels["__scheme__"], labels["__metrics_path__"])
    };
    targets.iter().map(url).collect::<Vec<_>>().join(" ").replace(PODS, "PODS")
}

#[track_caller]
fn check_pod(route: &Route<'_>, annotations: &[(&str, &str)], want: &str) {
    assert_eq!(urls(&route.pod(&annotated(annotations)).unwrap()), want);
}

#[test]
fn annotations_set_scheme_port_and_path() {
    let all = [("scheme", "https"), ("port", "9100"), ("path", "/stats/prometheus")];
    check_pod(&PROXY, &all, "PODS/https:web:9100/proxy/stats/prometheus");
    check_pod(&DIRECT, &all, "https://[fd00::1]:9100/stats/prometheus");
    check_pod(&PROXY, &[], "PODS/web:8080/proxy/metrics");
    check_pod(&DIRECT, &[], "http://[fd00::1]:8080/metrics");
}

#[test]
fn pod_without_a_known_port_leaves_the_choice_to_the_proxy() {
    let metadata =
        |annotations: &[(&str, &str)]| json!({"metadata": annotated(annotations)["metadata"]});
    assert_eq!(urls(&PROXY.pod(&metadata(&[])).unwrap()), "PODS/web/proxy/metrics");
    let secure = metadata(&[("scheme", "https")]);
    assert_eq!(urls(&PROXY.pod(&secure).unwrap()), "PODS/https:web:/proxy/metrics");
}

#[test]
fn no_annotation_leads_out_of_the_pod() {
    let paths = ["/../../../secrets", "/%2e%2e/secrets", "/a?b", "/a\nb"].map(|it| ("path", it));
    for annotation in paths.into_iter().chain([("port", "1/../x"), ("port", "0"), ("scheme", "a")])
    {
        let refusal = PROXY.pod(&annotated(&[annotation])).unwrap_err();
        assert!(refusal.starts_with(&format!("pod shop/web: prometheus.io/{}", annotation.0)));
    }
}

#[test]
fn service_has_one_target_for_each_pod_and_tcp_port() {
    let slice = |ip: &str| {
        let pod = |name| json!({"kind": "Pod", "name": name, "namespace": "kube-system"});
        json!({
            "ports": [{"port": 80}, {"port": 53, "protocol": "UDP"}],
            "endpoints": [{"addresses": [ip], "targetRef": pod("web-1")},
                          {"addresses": ["invalid"], "targetRef": pod("../secrets")},
                          {"addresses": ["10.9.9.9"]}],
        })
    };
    let service = annotated(&[]);
    let slices = [&slice("fd00::1"), &slice("10.0.0.1")];
    assert_eq!(urls(&PROXY.service(&service, &slices).unwrap()), "PODS/web-1:80/proxy/metrics");
    let direct = urls(&DIRECT.service(&service, &slices).unwrap());
    assert_eq!(direct, "http://10.9.9.9:80/metrics http://10.0.0.1:80/metrics");
}

#[test]
fn invalid_parameter_is_named() {
    let refusal = |role, parameters| Query::parse(role, parameters).unwrap_err();
    assert!(refusal("pod", "").starts_with(r#"unknown role "pod""#));
    assert!(refusal("pods", "namespace=a/b").starts_with(r#"parameter "namespace""#));
    assert!(refusal("pods", "direct=1").ends_with("true or false"));
    assert!(refusal("pods", "label=a").contains("unknown"));
    assert!(refusal("kubelets", "direct=true").ends_with("only to pods and services"));
    assert_eq!(Query::parse("pods", "cluster=a%2Cb&cluster=c").unwrap().clusters.len(), 3);
}
