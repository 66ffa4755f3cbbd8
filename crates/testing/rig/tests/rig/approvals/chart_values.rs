//! Instances of a chart whose `valuesFrom` a policy places under stages. These tests run the binary and Helm.

use kogge_api::rollout::RolloutRequest::Approve;
use kogge_rig::instances::{kustomization, policy};

use super::{WAITS, ask, charts::Fleet};
use crate::going_back::Way;

const STAGES: &str = "stagedrollout values";
const RELEASES: &str = "{apiVersion: helm.toolkit.fluxcd.io/v2, kind: HelmRelease}";

fn release(kind: &str, more: &str) -> String {
    format!(
            "{{apiVersion: helm.toolkit.fluxcd.io/v2, kind: HelmRelease, metadata: {{name: second, namespace: default}},
              spec: {{interval: 1h, targetNamespace: second, install: {{createNamespace: true}},
                valuesFrom: [{{kind: {kind}, name: values}}], {more}
                chart: {{spec: {{chart: chart, sourceRef: {{kind: GitRepository, name: shop, namespace: kogge-system}}}}}}}}}}",
        )
}

impl Fleet {
    /// `metadata` has further fields of the ConfigMap's metadata.
    fn set_values(&self, tag: &str, metadata: &str) {
        self.hub.apply(format!(
            "{{apiVersion: v1, kind: ConfigMap, metadata: {{name: values, namespace: default, {metadata}}},
              data: {{values.yaml: '{{tag: {tag}, events: [pre-upgrade, post-rollback]}}'}}}}"
        ));
    }

    /// Installs the chart once more, into the namespace `second`. Its values come from an object of this kind.
    fn add_release(&self, kind: &str, more: &str) {
        self.host.cluster(1).shows(format!("get {kind}"), "values");
        self.hub.apply(policy("second", "", ""));
        self.hub.apply(release(kind, more));
        self.hub.shows("get helmrelease second", "True");
    }

    fn stage_values(&self, selectors: &str, stages: &str) {
        self.hub.apply(format!(
            "{{apiVersion: kogge.dev/v1alpha1, kind: StagedRollout, metadata: {{name: values, namespace: default}},
              spec: {{resourceSelectors: [{{apiVersion: v1, kind: ConfigMap}}, {{apiVersion: v1, kind: Secret, name: values}},
                {selectors}], stages: [{stages}]}}}}"
        ));
        self.reports_values("is on all stages");
    }

    #[track_caller]
    fn reports_values(&self, text: &str) {
        self.hub.shows(format!("get {STAGES} -o jsonpath={{.status.conditions[*].message}}"), text);
    }
}

#[test]
fn watched_values_reach_an_instance_when_their_stage_does() {
    let Some(fleet) = Fleet::or_skip(Way::Instances, "") else { return };
    let watched = "labels: {reconcile.fluxcd.io/watch: Enabled}";
    fleet.set_values("old", watched);
    fleet.add_release("ConfigMap", "");
    fleet.stage_values("", "{name: production, approval: true}");
    fleet.set_values("new", watched);
    fleet.reports_values(WAITS);
    let production = fleet.host.cluster(1);
    production.shows("get deploy web -n second -o wide", "web:old");
    ask(&fleet.hub, STAGES, Approve);
    production.shows("get deploy web -n second -o wide", "web:new");
}

#[test]
fn release_and_its_undo_each_run_once_with_their_own_values() {
    let Some(fleet) = Fleet::or_skip(Way::Instances, "") else { return };
    fleet.set_values("old", "");
    fleet.add_release("ConfigMap", "");
    fleet.stage_values(
        RELEASES,
        "{name: canary, targetCluster: {clusterNames: [member1]}}, {name: production, approval: true}",
    );
    let jobs = || fleet.on_clusters("jobs -n second -o jsonpath={.items[*].metadata.name}");
    fleet.set_values("new", "");
    fleet.reports_values(WAITS);
    assert_eq!(jobs(), ["pre-upgrade-new-2", ""]);
    let approval = fleet.hub.kogge("rollout approve values --dry-run").ok();
    assert!(approval.contains(r#""web:old" -> "web:new""#), "{approval}");
    assert!(approval.contains("job.batch/pre-upgrade-new"), "{approval}");
    let undo = fleet.hub.kogge("rollout undo values").ok();
    assert!(
        undo.contains(r#""web:new" -> "web:old""#) && !undo.contains("batch/pre-upgrade"),
        "{undo}"
    );
    assert_eq!(jobs(), ["post-rollback-old-3 pre-upgrade-new-2", ""]);
}

#[test]
fn previews_of_a_changed_secret_name_the_hooks_and_their_own_limit() {
    let Some(fleet) = Fleet::or_skip(Way::Instances, "") else { return };
    let secret = |tag: &str| {
        format!(
            "{{apiVersion: v1, kind: Secret, metadata: {{name: values, namespace: default}},
              stringData: {{values.yaml: 'tag: {tag}'}}}}"
        )
    };
    fleet.hub.apply(secret("old"));
    fleet.add_release("Secret", "values: {events: [pre-upgrade]},");
    fleet.stage_values(RELEASES, "{name: production, approval: true}");
    let file = tempfile::Builder::new().suffix(".yaml").tempfile().unwrap();
    std::fs::write(&file, secret("s3cret")).unwrap();
    let plan = fleet.hub.kogge(format!("plan -f {}", file.path().display())).ok();
    fleet.hub.apply(secret("s3cret"));
    fleet.reports_values(WAITS);
    for text in [plan, fleet.hub.kogge("rollout approve values --dry-run").ok()] {
        assert!(text.contains("job.batch/pre-upgrade-") && !text.contains("s3cret"), "{text}");
        assert!(text.contains("its values from Secret values change"), "{text}");
    }
}

#[test]
fn preview_follows_the_values_of_a_release_that_a_kustomization_writes() {
    let Some(fleet) = Fleet::or_skip(Way::Instances, "") else { return };
    fleet.set_values("old", "");
    fleet.host.cluster(1).shows("get configmaps", "values");
    let id = fleet.repository.commit(&[("root/release.yaml", release("ConfigMap", ""))]);
    fleet.hub.shows("get gitrepository shop -n kogge-system", &id);
    let root = kustomization("root", "shop, namespace: kogge-system", "root", "");
    fleet.hub.apply(policy("root", "", "") + &root.replacen("kogge-system", "default", 1));
    fleet.hub.shows("get helmreleases", "second.member2");
    fleet.hub.shows("get helmrelease second.member2", "True");
    let roots = "{apiVersion: kustomize.toolkit.fluxcd.io/v1, kind: Kustomization}";
    fleet.stage_values(roots, "{name: production, approval: true}");
    fleet.set_values("new", "");
    fleet.reports_values(WAITS);
    let approval = fleet.hub.kogge("rollout approve values --dry-run").ok();
    assert!(approval.contains(r#""web:old" -> "web:new""#), "{approval}");
    assert!(approval.contains("job.batch/pre-upgrade-new"), "{approval}");
}
