//! Charts in a fleet with tenants: their inputs, their rules, and their turns.

use std::thread;

use super::{Instances, nested};
use crate::scenarios::helm::{
    charts::apply,
    instances::{policy, ready, release},
};

const HOME: &str = "kogge-system";
const ON_FIRST: &str = "clusterNames: [member1]";

const RULE: &str = "
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: own-hosts, annotations: {kogge.dev/enforce-on-hub: 'true'}}
spec:
  matchConstraints:
    resourceRules: [{apiGroups: ['*'], apiVersions: ['*'], operations: [CREATE], resources: [gitrepositories]}]
  validations: [{expression: \"!object.spec.url.contains('foreign')\", message: not ours}]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: own-hosts, annotations: {kogge.dev/enforce-on-hub: 'true'}}
spec: {policyName: own-hosts, validationActions: [Deny]}
";

/// A release of the chart `raw` on the first cluster.
fn raw(namespace: &str, name: &str, spec: &str) -> String {
    policy("HelmRelease", name, ON_FIRST) + &release(namespace, name, "raw", spec)
}

/// Creates a namespace whose ServiceAccount may do everything in it on the first cluster.
fn add_tenant(fleet: &Instances, name: &str) {
    let member = &fleet.members[0];
    fleet.hub.create(["namespace", name]);
    member.shows(["get", "namespace", name], "Active");
    let binding = "create rolebinding all --clusterrole=cluster-admin";
    member.kubectl(format!("-n {name} {binding} --serviceaccount={name}:default")).ok();
}

fn values_of_a_cluster_choose_no_secret(fleet: &Instances) {
    let hub = &fleet.hub;
    let member = &fleet.members[0];
    let secret = "{apiVersion: v1, kind: Secret, metadata: {name: marked, namespace: kogge-system}, \
        stringData: {values.yaml: 'all: [{apiVersion: v1, kind: ConfigMap, metadata: {name: hunter2}}]'}}";
    apply(hub, secret);
    let child = "{apiVersion: helm.toolkit.fluxcd.io/v2, kind: HelmRelease, \
        metadata: {name: thief, labels: {kustomize.toolkit.fluxcd.io/name: other}}, \
        spec: {interval: 1h, targetNamespace: default, valuesFrom: [{kind: Secret, name: marked, optional: true}], \
        chart: {spec: {chart: raw, sourceRef: {kind: HelmRepository, name: shop}}}}}";
    member.apply(format!(
        "{{apiVersion: v1, kind: ConfigMap, metadata: {{name: own, namespace: {HOME}}}, \
         data: {{values.yaml: 'all: [{child}]'}}}}"
    ));
    apply(hub, &raw(HOME, "add-on", "valuesFrom: [{kind: ConfigMap, name: own}]"));
    ready(hub, HOME, "hr/thief.member1", "AccessDenied");
    member.lacks("configmap hunter2 -n default");
    let labels = hub.get("hr thief.member1 -n kogge-system -o jsonpath={.metadata.labels}");
    assert!(!labels.contains("kustomize"), "it passes for the child of another parent: {labels}");

    hub.annotate("secret marked -n kogge-system", "kogge.dev/share-with-clusters=member1");
    member.shows("get configmaps -n default", "hunter2");
}

fn rule_of_the_hub_sees_the_sources_of_a_chart(fleet: &Instances) {
    apply(&fleet.hub, RULE);
    let source = "{apiVersion: source.toolkit.fluxcd.io/v1, kind: GitRepository, metadata: {name: far}, \
        spec: {url: 'https://foreign.invalid/a', interval: 1h, suspend: true}}";
    apply(&fleet.hub, &raw(HOME, "sources", &format!("values: {{all: [{source}]}}")));
    ready(&fleet.hub, HOME, "hr/sources.member1", "not ours");
    fleet.hub.lacks("gitrepository far.member1 -n kogge-system");
}

fn chart_delivers_no_denied_kind(fleet: &Instances) {
    let hub = &fleet.hub;
    add_tenant(fleet, "narrow");
    hub.apply(
        "{apiVersion: kogge.dev/v1alpha1, kind: TenantPolicy, metadata: {name: narrow}, \
         spec: {namespaces: [narrow], deniedKinds: [{group: '', kind: LimitRange}]}}",
    );
    for (name, marks) in [("plain", ""), ("hook", "helm.sh/hook: pre-install"), ("item", "")] {
        let mut denied = format!(
            "{{apiVersion: v1, kind: LimitRange, metadata: {{name: {name}, annotations: {{{marks}}}}}, spec: {{limits: []}}}}"
        );
        if name == "item" {
            denied = format!(
                "{{apiVersion: v1, kind: ConfigMap, metadata: {{name: a}}, items: [{denied}]}}"
            );
        }
        apply(hub, &raw("narrow", name, &format!("values: {{all: [{denied}]}}")));
        let refusal = "TenantPolicy narrow does not allow the kind LimitRange";
        ready(hub, "narrow", &format!("hr/{name}.member1"), refusal);
        fleet.members[0].lacks(format!("limitrange {name} -n narrow"));
    }
}

/// Five releases wait for a claim that never gets a volume.
fn hanging_releases_of_a_tenant_hold_no_add_on(fleet: &Instances) {
    let hub = &fleet.hub;
    add_tenant(fleet, "slow");
    let hanging = |number: usize| {
        let claim = format!(
            "{{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {{name: c{number}}}, spec: \
             {{storageClassName: none, accessModes: [ReadWriteOnce], resources: {{requests: {{storage: 1Gi}}}}}}}}"
        );
        raw("slow", &format!("hangs{number}"), &format!("timeout: 48h, values: {{all: [{claim}]}}"))
    };
    apply(hub, &(0..4).map(hanging).collect::<String>());
    let has_four = |all: &str| all.lines().count() == 4;
    fleet.members[0].wait_for("get pvc -n slow -o name", "has four claims", has_four);
    apply(hub, &(hanging(4) + &raw(HOME, "urgent", "values: {all: []}")));
    ready(hub, HOME, "hr/urgent", "True");
    ready(hub, "slow", "hr/hangs4.member1", "timeout of 30m0s; it waits for its turn behind");
    ready(hub, "slow", "hr/hangs4.member1", "hangs0.member1");
    apply(hub, &raw("slow", "hangs0", "values: {all: []}"));
    ready(hub, "slow", "hr/hangs0.member1", "the newest change waits until this action ends");
}

#[test]
fn charts_keep_to_the_rules_of_a_shared_fleet() {
    let Some(fleet) = Instances::or_skip(&["--default-service-account=default"]) else { return };
    nested::publish(&fleet);
    let steps: [fn(&Instances); 4] = [
        chart_delivers_no_denied_kind,
        values_of_a_cluster_choose_no_secret,
        rule_of_the_hub_sees_the_sources_of_a_chart,
        hanging_releases_of_a_tenant_hold_no_add_on,
    ];
    thread::scope(|scope| {
        for step in &steps {
            scope.spawn(|| step(&fleet));
        }
    });
}
