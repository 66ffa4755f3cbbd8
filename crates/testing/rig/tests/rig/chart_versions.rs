//! The version of a chart from Git.

use kogge_rig::{Repository, Rig};

const CHART: &str = "---
apiVersion: source.toolkit.fluxcd.io/v1
kind: HelmChart
metadata: {name: shop, namespace: kogge-system, annotations: {kogge.dev/version-from: files}}
spec:
  interval: 1h
  chart: ./shop
  reconcileStrategy: Revision
  valuesFiles: [shop/values.yaml, production.yaml]
  sourceRef: {kind: GitRepository, name: apps}";

#[test]
fn version_from_files_changes_only_with_the_chart_and_its_values() {
    let rig = Rig::up(0);
    let repository = Repository::with(&[
        ("shop/Chart.yaml", "{apiVersion: v2, name: shop, version: 1.0.0}"),
        ("shop/values.yaml", "a: 1"),
        ("production.yaml", "b: 1"),
    ]);
    let hub = rig.hub();
    hub.apply(repository.source("kogge-system", "apps", "5s") + CHART);
    let version_after = |path: &str, text: &str| {
        let commit = repository.commit(&[(path, text)]);
        let chart = "helmchart shop -n kogge-system -o jsonpath=";
        hub.shows(format!("get {chart}{{.status.observedSourceArtifactRevision}}"), &commit);
        hub.get(format!("{chart}{{.status.artifact.revision}}"))
    };
    let first = version_after("README", "one");
    assert!(first.starts_with("1.0.0+"), "{first}");
    assert_eq!(version_after("README", "two"), first);
    let second = version_after("production.yaml", "b: 2");
    assert_ne!(second, first);
    assert_ne!(version_after("shop/templates/new.yaml", "# none"), second);
}
