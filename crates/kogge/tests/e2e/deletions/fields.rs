//! Fields that controllers on a cluster steer.

use kogge_rig::Rig;
use kogge_testkit::{Api, SOON, wait_until};

use super::{NAMESPACE, PODS, Shop as _, definition, object};

#[track_caller]
fn steer(cluster: &Api, object: &str, manager: &str, patch: &str) {
    cluster.uid(object);
    cluster
        .kubectl(format!(
            "patch {object} -n shop --type=merge --field-manager={manager} -p {patch}"
        ))
        .ok();
}

#[test]
fn known_controllers_and_annotated_fields_survive_changes_from_the_hub() {
    let Some(rig) = Rig::up_or_skip(3) else { return };
    let hub = rig.hub();
    hub.apply([NAMESPACE, &definition("gateway.networking.k8s.io", "HTTPRoute")].concat());
    hub.shows("api-resources", "httproutes");
    let route =
        |weight| format!(r#"{{"rules":[{{"backendRefs":[{{"name":"a","weight":{weight}}}]}}]}}"#);
    let all = [
        object("v1 Service web", "spec: {selector: {app: a}, ports: [{port: 80}]}"),
        object("apps/v1 Deployment web", &format!("spec: {{replicas: 2, {PODS}}}")),
        object("gateway.networking.k8s.io/v1 HTTPRoute web", &format!("spec: {}", route(100))),
        object("v1 Secret web", "data: {token: ''}"),
        object("v1 ConfigMap web", "data: {a: hub, b: hub}")
            .replace("shop}", "shop, annotations: {kogge.dev/ignore-fields: /data/a}}"),
    ];
    hub.apply(all.concat());
    let member = hub.member("member1");
    let steered = [
        (
            "svc/web",
            r#"{"spec":{"selector":{"rollouts-pod-template-hash":"5d4f"}}}"#.to_owned(),
            "{.spec.selector}",
            "5d4f",
        ),
        ("deploy/web", r#"{"spec":{"replicas":0}}"#.to_owned(), "{.spec.replicas}", "0"),
        ("httproute/web", format!(r#"{{"spec":{}}}"#, route(75)), "{..weight}", "75"),
        ("secret/web", r#"{"data":{"token":"b3A="}}"#.to_owned(), "{.data}", "b3A="),
        ("cm/web", r#"{"data":{"a":"own","b":"own"}}"#.to_owned(), "{.data.a}{.data.b}", "ownhub"),
    ];
    for (object, patch, ..) in &steered {
        let manager = if *object == "svc/web" { "rollouts-controller" } else { "flagger" };
        steer(&member, object, manager, patch);
        hub.label(format!("{object} -n shop"), "changed=later");
    }
    for (object, _, path, want) in steered {
        member.shows(format!("get {object} -n shop --show-labels"), "changed=later");
        let found = member.get(format!("{object} -n shop -o jsonpath={path}"));
        assert!(found.contains(want), "{object} has {found}");
    }
    hub.kubectl("annotate svc/web -n shop kogge.dev/ignore-fields=spec.ports")
        .fails("must be a JSON pointer");
}

#[test]
fn contested_field_gets_a_condition_until_a_rule_of_flux_ignores_it() {
    let Some(rig) = Rig::up_or_skip(3) else { return };
    let hub = rig.hub();
    let labels =
        "{kustomize.toolkit.fluxcd.io/name: app, kustomize.toolkit.fluxcd.io/namespace: shop}";
    let map = object("v1 ConfigMap web", "data: {a: hub}")
        .replace("shop},", &format!("shop, labels: {labels}}},"));
    let sync = |rules: &str| {
        let spec = format!(
            "spec: {{suspend: true, interval: 1h, prune: false, {rules} sourceRef: {{kind: GitRepository, name: a}}}}"
        );
        object("kustomize.toolkit.fluxcd.io/v1 Kustomization app", &spec)
    };
    hub.apply([NAMESPACE, &sync(""), &map].concat());
    let member = hub.member("member1");
    let value = "get cm/web -n shop -o jsonpath={.data.a}";
    for _ in 0..6 {
        steer(&member, "cm/web", "tuner", r#"{"data":{"a":"own"}}"#);
        member.shows(value, "hub");
    }
    hub.reports("member1", "FieldsContested", "data.a changed by tuner");
    hub.shows("get rb web-configmap -n shop -o json", "kogge.dev/ignore-fields");
    hub.apply(sync("ignore: [{paths: [/data/a]}],"));
    wait_until(SOON, "the condition ends", || {
        let binding = hub.get("rb web-configmap -n shop -o json");
        (!binding.contains("kogge.dev/ignore-fields")).then_some(())
    });
    steer(&member, "cm/web", "tuner", r#"{"data":{"a":"own"}}"#);
    hub.label("cm/web -n shop", "changed=later");
    member.shows("get cm/web -n shop --show-labels", "changed=later");
    assert_eq!(member.kubectl(value).ok(), "own");
}

#[test]
fn deployment_that_the_agent_creates_again_is_rolled_out() {
    let Some(rig) = Rig::up_or_skip(3) else { return };
    let hub = rig.hub();
    let web = object("apps/v1 Deployment web", &format!("spec: {{{PODS}}}"));
    hub.apply([NAMESPACE, &web].concat());
    for change in ["set image deploy/web a=b", "set image deploy/web a=c"] {
        hub.kubectl(format!("{change} -n shop")).ok();
        hub.kubectl("rollout status deploy/web -n shop --timeout=60s").ok();
    }
    hub.member("member1").delete("deploy/web -n shop");
    hub.shows("get events -n shop", "on member1: deleted");
    hub.kubectl("rollout status deploy/web -n shop --timeout=60s").ok();
}
