//! The data of releases for the fleet, and the plans about it. These tests run the binary and Helm.

use kogge_rig::{
    Repository,
    instances::{claim, config_map, kustomization, namespace},
};
use kogge_testkit::{Api, kubectl::helm_or_skip};
use serde_json::json;

use crate::{
    mixed_histories::host::{Host, Way},
    planned_removals::{DELETED, LEFT},
};

const TEMPLATE: &str = "chart/templates/all.yaml";
const UID: &str = "pvc data -o jsonpath={.metadata.uid}{.metadata.deletionTimestamp}";

/// A fleet, and a repository with a chart that renders the text in its value `objects`.
pub struct Fleet {
    pub host: Host,
    pub hub: Api,
    repository: Repository,
}

impl Fleet {
    pub fn or_skip(more: &[(&str, &str)]) -> Option<Self> {
        helm_or_skip()?;
        let chart = [
            ("chart/Chart.yaml", "{apiVersion: v2, name: chart, version: 1.0.0}"),
            (TEMPLATE, "{{ .Values.objects }}"),
        ];
        let repository = Repository::with(&[&chart, more].concat());
        let host = Host::start(Way::Helm);
        let hub = host.hub();
        hub.apply(namespace("far") + &repository.source("kogge-system", "shop", "1s"));
        Some(Self { host, hub, repository })
    }

    #[track_caller]
    pub fn install(&self, name: &str, manifest: &str) {
        self.hub.apply(manifest);
        self.hub.shows(format!("get helmrelease {name} -n kogge-system"), "install succeeded");
    }

    fn plan(&self, manifests: &str) -> String {
        let file = tempfile::Builder::new().suffix(".yaml").tempfile().unwrap();
        std::fs::write(&file, manifests).unwrap();
        self.hub.kogge(format!("plan -f {}", file.path().display())).ok()
    }

    #[track_caller]
    fn shows_left_data(&self) {
        self.hub.shows("get events -n kogge-system", "data -n default is left");
    }
}

/// `more` has further fields of the spec.
pub fn release(name: &str, namespace: &str, objects: &str, more: &str) -> String {
    format!(
        "---
apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata: {{name: {name}, namespace: kogge-system}}
spec: {{interval: 10m, targetNamespace: {namespace}, install: {{disableWait: true}}, values: {values},
  chart: {{spec: {{chart: chart, sourceRef: {{kind: GitRepository, name: shop}}}}}}, {more}}}
",
        values = json!({"objects": objects})
    )
}

fn data() -> String {
    claim("default", "data")
}

#[test]
fn plan_knows_the_cause_of_a_removal_and_the_neighbours_that_really_change() {
    let Some(fleet) = Fleet::or_skip(&[]) else { return };
    let db = |objects: &str, more| release("db", "default", objects, more);
    fleet.install("db", &db(&data(), ""));
    fleet.install("far", &release("far", "far", "", ""));
    fleet.install("near", &release("near", "default", &config_map("default", "near", 1), ""));
    fleet.host.cluster(0).shows("get pvc", "data");

    let renamed = fleet.plan(&db(&claim("default", "next"), "releaseName: next"));
    assert!(renamed.contains(LEFT) && !renamed.contains(DELETED), "{renamed}");

    let filled = release("far", "far", &config_map("far", "far", 1), "");
    let dropped = fleet.plan(&(db("", "") + &filled));
    assert!(dropped.contains(DELETED), "a release without objects is not new: {dropped}");

    let added = config_map("default", "'{{ .Release.Name }}-added'", 1);
    fleet.repository.propose(&[(TEMPLATE, format!("{{{{ .Values.objects }}}}\n{added}"))]);
    let edited = fleet.hub.kogge("plan --from next").ok();
    assert!(edited.contains("No changes"), "a chart is built only for a new version: {edited}");
    assert!(edited.contains("but its version does not"), "{edited}");
}

#[test]
fn data_stays_for_a_suspended_release_with_another_target_namespace() {
    let rest = config_map("default", "db", 1);
    let far = |objects: &str, more| release("far", "far", objects, more);
    let Some(fleet) = Fleet::or_skip(&[("db/all.yaml", &(rest.clone() + &data()))]) else { return };
    fleet.hub.apply(kustomization("db", "shop", "db", ""));
    fleet.install("far", &far("", ""));
    let cluster = fleet.host.cluster(0);
    cluster.shows("get pvc", "data");
    let before = cluster.get(UID);

    fleet.hub.apply(far(&data(), "suspend: true"));
    fleet.repository.commit(&[("db/all.yaml", rest)]);
    fleet.shows_left_data();
    assert_eq!(cluster.get(UID), before);
}

#[test]
fn data_stays_for_a_release_that_has_yet_to_read_its_changed_values() {
    let rest = config_map("default", "db", 1);
    let values = |objects: &str| {
        let metadata = json!({"name": "values", "namespace": "kogge-system"});
        let data = json!({"values.yaml": json!({"objects": objects}).to_string()});
        json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": data})
            .to_string()
    };
    let files = [("db/all.yaml", &*(rest.clone() + &data())), ("values/all.yaml", &*values(""))];
    let Some(fleet) = Fleet::or_skip(&files) else { return };
    fleet.hub.apply(
        kustomization("db", "shop", "db", "") + &kustomization("values", "shop", "values", ""),
    );
    let reader = release("next", "default", "", "valuesFrom: [{kind: ConfigMap, name: values}]");
    fleet.hub.shows("get configmaps -n kogge-system", "values");
    fleet.install("next", &reader.replace(r#"values: {"objects":""},"#, ""));
    let cluster = fleet.host.cluster(0);
    cluster.shows("get pvc", "data");
    let before = cluster.get(UID);

    // The time of a write has whole seconds.
    fleet.host.pass(3);
    fleet.repository.commit(&[("db/all.yaml", rest), ("values/all.yaml", values(&data()))]);
    // The PVC is left, or passes on if the commit happens to start the release.
    let inventory =
        "get kustomization db -n kogge-system -o jsonpath=<{.status.inventory.entries[*].id}>";
    fleet.hub.shows(inventory, "<default_db__ConfigMap>");
    fleet.hub.annotate("helmrelease next -n kogge-system", "reconcile.fluxcd.io/requestedAt=now");
    cluster.shows("get pvc data -o yaml", "meta.helm.sh/release-name");
    assert_eq!(cluster.get(UID), before);
}

#[test]
fn rollback_leaves_data_that_the_failed_upgrade_may_have_taken_over() {
    let Some(fleet) = Fleet::or_skip(&[]) else { return };
    let cluster = fleet.host.cluster(0);
    cluster.apply(data());
    let before = cluster.get(UID);
    fleet.hub.apply(
        "{apiVersion: policy.karmada.io/v1alpha1, kind: ClusterPropagationPolicy, metadata: {name: claims},
        spec: {priority: 5, conflictResolution: Overwrite, placement: {clusterAffinity: {}},
          resourceSelectors: [{apiVersion: v1, kind: PersistentVolumeClaim}]}}",
    );
    let rolls_back = "upgrade: {remediation: {remediateLastFailure: true}}";
    let rest = config_map("default", "db", 1);
    fleet.install("db", &release("db", "default", &rest, rolls_back));

    let invalid = "---\n{apiVersion: v1, kind: Service, metadata: {name: db}, spec: {ports: [{port: 99999}]}}";
    fleet.hub.apply(release("db", "default", &(rest + &data() + invalid), rolls_back));
    fleet.shows_left_data();
    assert_eq!(cluster.get(UID), before);
}
