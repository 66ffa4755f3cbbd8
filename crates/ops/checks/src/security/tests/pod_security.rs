//! Tests of the Pod Security Standards. `kube_pod_security` also runs Kubernetes' own fixtures.

use serde_json::json;

use super::{deployment, findings, messages, names, object, owned, patch, template};
use crate::security::pod_security::evaluate;
use crate::security::{Level, Policy, Settings, Template, Version};
use crate::{Fix, Severity, Unread, fixture, kinds};

const PLAIN: &str = "containers: [{name: app}]";
const PRIVILEGED: &str = "containers: [{name: app, securityContext: {privileged: true}}]";
const HARDENED: &str = "securityContext: {runAsNonRoot: true, seccompProfile: {type: RuntimeDefault}}, \
    containers: [{name: app, securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}}]";

fn namespace(labels: &[(&str, &str)]) -> String {
    let labels =
        labels.iter().map(|(key, value)| format!("pod-security.kubernetes.io/{key}: {value}"));
    object("Namespace", &format!("shop, labels: {{{}}}", labels.collect::<Vec<_>>().join(", ")), "")
}

/// Checks that the control fails in one of two neighbouring versions only.
#[track_caller]
fn check(control: &str, level: Level, spec: &str, fails_in: &str, passes_in: &str) {
    let snapshot = fixture::manifests(&deployment("web", spec));
    let pod = Template::of(&snapshot.clusters[0].all(kinds::DEPLOYMENT)[0]).unwrap();
    let fails = |version: &str| {
        let policy = Policy { level, version: version.parse().unwrap() };
        evaluate(pod, policy).iter().any(|(it, _)| it.id == control)
    };
    assert_eq!((fails(fails_in), fails(passes_in)), (true, false));
}

#[test]
fn baseline_controls_change_with_the_version() {
    let check = |control, spec, fails, passes| check(control, Level::Baseline, spec, fails, passes);
    check("sysctls", "securityContext: {sysctls: [{name: net.ipv4.tcp_rmem}]}", "v1.31", "v1.32");
    check(
        "seLinuxOptions",
        "securityContext: {seLinuxOptions: {type: container_engine_t}}",
        "v1.30",
        "v1.31",
    );
    check(
        "seccompProfile_baseline",
        "securityContext: {seccompProfile: {type: Unconfined}}",
        "v1.19",
        "v1.18",
    );
    check(
        "hostProbesAndHostLifecycle",
        "containers: [{startupProbe: {tcpSocket: {host: db}}}]",
        "v1.34",
        "v1.33",
    );
    check(
        "procMount",
        "hostUsers: false, containers: [{securityContext: {procMount: Unmasked}}]",
        "v1.34",
        "v1.35",
    );
}

#[test]
fn restricted_controls_change_with_the_version() {
    let check =
        |control, spec, fails, passes| check(control, Level::Restricted, spec, fails, passes);
    check("allowPrivilegeEscalation", PLAIN, "v1.8", "v1.7");
    check("capabilities_restricted", PLAIN, "v1.22", "v1.21");
    check("runAsUser", "securityContext: {runAsUser: 0}", "v1.23", "v1.22");
    check("seccompProfile_restricted", "os: {name: windows}, containers: [{}]", "v1.24", "v1.25");
    check("runAsNonRoot", "hostUsers: false, containers: [{}]", "v1.34", "v1.35");
}

#[test]
fn versions_are_read_as_kubernetes_reads_them() {
    assert_eq!("v1.99".parse(), Ok(Version::LATEST));
    assert_eq!(Version::of_release("v1.33.2-eks-1"), "v1.33".parse().ok());
    for invalid in ["1.30", "v1.", "v1.03", "v1.+3", "v2.0", "v1.30.1", ""] {
        assert!(invalid.parse::<Version>().is_err(), "{invalid}");
    }
}

#[test]
fn every_kind_of_workload_is_checked() {
    let kinds =
        ["DaemonSet", "Deployment", "Job", "ReplicaSet", "ReplicationController", "StatefulSet"];
    let mut yaml = kinds.map(|kind| object(kind, "web", &template(PRIVILEGED))).concat();
    yaml +=
        &object("CronJob", "web", &format!("spec: {{jobTemplate: {{{}}}}}", template(PRIVILEGED)));
    yaml += &object("Pod", "web", &format!("spec: {{{PRIVILEGED}}}"));
    let found = findings("pod-security", &fixture::manifests(&yaml));
    assert_eq!(found.len(), 8);
    insta::assert_snapshot!(patch(&found[0]), @r#"{"spec":{"jobTemplate":{"spec":{"template":{"spec":{"containers":[{"name":"app","securityContext":{"privileged":false}}]}}}}}}"#);
}

#[test]
fn an_enforced_breach_is_reported_once() {
    let labels =
        namespace(&[("enforce", "baseline"), ("warn", "restricted"), ("warn-version", "v1.8")]);
    let snapshot = fixture::cluster(&(labels + &deployment("web", PRIVILEGED)));
    insta::assert_snapshot!(messages("pod-security-rejected", &snapshot), @"Deployment shop/web: The namespace enforces baseline:v1.37, which rejects such a pod. The field securityContext.privileged is true in container app.");
    insta::assert_snapshot!(messages("pod-security", &snapshot), @"Deployment shop/web: The pod does not meet restricted:v1.8. The field securityContext.allowPrivilegeEscalation must be false in container app. The field securityContext.runAsNonRoot must be true in the pod, or in container app.");
}

#[test]
fn privileged_and_system_namespaces_are_exempt() {
    let yaml = namespace(&[("enforce", "privileged")])
        + &deployment("web", PRIVILEGED)
        + &object("DaemonSet", "proxy, namespace: kube-system", &template(PRIVILEGED));
    let mut snapshot = fixture::cluster(&yaml);
    assert_eq!(messages("pod-security", &snapshot), "");
    snapshot.set_input(Settings { level: Some(Level::Baseline), version: None });
    assert_eq!(names("pod-security", &snapshot), ["web"]);
}

#[test]
fn a_requested_level_gives_errors_and_one_patch() {
    let mut snapshot =
        fixture::cluster(&(deployment("web", PLAIN) + &deployment("safe", HARDENED)));
    snapshot.set_input(Settings { level: Some(Level::Restricted), version: None });
    let [found] = &findings("pod-security", &snapshot)[..] else { panic!() };
    assert_eq!(found.severity, Some(Severity::Error));
    let hardened = fixture::cluster(&deployment("safe", HARDENED));
    assert_eq!(patch(found)["spec"], hardened.clusters[0].all(kinds::DEPLOYMENT)[0]["spec"]);
}

#[test]
fn a_cluster_has_no_standards_newer_than_itself() {
    let probe = "containers: [{name: app, startupProbe: {httpGet: {host: db}}}]";
    let mut snapshot =
        fixture::cluster(&(namespace(&[("enforce", "baseline")]) + &deployment("web", probe)));
    snapshot.clusters[0].version = Some("v1.33.5".to_owned());
    assert_eq!(
        messages("pod-security-rejected", &snapshot) + &messages("pod-security", &snapshot),
        ""
    );
    snapshot.set_input(Settings { level: None, version: Some(Version::LATEST) });
    assert_eq!(names("pod-security", &snapshot), ["web"]);
}

#[test]
fn a_pod_reports_only_the_breaches_that_its_template_lacks() {
    let injected =
        "initContainers: [{name: mesh, securityContext: {capabilities: {add: [NET_ADMIN]}}}]";
    let pod =
        |name, rest: &str| object("Pod", &owned(name, "apps/v1", "ReplicaSet", "web-1"), rest);
    let yaml = deployment("web", PRIVILEGED)
        + &object(
            "ReplicaSet",
            &owned("web-1", "apps/v1", "Deployment", "web"),
            &template(PRIVILEGED),
        )
        + &pod("same", &format!("spec: {{{PRIVILEGED}}}"))
        + &pod("ended", "spec: {hostPID: true}, status: {phase: Succeeded}")
        + &pod("meshed", &format!("spec: {{{PRIVILEGED}, {injected}}}"));
    insta::assert_snapshot!(messages("pod-security", &fixture::cluster(&yaml)), @r"
    Deployment shop/web: The pod does not meet baseline:v1.37. The field securityContext.privileged is true in container app.
    Pod shop/meshed: The pod does not meet baseline:v1.37. The field securityContext.capabilities.add has NET_ADMIN in init container mesh.
    ");
}

#[test]
fn no_patch_is_proposed_where_it_would_fail_or_be_reverted() {
    let yaml = object("Job", "once", &template(PRIVILEGED))
        + &object(
            "StatefulSet",
            &owned("db", "example.com/v1", "Database", "db"),
            &template(PRIVILEGED),
        );
    let fixes: Vec<_> =
        findings("pod-security", &fixture::cluster(&yaml)).into_iter().map(|it| it.fix).collect();
    assert_eq!(fixes, [Fix::Advice, Fix::Advice]);
}

#[test]
fn a_patch_keeps_the_order_of_init_containers() {
    let spec =
        "initContainers: [{name: first}, {name: second, securityContext: {privileged: true}}]";
    let found = findings("pod-security", &fixture::cluster(&deployment("web", spec)));
    let expected =
        json!([{"name": "first"}, {"name": "second", "securityContext": {"privileged": false}}]);
    assert_eq!(patch(&found[0])["spec"]["template"]["spec"]["initContainers"], expected);
}

#[test]
fn unreadable_labels_are_not_assessable() {
    let mut snapshot = fixture::cluster(&deployment("web", PLAIN));
    let unread = Unread { reason: String::new(), fix: String::new() };
    snapshot.clusters[0].unread.insert(kinds::NAMESPACE, unread);
    assert!(findings("pod-security", &snapshot)[0].not_assessable);
}

#[test]
fn an_unlabelled_namespace_is_offered_the_level_that_all_its_pods_meet() {
    let offer = |specs: &[&str]| {
        let yaml = specs.iter().fold(namespace(&[]), |yaml, it| yaml + &deployment("web", it));
        findings("pod-security-unenforced", &fixture::cluster(&yaml)).pop().map(|it| it.fix)
    };
    let label = |level| {
        Fix::Patch(json!({"metadata": {"labels": {"pod-security.kubernetes.io/enforce": level}}}))
    };
    assert_eq!(offer(&[]), None);
    assert_eq!(offer(&[HARDENED]), Some(label("restricted")));
    assert_eq!(offer(&[PLAIN, HARDENED]), Some(label("baseline")));
    assert_eq!(offer(&[PRIVILEGED, HARDENED]), Some(Fix::Edit));
}

#[test]
fn containers_with_the_same_fault_share_a_sentence() {
    let spec = format!(
        "{PRIVILEGED}, {}, volumes: [{{name: logs, hostPath: {{}}}}]",
        PRIVILEGED.replace("containers", "initContainers")
    );
    insta::assert_snapshot!(messages("pod-security", &fixture::cluster(&deployment("web", &spec))), @"Deployment shop/web: The pod does not meet baseline:v1.37. The field securityContext.privileged is true in init container app and container app. The volume logs has the type hostPath.");
}

#[test]
fn chosen_level_applies_to_manifests_in_system_namespaces() {
    let yaml = object("DaemonSet", "proxy, namespace: kube-system", &template(PRIVILEGED));
    let mut snapshot = fixture::manifests(&yaml);
    assert!(names("pod-security", &snapshot).is_empty());
    snapshot.set_input(Settings { level: Some(Level::Baseline), version: None });
    assert_eq!(names("pod-security", &snapshot), ["proxy"]);
}

#[test]
fn workload_of_an_operator_is_checked_by_its_own_template() {
    let agent = owned("agent", "apps/v1", "Deployment", "operator");
    let yaml = deployment("operator", PLAIN) + &object("DaemonSet", &agent, &template(PRIVILEGED));
    assert_eq!(names("pod-security", &fixture::cluster(&yaml)), ["agent"]);
}
