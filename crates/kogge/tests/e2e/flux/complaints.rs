//! Frequent complaints about other GitOps tools, as user stories. docs/internals/fault-tests.md
//! lists all of them.

use kogge_testkit::kubectl::{self, Version};
use kogge_testkit::{
    SOON,
    manifests::{NAMESPACE, deployment},
    wait_until,
};

use super::followed::{Followed, config_map, file, kustomization};

/// More than the hub has workers, and enough for a backlog after a commit.
const MANY: usize = 40;

fn many(prefix: &str) -> Vec<String> {
    (0..MANY).map(|it| format!("{prefix}-{it:02}")).collect()
}

fn application(name: &str, value: &str) -> (String, String) {
    file(&format!("{name}/settings.yaml"), &config_map(name, value))
}

/// Waits until a field of `MANY` Kustomizations contains `text`.
#[track_caller]
fn many_report(it: &Followed, field: &str, text: &str) {
    wait_until(SOON, &format!("{MANY} Kustomizations report {text}"), || {
        let all = it.get("kustomizations", &format!(".items[*].status.{field}"));
        (all.matches(text).count() == MANY).then_some(())
    });
}

#[test]
fn commit_to_a_monorepo_renders_and_writes_only_the_touched_application() {
    let files: Vec<_> = many("app").iter().map(|it| application(it, "one")).collect();
    let it = Followed::by_process(&files);
    it.hub.apply(many("app").iter().map(|it| kustomization(it, &[])).collect::<String>());
    many_report(&it, "lastAppliedRevision", "sha1:");
    let renders = || it.log().matches(": rendered ").count();
    let versions = || it.get("configmaps", ".items[*].metadata.resourceVersion");
    let before = versions();
    assert_eq!(renders(), MANY);

    let commit = it.commit(&[application("app-39", "two")]);
    many_report(&it, "lastAppliedRevision", &commit);
    assert_eq!((renders(), it.get("configmap app-39", ".data.a").as_str()), (MANY + 1, "two"));
    let written = versions().split(' ').zip(before.split(' ')).filter(|it| it.0 != it.1).count();
    assert_eq!(written, 1);
}

#[test]
fn defaulted_and_mutated_fields_cause_no_drift_and_an_idle_hub_writes_nothing() {
    // The hub adds defaults, rewrites the quantity, and drops the empty list.
    let container =
        "ports: [{containerPort: 80}], env: [], resources: {limits: {cpu: 0.5}}, image:";
    let web = deployment("web", 1).replace("image:", container);
    let files = [file("app/web.yaml", &(web + NAMESPACE)), file("broken/a.yaml", "kind: [")];
    let Some(_) = kubectl::or_skip(Version::V1_37) else { return };
    let it = Followed::by_hub(&files);
    let all = kustomization("app", &[])
        + &kustomization("broken", &[])
        + &kustomization("blocked", &["dependsOn: [{name: broken}]"]);
    it.hub.apply(all.replace("1h", "500ms"));
    it.reports("app", "Ready", "True");
    let sidecar =
        r#"{"spec":{"template":{"spec":{"containers":[{"name":"mesh","image":"mesh"}]}}}}"#;
    it.hub.kubectl(format!("-n shop patch deploy web --field-manager=injector -p {sidecar}")).ok();
    // A request is handled only after all earlier changes.
    it.hub.annotate("kustomization app", "reconcile.fluxcd.io/requestedAt=now");
    it.hub.shows("get kustomization app -o yaml", "lastHandledReconcileAt: now");
    it.reports("blocked", "Ready", "BuildFailed");
    it.hub.shows("-n shop get deploy web -o yaml", "observedGeneration: 2");

    let objects = "kustomizations,gitrepositories,deployments -A";
    let versions = || it.get(objects, ".items[*].metadata.resourceVersion");
    let before = versions();
    // Many intervals pass.
    it.rig().pass_seconds(30);
    assert_eq!(versions(), before);
    assert!(it.get("-n shop deploy web", ".spec..containers[*].name").contains("mesh"));
    assert!(!it.hub.get("events").contains("DriftHealed"));
}

#[test]
fn blocked_application_names_the_cause() {
    let files =
        [file("db/a.yaml", "kind: ["), application("api", "one"), application("web", "one")];
    let it = Followed::by_hub(&files);
    let after = |name, on| kustomization(name, &[&format!("dependsOn: [{{name: {on}}}]")]);
    it.hub.apply(after("web", "api") + &after("api", "db"));
    let waits = "dependency 'default/api' is not ready: it waits for 'default/db'";
    it.reports("web", "Ready", &format!("{waits}, which does not exist"));
    it.hub.apply(after("db", "api"));
    it.reports("web", "Ready", "the dependencies form a cycle");
    it.hub.apply(kustomization("db", &[]));
    it.reports("web", "Ready", &format!("{waits}: BuildFailed: db/a.yaml"));
    it.reports("web", "Ready", &it.commit(&[file("db/a.yaml", &config_map("db", "one"))]));
}

#[test]
fn failing_and_waiting_applications_do_not_starve_a_healthy_one() {
    let mut files: Vec<_> = many("waits").iter().map(|it| application(it, "one")).collect();
    files.push(application("well", "one"));
    let it = Followed::by_hub(&files);
    let never = "healthChecks: [{apiVersion: v1, kind: Secret, name: never}]";
    let waiting = many("waits").into_iter().map(|it| kustomization(&it, &[never]));
    let failing = many("fails").into_iter().map(|it| kustomization(&it, &["retryInterval: 1s"]));
    it.hub.apply(waiting.chain(failing).collect::<String>());
    let reason = r#"conditions[?(@.type=="Ready")].reason"#;
    many_report(&it, reason, "Progressing");
    many_report(&it, reason, "BuildFailed");

    it.hub.apply(kustomization("well", &[]));
    it.reports("well", "Ready", "True");
    it.reports("well", "Ready", &it.commit(&[application("well", "two")]));
    many_report(&it, reason, "Progressing");
}
