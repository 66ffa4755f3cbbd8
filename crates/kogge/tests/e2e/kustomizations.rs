//! Kustomizations of a local repository behave as in Flux. They keep objects that a user protects
//! or that belong to another Kustomization, and remove fields that are not in Git.

use std::{fs, process::Command};

use jiff::Timestamp;
use kogge_git::{Author, commit_all};
use kogge_rig::{Repository, Rig};
use kogge_testkit::kubectl::{self, Version};
use kogge_testkit::{Api, Fleet, Setup};

/// A hub that follows a repository. `T` keeps the hub running.
struct Following<T> {
    api: Api,
    repository: Repository,
    running: T,
}

fn author() -> Author {
    Author { name: "test".into(), email: "test@localhost".into() }
}

fn time() -> Timestamp {
    Timestamp::from_second(1_800_000_000).expect("a time")
}

fn kustomization(name: &str, more: &str) -> String {
    format!(
        "apiVersion: kustomize.toolkit.fluxcd.io/v1\nkind: Kustomization\n\
         metadata: {{name: {name}, namespace: default}}\n\
         spec: {{interval: 1s, path: ./{name}, prune: true, \
         sourceRef: {{kind: GitRepository, name: repo}}{more}}}\n"
    )
}

fn config_map(name: &str, more: &str) -> String {
    format!(
        "apiVersion: v1\nkind: ConfigMap\nmetadata: {{name: {name}, namespace: default}}\n{more}\n"
    )
}

/// Returns a ConfigMap with an annotation of Flux.
fn marked(name: &str, mark: &str) -> String {
    config_map(name, "data: {a: b}").replace(
        "default}",
        &format!("default, annotations: {{kustomize.toolkit.fluxcd.io/{mark}}}}}"),
    )
}

/// Starts a hub without clusters on the rig.
fn follow(files: &[(&str, &str)]) -> Following<Rig> {
    let rig = Rig::up(0);
    rig.hub().delete("clusterpropagationpolicy everywhere");
    Following::new(rig.hub(), files, rig)
}

impl<T> Following<T> {
    fn new(api: Api, files: &[(&str, &str)], running: T) -> Self {
        let repository = Repository::with(files);
        api.apply(repository.source("default", "repo", "1s"));
        Self { api, repository, running }
    }

    /// Waits until a Kustomization has applied a commit.
    #[track_caller]
    fn applied(&self, name: &str, commit: &str) {
        let revision = "jsonpath={.status.lastAppliedRevision}";
        self.api.shows(["get", "kustomization", name, "-o", revision], commit);
    }

    #[track_caller]
    fn get(&self, object: &str, path: &str) -> String {
        self.api.get([object, "-o", &format!("jsonpath={{{path}}}")])
    }
}

const SECRET: &str = "apiVersion: v1\nkind: Secret\nmetadata: {name: NAME, namespace: default, \
                      annotations: {kustomize.toolkit.fluxcd.io/ssa: SSA}}\nstringData: {KEY: first}\n";

fn secret(name: &str, ssa: &str, key: &str) -> String {
    SECRET.replace("NAME", name).replace("SSA", ssa).replace("KEY", key)
}

#[test]
fn annotations_protect_objects_from_git() {
    let it = follow(&[
        ("app/ignored.yaml", &marked("ignored", "ssa: Ignore")),
        ("app/kept.yaml", &marked("kept", "prune: Disabled")),
        ("app/paused.yaml", &config_map("paused", "data: {a: from-git}")),
        ("app/seeded.yaml", &secret("seeded", "IfNotPresent", "key")),
        ("app/renamed.yaml", &secret("renamed", "Override", "user")),
    ]);
    it.api.apply(kustomization("app", ""));
    it.api.shows("get kustomization app", "Applied revision");
    it.api.wait_gone(["get", "configmap", "ignored"]);

    let rotated = r#"{"stringData":{"key":"rotated"}}"#;
    it.api.patch("secret seeded", rotated);
    let pause = "kustomize.toolkit.fluxcd.io/reconcile=disabled";
    it.api.annotate("configmap paused", pause);
    let by_hand = r#"{"data":{"a":"by-hand"}}"#;
    it.api.patch("configmap paused", by_hand);
    let commit = it.repository.commit(&[
        ("app/kept.yaml", ""),
        ("app/paused.yaml", ""),
        ("app/renamed.yaml", &secret("renamed", "Override", "login")),
    ]);
    it.applied("app", &commit);
    assert_eq!(it.get("configmap/kept", ".data.a"), "b");
    assert_eq!(it.get("configmap/paused", ".data.a"), "by-hand");
    assert_eq!(it.get("secret/seeded", ".data.key"), "cm90YXRlZA==");
    assert_eq!(it.get("secret/renamed", ".data"), r#"{"login":"Zmlyc3Q="}"#);
}

#[test]
fn history_has_the_changes_of_each_commit_and_no_drift() {
    let it = follow(&[
        ("app/README", "The directory stays without manifests."),
        ("app/a.yaml", &config_map("a", "data: {key: one}")),
        ("app/b.yaml", &config_map("b", "data: {key: one}")),
    ]);
    let entry = |index: usize, key: &str| {
        it.get("kustomization/app", &format!(".status.history[{index}].metadata.{key}"))
    };
    it.api.apply(kustomization("app", ""));
    it.api.shows("get kustomization app", "Applied revision");
    it.applied(
        "app",
        &it.repository.commit(&[("app/a.yaml", &config_map("a", "data: {key: two}"))]),
    );
    it.api.patch("configmap b", r#"{"data":{"key":"by-hand"}}"#);
    it.api.shows("get events", "DriftHealed");

    let commit = it.repository.commit(&[("app/a.yaml", ""), ("app/b.yaml", "")]);
    it.api.shows("get kustomization app", "the render is empty");
    assert_eq!(entry(0, "held"), "default_a__ConfigMap\ndefault_b__ConfigMap");
    it.api.annotate("kustomization app", "kogge.dev/approve-deletions=true");
    it.applied("app", &commit);
    assert_eq!(entry(0, "held"), "");
    assert_eq!(entry(0, "changes"), "deleted default_a__ConfigMap\ndeleted default_b__ConfigMap");
    assert_eq!(entry(1, "changes"), "configured default_a__ConfigMap data.key");
    assert_eq!(entry(2, "changes"), "created default_a__ConfigMap\ncreated default_b__ConfigMap");
    assert_eq!([entry(2, "subject"), entry(2, "author")], ["first", "test"]);
}

const WEB: &str = "
apiVersion: apps/v1
kind: Deployment
metadata: {name: web, namespace: default}
spec:
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec: {containers: [CONTAINERS]}
";

#[test]
fn fields_that_git_lacks_are_removed() {
    let Some(_) = kubectl::or_skip(Version::V1_37) else { return };
    let in_git = WEB.replace("CONTAINERS", "{name: web, image: nginx}");
    let it = follow(&[("app/web.yaml", &in_git)]);
    let web = "{name: web, image: nginx, env: [{name: DEBUG, value: '1'}]}";
    let sidecar = "{name: sidecar, image: busybox}";
    it.api.kubectl_with("apply", WEB.replace("CONTAINERS", &format!("{web}, {sidecar}"))).ok();
    it.api.apply(kustomization("app", ""));
    it.api.shows("get kustomization app", "Applied revision");
    let containers =
        || it.get("deploy/web", "..containers[*].name") + &it.get("deploy/web", "..env");
    assert_eq!(containers(), "web");

    // Users can still scale and restart workloads.
    it.api.scale("deploy/web", 3);
    it.api.kubectl("rollout restart deploy/web").ok();
    it.api.kubectl("set env deploy/web EXTRA=1").ok();
    it.api.shows("get events", "spec.template.spec.containers[name=web].env of kubectl-set");
    assert_eq!(containers(), "web");
    assert!(it.get("deploy/web", ".spec.template.metadata.annotations").contains("restartedAt"));
    assert_eq!(it.get("deploy/web", ".spec.replicas"), "3");
}

#[test]
fn objects_move_between_kustomizations_without_deletion() {
    let shared = "apiVersion: v1\nkind: Namespace\nmetadata: {name: shop}\n";
    let moves = config_map("web", "data: {a: b}");
    let it = follow(&[
        ("one/rest.yaml", &config_map("one", "")),
        ("one/shop.yaml", shared),
        ("one/web.yaml", &moves),
        ("two/rest.yaml", &config_map("two", "data: {at: '1'}")),
        ("two/shop.yaml", shared),
    ]);
    it.api.apply(kustomization("one", ""));
    it.api.shows("get kustomization one", "Applied revision");
    it.api.apply(kustomization("two", ""));
    it.api.shows("get kustomization two", "Applied revision");
    let uids =
        [it.get("configmap/web", ".metadata.uid"), it.get("namespace/shop", ".metadata.uid")];
    let owner = r".metadata.labels.kustomize\.toolkit\.fluxcd\.io/name";
    assert_eq!(it.get("configmap/web", owner), "one");
    assert_eq!(it.get("namespace/shop", owner), "two", "the last to apply it owns it");

    let rest = config_map("two", "data: {at: '2'}");
    let commit = it.repository.commit(&[
        ("one/web.yaml", ""),
        ("two/web.yaml", &moves),
        ("two/rest.yaml", &rest),
        ("two/shop.yaml", ""),
    ]);
    it.applied("one", &commit);
    it.applied("two", &commit);
    let args = |object| ["get", object, "--show-labels"];
    it.api.shows(args("configmap/web"), "kustomize.toolkit.fluxcd.io/name=two");
    it.api.shows(args("namespace/shop"), "kustomize.toolkit.fluxcd.io/name=one");
    assert_eq!(it.get("configmap/two", ".data.at"), "2");
    let after =
        [it.get("configmap/web", ".metadata.uid"), it.get("namespace/shop", ".metadata.uid")];
    assert_eq!(after, uids, "nothing was created again");

    // The objects go with the Kustomization that has them now.
    it.api.delete("kustomization two");
    it.api.wait_gone(["get", "configmap", "web"]);
    it.api.get("namespace shop");
}

#[test]
fn dependencies_apply_a_commit_first() {
    let it = follow(&[
        ("app/cm.yaml", &config_map("app", "data: {at: '1'}")),
        ("base/cm.yaml", &config_map("base", "data: {at: '1'}")),
    ]);
    it.api.apply(kustomization("app", ", dependsOn: [{name: base}]"));
    it.api.apply(kustomization("base", ", wait: true"));
    it.api.shows("get kustomization app", "Applied revision");
    it.api.shows(
        "get kustomization base -o jsonpath={..conditions[?(@.type=='Healthy')].status}",
        "True",
    );

    it.repository.commit(&[
        ("app/cm.yaml", config_map("app", "data: {at: '2'}")),
        ("base/cm.yaml", config_map("base", "data: {at: '2'}")),
        (
            "base/bad.yaml",
            "apiVersion: nowhere.example.com/v1\nkind: Thing\nmetadata: {name: a}\n".to_owned(),
        ),
    ]);
    it.api.shows("get kustomization base", "does not serve kind Thing");
    it.api.shows("get kustomization app", "dependency 'default/base' is not ready");
    assert_eq!(it.get("configmap/app", ".data.at"), "1");
    let commit = it.repository.commit(&[("base/bad.yaml", "")]);
    it.applied("app", &commit);
    assert_eq!(it.get("configmap/app", ".data.at"), "2");
}

#[test]
fn force_recreates_objects_whose_change_is_refused() {
    let job = |image: &str, more: &str| {
        format!(
            "apiVersion: batch/v1\nkind: Job\nmetadata: {{name: once, namespace: default{more}}}\n\
             spec: {{template: {{spec: {{restartPolicy: Never, \
             containers: [{{name: a, image: {image}}}]}}}}}}\n"
        )
    };
    let it = follow(&[("app/job.yaml", &job("a:1", ""))]);
    it.api.apply(kustomization("app", ""));
    it.api.shows("get kustomization app", "Applied revision");
    let uid = it.get("job/once", ".metadata.uid");
    it.repository.commit(&[("app/job.yaml", &job("a:2", ""))]);
    it.api.shows("get kustomization app", "field is immutable");
    assert_eq!(it.get("job/once", ".metadata.uid"), uid);
    let force = ", annotations: {kustomize.toolkit.fluxcd.io/force: enabled}";
    let commit = it.repository.commit(&[("app/job.yaml", &job("a:2", force))]);
    it.applied("app", &commit);
    assert_ne!(it.get("job/once", ".metadata.uid"), uid);
    assert_eq!(it.get("job/once", ".spec.template.spec.containers[0].image"), "a:2");
}

#[test]
fn deletion_policy_is_followed() {
    let files = ["deleted", "kept"].map(|it| (format!("{it}/cm.yaml"), config_map(it, "")));
    let files = files.each_ref().map(|(path, text)| (path.as_str(), text.as_str()));
    let it = follow(&files);
    let with = |name: &str, policy: &str| {
        let more = format!(", deletionPolicy: {policy}");
        it.api.apply(kustomization(name, &more).replace("prune: true", "prune: false"));
        it.api.shows(["get", "kustomization", name], "Applied revision");
        it.api.delete(["kustomization", name]);
    };
    with("deleted", "WaitForTermination");
    let gone = it.api.try_get("configmap deleted").expect_err("it went before");
    assert!(gone.contains("NotFound"), "{gone}");
    with("kept", "MirrorPrune");
    it.api.get("configmap kept");
}

#[test]
fn moved_objects_stay_on_members_and_jobs_delay_dependents() {
    let fleet = Fleet::start(&[]);
    let hub = &fleet.hub;
    let repository = fleet.data().join("my-project");
    let write = |path: &str, text: &str| {
        let path = repository.join(path);
        fs::create_dir_all(path.parent().expect("a directory")).expect("made");
        fs::write(path, text).expect("written");
    };
    let commit = || commit_all(&repository, "next", &author(), time()).expect("committed");
    let apply = |name: &str, more: &str| {
        let text = kustomization(name, more)
            .replace("namespace: default", "namespace: kogge-system")
            .replace("name: repo", "name: my-project");
        hub.apply(text);
    };
    let moves = config_map("web", "data: {a: b}");
    write("one/web.yaml", &moves);
    write("one/rest.yaml", &config_map("one", ""));
    write("two/rest.yaml", &config_map("two", ""));
    commit();
    apply("one", "");
    apply("two", "");
    let on_member = ["--context", "member1", "get", "configmap"];
    let uid = ["web", "-o", "jsonpath={.metadata.uid}"];
    hub.shows([&on_member[..], &["web"]].concat(), "web");
    let before = hub.get([&on_member[..], &uid].concat());
    fs::rename(repository.join("one/web.yaml"), repository.join("two/web.yaml")).expect("moved");
    commit();
    hub.shows(
        [&on_member[..], &["web", "--show-labels"]].concat(),
        "kustomize.toolkit.fluxcd.io/name=two",
    );
    assert_eq!(hub.get([&on_member[..], &uid].concat()), before, "it was never deleted");

    let job = "apiVersion: batch/v1\nkind: Job\nmetadata: {name: migrate, namespace: default}\n\
               spec: {template: {spec: {restartPolicy: Never, \
               containers: [{name: m, image: busybox}]}}}\n";
    write("migrate/job.yaml", job);
    write("app/cm.yaml", &config_map("app", ""));
    commit();
    apply("migrate", ", wait: true, timeout: 5m");
    apply("app", ", dependsOn: [{name: migrate}]");
    hub.shows("get configmap app", "app");
    let complete = "jsonpath={.status.conditions[?(@.type=='Complete')].status}";
    assert_eq!(hub.get(["job", "migrate", "-o", complete]), "True");
    assert!(!fleet.process.log().contains("panicked"), "{}", fleet.process.log_tail(20));
}

/// Runs a program within a seccomp filter that kills processes at these system calls, as systemd's
/// does.
#[cfg(target_os = "linux")]
const FILTER: &str = r#"
my ($prctl, $calls) = (shift, shift);
my $filter = pack("SCCL", 0x20, 0, 0, 0);
$filter .= pack("SCCLSCCL", 0x15, 0, 1, $_, 0x06, 0, 0, 0x80000000) for split(/,/, $calls);
$filter .= pack("SCCL", 0x06, 0, 0, 0x7fff0000);
my $program = pack("Sx6P", length($filter) / 8, $filter);
syscall($prctl + 0, 38, 1, 0, 0, 0) == 0 or die "no_new_privs: $!";
syscall($prctl + 0, 22, 2, $program) == 0 or die "seccomp: $!";
exec(@ARGV) or die "exec: $!";
"#;

/// Builds a Kustomization with a hub within such a filter. Returns whether kustomize could read a
/// file of the machine, the id of its user, and the hub's warnings.
#[cfg(target_os = "linux")]
fn built_within(calls: &str) -> Option<(bool, String, String)> {
    use std::os::unix::fs::PermissionsExt as _;

    let has_perl = Command::new("perl").arg("-v").output().is_ok_and(|it| it.status.success());
    kogge_testkit::skip::unless(has_perl.then_some(()), "perl is not installed")?;
    let prctl = if cfg!(target_arch = "x86_64") { "157" } else { "167" };
    let dir = tempfile::tempdir().expect("temp dir");
    fs::set_permissions(dir.path(), fs::Permissions::from_mode(0o755)).expect("set");
    let program = dir.path().join("kustomize");
    let private = dir.path().join("private");
    fs::write(&private, "opened").expect("written");
    let script = format!(
        "#!/bin/sh\nit=$(cat {} 2>/dev/null || echo refused)\nprintf '{}' \"$it\" \"$(id -u)\"\n",
        private.display(),
        config_map("built", "data: {file: \"%s\", user: \"%s\"}").replace('\n', "\\n"),
    );
    fs::write(&program, script).expect("written");
    fs::set_permissions(&program, fs::Permissions::from_mode(0o755)).expect("set");

    let path = std::env::var("PATH").unwrap_or_default();
    let setup = Setup::or_skip(&["--default-service-account="])?;
    let setup = setup.env("PATH", format!("{}:{path}", dir.path().display()));
    let running = setup.wrapped_in(&["perl", "-e", FILTER, prctl, calls]).hub();
    let hub = Following::new(
        running.api.clone(),
        &[("app/kustomization.yaml", "resources: []\n")],
        running,
    );
    hub.api.apply(kustomization("app", ""));
    hub.api.shows("get kustomization app", "Applied revision");
    let is_open = hub.get("configmap/built", ".data.file") == "opened";
    let log = hub.running.process.log();
    let warnings = log.lines().filter(|it| it.contains("WARN") && it.contains("kustomize"));
    let warnings = warnings.collect::<Vec<_>>().join("\n");
    Some((is_open, hub.get("configmap/built", ".data.user"), warnings))
}

#[cfg(target_os = "linux")]
#[test]
fn hub_builds_within_a_seccomp_filter() {
    // lchown and setuid; fchownat and setuid.
    let user = if cfg!(target_arch = "x86_64") { "94,105" } else { "54,146" };
    // No kernel has this system call. Containers have filters that allow all that the hub needs.
    let Some((is_open, other, warnings)) = built_within("9999") else { return };
    assert_eq!((is_open, warnings.as_str()), (false, ""));
    let Some((is_open, id, warnings)) = built_within("444,445,446") else { return };
    assert_eq!((is_open, &id), (true, &other));
    assert!(warnings.contains("needs @sandbox") && warnings.lines().count() == 1, "{warnings}");
    let Some((is_open, id, warnings)) = built_within(user) else { return };
    assert!(!is_open);
    if other == "65533" {
        assert_eq!(id, "0");
        assert!(warnings.contains("runs as root") && warnings.lines().count() == 1, "{warnings}");
    }
}
