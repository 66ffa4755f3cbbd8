use serde_json::json;

use super::*;
use crate::{Object, Snapshot, Unread, fixture, kinds, title};

fn lines(rule: &Rule, snapshot: &Snapshot) -> String {
    let line = |it: &crate::Finding| match it.severity.unwrap_or(rule.severity) {
        _ if it.not_assessable => format!("not assessable: {}", it.message),
        severity => format!("{} {}: {}", severity.name(), title(&it.object), it.message),
    };
    fixture::findings(rule, snapshot).iter().map(line).collect::<Vec<_>>().join("\n")
}

fn fleet(versions: &[&str], yaml: &str) -> Snapshot {
    let mut snapshot = fixture::fleet(&versions.iter().map(|it| (*it, yaml)).collect::<Vec<_>>());
    for it in &mut snapshot.clusters {
        it.version = Some(it.name.clone());
    }
    snapshot
}

fn cron_job(metadata: serde_json::Value) -> Object {
    let mut object = json!({"apiVersion": "batch/v1", "kind": "CronJob"});
    object["metadata"] = metadata;
    object["metadata"]["name"] = "report".into();
    object.into()
}

#[test]
fn end_of_life_follows_the_calendar() {
    let snapshot = fleet(&["v1.32.1", "v1.33.4-eks-abc", "v1.35.0", "v1.39.0", "x"], "");
    insta::assert_snapshot!(lines(&skew_rules::END_OF_LIFE, &snapshot), @r"
    error Cluster v1.32.1: 1.32 has had no support since 2026-02-28.
    warning Cluster v1.33.4-eks-abc: 1.33 gets patches only until 2026-06-28.
    not assessable: The calendar lacks 1.39, so its support is unknown.
    not assessable: The version of Kubernetes is unknown.
    ");
}

#[test]
fn cluster_three_versions_behind_is_reported() {
    let snapshot = fleet(&["v1.33.0", "v1.34.0", "v1.36.0"], "");
    insta::assert_snapshot!(lines(&skew_rules::FLEET, &snapshot), @"warning Cluster v1.33.0: The cluster runs 1.33, and others run 1.36. No version of kubectl supports both.");
}

#[test]
fn kubelets_follow_the_skew_policy() {
    let node = "{apiVersion: v1, kind: Node, metadata: {name: a}, \
                status: {nodeInfo: {kubeletVersion: v1.30.2}}}";
    let snapshot = fleet(&["v1.29.0", "v1.30.0", "v1.32.0", "v1.33.0", "v1.34.0"], node);
    insta::assert_snapshot!(lines(&skew_rules::KUBELETS, &snapshot), @r"
    error Node a: The kubelet runs 1.30, and the API server 1.29. A kubelet must not be newer.
    warning Node a: The kubelet runs 1.30, and the API server 1.33. The kubelet supports no newer one.
    error Node a: The kubelet runs 1.30, and the API server 1.34. The kubelet is too old for it.
    ");
}

#[test]
fn only_current_writers_count() {
    let apis = Tables::default().apis;
    let count = |metadata| in_object(&apis, &cron_job(metadata)).len();
    let entry =
        |manager, version, time| json!({"manager": manager, "apiVersion": version, "time": time});
    let old = entry("ci", "batch/v1beta1", "2024-01-01T00:00:00Z");
    let later = |manager| entry(manager, "batch/v1", "2025-01-01T00:00:00Z");
    assert_eq!(count(json!({"managedFields": [old, later("other")]})), 1);
    assert_eq!(count(json!({"managedFields": [old, later("ci")]})), 0);
    let own = entry("kube-controller-manager", "batch/v1beta1", "");
    assert_eq!(count(json!({"managedFields": [own]})), 0);
    let other = entry("kubelet-csr-approver", "batch/v1beta1", "");
    assert_eq!(count(json!({"managedFields": [other]})), 1);
    let applied =
        |text| json!({"annotations": {"kubectl.kubernetes.io/last-applied-configuration": text}});
    assert_eq!(count(applied(r#"{"apiVersion": "batch/v1beta1"}"#)), 1);
    assert_eq!(count(applied("[")), 0);
}

#[test]
fn metric_names_requested_apis_once() {
    let series =
        |labels, value| format!("apiserver_requested_deprecated_apis{{{labels}}} {value}\n");
    let metrics = [
        series(
            r#"group="batch",removed_release="1.25",resource="cronjobs",subresource="",version="v1beta1""#,
            1,
        ),
        series(
            r#"group="batch",removed_release="1.25",resource="cronjobs",subresource="status",version="v1beta1""#,
            1,
        ),
        series(r#"group="",removed_release="",resource="componentstatuses",version="v1""#, 1),
        series(
            r#"group="new.k8s.io",removed_release="1.50",resource="things",version="v1beta1""#,
            1,
        ),
        series(
            r#"group="extensions",removed_release="1.22",resource="ingresses",version="v1beta1""#,
            0,
        ),
    ];
    let found = in_metrics(&Tables::default().apis, &metrics.concat());
    let show = "kubectl get --raw /clusters/eu-1/metrics | grep requested_deprecated_apis";
    assert_eq!(found[0].show(&fixture::cluster("").clusters[0]).in_context(Some("eu-1")), show);
    let found: Vec<_> = found.iter().map(|it| (it.api.kind.as_str(), it.api.removed)).collect();
    assert_eq!(found, [("CronJob", Some(Minor(25))), ("things", Some(Minor(50)))]);
}

#[test]
fn severity_depends_on_the_target_and_the_source() {
    let mut input = Input::default();
    let apis = &input.tables.apis;
    let written =
        cron_job(json!({"managedFields": [{"manager": "ci", "apiVersion": "batch/v1beta1"}]}));
    let old: Object = json!({"apiVersion": "batch/v1beta1", "kind": "CronJob"}).into();
    let secret = kinds::SECRET.key("shop", "sh.helm.release.v1.web.v3");
    let mut uses = in_object(apis, &written);
    uses.extend(in_release(apis, &secret, &old));
    let unread = Unread { reason: "You may not read /metrics.".into(), fix: String::new() };
    let usage = Usage { uses, unread: vec![(Source::Request, unread)] };
    let mut report = |version: &str, to| {
        let mut snapshot = fleet(&[version], "");
        input.clusters.insert(version.to_owned(), usage.clone());
        snapshot.set_input(Input { to, ..input.clone() });
        [api_rules::OBJECTS, api_rules::RELEASES, api_rules::REQUESTS]
            .map(|it| lines(&it, &snapshot))
    };
    let [object, _, request] = report("v1.24.0", None);
    assert_eq!(
        object,
        "warning CronJob report: 1.25 removes batch/v1beta1 CronJob. The client \"ci\" has \
         written with it."
    );
    assert_eq!(request, "not assessable: You may not read /metrics.");
    assert!(report("v1.24.0", Some(Minor(25)))[0].starts_with("error"));
    let [object, release, _] = report("v1.25.0", None);
    assert_eq!(object, "");
    assert!(release.starts_with("error") && release.ends_with("release shop/web contains it."));
}

#[test]
fn template_names_its_kustomization_and_revision() {
    let hub = "{apiVersion: kustomize.toolkit.fluxcd.io/v1, kind: Kustomization, \
               metadata: {name: apps, namespace: ops}, spec: {}, \
               status: {lastAppliedRevision: 'main@sha1:abc'}}";
    let mut snapshot = fixture::fleet(&[("eu-1", ""), ("hub", hub)]);
    let mut template = serde_json::Value::clone(&cron_job(json!({"labels": {
        "kustomize.toolkit.fluxcd.io/name": "apps", "kustomize.toolkit.fluxcd.io/namespace": "ops",
    }})));
    template["apiVersion"] = "batch/v1beta1".into();
    let template = Object::from(template);
    let mut input = Input::default();
    input.hub.uses = in_template(&input.tables.apis, &template);
    let copy = ApiUse { source: Source::Object, ..input.hub.uses[0].clone() };
    input.clusters.insert("eu-1".to_owned(), Usage { uses: vec![copy], unread: Vec::new() });
    let input = input.without_copies();
    assert!(input.clusters["eu-1"].uses.is_empty(), "the template is the cause");
    snapshot.set_input(input);
    insta::assert_snapshot!(lines(&api_rules::TEMPLATES, &snapshot), @"error CronJob report: 1.25 removes batch/v1beta1 CronJob. Kustomization ops/apps applies it from main@sha1:abc.");
}

#[test]
fn manifests_are_checked_against_the_target() {
    let mut snapshot = fixture::manifests(
        "{apiVersion: resource.k8s.io/v1beta1, kind: DeviceClass, metadata: {name: gpu}}",
    );
    let mut report = |to| {
        snapshot.set_input(Input { to, ..Input::default() });
        lines(&api_rules::MANIFESTS, &snapshot)
    };
    assert_eq!(report(Some(Minor(34))), "");
    assert!(report(None).starts_with("warning"));
    insta::assert_snapshot!(report(Some(Minor(39))), @r"
    error DeviceClass gpu: 1.38 removes resource.k8s.io/v1beta1 DeviceClass (planned).
    not assessable: The table of APIs ends at 1.38. 1.39 may remove more.
    ");
}

#[test]
fn usage_that_was_not_read_does_not_pass() {
    for rule in [api_rules::OBJECTS, api_rules::TEMPLATES] {
        assert!(lines(&rule, &fixture::cluster("")).starts_with("not assessable"));
    }
}
