//! A running HelmRelease passes from templates to instances. These tests run the binary and Helm.

use kogge_api::rollout::RolloutRequest::Approve;
use kogge_rig::instances::{config_map, secret};
use serde_json::json;

use super::{
    ALL, WAITS, ask,
    charts::{Fleet, RELEASE},
};
use crate::going_back::Way;

/// The hook and the chart each generate a password. Only the chart's own outlasts an upgrade.
const PASSWORDS: &str = r#"{{- $old := lookup "v1" "Secret" .Release.Namespace "db" }}
apiVersion: v1
kind: Secret
metadata: {name: db}
data: {password: {{ dig "data" "password" (randAlphaNum 16 | b64enc) $old }}}
---
apiVersion: v1
kind: Secret
metadata: {name: root, annotations: {helm.sh/hook: pre-install}}
stringData: {password: {{ randAlphaNum 16 | quote }}}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: db}
spec:
  selector: {matchLabels: {app: db}}
  template:
    metadata: {labels: {app: db}}
    spec:
      containers: [{name: db, image: db}]
      volumes: [{name: data, persistentVolumeClaim: {claimName: data}}]
---
apiVersion: batch/v1
kind: Job
metadata: {name: migrate, annotations: {helm.sh/hook: 'pre-install,pre-upgrade'}}
spec:
  template:
    metadata: {annotations: {kogge.dev/sim-duration: 1s}}
    spec: {restartPolicy: Never, containers: [{name: job, image: 'job:{{ .Values.tag }}'}]}
"#;

const SWITCH: &str = "switch helmrelease/app -n kogge-system";
const MIGRATION: &str = "job migrate -o jsonpath={.spec.template.spec.containers[0].image}";

impl Fleet {
    fn passwords(&self) -> [String; 2] {
        self.on_clusters("secrets db root -o jsonpath={.items[*].data.password}")
    }

    fn uids(&self, kind: &str) -> [String; 2] {
        self.on_clusters(&format!("{kind} -o jsonpath={{.items[*].metadata.uid}}"))
    }
}

#[test]
fn switch_runs_no_hook_restarts_no_pod_and_keeps_the_passwords() {
    let Some(fleet) = Fleet::with_or_skip(Way::Templates, "", PASSWORDS) else { return };
    fleet.add_stages("");
    let state = || [fleet.passwords(), fleet.uids("pods"), fleet.uids("jobs"), fleet.uids("pvc")];
    let before = state();
    let printed = fleet.hub.kogge(SWITCH).ok();
    assert!(
        printed.contains("12 to take over.") && printed.ends_with("2 of 2 clusters\n"),
        "{printed}"
    );
    fleet.host.pass(15);
    assert_eq!(state(), before);
    assert_eq!(fleet.hub.get("secrets -A -l owner=helm -o name"), "");
    fleet.reports("is on all stages");
    // The instances have the running chart, so the repair goes on without a further revision.
    let production = fleet.host.cluster(1);
    production.delete("deploy web");
    production.shows("get deploy -o name", "deployment.apps/web");
}

#[test]
fn switch_ends_the_hold_of_a_hook_and_the_migration_waits_for_its_stage() {
    let Some(fleet) = Fleet::with_or_skip(Way::Templates, "", PASSWORDS) else { return };
    fleet.add_stages("");
    let state = || [fleet.passwords(), fleet.uids("pvc")];
    let before = state();
    fleet.set(&json!({"tag": "2"}));
    fleet.shows_release(&format!("kogge {SWITCH}"));
    fleet.hub.kogge(SWITCH).ok();
    fleet.reports(WAITS);
    assert_eq!(fleet.on_clusters(MIGRATION), ["job:2", "job:1"]);
    fleet.hub.shows("get helmrelease app.member2 -n kogge-system", "True");

    fleet.hub.kogge("rollout undo all --cluster-wide").ok();
    assert_eq!(fleet.images(), ["web:1", "web:1"]);
    assert_eq!(fleet.on_clusters(MIGRATION), ["job:2", "job:1"]);
    fleet.hub.kogge("rollout retry all --cluster-wide").ok();
    fleet.reports(WAITS);
    assert_eq!(fleet.images(), ["web:2", "web:1"]);

    let preview = fleet.hub.kogge("rollout approve all --cluster-wide").ok();
    assert!(preview.contains("Hooks that will run") && !preview.contains("create"), "{preview}");
    fleet.host.cluster(1).shows("get deploy web -o wide", "web:2");
    assert_eq!(state(), before);
}

#[test]
fn other_version_of_the_chart_waits_for_the_approval_after_a_switch() {
    let Some(fleet) = Fleet::with_or_skip(Way::Templates, "", PASSWORDS) else { return };
    // The version of such a chart has the generation of its HelmChart, which starts again for instances.
    fleet.repository.commit(&[("chart/more.yaml", "more: true")]);
    fleet
        .hub
        .patch(RELEASE, json!({"spec": {"chart": {"spec": {"valuesFiles": ["chart/more.yaml"]}}}}));
    fleet.shows_release(".2");
    fleet.shows_release("True");
    fleet.add_stages("");
    let production = || [fleet.uids("jobs"), fleet.uids("pods")].map(|[_, own]| own);
    let before = production();
    let printed = fleet.hub.kogge(SWITCH).ok();
    assert!(printed.contains("follows as the next revision"), "{printed}");
    fleet.reports(WAITS);
    fleet.hub.shows("get helmrelease app.member2 -n kogge-system", "True");
    assert_eq!(production(), before);
    let staged = fleet
        .hub
        .get("helmrelease app.member2 -n kogge-system -o jsonpath={.status.stage.sources}");
    assert!(staged.ends_with(".2"), "{staged}");
    ask(&fleet.hub, ALL, Approve);
    fleet.reports("is on all stages");
    assert_ne!(production(), before);
}

#[test]
fn files_of_a_chart_that_were_never_released_stop_the_switch() {
    let Some(fleet) = Fleet::with_or_skip(Way::Templates, "", "") else { return };
    fleet.hub.patch(
        RELEASE,
        json!({"spec": {"chart": {"spec": {"reconcileStrategy": "ChartVersion"}}}}),
    );
    fleet.hub.shows(
        format!("get {RELEASE} -o jsonpath=<{{.status.history[0].chartVersion}}>"),
        "<1.0.0>",
    );
    fleet.shows_release("True");
    let id = fleet.repository.commit(&[("chart/templates/more.yaml", PASSWORDS)]);
    fleet.hub.shows("get gitrepository shop -n kogge-system", &id);
    let printed = fleet.hub.kogge(SWITCH);
    assert!(printed.out.contains("have changed since version 1.0.0 was released"), "{printed:?}");
    printed.fails("nothing was changed");
}

#[test]
fn no_undo_returns_to_a_release_without_the_overrides_of_its_templates() {
    let Some(fleet) = Fleet::with_or_skip(Way::Templates, "", "") else { return };
    let override_of = |name: &str, selector: &str, path: &str, value: &str| {
        fleet.hub.apply(format!(
            "{{apiVersion: policy.karmada.io/v1alpha1, kind: ClusterOverridePolicy, metadata: {{name: {name}}},
              spec: {{resourceSelectors: [{{{selector}}}], overrideRules: [{{
                overriders: {{plaintext: [{{path: {path}, operator: add, value: '{value}'}}]}}}}]}}}}"
        ));
    };
    let image = "/spec/template/spec/containers/0/image";
    override_of("old", "apiVersion: apps/v1, kind: Deployment, name: web", image, "web:eu");
    override_of(
        "new",
        "apiVersion: helm.toolkit.fluxcd.io/v2, kind: HelmRelease, name: app",
        "/spec/values/tag",
        "eu",
    );
    fleet.host.cluster(1).shows("get deploy web -o wide", "web:eu");
    fleet.add_stages("");
    fleet.hub.kogge(SWITCH).ok();
    fleet.reports(WAITS);
    let undo = fleet.hub.kogge("rollout undo all --cluster-wide --timeout 5s");
    assert!(undo.out.contains("cannot go back"), "{undo:?}");
    undo.fails("lacks the overrides");
    assert_eq!(fleet.images(), ["web:eu", "web:eu"]);
}

#[test]
fn previews_compare_the_objects_of_the_release_from_before_the_switch() {
    let volume = "{{- if eq .Values.tag \"1\" }}
{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: scratch},
  spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}
{{- end }}
---
{apiVersion: v1, kind: ConfigMap, metadata: {name: address}, data: {url: 'db://{{ .Values.user }}'}}
---
";
    let more = "install: {disableWait: true}, upgrade: {disableWait: true},";
    let chart = volume.to_owned() + PASSWORDS;
    let Some(fleet) = Fleet::with_or_skip(Way::Templates, more, &chart) else { return };
    fleet.set(&json!({"user": "s3cret"}));
    fleet.host.cluster(1).shows("get configmap address -o yaml", "s3cret");
    fleet.shows_release("True");
    fleet.add_stages("");
    fleet.set(&json!({"tag": "2", "user": "other"}));
    fleet.shows_release(&format!("kogge {SWITCH}"));
    fleet.hub.kogge(SWITCH).ok();
    fleet.reports(WAITS);
    let preview = |request: &str| {
        let text = fleet.hub.kogge(format!("rollout {request} all --cluster-wide --dry-run")).ok();
        // Helm's record may have values from Secrets in any object.
        assert!(text.contains("change configmap/address") && !text.contains("s3cret"), "{text}");
        assert!(!text.contains("secret/db") && !text.contains("deployment.apps/db"), "{text}");
        text
    };
    let approval = preview("approve");
    assert!(approval.contains("delete persistentvolumeclaim/scratch"), "{approval}");
    assert!(
        approval.contains("Data that") && approval.contains(r#""web:1" -> "web:2""#),
        "{approval}"
    );
    let undo = preview("undo");
    assert!(undo.contains("create persistentvolumeclaim/scratch"), "{undo}");
    assert!(undo.contains(r#""web:2" -> "web:1""#), "{undo}");
}

#[test]
fn values_from_a_secret_and_a_config_map_do_not_stop_the_switch() {
    let Some(fleet) = Fleet::with_or_skip(Way::Templates, "", PASSWORDS) else { return };
    fleet.hub.apply(
        secret("kogge-system", "values", "s3cret") + &config_map("kogge-system", "values", 1),
    );
    let from = |kind, path| json!({"kind": kind, "name": "values", "valuesKey": "value", "targetPath": path});
    fleet.hub.patch(
        RELEASE,
        json!({"spec": {"valuesFrom": [from("Secret", "a"), from("ConfigMap", "b")]}}),
    );
    fleet.shows_release("upgrade succeeded");
    fleet.add_stages("");
    let before = fleet.uids("jobs");
    let printed = fleet.hub.kogge(SWITCH).ok();
    assert!(!printed.contains("Hooks that will run"), "{printed}");
    assert_eq!(fleet.uids("jobs"), before);
}
