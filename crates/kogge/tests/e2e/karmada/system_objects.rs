//! Templates in `kube-*`, APIServices and roles named `system:*`, and policies of an earlier release.

use kogge_rig::Rig;
use kogge_testkit::{Api, Fleet};

use crate::scenarios::helm::{charts::apply, instances};

const RBAC: &str = "rbac.authorization.k8s.io/v1";

const OBJECTS: &str = "
apiVersion: v1
kind: Namespace
metadata: {name: kube-extra}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: extra, namespace: kube-extra}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: coredns, namespace: kube-system}
data: {owner: hub}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: addon, namespace: kube-system}
spec:
  selector: {matchLabels: {app: addon}}
  template:
    metadata: {labels: {app: addon}}
    spec:
      containers: [{name: a, image: a}]
      volumes: [{name: a, secret: {secretName: kogge-event-archive, optional: true}}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: 'system:addon'}
---
apiVersion: apiregistration.k8s.io/v1
kind: APIService
metadata: {name: v1beta1.metrics.k8s.io}
spec:
  group: metrics.k8s.io
  version: v1beta1
  service: {name: addon, namespace: kube-system}
  groupPriorityMinimum: 100
  versionPriority: 100
";

const PLACED: [&str; 4] = [
    "-n kube-system deployment/addon",
    "-n kube-extra configmap/extra",
    "clusterrole/system:addon",
    "apiservice/v1beta1.metrics.k8s.io",
];

/// A policy for the objects, and for all roles and bindings named `system:*` that the hub has.
fn policy(hub: &Api) -> String {
    let mut selectors = vec![
        "apiVersion: apps/v1, kind: Deployment, namespace: kube-system".to_owned(),
        "apiVersion: v1, kind: ConfigMap, namespace: kube-system".to_owned(),
        "apiVersion: v1, kind: ConfigMap, namespace: kube-extra".to_owned(),
        "apiVersion: v1, kind: Secret, namespace: kube-system".to_owned(),
        "apiVersion: v1, kind: Namespace, name: kube-system".to_owned(),
        "apiVersion: apiregistration.k8s.io/v1, kind: APIService, name: v1beta1.metrics.k8s.io"
            .to_owned(),
    ];
    for kind in ["ClusterRole", "ClusterRoleBinding"] {
        let names = hub.get(format!("{kind} -o jsonpath={{.items[*].metadata.name}}"));
        let names = names.split(' ').filter(|it| it.starts_with("system:"));
        selectors.extend(names.map(|it| format!("apiVersion: {RBAC}, kind: {kind}, name: '{it}'")));
    }
    format!(
        "apiVersion: policy.karmada.io/v1alpha1\nkind: ClusterPropagationPolicy\n\
         metadata: {{name: system}}\n\
         spec: {{propagateDeps: true, placement: {{}}, resourceSelectors: [{{{}}}]}}",
        selectors.join("}, {")
    )
}

/// Waits until the hub has placed a new ConfigMap, and returns the templates of all other bindings.
fn bound(hub: &Api, marker: &str) -> Vec<String> {
    hub.create(format!("configmap marker-{marker}"));
    hub.member("member1").shows("get configmaps", &format!("marker-{marker}"));
    let all = "get resourcebindings,clusterresourcebindings -A";
    let names = hub.kubectl(format!("{all} -o jsonpath={{.items[*].spec.resource.name}}")).ok();
    let is_system = |it: &&str| {
        let parts = ["addon", "coredns", "extra", "kogge-", "kube-", "metrics", "system:"];
        parts.iter().any(|part| it.contains(part))
    };
    let mut names: Vec<String> = names.split(' ').filter(is_system).map(str::to_owned).collect();
    names.sort();
    names
}

#[test]
fn only_a_policy_that_names_system_objects_places_them() {
    // Only the binary writes all of the hub's own objects.
    let Some(fleet) = Fleet::or_skip(&["--members=1"]) else { return };
    let hub = fleet.hub.clone();
    let member = hub.member("member1");
    member.kubectl("-n kube-system create configmap coredns --from-literal=owner=cluster").ok();
    hub.shows("-n kube-system get secrets", "kogge-event-archive");
    let namespace = || member.get("namespace kube-system -o yaml");
    let discovery = || hub.kubectl("api-resources -o name").ok();
    let before = (namespace(), discovery());
    apply(&hub, OBJECTS);
    assert_eq!(bound(&hub, "a"), [""; 0], "the policy for * selects none of them");

    apply(&hub, &policy(&hub));
    for object in PLACED {
        member.shows(format!("get {object} -o jsonpath={{.kind}}:found"), ":found");
    }
    hub.shows("-n kube-system get resourcebinding coredns-configmap -o yaml", "exists already");
    let want = ["addon", "coredns", "extra", "system:addon", "v1beta1.metrics.k8s.io"];
    assert_eq!(bound(&hub, "b"), want);
    member.kubectl("-n kube-system get secret kogge-event-archive").fails("NotFound");
    assert_eq!((namespace(), discovery()), before);
    hub.kubectl("get --raw /apis/metrics.k8s.io/v1beta1").ok();

    hub.delete("-n kube-system configmap coredns");
    for object in PLACED {
        hub.delete(object);
        member.wait_gone(format!("get {object}").split(' ').collect::<Vec<_>>());
    }
    let owner = "-n kube-system get configmap coredns -o jsonpath={.data.owner}";
    assert_eq!(member.kubectl(owner).ok(), "cluster");
    assert_eq!(namespace(), before.0);
}

const FLUX: &str = "
apiVersion: v1
kind: Namespace
metadata: {name: kogge-system}
---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata: {name: spoke, namespace: kogge-system}
spec:
  interval: 1h
  prune: true
  sourceRef: {kind: GitRepository, name: none}
  kubeConfig: {secretRef: {name: none}}
";

#[test]
fn policies_of_an_earlier_release_wait_for_a_confirmation() {
    let Some(mut rig) = Rig::up_or_skip(1) else { return };
    let hub = rig.hub();
    let policies = policy(&hub) + "\n" + &instances::policy("Kustomization", "later", "");
    apply(&hub, &format!("{FLUX}---\n{policies}"));
    let marks = "kogge.dev/instances-recorded- kogge.dev/system-objects-recorded-";
    hub.kubectl(format!("annotate namespace kube-system {marks}")).ok();
    rig.restart();
    apply(&hub, OBJECTS);
    let for_fleet = FLUX.split("  kubeConfig").next().expect("a first part");
    apply(&hub, &for_fleet.replace("name: spoke", "name: later"));
    hub.shows("-n kogge-system get ks later", "GitRepository kogge-system/none");
    assert_eq!(bound(&hub, "a"), [""; 0]);
    hub.kubectl("-n kogge-system get ks later.member1").fails("NotFound");
    hub.shows("-n kogge-system get ks spoke -o yaml", "release that ignored spec.kubeConfig");
    hub.annotate("clusterpropagationpolicy system", "kogge.dev/system-objects-");
    hub.annotate("clusterpropagationpolicy later", "kogge.dev/instances-");
    hub.member("member1").shows("-n kube-system get deployments", "addon");
    hub.shows("-n kogge-system get ks", "later.member1");
    rig.restart();
    let policies = hub.get("clusterpropagationpolicy system later -o yaml");
    assert!(!policies.contains(r#": "false""#), "a restart asks for no confirmation: {policies}");
}
