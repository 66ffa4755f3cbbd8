//! A chart with a migration under stages. These tests run the binary and Helm.

use kogge_api::rollout::RolloutRequest::{Approve, Undo};
use kogge_rig::{
    Repository,
    instances::{freeze, policy},
};
use kogge_testkit::{Api, kubectl::helm_or_skip};
use serde_json::{Value, json};

use super::{ALL, WAITS, ask, status};
use crate::{
    going_back::Way,
    mixed_histories::host::{self, Host},
};

pub(super) const RELEASE: &str = "helmrelease app -n kogge-system";

const WEB: &str = "apiVersion: apps/v1
kind: Deployment
metadata: {name: web, labels: {chart: '{{ .Chart.Version | replace \"+\" \"_\" }}'}}
spec:
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      containers:
      - {name: web, image: 'web:{{ .Values.tag }}', readinessProbe: {httpGet: {port: 80}}}
";

/// Each run leaves a Job, whose name has the event and the tag.
const HOOKS: &str = "{{- range .Values.events }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ . }}-{{ $.Values.tag }}-{{ $.Release.Revision }}
  annotations: {helm.sh/hook: {{ . }}}
spec:
  template:
    metadata: {annotations: {kogge.dev/sim-duration: {{ $.Values.duration | default \"1s\" }}}}
    spec: {restartPolicy: Never, containers: [{name: job, image: job}]}
{{- end }}
";

pub(super) struct Fleet {
    pub host: Host,
    pub hub: Api,
    pub repository: Repository,
}

impl Fleet {
    /// Both clusters run the tag 1. `more` has further fields of the HelmRelease's spec.
    pub fn or_skip(way: Way, more: &str) -> Option<Self> {
        Self::with_or_skip(way, more, HOOKS)
    }

    /// `objects` is the chart's template beside that of `web`.
    pub fn with_or_skip(way: Way, more: &str, objects: &str) -> Option<Self> {
        helm_or_skip()?;
        let repository = Repository::with(&[
            ("chart/Chart.yaml", "{apiVersion: v2, name: chart, version: 1.0.0}"),
            ("chart/templates/web.yaml", WEB),
            ("chart/templates/more.yaml", objects),
        ]);
        let host = Host::start(host::Way::Helm);
        let hub = host.hub();
        hub.apply(repository.source("kogge-system", "shop", "1s"));
        if way == Way::Instances {
            hub.apply(policy("app", "", ""));
        }
        hub.apply(format!(
            "apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata: {{name: app, namespace: kogge-system}}
spec: {{interval: 10m, targetNamespace: default, values: {{tag: '1'}}, {more} chart: {{spec: {{
  chart: chart, reconcileStrategy: Revision, sourceRef: {{kind: GitRepository, name: shop}}}}}}}}"
        ));
        let fleet = Self { host, hub, repository };
        fleet.shows_release("True");
        Some(fleet)
    }

    /// `canary` has further fields of the first stage.
    pub fn add_stages(&self, canary: &str) {
        self.hub.apply(format!(
            "{{apiVersion: kogge.dev/v1alpha1, kind: ClusterStagedRollout, metadata: {{name: all}}, spec: {{
              stages: [{{name: canary, targetCluster: {{clusterNames: [member1]}}, {canary}}},
                {{name: production, approval: true}}],
              resourceSelectors: [{{apiVersion: apps/v1, kind: Deployment, namespace: default}},
                {{apiVersion: helm.toolkit.fluxcd.io/v2, kind: HelmRelease}}]}}}}"
        ));
        self.reports("revision 1 is on all stages");
    }

    pub fn set(&self, values: &Value) {
        self.hub.patch(RELEASE, json!({"spec": {"values": values}}));
    }

    #[track_caller]
    pub fn shows_release(&self, text: &str) {
        self.hub.shows(format!("get {RELEASE}"), text);
    }

    #[track_caller]
    pub fn reports(&self, text: &str) {
        self.hub.shows(format!("get {ALL} -o jsonpath={{.status.conditions[*].message}}"), text);
    }

    pub fn on_clusters(&self, query: &str) -> [String; 2] {
        [0, 1].map(|at| self.host.cluster(at).get(query))
    }

    pub fn images(&self) -> [String; 2] {
        self.on_clusters("deploy web -o jsonpath={.spec.template.spec.containers[0].image}")
    }

    pub fn jobs(&self) -> [String; 2] {
        self.on_clusters("jobs -o jsonpath={.items[*].metadata.name}")
    }
}

#[test]
fn hook_of_a_release_for_the_fleet_waits_until_an_annotation_accepts_it() {
    let Some(fleet) = Fleet::or_skip(Way::Templates, "timeout: 10s,") else { return };
    fleet.add_stages("");
    fleet.set(&json!({"tag": "2", "events": ["pre-upgrade"]}));
    fleet.shows_release("kogge.dev/unstaged-hooks=true");
    assert_eq!(fleet.jobs(), ["", ""]);
    assert_eq!(fleet.images(), ["web:1", "web:1"]);

    fleet.hub.annotate(RELEASE, "kogge.dev/unstaged-hooks=true");
    fleet.reports(WAITS);
    assert_eq!(fleet.jobs(), ["pre-upgrade-2-2", "pre-upgrade-2-2"]);
    let shown = fleet.hub.kogge("rollout status all --cluster-wide").ok();
    assert!(shown.contains("Not staged:\n  the hooks of helmrelease"), "{shown}");

    // Helm ends before the approval, so no time that it takes can fail the release.
    fleet.hub.shows(
        format!(
            "get {RELEASE} -o jsonpath={{.status.history[0].status}}{{.status.history[0].version}}"
        ),
        "deployed2",
    );
    fleet.shows_release("waits for an approval");
    ask(&fleet.hub, ALL, Approve);
    fleet.shows_release("Helm upgrade succeeded");
    assert_eq!(fleet.images(), ["web:2", "web:2"]);
}

#[test]
fn freeze_that_begins_during_an_upgrade_does_not_fail_it() {
    let Some(fleet) = Fleet::or_skip(Way::Templates, "timeout: 20s,") else { return };
    fleet.set(&json!({"tag": "2", "events": ["pre-upgrade"], "duration": "8s"}));
    fleet.host.cluster(1).shows("get jobs", "pre-upgrade-2-2");
    fleet.hub.patch("cluster member2", freeze(true));
    fleet.hub.shows(
        format!(
            "get {RELEASE} -o jsonpath={{.status.history[0].status}}{{.status.history[0].version}}"
        ),
        "deployed2",
    );
    fleet.shows_release("waits until member2 can take changes");
    assert_eq!(fleet.images(), ["web:2", "web:1"]);
    fleet.hub.patch("cluster member2", freeze(false));
    fleet.shows_release("Helm upgrade succeeded");
    assert_eq!(fleet.images(), ["web:2", "web:2"]);
    assert_eq!(fleet.jobs(), ["pre-upgrade-2-2", "pre-upgrade-2-2"]);
}

fn fix_ends_the_failing_upgrade(way: Way) {
    let Some(fleet) = Fleet::or_skip(way, "timeout: 30m,") else { return };
    fleet.add_stages("timeout: 30m");
    fleet.set(&json!({"tag": "sim-missing-image"}));
    fleet.host.cluster(0).shows("get pods -o yaml", "ImagePullBackOff");
    fleet.set(&json!({"tag": "3"}));
    fleet.reports(WAITS);
    assert_eq!(fleet.images(), ["web:3", "web:1"]);
}

#[test]
fn fix_ends_the_failing_upgrade_of_an_instance() {
    fix_ends_the_failing_upgrade(Way::Instances);
}

#[test]
fn fix_ends_the_failing_upgrade_of_a_release_for_the_fleet() {
    fix_ends_the_failing_upgrade(Way::Templates);
}

#[test]
fn stage_does_not_judge_a_revision_that_waits_behind_a_hook() {
    let Some(fleet) = Fleet::or_skip(Way::Instances, "") else { return };
    fleet.add_stages("timeout: 30m");
    fleet.set(&json!({"tag": "2", "events": ["pre-upgrade"], "duration": "40s"}));
    fleet.host.cluster(0).shows("get jobs", "pre-upgrade-2-2");
    fleet.set(&json!({"tag": "3", "events": null}));
    fleet.reports("revision 3");
    let shorter = r#"[{"op": "replace", "path": "/spec/stages/0/timeout", "value": "25s"}]"#;
    fleet.hub.kubectl(["patch", "clusterstagedrollout", "all", "--type=json", "-p", shorter]).ok();
    fleet.host.cluster(0).shows("get jobs", "Complete");
    fleet.reports(&format!("revision 3: {WAITS}"));
}

fn undo_outlasts_a_commit_to_another_file(fleet: &Fleet) {
    let undone = status(&fleet.hub, ALL).revision;
    let id = fleet.repository.commit(&[("README", "a line")]);
    fleet.hub.shows("get helmcharts -n kogge-system", &id[..12]);
    fleet.host.pass(20);
    assert_eq!(status(&fleet.hub, ALL).revision, undone);
    assert_eq!(fleet.images(), ["web:1", "web:1"]);
}

#[test]
fn undo_of_an_instance_runs_the_hooks_of_a_rollback_and_outlasts_other_commits() {
    let Some(fleet) = Fleet::or_skip(Way::Instances, "") else { return };
    fleet.set(&json!({"events": ["pre-upgrade", "post-rollback"]}));
    fleet.host.cluster(1).shows("get jobs", "Complete");
    fleet.shows_release("True");
    fleet.add_stages("");
    fleet.set(&json!({"tag": "2"}));
    fleet.reports(WAITS);
    let approval = fleet.hub.kogge("rollout approve all --cluster-wide --dry-run").ok();
    assert!(
        approval.contains("Hooks that will run") && approval.contains("pre-upgrade-2"),
        "{approval}"
    );
    let undo = fleet.hub.kogge("rollout undo all --cluster-wide").ok();
    assert!(undo.contains("post-rollback-1") && !undo.contains("pre-upgrade"), "{undo}");
    assert_eq!(
        fleet.jobs(),
        ["post-rollback-1-4 pre-upgrade-1-2 pre-upgrade-2-3", "pre-upgrade-1-2"]
    );
    undo_outlasts_a_commit_to_another_file(&fleet);
}

#[test]
fn undo_of_a_release_for_the_fleet_outlasts_other_commits() {
    let Some(fleet) = Fleet::or_skip(Way::Templates, "") else { return };
    fleet.add_stages("");
    fleet.set(&json!({"tag": "2"}));
    fleet.reports(WAITS);
    fleet.shows_release("waits for an approval");
    ask(&fleet.hub, ALL, Undo);
    fleet.reports("the clusters are back on revision 1");
    undo_outlasts_a_commit_to_another_file(&fleet);
}

#[test]
fn plan_names_a_changed_hook_and_invents_no_defaults() {
    let Some(fleet) = Fleet::or_skip(Way::Templates, "") else { return };
    let plan = |values: Value| {
        let mut release: Value =
            serde_json::from_str(&fleet.hub.get(format!("{RELEASE} -o json"))).unwrap();
        release["spec"]["values"] = values;
        release["metadata"] = json!({"name": "app", "namespace": "kogge-system"});
        let file = tempfile::Builder::new().suffix(".json").tempfile().unwrap();
        std::fs::write(&file, release.to_string()).unwrap();
        fleet.hub.kogge(format!("plan -f {}", file.path().display())).ok()
    };
    let hooked = plan(json!({"tag": "1", "events": ["pre-upgrade", "pre-delete"]}));
    assert!(
        hooked.contains("job.batch/pre-upgrade-1") && hooked.contains("member1, member2"),
        "{hooked}"
    );
    assert!(!hooked.contains("job.batch/pre-delete"), "{hooked}");
    let tagged = plan(json!({"tag": "2"}));
    assert!(tagged.contains("web:2") && !tagged.contains("(none)"), "{tagged}");
}

#[test]
fn stage_has_its_timeout_during_the_first_run_of_helm() {
    let Some(fleet) = Fleet::or_skip(Way::Instances, "timeout: 30m,") else { return };
    fleet.add_stages("timeout: 5s");
    let mut second: Value =
        serde_json::from_str(&fleet.hub.get(format!("{RELEASE} -o json"))).unwrap();
    second["metadata"] = json!({"name": "second", "namespace": "kogge-system"});
    second["spec"]["values"]["tag"] = "sim-missing-image".into();
    second["spec"]["targetNamespace"] = "second".into();
    second["spec"]["install"] = json!({"createNamespace": true});
    second["status"].take();
    fleet.hub.apply(policy("second", "", ""));
    fleet.hub.apply(second);
    fleet.reports("stage canary is not healthy after 5s");
}
