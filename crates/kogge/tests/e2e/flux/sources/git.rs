//! GitRepositories with includes, submodules and signatures that the real git has made.

use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
};

use kogge_testkit::skip;

use super::{Sources, config_map};

const KIND: &str = "GitRepository";

struct Repository(PathBuf);

/// `None` without git or ssh-keygen.
fn hub() -> Option<Sources> {
    let has = |program| Command::new(program).arg("-?").output().ok();
    skip::unless(has("git").and(has("ssh-keygen")), "git or ssh-keygen is not installed")?;
    Sources::start()
}

#[track_caller]
fn run(program: &str, dir: &Path, line: &str) -> String {
    let mut command = Command::new(program);
    command.args(line.split(' ')).current_dir(dir).env("GIT_CONFIG_GLOBAL", "/dev/null");
    let output = command.output().expect("it starts");
    assert!(output.status.success(), "{line}: {}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8_lossy(&output.stdout).trim().to_owned()
}

impl Repository {
    /// Its first commit has a ConfigMap with its name in `deploy`.
    fn new(hub: &Sources, name: &str) -> Self {
        run("git", hub.running.dir(), &format!("init -q -b main {name}"));
        let it = Self(hub.running.dir().join(name));
        fs::create_dir(it.0.join("deploy")).expect("created");
        it.commit(name, "first", "");
        it
    }

    #[track_caller]
    fn git(&self, line: &str) -> String {
        let settings = "-c user.name=A -c user.email=a@example.com -c gpg.format=ssh \
                        -c protocol.file.allow=always";
        run("git", &self.0, &format!("{settings} {line}"))
    }

    /// Commits a ConfigMap, signed with the SSH key `key` unless that is empty.
    fn commit(&self, name: &str, value: &str, key: &str) -> String {
        fs::write(self.0.join(format!("deploy/{name}.yaml")), config_map(name, value))
            .expect("written");
        self.git("add .");
        let sign = if key.is_empty() { "--no-gpg-sign".to_owned() } else { format!("-S../{key}") };
        self.git(&format!("commit -q -m {value} {sign}"));
        self.git("rev-parse HEAD")
    }

    fn spec(&self, more: &str) -> String {
        format!("url: 'file://{}', ref: {{branch: main}}, {more}", self.0.display())
    }
}

#[test]
fn includes_and_submodules_are_applied_planned_and_fetched_again_after_a_loss() {
    let Some(mut hub) = hub() else { return };
    let [shop, shared, module] = ["shop", "shared", "module"].map(|it| Repository::new(&hub, it));
    shop.git("submodule add -q ../module deploy/module");
    shop.git("commit -qm submodule");
    let include = |from: &str| {
        let include =
            format!("{{repository: {{name: shared}}, fromPath: {from}, toPath: deploy/shared}}");
        shop.spec(&format!(
            "recurseSubmodules: true, sparseCheckout: [deploy], include: [{include}]"
        ))
    };
    hub.source(KIND, "shop", "1h", &include("deploy"));
    hub.follow(KIND, "shop");
    hub.reports("gitrepo/shop", "IncludeUnavailable=True NotFound");

    // The interval of `shop` is long, so only the change of the included source can start it.
    hub.source(KIND, "shared", "1s", &shared.spec(""));
    for name in ["shop", "shared", "module"] {
        hub.has(name, "first");
    }
    let commit = shared.commit("shared", "second", "");
    hub.has("shared", "second");
    assert!(hub.get("gitrepo/shop", ".status.includedArtifacts[0].revision").ends_with(&commit));

    module.commit("module", "planned", "");
    shop.git("checkout -q -b next");
    shop.git("submodule update -q --remote");
    shop.git("commit -qam next");
    let plan = hub.api.kogge("plan --from next").out;
    assert!(plan.contains("module") && !plan.contains("default/shared"), "{plan}");

    hub.restart_without_cache();
    hub.restores("shared", "second");
    hub.restores("module", "first");

    hub.source(KIND, "shop", "1h", &include("missing"));
    hub.reports("gitrepo/shop", "StorageOperationFailed=True CopyFailure");
    shared.commit("shared", "third", "");
    hub.reports("gitrepo/shop", "ArtifactOutdated=True IncludeChange");
    hub.source(KIND, "shared", "1s", &shared.spec("include: [{repository: {name: shop}}]"));
    hub.reports("gitrepo/shop", "circle: shop includes shared includes shop");
    hub.restores("shared", "second");
}

#[test]
fn object_that_moves_within_an_include_is_handed_over() {
    let Some(hub) = hub() else { return };
    let [shop, shared] = ["shop", "shared"].map(|it| Repository::new(&hub, it));
    for (directory, name) in [("old", "stays"), ("old", "moves"), ("new", "other")] {
        fs::create_dir_all(shared.0.join(directory)).expect("created");
        fs::write(shared.0.join(format!("{directory}/{name}.yaml")), config_map(name, "first"))
            .expect("written");
    }
    shared.commit("shared", "second", "");
    hub.source(KIND, "shared", "1s", &shared.spec(""));
    hub.source(KIND, "shop", "1h", &shop.spec("include: [{repository: {name: shared}}]"));
    for name in ["old", "new"] {
        let object = format!(
            "apiVersion: kustomize.toolkit.fluxcd.io/v1\nkind: Kustomization\n\
             metadata: {{name: {name}, namespace: kogge-system}}\n\
             spec: {{interval: 1h, path: shared/{name}, prune: true, \
             sourceRef: {{kind: {KIND}, name: shop}}}}"
        );
        hub.api.apply(&object);
        hub.reports(&format!("ks/{name}"), "Ready=True");
    }
    let uid = || hub.api.get("configmap moves -o jsonpath={.metadata.uid}");
    let before = uid();
    for (from, to) in [("old", "new"), ("new", "old")] {
        shared.git(&format!("mv {from}/moves.yaml {to}"));
        shared.git("commit -qm moved");
        let inventory = "-n kogge-system -o jsonpath={.status.inventory}";
        hub.api.shows(format!("get ks/{to} {inventory}"), "_moves_");
        hub.has("moves", "first");
        assert_eq!(uid(), before);
    }
}

/// Makes `key` the only trusted key.
fn trust(hub: &Sources, key: &str) {
    let key = fs::read_to_string(hub.running.dir().join(format!("{key}.pub"))).expect("it exists");
    let secret = format!(
        "apiVersion: v1\nkind: Secret\nmetadata: {{name: keys, namespace: kogge-system}}\n\
         stringData: {{team.sshpub: {key:?}}}"
    );
    hub.api.apply(&secret);
}

#[test]
fn revision_without_a_trusted_signature_is_never_applied() {
    let Some(hub) = hub() else { return };
    for key in ["good", "other"] {
        run("ssh-keygen", hub.running.dir(), &format!("-q -t ed25519 -N  -f {key}"));
    }
    let shop = Repository::new(&hub, "shop");
    hub.source(KIND, "shop", "1s", &shop.spec(""));
    hub.follow(KIND, "shop");
    hub.has("shop", "first");

    // The artifact from the time before `verify` is no longer used.
    hub.source(KIND, "shop", "1s", &shop.spec("verify: {secretRef: {name: keys}}"));
    hub.reports("gitrepo/shop", "SourceVerified=False VerificationError Secret kogge-system/keys");
    hub.reports("ks/shop", "no artifact with a verified signature");
    trust(&hub, "good");
    hub.reports("gitrepo/shop", "it is not signed");
    let signed = shop.commit("shop", "signed", "good");
    hub.has("shop", "signed");
    hub.reports(
        "gitrepo/shop",
        &format!("SourceVerified=True Succeeded verified signature of commit '{signed}'"),
    );

    shop.commit("shop", "foreign", "other");
    hub.reports("gitrepo/shop", "SourceVerified=False InvalidCommitSignature");
    hub.restores("shop", "signed");
    let plan = hub.api.kogge("plan --from main");
    assert!(!plan.is_success && format!("{plan:?}").contains("could not verify"), "{plan:?}");

    let both = shop.spec("verify: {mode: TagAndHEAD, secretRef: {name: keys}}");
    hub.source(KIND, "shop", "1s", &both);
    hub.reports("gitrepo/shop", "Stalled=True InvalidVerificationMode");
    shop.commit("shop", "tagged", "good");
    shop.git("tag v1.0.0");
    hub.source(KIND, "shop", "1s", &both.replace("branch: main", "semver: 1.x"));
    hub.reports("gitrepo/shop", "SourceVerified=False InvalidGitObject");
    shop.git("tag -u ../good -m release v1.0.1");
    hub.has("shop", "tagged");
    assert_eq!(hub.get("gitrepo/shop", ".status.sourceVerificationMode"), "TagAndHEAD");

    trust(&hub, "other");
    hub.reports("gitrepo/shop", "SourceVerified=False InvalidTagSignature");
    hub.reports("ks/shop", "no artifact with a verified signature");
}
