//! `kubectl rollout` and `kubectl run` on the fleet.

use kogge_testkit::{
    Api, Fleet,
    kubectl::{self, Version},
};

const IMAGE: &str = "-o jsonpath={.spec.template.spec.containers[0].image}";

fn workload(kind: &str, version: u32) -> String {
    format!(
        "apiVersion: apps/v1
kind: {kind}
metadata: {{name: web, annotations: {{kubernetes.io/change-cause: v{version}}}}}
spec:
  revisionHistoryLimit: 2
  selector: {{matchLabels: {{app: {kind}}}}}
  template:
    metadata: {{labels: {{app: {kind}}}}}
    spec: {{containers: [{{name: web, image: 'web:{version}'}}]}}
"
    )
}

fn check_undo(hub: &Api, kind: &str) {
    let member = hub.member("member1");
    let history = format!("rollout history {kind}/web");
    let image = format!("get {kind}/web {IMAGE}");
    let applied = r#"{.spec}{.metadata.managedFields[?(@.manager=="kogge")].fieldsV1}"#;
    let content = format!("get {kind}/web --show-managed-fields -o jsonpath={applied}");
    let mut contents = Vec::new();
    for version in 1..=4 {
        hub.kubectl_with("apply", workload(kind, version)).ok();
        hub.shows(&history, &format!("{version} v{version}"));
        member.shows(&image, &format!("web:{version}"));
        contents.push(member.kubectl(&content).ok());
    }
    hub.shows(&history, "CHANGE-CAUSE 2 v2 3 v3 4 v4");
    hub.shows(format!("{history} --revision=2"), "Image: web:2");
    hub.kubectl(format!("rollout undo {kind}/web --to-revision=1")).fails("revision 1");
    hub.kubectl(format!("rollout undo {kind}/web")).ok();
    hub.shows(&history, "CHANGE-CAUSE 2 v2 4 v4 5 v3");
    hub.kubectl(format!("rollout undo {kind}/web --to-revision=2")).ok();
    hub.shows(&history, "CHANGE-CAUSE 4 v4 5 v3 6 v2");
    hub.kubectl(format!("rollout status {kind}/web --timeout=60s")).ok();
    assert_eq!(member.kubectl(&content).ok(), contents[1]);
}

fn check_pause(hub: &Api) {
    hub.kubectl("rollout pause deploy/web").ok();
    hub.kubectl("set image deploy/web web=web:7").ok();
    hub.kubectl("set image deploy/web web=web:8").ok();
    hub.kubectl("rollout resume deploy/web").ok();
    hub.kubectl("annotate deploy/web kubernetes.io/change-cause=v8").ok();
    hub.shows("rollout history deploy/web", "CHANGE-CAUSE 5 v3 6 v2 7 v8");
    hub.kubectl("rollout status deploy/web --revision=7 --timeout=60s").ok();
    hub.shows("get rs -l !kogge.dev/cluster -o jsonpath=[{.items[*].spec.replicas}]", "[0 0 0]");
}

#[test]
fn undo_restores_the_content_that_clusters_had() {
    let fleet = Fleet::start(&["--members=1"]);
    for version in Version::ALL {
        let Some(binary) = kubectl::or_skip(version) else { return };
        let hub = fleet.hub.with_kubectl(&binary);
        for kind in ["Deployment", "StatefulSet", "DaemonSet"] {
            check_undo(&hub, kind);
        }
        check_pause(&hub);
        let bindings = hub.get("resourcebindings -o name");
        assert!(!bindings.contains("replicaset") && !bindings.contains("revision"), "{bindings}");
        hub.kubectl("delete deploy/web sts/web ds/web").ok();
        hub.shows("get rs,controllerrevisions -l !kogge.dev/cluster -o yaml", "items: []");
    }
}

fn check_pods_for_one_cluster(hub: &Api) {
    hub.kubectl("run a --image=a -l kogge.dev/cluster=member1").fails("labels[kogge.dev/cluster]");
    let node = hub.get("nodes -l kogge.dev/cluster -o jsonpath={.items[0].metadata.name}");
    hub.kubectl(format!("debug node/{node} --image=a")).fails("--context CLUSTER debug");
    hub.kubectl("debug tool --copy-to=copy --image=a").fails("--context CLUSTER debug");
    hub.kubectl("run input --image=a -i --attach=false --restart=Never").warns("keep waiting");
    let member = hub.member("member1");
    member.shows("get pod input", "Running");
    member.kubectl("attach -i input").ok();
    member.shows("get pod input", "Completed");
    hub.kubectl("--context member1 run once --image=a -i --rm --restart=Never -- sh").ok();
}

#[test]
fn pod_runs_where_a_policy_places_it() {
    let Some(fleet) = Fleet::or_skip(&["--members", "2"]) else { return };
    let hub = &fleet.hub;
    let created = hub.kubectl("run tool --image=tool:1");
    assert_eq!((created.is_success, created.err.as_str()), (true, ""));
    hub.kubectl("wait --for=condition=Ready pod/tool --timeout=60s").ok();
    hub.shows("get pod tool", "1/1 Running");
    hub.member("member2").shows("get pod tool", "1/1 Running");
    hub.kogge("why pod/tool.member2").fails("is an object of cluster member2");
    hub.kubectl(r#"patch pod tool -p {"spec":{"nodeSelector":{"a":"b"}}}"#)
        .fails("spec.nodeSelector");
    hub.kubectl("delete pod tool").ok();
    hub.member("member2").wait_gone(["get", "pod", "tool"]);

    hub.kubectl("run tool.member1 --image=tool").fails("metadata.name: Invalid value");
    hub.kubectl_with("create", "apiVersion: v1\nkind: Node\nmetadata: {name: a.member9}").ok();
    let node = fleet.data().join("node.yaml");
    std::fs::write(&node, "apiVersion: v1\nkind: Node\nmetadata: {name: a.member1}")
        .expect("written");
    hub.kubectl(format!("create -f {}", node.display())).fails("may not end in \".member1\"");
    hub.kubectl(r#"run tool --image=tool --overrides={"spec":{"nodeName":"a"}}"#)
        .warns("does not place a Pod with spec.nodeName");
    hub.shows("get pod tool -o jsonpath={.status.conditions[0].reason}", "Unplaced");
    check_pods_for_one_cluster(hub);

    hub.kubectl("delete clusterpropagationpolicies --all").ok();
    hub.kubectl("run alone --image=tool").warns("no PropagationPolicy selects this Pod");
    hub.shows("get pod alone -o jsonpath={.status.conditions[0].reason}", "NoPolicy");
}

#[test]
fn pod_of_an_older_release_starts_only_on_request() {
    let Some(mut fleet) = Fleet::or_skip(&["--members", "1"]) else { return };
    let hub = fleet.hub.clone();
    let select = |kind: &str| {
        let patch =
            format!(r#"{{"spec":{{"resourceSelectors":[{{"apiVersion":"*","kind":"{kind}"}}]}}}}"#);
        hub.kubectl(format!("patch clusterpropagationpolicy everywhere --type=merge -p {patch}"))
            .ok();
    };
    select("Deployment");
    hub.kubectl("run old --image=tool").warns("no PropagationPolicy selects");
    hub.kubectl("annotate namespace kube-system kogge.dev/pods-recorded-").ok();
    fleet.restart();
    select("*");
    hub.shows("get pod old -o jsonpath={.status.conditions[0].reason}", "Unplaced");
    let remedy = "annotate pod old -n default kogge.dev/unplaced-";
    let why = hub.kogge("why pod/old");
    assert!(why.out.contains("kogge.dev/unplaced-"), "{why:?}");
    hub.kubectl(remedy).ok();
    hub.shows("get pod old", "Running");
    fleet.restart();
    assert!(!hub.get("pod old -o jsonpath={.metadata.annotations}").contains("unplaced"));
}
