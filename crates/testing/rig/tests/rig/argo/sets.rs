//! ApplicationSets, from kubectl and from Git.

use kogge_api::{argo::APPLICATION_SET, rollout::RolloutRequest};
use kogge_rig::{
    Rig,
    instances::{claim, config_map},
};

use super::{AUTOMATED, Argo};

const NAMES: &str = "applications -n argocd -o jsonpath={.items[*].metadata.name}";

impl Argo {
    /// The set `shop`, with an Application for each directory below `apps` on `member2`.
    pub fn set_of_directories(&self, more: &str) -> String {
        let url = self.repository.url();
        let generator =
            format!("git: {{repoURL: '{url}', revision: main, directories: [{{path: 'apps/*'}}]}}");
        self.set(&generator, ["{{.path.basename}}", "{{.path.path}}", "member2"], more)
    }

    fn set_of_clusters(&self, selector: &str, more: &str) -> String {
        let generator = format!("clusters: {{selector: {{matchLabels: {{{selector}}}}}}}");
        self.set(&generator, ["web-{{.name}}", "apps/web", "{{.name}}"], more)
    }

    fn set(&self, generator: &str, [name, path, cluster]: [&str; 3], more: &str) -> String {
        format!(
            "---
apiVersion: argoproj.io/v1alpha1
kind: ApplicationSet
metadata: {{name: shop, namespace: argocd}}
spec:
  goTemplate: true
  generators: [{{{generator}}}]
  template:
    metadata: {{name: '{name}', labels: {{cluster: '{cluster}'}}}}
    spec:
      project: default
      source: {{repoURL: '{}', path: '{path}', targetRevision: main}}
      destination: {{name: '{cluster}', namespace: default}}
      {AUTOMATED}
  {more}
",
            self.repository.url()
        )
    }

    #[track_caller]
    pub fn set_shows(&self, text: &str) {
        let format = "jsonpath={.status.conditions[0].reason} {.status.conditions[0].message}";
        self.hub.shows(["get", "applicationset", "shop", "-n", "argocd", "-o", format], text);
    }
}

fn web(version: u32) -> (&'static str, String) {
    ("apps/web/all.yaml", config_map("default", "web", version) + &claim("default", "data"))
}

fn directories(rig: Rig, more: &str) -> Argo {
    let blog = ("apps/blog/all.yaml", config_map("default", "blog", 1));
    let argo = Argo::on(rig, &[web(1), blog]);
    argo.hub.apply(argo.set_of_directories(more));
    argo.shows("web", "Synced");
    argo.shows("blog", "Synced");
    argo
}

#[test]
fn directories_add_rename_and_remove_applications() {
    let argo = directories(Rig::up(2), "");
    let cluster = argo.rig.cluster("member2");
    argo.set_shows("ApplicationSetUpToDate");
    argo.commit(&[("apps/new/all.yaml", config_map("default", "new", 1))]);
    cluster.shows("get configmap new", "new");

    let before = argo.uid("member2", "pvc data");
    let (path, objects) = web(1);
    argo.commit(&[(path, String::new()), ("apps/store/all.yaml", objects)]);
    argo.shows("store", "Synced");
    argo.hub.wait_gone("get application web -n argocd");
    assert_eq!(argo.uid("member2", "pvc data"), before);

    argo.commit(&[("apps/store/all.yaml", String::new())]);
    cluster.wait_gone("get pvc data");
    argo.hub.delete("applicationset shop -n argocd");
    cluster.wait_gone("get configmap blog");
    argo.rig.pass_seconds(60);
    assert_eq!(argo.hub.get(NAMES), "");
}

#[test]
fn failed_or_empty_answer_removes_nothing() {
    let argo = directories(Rig::up(2), "");
    let uids = || ["pvc data", "configmap blog"].map(|it| argo.uid("member2", it));
    let before = uids();
    let set = argo.set_of_directories("");
    for (from, to, cause) in [
        ("apps/*", "none/*", "PruneHeld"),
        ("revision: main", "revision: gone", "ArtifactFailed"),
        ("{{.path.basename}}", "{{.path.basename | shout}}", "BuildFailed"),
        ("git:", "pullRequest:", "Unsupported"),
    ] {
        argo.hub.apply(set.replace(from, to));
        argo.rig.pass_seconds(200);
        argo.set_shows(cause);
        assert_eq!(uids(), before, "{to}");
    }
}

#[test]
fn policies_keep_applications_or_their_objects() {
    for (policy, names, has_objects) in [
        ("applicationsSync: create-update", "blog web", true),
        ("applicationsSync: create-delete", "web", false),
        ("preserveResourcesOnDeletion: true", "web", true),
    ] {
        let argo = directories(Rig::up(2), &format!("syncPolicy: {{{policy}}}"));
        argo.repository.commit(&[("apps/blog/all.yaml", String::new())]);
        argo.rig.pass_seconds(300);
        assert_eq!(argo.hub.get(NAMES), names, "{policy}");
        let all =
            argo.rig.cluster("member2").get("configmaps -o jsonpath={.items[*].metadata.name}");
        assert_eq!(all.contains("blog"), has_objects, "{policy}");
    }
}

#[test]
fn deletion_without_its_dependents_or_of_the_namespace_leaves_the_objects() {
    for is_whole in [false, true] {
        let argo = directories(Rig::up(2), "");
        let before = argo.uid("member2", "configmap blog");
        if is_whole {
            argo.hub.delete("namespace argocd");
        } else {
            argo.hub.remove(&APPLICATION_SET.key("argocd", "shop"), "Orphan").unwrap();
        }
        argo.rig.pass_seconds(600);
        argo.hub.lacks("kustomization appset-shop -n argocd");
        assert_eq!(argo.uid("member2", "configmap blog"), before);
    }
}

#[test]
fn label_adds_a_cluster_at_once_and_removes_it_only_after_an_approval() {
    let Some(rig) = Rig::up_or_skip(3) else { return };
    let mut argo = Argo::on(rig, &[web(1)]);
    argo.hub.label("cluster member2", "shop=yes");
    argo.hub.apply(argo.set_of_clusters("shop: 'yes'", ""));
    argo.shows("web-member2", "Synced");
    argo.hub.label("cluster member3", "shop=yes");
    argo.shows("web-member3", "Synced");
    let before = argo.uid("member3", "pvc data");

    argo.hub.label("cluster member3", "shop=no");
    argo.set_shows("PruneHeld");
    argo.rig.restart_hub();
    argo.rig.pass_seconds(1200);
    assert_eq!(argo.uid("member3", "pvc data"), before);
    let plan = argo.hub.kogge("approve kustomization/appset-shop -n argocd --dry-run").ok();
    assert!(plan.contains("delete persistentvolumeclaim/data"), "{plan}");
    argo.hub.annotate("kustomization appset-shop -n argocd", "kogge.dev/approve-deletions=true");
    argo.rig.cluster("member3").wait_gone("get pvc data");
    argo.rig.cluster("member2").shows("get pvc data", "data");
}

#[test]
fn rolling_sync_keeps_a_commit_from_the_later_step() {
    let argo = Argo::with(&[web(1)]);
    let steps = "strategy: {type: RollingSync, rollingSync: {steps: [
    {matchExpressions: [{key: cluster, operator: In, values: [member2]}]},
    {matchExpressions: [{key: cluster, operator: In, values: [in-cluster]}], maxUpdate: 0}]}}";
    argo.hub.apply(argo.set_of_clusters("", steps).replace(AUTOMATED, ""));
    let [later, first] = argo.rig.members();
    for version in [1, 2] {
        argo.commit(&[web(version), ("README", version.to_string())]);
        let has_version = |cluster: &kogge_testkit::Api| {
            let found =
                cluster.find(&kogge_model::ObjectKey::new("", "ConfigMap", "default", "web"));
            found.is_some_and(|it| it["data"].to_string().contains(&version.to_string()))
        };
        let rollout = "stagedrollout appset-shop -n argocd";
        argo.hub
            .shows(format!("get {rollout} -o jsonpath={{.status.phase}}"), "WaitingForApproval");
        assert!(has_version(&first) && !has_version(&later), "version {version}");
        let revision = argo.hub.get(format!("{rollout} -o jsonpath={{.status.revision}}"));
        argo.hub.annotate(
            rollout,
            format!("{}={revision}/step-2", RolloutRequest::Approve.annotation()),
        );
        argo.rig.pass_seconds(60);
        assert!(has_version(&later), "version {version}");
    }
}

/// The root has the name of its set, as in many repositories.
fn from_git(rig: Rig) -> Argo {
    let blog = ("apps/blog/all.yaml", config_map("default", "blog", 1));
    let argo =
        Argo::on(rig, &[web(1), blog, ("root/own.yaml", config_map("default", "of-root", 1))]);
    argo.repository.commit(&[("root/set.yaml", argo.set_of_directories(""))]);
    argo.hub.apply(argo.application("shop", "root", "in-cluster"));
    argo.shows("web", "Synced");
    argo.shows("blog", "Synced");
    argo
}

#[test]
fn git_brings_and_removes_a_set() {
    let argo = from_git(Rig::up(2));
    argo.shows("shop", "Synced Healthy");
    argo.set_shows("ApplicationSetUpToDate");
    let refusal = argo.hub.remove(&APPLICATION_SET.key("argocd", "shop"), "Background");
    assert!(refusal.unwrap_err().contains("kubectl delete kustomization appset-shop"));
    argo.commit(&[("root/set.yaml", String::new())]);
    argo.rig.cluster("member2").wait_gone("get configmap blog");
    argo.hub.wait_gone("get applicationset shop -n argocd");
}

#[test]
fn plan_shows_the_objects_of_new_and_removed_directories_and_sets() {
    let Some(rig) = Rig::up_or_skip(2) else { return };
    let argo = from_git(rig);
    let check = |arguments: &str, shown: &[&str], hidden: &str| {
        let plan = argo.hub.kogge(format!("plan {arguments}")).ok();
        assert!(shown.iter().all(|it| plan.contains(it)) && !plan.contains(hidden), "{plan}");
    };
    argo.repository.propose(&[
        ("apps/blog/all.yaml", String::new()),
        ("apps/new/all.yaml", config_map("default", "new", 1)),
    ]);
    check("--from next", &["+ create configmap/new", "- delete configmap/blog"], "configmap/web");
    argo.repository.propose(&[("root/set.yaml", String::new())]);
    check("--from next", &["- delete configmap/web", "persistentvolumeclaim/data"], "of-root");

    let file = argo.rig.dir().join("set.yaml");
    let set = argo
        .set_of_clusters("", "")
        .replace("name: shop", "name: other")
        .replace("apps/web", "apps/blog");
    std::fs::write(&file, set).unwrap();
    check(
        &format!("-f {}", file.display()),
        &["member1", "+ create configmap/blog"],
        "configmap/web",
    );
}

#[test]
fn set_that_its_own_application_brings_runs() {
    let argo = directories(Rig::up(2), "");
    let own = argo.set_of_directories("") + &config_map("default", "beside", 1);
    argo.commit(&[("apps/own/all.yaml", own)]);
    argo.shows("own", "Synced");
    argo.rig.cluster("member2").shows("get configmap beside", "beside");
}

#[test]
fn approval_of_a_step_shows_the_objects_of_a_removed_application() {
    let Some(rig) = Rig::up_or_skip(2) else { return };
    let steps = "strategy: {type: RollingSync, rollingSync: {steps: [
    {matchExpressions: [{key: cluster, operator: In, values: [member2]}], maxUpdate: 0}]}}";
    let argo = Argo::on(rig, &[web(1), ("apps/blog/all.yaml", config_map("default", "blog", 1))]);
    argo.hub.apply(argo.set_of_directories(steps));
    let approve = |flags: &str| {
        let phase = "get stagedrollout appset-shop -n argocd -o jsonpath={.status.phase}";
        argo.hub.shows(phase, "WaitingForApproval");
        argo.hub.kogge(format!("rollout approve appset-shop -n argocd {flags}")).ok()
    };
    argo.rig.pass_seconds(60);
    approve("");
    argo.shows("blog", "Synced");
    argo.commit(&[("apps/blog/all.yaml", String::new())]);
    let plan = approve("--dry-run");
    assert!(plan.contains("delete configmap/blog"), "{plan}");
}

#[test]
fn name_with_a_missing_key_is_refused_with_its_field() {
    let argo = Argo::with(&[web(1)]);
    argo.hub.apply(argo.set_of_directories("").replace("{{.path.basename}}", "web-{{.typo}}"));
    argo.set_shows(r#"spec.template.metadata.name: "web-<no value>""#);
}
