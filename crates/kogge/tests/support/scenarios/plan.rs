//! Plans a change, makes it, and compares the clusters with the plan.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
};

use kogge_model::ObjectKey;
use kogge_plan::{Action, Change, Field, Plan, compare};
use kogge_testkit::{Api, Deadline, SOON, manifests, wait_until};
use serde_json::{Value, json};

type Objects = BTreeMap<ObjectKey, Value>;

/// A namespace of a fleet with the clusters `member1` and `member2`.
pub struct Planned<'a> {
    pub hub: &'a Api,
    pub members: &'a [Api; 2],
    pub namespace: &'a str,
}

impl Planned<'_> {
    /// Writes `plan.yaml`, with this namespace in place of `shop`.
    pub fn write(&self, manifests: &str) {
        let file = self.hub.kubeconfig.with_file_name("plan.yaml");
        fs::write(file, manifests.replace("shop", self.namespace)).expect("written");
    }

    #[track_caller]
    pub fn check_apply(&self, manifests: &str) -> String {
        self.write(manifests);
        self.check("-f plan.yaml", || drop(self.hub.kogge("apply -f plan.yaml").ok()))
    }

    /// Waits until `change` has had exactly the planned effect. Returns the text of the plan.
    #[track_caller]
    pub fn check(&self, args: &str, change: impl FnOnce()) -> String {
        let before = self.members.each_ref().map(|it| self.objects(it));
        // The second plan would be empty if the first one had changed the hub.
        let text = self.hub.kogge(format!("plan {args}")).ok();
        let json = self.hub.kogge(format!("plan {args} -o json")).ok();
        let plan: Plan = serde_json::from_str(&json).expect("a plan");
        assert!(plan.has_changes(), "{text}");
        change();
        for (at, before) in before.iter().enumerate() {
            let name = format!("member{}", at + 1);
            let own = plan.clusters.iter().filter(|it| it.names.contains(&name));
            let mut planned: Vec<_> = own.flat_map(|it| it.changes.clone()).collect();
            planned.retain(|it| !it.suspended && it.object.namespace == self.namespace);
            let deadline = Deadline::after(SOON / 2);
            wait_until(SOON, "the cluster follows the plan", || {
                let actual = changes(before, &self.objects(&self.members[at]));
                assert!(!deadline.is_over(), "{name} has {actual:?}, but the plan was\n{text}");
                (actual == planned).then_some(())
            });
        }
        text
    }

    fn objects(&self, cluster: &Api) -> Objects {
        let line = format!("get deploy,svc,cm,secret -o json -n {}", self.namespace);
        let list: Value = serde_json::from_str(&cluster.kubectl(&line).ok()).expect("a list");
        let content = |it: &Value| json!({"spec": it["spec"], "data": it["data"]});
        let all = list["items"].as_array().into_iter().flatten();
        all.map(|it| (ObjectKey::of(it), content(it)))
            .filter(|it| it.0.name != "kube-root-ca.crt")
            .collect()
    }
}

fn changes(before: &Objects, after: &Objects) -> Vec<Change> {
    let change = |key: &ObjectKey| {
        let (action, whole, mut fields) = match (before.get(key), after.get(key)) {
            (old, new) if old == new => return None,
            (None, new) => (Action::Create, new, Vec::new()),
            (old, None) => (Action::Delete, old, Vec::new()),
            (Some(old), Some(new)) => (Action::Change, None, compare(old, new)),
        };
        fields.iter_mut().filter(|_| key.kind == "Secret").for_each(Field::hide);
        let replicas = whole.and_then(|it| it["spec"]["replicas"].as_u64());
        Some(Change { replicas, fields, ..Change::new(action, key.clone()) })
    };
    let keys: BTreeSet<_> = before.keys().chain(after.keys()).collect();
    keys.into_iter().filter_map(change).collect()
}

#[track_caller]
pub fn assert_has(text: &str, part: &str) {
    assert!(text.contains(part), "{part:?} is missing in:\n{text}");
}

pub const MIRROR: &str = "---
apiVersion: policy.karmada.io/v1alpha1
kind: OverridePolicy
metadata: {name: mirror, namespace: shop}
spec:
  resourceSelectors: [{apiVersion: apps/v1, kind: Deployment}]
  targetCluster: {labelSelector: {matchLabels: {shop: edge}}}
  overriders: {imageOverrider: [{component: Registry, operator: replace, value: mirror.test}]}
";

/// A namespace with a Deployment and its Secret.
pub fn app(tag: &str, password: &str) -> String {
    let container = format!("'nginx:{tag}', envFrom: [{{secretRef: {{name: login}}}}]");
    format!(
        "{}{}---\n{{apiVersion: v1, kind: Secret, metadata: {{name: login, namespace: shop}}, \
         stringData: {{password: {password}}}}}\n",
        manifests::deployment("web", 4).replace("'nginx:1.29'", &container),
        manifests::NAMESPACE
    )
}

/// Divides the replicas equally. `more` is a line of the spec.
pub fn policy(clusters: &[&str], more: &str) -> String {
    let policy = manifests::policy("web").on(clusters).divided().to_string();
    let policy = policy.replace("Divided", "Divided, replicaDivisionPreference: Weighted");
    format!("{policy}  propagateDeps: true\n  {more}\n")
}

pub fn run(hub: &Api, members: &[Api; 2]) {
    let fleet = Planned { hub, members, namespace: "planned" };
    let both = ["member1", "member2"];
    let text = fleet.check_apply(&(app("1", "hunter1") + &policy(&both, "") + MIRROR));
    assert_has(&text, "member1, member2\n  + create namespace/planned\n");
    assert_has(&hub.kogge("plan -f plan.yaml --exit-code").ok(), "No changes.");

    let label = "{apiVersion: cluster.karmada.io/v1alpha1, kind: Cluster, \
                 metadata: {name: member2, labels: {shop: edge}}}";
    assert_has(&fleet.check_apply(label), r#"image: "nginx:1" -> "mirror.test/nginx:1""#);
    assert_has(&fleet.check_apply(&app("2", "hunter2")), "data.password: changed (hidden");

    fleet.check_apply(&policy(
        &both,
        "suspension: {dispatchingOnClusters: {clusterNames: [member2]}}",
    ));
    assert_has(&fleet.check_apply(&app("3", "hunter2")), "1 to change, 1 suspended");
    assert_has(&fleet.check_apply(&policy(&both, "")), r#"-> "mirror.test/nginx:3""#);

    assert_has(&fleet.check_apply(&policy(&["gone"], "")), "stays on member1");
    assert_has(&fleet.check_apply(&policy(&["member1"], "")), "from member2 (-2) to member1 (+2)");
    hub.delete("namespace planned --wait=false");
}
