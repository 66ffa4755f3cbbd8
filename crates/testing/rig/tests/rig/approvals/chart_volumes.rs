//! The finished hooks of a chart do not keep its deleted PVC. These tests run the binary and Helm.

use serde_json::json;

use super::charts::{Fleet, RELEASE};
use crate::going_back::Way;

const OBJECTS: &str = r#"{{- if not .Values.stateless }}
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
{{- end }}
---
apiVersion: v1
kind: Pod
metadata: {name: seed, labels: {hook: pod}, annotations: {helm.sh/hook: post-install, kogge.dev/sim-duration: 1s}}
spec:
  restartPolicy: Never
  containers: [{name: job, image: job}]
  volumes: [{name: it, persistentVolumeClaim: {claimName: data}}]
{{- range list "data" "other" }}
---
apiVersion: batch/v1
kind: Job
metadata: {name: {{ . }}, annotations: {helm.sh/hook: post-install}}
spec:
  template:
    metadata: {labels: {hook: {{ . }}}, annotations: {kogge.dev/sim-duration: 1s}}
    spec:
      restartPolicy: Never
      containers: [{name: job, image: job}]
      volumes: [{name: it, {{ if eq . "data" }}persistentVolumeClaim: {claimName: data}{{ else }}emptyDir: {}{{ end }} }]
{{- end }}
"#;

fn volume_ends(way: Way, remove: impl Fn(&Fleet)) {
    let Some(fleet) = Fleet::with_or_skip(way, "install: {disableWait: true},", OBJECTS) else {
        return;
    };
    let hooks = || fleet.on_clusters("pods -l hook -o jsonpath={.items[*].metadata.labels.hook}");
    assert_eq!(hooks(), ["data other pod", "data other pod"]);
    remove(&fleet);
    for at in [0, 1] {
        fleet.host.cluster(at).wait_gone("get pvc data");
    }
    assert_eq!(hooks(), ["other", "other"]);
    assert_eq!(fleet.jobs(), ["data other", "data other"]);
}

fn uninstall(fleet: &Fleet) {
    fleet.hub.delete(format!("{RELEASE} --wait=false"));
}

#[test]
fn volume_of_a_removed_instance_ends() {
    volume_ends(Way::Instances, uninstall);
}

#[test]
fn volume_of_a_removed_release_for_the_fleet_ends() {
    volume_ends(Way::Templates, uninstall);
}

#[test]
fn volume_that_leaves_the_chart_ends() {
    volume_ends(Way::Instances, |fleet| fleet.set(&json!({"stateless": true})));
}
