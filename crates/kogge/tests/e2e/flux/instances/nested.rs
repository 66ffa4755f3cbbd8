//! A chart with Flux's kinds, and the data of the instances that it writes.

use std::fs;

use super::{Instances, kustomization};
use crate::scenarios::helm::{
    charts::{apply, watch},
    instances::{policy, ready, release, value_override},
};

const HOME: &str = "kogge-system";
/// The chart `raw` has the objects of its value `all`, and a claim unless `disk` is `none`.
const TEMPLATE: &str = "{{ range .Values.all }}\n---\n{{ toYaml . }}\n{{ end }}\n\
    {{ if ne (.Values.disk | default \"none\") \"none\" }}\n---\n\
    {apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: ledger}, \
    spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}\n{{ end }}\n";

pub(super) fn publish(fleet: &Instances) {
    let chart = fleet.running.dir().join("raw");
    fs::create_dir_all(chart.join("templates")).unwrap();
    fs::write(chart.join("Chart.yaml"), "apiVersion: v2\nname: raw\nversion: 1.0.0\n").unwrap();
    fs::write(chart.join("templates/all.yaml"), TEMPLATE).unwrap();
    fleet.charts.add(&fleet.hub, chart.to_str().unwrap(), "1.0.0");
    let request = "annotate helmrepository shop reconcile.fluxcd.io/requestedAt=raw";
    fleet.hub.kubectl(format!("-n {HOME} {request}")).ok();
    watch(&fleet.hub, HOME, "helmrepository/shop", "{.status.lastHandledReconcileAt}", |it| {
        it == "raw"
    });
}

fn umbrella(children: &[&str]) -> String {
    let child = |name: &&str| {
        format!(
            "{{apiVersion: helm.toolkit.fluxcd.io/v2, kind: HelmRelease, metadata: {{name: {name}}}, \
             spec: {{interval: 1h, targetNamespace: default, install: {{disableWait: true}}, \
             upgrade: {{disableWait: true}}, values: {{all: [{{apiVersion: v1, kind: ConfigMap, \
             metadata: {{name: {name}}}}}]}}, \
             chart: {{spec: {{chart: raw, sourceRef: {{kind: HelmRepository, name: shop}}}}}}}}}}"
        )
    };
    let all = children.iter().map(child).collect::<Vec<_>>().join(", ");
    release(HOME, "umbrella", "raw", &format!("values: {{all: [{all}]}}"))
}

pub(super) fn chart_writes_instances_and_labels_delete_no_data(fleet: &Instances) {
    let hub = &fleet.hub;
    let member = &fleet.members[0];
    hub.label("cluster member1", "disk=large");
    let disk = value_override("ledger", "disk", "${MEMBER-CLUSTER-LABEL-KEY-disk}", "");
    let placed = policy("HelmRelease", "umbrella", "clusterNames: [member1]");
    apply(hub, &(disk + &placed + &umbrella(&["ledger", "extra"])));
    ready(hub, HOME, "hr/umbrella", "True");
    for child in ["hr/ledger.member1", "hr/extra.member1"] {
        ready(hub, HOME, child, "True InstallSucceeded");
    }
    let claim = "-n default pvc/ledger";
    let has_claim = ["PersistentVolumeClaim", ""];
    assert_eq!(fleet.on_members(claim, ".kind"), has_claim);

    apply(hub, &umbrella(&["ledger"]));
    member.wait_gone(["-n", "default", "get", "configmap", "extra"]);

    hub.label("cluster member1", "disk=none");
    let is_left_by = |owner: &str| {
        let want =
            format!("{HOME}/{owner}.member1 no longer has it, and has left it because the labels");
        watch(hub, HOME, "cluster/member1", "{.status.notices[*].message}", |it| {
            it.contains(&want)
        });
    };
    is_left_by("ledger");
    ready(hub, HOME, "hr/ledger.member1", "True UpgradeSucceeded");
    assert_eq!(fleet.on_members(claim, ".kind"), has_claim);

    // The label arrives long after its change, as it does by a ConfigMap that another instance writes.
    let values = |disk: &str| {
        format!(
            "---\napiVersion: v1\nkind: ConfigMap\nmetadata: {{name: late, namespace: {HOME}}}\ndata: {{values.yaml: 'disk: {disk}'}}\n"
        )
    };
    let spec = "targetNamespace: default, install: {disableWait: true}, valuesFrom: [{kind: ConfigMap, name: late}]";
    let placed = policy("HelmRelease", "late", "clusterNames: [member1]");
    apply(hub, &(values("large") + &placed + &release(HOME, "late", "raw", spec)));
    ready(hub, HOME, "hr/late", "True");
    hub.label("cluster member1", "late=true");
    watch(hub, HOME, "hr/late.member1", "{.status.clusterLabels}", |it| it.contains("changedAt"));
    apply(hub, &values("none"));
    hub.annotate(format!("-n {HOME} hr late"), "reconcile.fluxcd.io/requestedAt=now");
    is_left_by("late");
    assert_eq!(fleet.on_members(claim, ".kind"), has_claim);

    hub.delete(format!("-n {HOME} hr umbrella"));
    member.wait_gone(["-n", "default", "get", "configmap", "ledger"]);
}

pub(super) fn release_of_flux_is_held_and_holds_nothing_else(fleet: &Instances) {
    let controller = "{apiVersion: apps/v1, kind: Deployment, metadata: {name: applier}, spec: \
        {template: {spec: {containers: [{name: a, image: fluxcd/kustomize-controller}]}}}}";
    let releases = release(HOME, "flux", "raw", &format!("values: {{all: [{controller}]}}"))
        + &release(HOME, "after-flux", "raw", "dependsOn: [{name: flux}]");
    fleet.repository(HOME, "installer", &[("all.yaml".to_owned(), releases)]);
    let root = kustomization(HOME, "installer", "installer", "wait: true");
    apply(&fleet.hub, &(root + &policy("Kustomization", "installer", "clusterNames: [member1]")));
    ready(&fleet.hub, HOME, "hr/flux.member1", "False SecondFlux: deployment.apps/applier");
    ready(&fleet.hub, HOME, "hr/after-flux.member1", "True");
    ready(&fleet.hub, HOME, "ks/installer", "True");
    assert_eq!(fleet.on_members("-n kogge-system deploy/applier", ".kind"), [""; 2]);

    let file = tempfile::NamedTempFile::new().unwrap();
    let another = release(HOME, "another", "raw", &format!("values: {{all: [{controller}]}}"));
    fs::write(&file, another).unwrap();
    let plan = fleet.hub.kogge(format!("plan -o json -f {}", file.path().display())).out;
    assert!(plan.contains("would install a second Flux"), "{plan}");
}
