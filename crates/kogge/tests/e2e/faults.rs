//! Faults and invalid input: each causes a clear error, and no object is lost or pruned.

use std::{
    fs,
    path::{Path, PathBuf},
};

use jiff::Timestamp;
use kogge_git::{Author, commit_all, init_with};
use kogge_rig::Rig;
use kogge_testkit::{Api, Fleet, Hub, SOON, wait_until};

/// The reason and message of the condition Ready.
const READY: &str = "jsonpath={.status.conditions[?(@.type=='Ready')].reason}: \
                     {.status.conditions[?(@.type=='Ready')].message}";

const WEB: [&str; 5] = ["get", "deploy", "web", "-n", "my-project"];

#[test]
fn unreachable_member_keeps_its_workloads_and_catches_up() {
    let Some(fleet) = Fleet::or_skip(&[]) else { return };
    let hub = &fleet.hub;
    let ready = |name: &'static str| ["get", "cluster", name, "-o", READY];
    let wire = fleet.wire("member2");
    hub.member("member2").shows(WEB, "1/1");

    wire.cut();
    let output = hub.shows(ready("member2"), "ClusterNotReachable");
    assert!(output.contains("cannot be reached") || output.contains("did not answer"), "{output}");
    // Meanwhile objects change on the member, and the rest of the fleet works.
    let patch = r#"{"spec":{"template":{"spec":{"containers":[{"name":"web","image":"evil"}]}}}}"#;
    hub.member("member2").kubectl(["patch", "deploy", "web", "-n", "my-project", "-p", patch]).ok();
    hub.member("member2").delete("service web -n my-project");
    hub.kubectl("create configmap new -n my-project --from-literal=a=b").ok();
    hub.member("member1").shows("get configmap new -n my-project", "new");

    wire.repair();
    hub.shows(ready("member2"), "ClusterReady");
    let image = ["-o", "jsonpath={.spec.template.spec.containers[0].image}"];
    hub.member("member2").shows([&WEB[..], &image].concat(), "nginx:1.29");
    hub.member("member2").shows("get service web -n my-project", "web");
    hub.member("member2").shows("get configmap new -n my-project", "new");
    hub.shows("get events -n my-project", "on member2: ");

    // Connections that fall silent delay nothing once the member answers again.
    wire.fall_silent();
    hub.shows(ready("member2"), "did not answer within");
    hub.member("member2").delete("service web -n my-project");
    wire.repair();
    hub.shows(ready("member2"), "ClusterReady");
    hub.member("member2").shows("get service web -n my-project", "web");

    // The credentials are refused, then empty, invalid, and missing.
    let secret = ["get", "secret", "cluster-member3", "-n", "kogge-system", "-o"];
    let good = hub.kubectl([&secret[..], &["jsonpath={.data.token}"]].concat()).ok();
    let patch_secret = |data: &str| {
        let patch = format!(r#"{{"data":{data}}}"#);
        let args = ["patch", "secret", "cluster-member3", "-n", "kogge-system", "--type=merge"];
        hub.kubectl([&args[..], &["-p", &patch]].concat()).ok();
    };
    patch_secret(r#"{"token":"YmFk"}"#);
    let output = hub.shows(ready("member3"), "CredentialsRefused");
    assert!(output.contains("kogge join member3 --cluster-kubeconfig FILE"), "{output}");
    patch_secret(r#"{"token":null}"#);
    let output = hub.shows(ready("member3"), "NoCredentials");
    assert!(output.contains("holds neither token nor kubeconfig"), "{output}");
    patch_secret(r#"{"token":null,"kubeconfig":"YTogWzE="}"#);
    let output = hub.shows(ready("member3"), "BadCredentials");
    assert!(output.contains("Secret kogge-system/cluster-member3: line 1"), "{output}");
    patch_secret(&format!(r#"{{"token":"{good}","kubeconfig":null}}"#));
    hub.shows(ready("member3"), "ClusterReady");
    hub.delete("secret cluster-member3 -n kogge-system");
    let output = hub.shows(ready("member3"), "NoCredentials");
    assert!(output.contains("Secret kogge-system/cluster-member3 does not exist"), "{output}");
    hub.member("member3").shows(WEB, "1/1");
    assert!(!fleet.process.log().contains("panicked"), "{}", fleet.process.log_tail(20));
}

/// A hub that follows a repository.
struct Followed {
    hub: Api,
    repository: PathBuf,
    running: Hub,
}

const SOURCE: [&str; 6] = ["get", "gitrepository", "app", "-n", "kogge-system", "-o"];
const APP: [&str; 6] = ["get", "kustomization", "app", "-n", "kogge-system", "-o"];
const KEPT: [&str; 5] = ["get", "configmap", "kept", "-n", "default"];

const KEPT_YAML: &str =
    "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: kept, namespace: default}\n";

impl Followed {
    fn start() -> Self {
        let running = Hub::start(&[]);
        let hub = running.api.clone();
        let repository = running.dir().join("repository");
        let files = [("manifests/kept.yaml", KEPT_YAML)];
        init_with(&repository, &files, "first", &author(), time()).expect("made");
        let it = Self { hub, repository, running };
        it.hub.apply(format!(
            "apiVersion: v1\nkind: Namespace\nmetadata: {{name: kogge-system}}\n---\n\
             apiVersion: source.toolkit.fluxcd.io/v1\nkind: GitRepository\n\
             metadata: {{name: app, namespace: kogge-system}}\n\
             spec: {{url: 'file://{}', interval: 1s, ref: {{branch: main}}}}\n---\n\
             apiVersion: kustomize.toolkit.fluxcd.io/v1\nkind: Kustomization\n\
             metadata: {{name: app, namespace: kogge-system}}\n\
             spec: {{interval: 1s, path: ./manifests, prune: true, \
             sourceRef: {{kind: GitRepository, name: app}}}}\n",
            it.repository.display()
        ));
        it.wait(&SOURCE, "Succeeded: ");
        it.wait(&APP, "ReconciliationSucceeded: ");
        it.hub.get(KEPT);
        it
    }

    /// Waits until the condition Ready contains `text`. Checks that the applied object still
    /// exists.
    #[track_caller]
    fn wait(&self, args: &[&str], text: &str) -> String {
        let output = self.hub.shows([args, &[READY]].concat(), text);
        self.hub.shows(KEPT, "kept");
        output
    }

    fn uid(&self) -> String {
        self.hub.get([&KEPT[..], &["-o", "jsonpath={.metadata.uid}"]].concat())
    }

    #[track_caller]
    fn patch(&self, kind: &str, patch: &str) {
        self.hub.patch([kind, "app", "-n", "kogge-system"], patch);
    }

    fn write(&self, file: &str, content: &str) {
        fs::write(self.repository.join("manifests").join(file), content).expect("written");
        self.commit();
    }

    fn remove(&self, file: &str) {
        fs::remove_file(self.repository.join("manifests").join(file)).expect("removed");
        self.commit();
    }

    fn commit(&self) {
        commit_all(&self.repository, "more", &author(), time()).expect("committed");
    }

    /// Commits a file that cannot be applied, and checks its error. Then removes the file again.
    #[track_caller]
    fn check_refused(&self, content: &str, args: &[&str]) {
        self.write("bad.yaml", content);
        let output = self.wait(&APP, args[0]);
        for it in args {
            assert!(output.contains(it), "{it} is not in {output}");
        }
        self.remove("bad.yaml");
        self.wait(&APP, "ReconciliationSucceeded: ");
    }
}

fn author() -> Author {
    Author { name: "test".into(), email: "test@localhost".into() }
}

fn time() -> Timestamp {
    Timestamp::from_second(1_800_000_000).expect("a time")
}

fn swap(from: &Path, to: &Path) {
    fs::rename(from, to).expect("renamed");
}

#[test]
fn broken_repository_is_reported_and_changes_nothing() {
    let it = Followed::start();
    let uid = it.uid();
    let digest = it.hub.get([&SOURCE[..], &["jsonpath={.status.artifact.digest}"]].concat());
    assert!(digest.starts_with("sha1:") && digest.len() == 45, "{digest}");

    let away = it.running.dir().join("away");
    swap(&it.repository, &away);
    let output = it.wait(&SOURCE, "GitOperationFailed: ");
    assert!(output.contains("is not a Git repository or no longer exists"), "{output}");
    swap(&away, &it.repository);
    it.wait(&SOURCE, "Succeeded: ");

    it.patch("gitrepository", r#"{"spec":{"ref":{"branch":"nope"}}}"#);
    let output = it.wait(&SOURCE, "GitOperationFailed: ");
    assert!(output.contains("has no branch nope; it has main"), "{output}");
    it.patch("gitrepository", r#"{"spec":{"ref":{"branch":"main"}}}"#);
    it.wait(&SOURCE, "Succeeded: ");

    it.patch("kustomization", r#"{"spec":{"path":"./nope"}}"#);
    let output = it.wait(&APP, "BuildFailed: ");
    assert!(output.contains("path ./nope is not in commit"), "{output}");
    it.patch("kustomization", r#"{"spec":{"path":"./manifests"}}"#);
    it.wait(&APP, "ReconciliationSucceeded: ");

    let link = it.repository.join("manifests/out.yaml");
    std::os::unix::fs::symlink("../../../etc/passwd", &link).expect("linked");
    it.commit();
    let output = it.wait(&APP, "BuildFailed: ");
    let want = "manifests/out.yaml is a symlink to ../../../etc/passwd, which is outside";
    assert!(output.contains(want), "{output}");
    it.remove("out.yaml");
    it.wait(&APP, "ReconciliationSucceeded: ");

    it.check_refused("a: [1\n", &["BuildFailed: ", "manifests/bad.yaml:1"]);
    let object = |kind: &str, rest: &str| {
        format!("apiVersion: {kind}\nmetadata: {{name: bad, namespace: default}}\n{rest}\n")
    };
    it.check_refused(
        &object("apps/v1\nkind: Deployment", "spec: {replicas: many}"),
        &["ReconciliationFailed: ", "Deployment default/bad (manifests/bad.yaml:1)", "replicas"],
    );
    it.check_refused(
        &object("nowhere.example.com/v1\nkind: Thing", ""),
        &["ReconciliationFailed: ", "manifests/bad.yaml:1", "does not serve kind Thing"],
    );
    assert_eq!(it.uid(), uid, "the object was never recreated");
}

/// A valid definition, and an invalid object of its kind.
const HALF: &str = "\
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: things.example.com}
spec:
  group: example.com
  names: {kind: Thing, plural: things, singular: thing}
  scope: Namespaced
  versions:
  - name: v1
    served: true
    storage: true
    schema: {openAPIV3Schema: {type: object, properties: {spec: {type: integer}}}}
---
apiVersion: example.com/v1
kind: Thing
metadata: {name: bad, namespace: default}
spec: many
";

#[test]
fn large_pruning_waits_for_approval() {
    let it = Followed::start();
    it.write("half.yaml", HALF);
    let output = it.wait(&APP, "ReconciliationFailed: ");
    assert!(output.contains("Thing default/bad") && output.contains("spec"), "{output}");
    let crd = ["get", "crd", "things.example.com"];
    it.hub.get(crd);
    it.remove("half.yaml");
    it.wait(&APP, "ReconciliationSucceeded: ");
    it.hub.wait_gone(crd);

    let many: String = (0..20).fold(String::new(), |text, n| {
        text + "---\n" + &KEPT_YAML.replace("name: kept", &format!("name: many-{n:02}"))
    });
    it.write("many.yaml", &many);
    it.hub.shows("get configmaps", "many-19");
    it.wait(&APP, "ReconciliationSucceeded: ");
    it.remove("many.yaml");
    let output = it.wait(&APP, "PruneHeld: ");
    let command =
        "kubectl annotate kustomization -n kogge-system app kogge.dev/approve-deletions=true";
    assert!(output.contains(command), "{output}");
    it.hub.get("configmap many-19");
    let (object, annotation) =
        command.trim_start_matches("kubectl annotate ").rsplit_once(' ').expect("a space");
    it.hub.annotate(object, annotation);
    it.wait(&APP, "ReconciliationSucceeded: ");
    it.hub.wait_gone(["get", "configmap", "many-19"]);
    // An approval is valid once.
    let annotations = [&APP[..], &["jsonpath={.metadata.annotations}"]].concat();
    it.hub.wait_for(annotations, "has no approval", |found| !found.contains("approve-deletions"));
}

#[test]
fn policy_that_selects_nothing_gets_a_warning_unless_its_objects_may_follow() {
    let Some(rig) = Rig::up_or_skip(1) else { return };
    let hub = rig.hub();
    hub.delete("clusterpropagationpolicy everywhere");
    let apply = |name: &str, selectors: &str| {
        let policy = format!(
            "apiVersion: policy.karmada.io/v1alpha1\nkind: PropagationPolicy\n\
             metadata: {{name: {name}}}\nspec: {{placement: {{}}, resourceSelectors: {selectors}}}"
        );
        hub.kubectl_with("apply", policy)
    };
    let secret = |name: &str| format!("[{{apiVersion: v1, kind: Secret, name: {name}}}]");
    let warning = "selects no object that is on the hub yet";
    apply("empty", "[]").fails("spec.resourceSelectors");
    let new = apply("first", &secret("later"));
    assert!(new.is_success && new.err.is_empty(), "{new:?}");
    apply("first", &secret("changed")).warns(warning);

    let pair = |name: &str| {
        format!(
            "---\napiVersion: policy.karmada.io/v1alpha1\nkind: PropagationPolicy\n\
             metadata: {{name: {name}}}\nspec: {{placement: {{}}, resourceSelectors: {}}}\n\
             ---\n{{apiVersion: v1, kind: Secret, metadata: {{name: {name}}}}}\n",
            secret(name)
        )
    };
    let pairs = hub.kubectl_with("apply", ["a", "b", "c"].map(pair).concat());
    assert!(pairs.is_success && pairs.err.is_empty(), "{pairs:?}");

    hub.apply("{apiVersion: v1, kind: Secret, metadata: {name: waits}}");
    wait_until(SOON, "the hub has noticed the Secret", || {
        let typo = apply("typo", &secret("wiats"));
        hub.delete("propagationpolicy typo");
        typo.err.contains(warning).then_some(())
    });
    let right = apply("right", &secret("waits"));
    assert!(right.is_success && right.err.is_empty(), "{right:?}");
}
