//! Tenants of a hub: a Kustomization has the rights of its ServiceAccount, and a GitRepository
//! cannot read files of the hub's machine. Namespaces from older releases keep their rights at
//! first.

use std::{fs, path::PathBuf, process::Command};

use jiff::Timestamp;
use kogge_git::{Author, commit_all, init_with};
use kogge_testkit::{Api, Hub, SOON, kogge, kubectl, wait_until};

/// A hub with the namespaces of two tenants, `shop` and `bank`.
struct Tenants {
    api: Api,
    running: Hub,
    repository: PathBuf,
}

/// The flag that allows tenants to use the repository of the administrator.
const SHARED: [&str; 1] = ["--no-cross-namespace-refs=false"];
/// The flags that give all Kustomizations the hub's rights, as in releases without tenants.
const OPEN: [&str; 2] = ["--default-service-account=", "--no-cross-namespace-refs=false"];

const MESSAGE: &str = "jsonpath={.status.conditions[?(@.type=='Ready')].message}";

fn config_map(namespace: &str, name: &str) -> String {
    format!("apiVersion: v1\nkind: ConfigMap\nmetadata: {{name: {name}, namespace: {namespace}}}\n")
}

fn source(namespace: &str, repository: &str) -> String {
    format!(
        "apiVersion: source.toolkit.fluxcd.io/v1\nkind: GitRepository\n\
         metadata: {{name: repo, namespace: {namespace}}}\n\
         spec: {{url: 'file://{repository}', interval: 1s, ref: {{branch: main}}}}\n"
    )
}

/// Returns a Kustomization in namespace `shop`, with the GitRepository in namespace `from`.
fn kustomization(name: &str, from: &str, more: &str) -> String {
    format!(
        "apiVersion: kustomize.toolkit.fluxcd.io/v1\nkind: Kustomization\n\
         metadata: {{name: {name}, namespace: shop}}\n\
         spec: {{interval: 1s, path: ./{name}, prune: true, \
         sourceRef: {{kind: GitRepository, name: repo, namespace: {from}}}{more}}}\n"
    )
}

fn author() -> (Author, Timestamp) {
    let author = Author { name: "test".into(), email: "test@localhost".into() };
    (author, Timestamp::from_second(1_800_000_000).expect("a time"))
}

impl Tenants {
    /// `None` without kubectl.
    fn start(files: &[(&str, &str)], flags: &[&str]) -> Option<Self> {
        let running = Hub::or_skip(flags)?;
        let (author, time) = author();
        let repository = running.dir().join("repository");
        init_with(&repository, files, "first", &author, time).expect("made");
        let it = Self { api: running.api.clone(), running, repository };
        for namespace in ["kogge-system", "shop", "bank"] {
            it.api.create(["namespace", namespace]);
        }
        it.api.apply(source("kogge-system", &it.repository.display().to_string()));
        Some(it)
    }

    fn restart(&mut self, flags: &[&str]) {
        self.running.stop();
        self.start_again(flags);
    }

    fn start_again(&mut self, flags: &[&str]) {
        self.running.setup.args = flags.iter().map(|it| (*it).to_owned()).collect();
        self.running.restart();
    }

    fn remove(&self, file: &str) {
        fs::remove_file(self.repository.join(file)).expect("removed");
        self.commit();
    }

    fn commit(&self) {
        let (author, time) = author();
        commit_all(&self.repository, "changed", &author, time).expect("committed");
    }

    /// Starts the hub again with its keys and without its objects, but with the repository.
    fn lose_store(&mut self, flags: &[&str]) {
        self.running.stop();
        fs::remove_dir_all(self.running.data().join("hub/store")).expect("removed");
        self.start_again(flags);
        for namespace in ["kogge-system", "shop"] {
            self.api.create(["namespace", namespace]);
        }
        self.api.apply(source("kogge-system", &self.repository.display().to_string()));
    }

    /// Runs `kogge recovery end`. Returns its error if it fails.
    fn end_recovery(&self, flags: &[&str]) -> Result<(), String> {
        let mut command = kogge();
        command.args(["recovery", "end"]).args(flags);
        command.arg("--kubeconfig").arg(&self.api.kubeconfig);
        let output = command.output().expect("kogge runs");
        let error = String::from_utf8_lossy(&output.stderr).into_owned();
        if output.status.success() { Ok(()) } else { Err(error) }
    }

    /// Waits until the condition Ready of an object in namespace `shop` contains a text. Returns
    /// the message.
    #[track_caller]
    fn wait_message(&self, object: &str, text: &str) -> String {
        self.api.shows(["get", object, "-n", "shop", "-o", MESSAGE], text)
    }

    /// Runs the last command in a message, as a user would.
    #[track_caller]
    fn run_last_command(&self, message: &str) {
        self.run_commands(&message[message.rfind("run: ").expect("a command")..]);
    }

    /// Runs all commands in a message.
    #[track_caller]
    fn run_commands(&self, message: &str) {
        for step in message.split("; ") {
            if let Some((_, command)) = step.split_once("run: kubectl") {
                self.shell(&format!("kubectl{command}"));
            } else if let Some((_, command)) = step.split_once("run: kogge") {
                self.shell(&format!("{}{command}", env!("CARGO_BIN_EXE_kogge")));
            }
        }
    }

    #[track_caller]
    fn shell(&self, command: &str) {
        let mut shell = Command::new("/bin/sh");
        let directory = self.running.dir().join("bin");
        fs::create_dir_all(&directory).expect("made");
        let link = directory.join("kubectl");
        if !link.exists() {
            std::os::unix::fs::symlink(&self.api.kubectl_binary, &link).expect("linked");
        }
        let known = kubectl::command(&link, &self.api.kubeconfig);
        shell.args(["-c", command]).envs(known.get_envs().filter_map(|(key, it)| Some((key, it?))));
        let output = shell.env("PATH", &directory).output().expect("sh runs");
        assert!(output.status.success(), "{command}: {}", String::from_utf8_lossy(&output.stderr));
    }

    #[track_caller]
    fn is_absent(&self, object: &str, namespace: &str) {
        let found = self.api.kubectl(["get", object, "-n", namespace]).result();
        assert!(found.as_ref().is_err_and(|it| it.contains("NotFound")), "{object}: {found:?}");
    }

    #[track_caller]
    fn has(&self, object: &str, namespace: &str) {
        self.api.get([object, "-n", namespace]);
    }
}

const ADMIN_FOR_EVE: &str = "
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: eve}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: cluster-admin}
subjects: [{apiGroup: rbac.authorization.k8s.io, kind: User, name: eve}]
";

#[test]
fn tenants_write_with_the_rights_of_their_service_account() {
    let Some(it) = Tenants::start(
        &[
            ("app/web.yaml", &config_map("shop", "web")),
            ("fleet/beside.yaml", &config_map("shop", "beside")),
            ("fleet/eve.yaml", ADMIN_FOR_EVE),
            ("other/beside.yaml", &config_map("shop", "beside")),
            ("other/web.yaml", &config_map("bank", "web")),
        ],
        &SHARED,
    ) else {
        return;
    };
    it.api.apply(kustomization("app", "kogge-system", ""));
    let output =
        it.wait_message("kustomization/app", "ServiceAccount shop/default may not create or patch");
    it.is_absent("configmap/web", "shop");
    it.run_last_command(&output);
    it.wait_message("kustomization/app", "Applied revision");
    it.has("configmap/web", "shop");

    // The account now has a tenant's rights in its namespace, and none elsewhere.
    it.api.apply(kustomization("fleet", "kogge-system", ""));
    it.wait_message(
        "kustomization/fleet",
        "clusterrolebindings.rbac.authorization.k8s.io in the whole",
    );
    it.is_absent("clusterrolebinding/eve", "shop");
    it.api.apply(kustomization("other", "kogge-system", ""));
    let output = it.wait_message(
        "kustomization/other",
        "may not create or patch configmaps in namespace bank",
    );
    it.is_absent("configmap/web", "bank");
    it.is_absent("configmap/beside", "shop");
    it.run_last_command(&output);
    it.wait_message("kustomization/other", "Applied revision");
    it.has("configmap/web", "bank");
    it.has("configmap/beside", "shop");
}

#[test]
fn tenants_cannot_read_sources_secrets_and_files_of_others() {
    let files = [("app/web.yaml", "")];
    let Some(it) = Tenants::start(&files, &[]) else { return };
    it.api.apply(kustomization("app", "kogge-system", ""));
    it.wait_message(
        "kustomization/app",
        "GitRepository kogge-system/repo cannot be used from namespace shop",
    );
    let reason = "jsonpath={.status.conditions[?(@.type=='Stalled')].reason}";
    it.api.shows(["get", "kustomization/app", "-n", "shop", "-o", reason], "AccessDenied");

    it.api.apply(source("shop", &it.repository.display().to_string()));
    it.wait_message("gitrepository/repo", "machine of the hub");

    let secret = "{apiVersion: v1, kind: Secret, name: token, namespace: kogge-system}";
    it.api.apply(kustomization("health", "shop", &format!(", healthChecks: [{secret}]")));
    it.wait_message("kustomization/health", "may not get secrets in namespace kogge-system");
    it.api.apply(kustomization("order", "shop", ", dependsOn: [{name: a, namespace: bank}]"));
    it.wait_message(
        "kustomization/order",
        "may not get kustomizations.kustomize.toolkit.fluxcd.io in",
    );
}

#[test]
fn tenants_delete_with_the_rights_of_their_service_account() {
    let files = [("one", "app/one.yaml"), ("two", "app/two.yaml")];
    let files = files.map(|(name, path)| (path, config_map("shop", name)));
    let files = files.each_ref().map(|(path, text)| (*path, text.as_str()));
    let Some(it) = Tenants::start(&files, &SHARED) else { return };
    let account = "--serviceaccount=shop:default";
    let verbs = ["--verb=get,create,patch", "--resource=configmaps"];
    it.api.kubectl([&["create", "role", "writer", "-n", "shop"], &verbs[..]].concat()).ok();
    it.api
        .kubectl(["create", "rolebinding", "writer", "-n", "shop", "--role=writer", account])
        .ok();
    it.api.apply(kustomization("app", "kogge-system", ""));
    it.wait_message("kustomization/app", "Applied revision");

    it.remove("app/two.yaml");
    it.wait_message("kustomization/app", "may not delete configmaps in namespace shop");
    it.has("configmap/two", "shop");
    it.api.delete("kustomization/app -n shop --wait=false");
    let output =
        it.wait_message("kustomization/app", "may not delete configmaps in namespace shop");
    it.has("configmap/one", "shop");
    it.run_last_command(&output);
    it.api.wait_gone(["get", "kustomization/app", "-n", "shop"]);
    it.is_absent("configmap/one", "shop");
    it.is_absent("configmap/two", "shop");
}

#[test]
fn kustomization_without_service_account_leaves_its_objects() {
    let Some(it) = Tenants::start(&[("app/web.yaml", &config_map("shop", "web"))], &SHARED) else {
        return;
    };
    it.api.apply(kustomization("app", "kogge-system", ", serviceAccountName: ci"));
    it.run_last_command(
        &it.wait_message("kustomization/app", "ServiceAccount shop/ci does not exist"),
    );
    it.run_last_command(
        &it.wait_message("kustomization/app", "ServiceAccount shop/ci may not create or patch"),
    );
    it.wait_message("kustomization/app", "Applied revision");
    it.api.delete("serviceaccount/ci -n shop");
    it.wait_message("kustomization/app", "ServiceAccount shop/ci does not exist");
    it.api.delete("kustomization/app -n shop");
    it.has("configmap/web", "shop");
    it.api.shows("get events -n shop", "so these objects stay");
}

#[test]
fn tenants_cannot_block_deletions_of_others() {
    let web = config_map("shop", "web");
    let files = [("app/rest.yaml", &config_map("shop", "rest")), ("app/web.yaml", &web)];
    let files = files.map(|(path, text)| (path, text.as_str()));
    let Some(it) = Tenants::start(&[&files[..], &[("copy/web.yaml", &web)]].concat(), &SHARED)
    else {
        return;
    };
    let role = "--clusterrole=cluster-admin";
    for namespace in ["shop", "bank"] {
        let account = format!("--serviceaccount={namespace}:default");
        it.api.kubectl(["create", "rolebinding", "all", "-n", namespace, role, &account]).ok();
    }
    it.api.apply(kustomization("app", "kogge-system", ""));
    it.wait_message("kustomization/app", "Applied revision");
    it.api.apply(
        kustomization("copy", "kogge-system", "").replace("namespace: shop", "namespace: bank"),
    );
    it.api.shows("get kustomization/copy -n bank", "may not patch configmaps");
    it.remove("app/web.yaml");
    it.api.wait_gone(["get", "configmap/web", "-n", "shop"]);
}

#[test]
fn older_namespaces_keep_their_rights_until_switched() {
    let web = config_map("bank", "web");
    let Some(mut it) = Tenants::start(&[("app/web.yaml", &web), ("late/web.yaml", &web)], &OPEN)
    else {
        return;
    };
    it.api.apply(source("shop", &it.repository.display().to_string()));
    it.api.apply(kustomization("app", "shop", ""));
    it.wait_message("kustomization/app", "Applied revision");
    // An older release leaves a store without this mark.
    let mark = "kogge.dev/trusted-namespaces";
    it.api.kubectl(["annotate", "namespace", "kube-system", &format!("{mark}-")]).ok();

    it.restart(&[]);
    it.api.delete("configmap/web -n bank");
    it.api.shows("get configmap/web -n bank", "web");
    let warning = "jsonpath={.status.conditions[?(@.type=='HubRights')].message}";
    let warned = |object| ["get", object, "-n", "shop", "-o", warning];
    it.api.shows(warned("gitrepository/repo"), "the SSH keys of the hub's machine");
    let output = it.api.shows(warned("kustomization/app"), "admin rights in the fleet");
    let late =
        kustomization("late", "kogge-system", "").replace("namespace: shop", "namespace: bank");
    it.api.apply(&late);
    it.api.shows("get kustomization/late -n bank", "cannot be used from namespace bank");

    it.run_last_command(&output);
    it.wait_message("gitrepository/repo", "machine of the hub");
    it.wait_message("kustomization/app", "ServiceAccount shop/default may not patch configmaps");
    assert_eq!(it.api.kubectl(warned("kustomization/app")).ok(), "");

    // The old rights do not return.
    it.api.delete("configmap/trusted-namespaces -n kogge-system");
    it.restart(&[]);
    it.api.delete("configmap/web -n bank");
    it.wait_message(
        "kustomization/app",
        "ServiceAccount shop/default may not create or patch configmaps",
    );
    it.is_absent("configmap/web", "bank");
}

#[test]
fn switching_a_namespace_interrupts_no_updates() {
    let role =
        "apiVersion: rbac.authorization.k8s.io/v1\nkind: ClusterRole\nmetadata: {name: empty}\n";
    let files = [("app/web.yaml", &*config_map("bank", "web")), ("app/role.yaml", role)];
    let Some(mut it) = Tenants::start(&files, &OPEN) else { return };
    it.api.apply(source("shop", &it.repository.display().to_string()));
    it.api.apply(kustomization("app", "kogge-system", ""));
    it.wait_message("kustomization/app", "Applied revision");
    it.api.annotate("namespace kube-system", "kogge.dev/trusted-namespaces-");
    it.restart(&SHARED);

    let warning = "jsonpath={.status.conditions[?(@.type=='HubRights')].message}";
    let warned = ["get", "kustomization/app", "-n", "shop", "-o", warning];
    let output = it.api.shows(warned, "may not delete or patch configmaps in namespace bank");
    assert!(
        output.contains("clusterroles.rbac.authorization.k8s.io in the whole fleet"),
        "{output}"
    );
    // The hub has no command for such a right.
    it.shell(
        "kubectl create clusterrole roles --verb=get,patch,delete --resource=clusterroles && \
         kubectl create clusterrolebinding roles --clusterrole=roles --serviceaccount=shop:default",
    );
    it.run_commands(&output);
    wait_until(SOON, "the namespace is switched", || {
        it.api.kubectl(warned).ok().is_empty().then_some(())
    });
    it.api.delete("configmap/web -n bank");
    it.api.shows("get configmap/web -n bank", "web");

    it.run_commands("run: kogge trust shop");
    it.api.shows(warned, "has the rights that this one needs");
}

#[test]
fn moved_object_waits_for_the_rights_of_its_new_kustomization() {
    let [data, rest, own] = ["data", "rest", "own"].map(|it| config_map("shop", it));
    let files = [("apps/data.yaml", &*data), ("apps/rest.yaml", &*rest), ("db/own.yaml", &*own)];
    let Some(it) = Tenants::start(&files, &SHARED) else { return };
    for account in ["deployer", "dba"] {
        it.api.create(["serviceaccount", account, "-n", "shop"]);
    }
    let account = "--serviceaccount=shop:deployer";
    let role = "--clusterrole=cluster-admin";
    it.api.kubectl(["create", "rolebinding", "deployer", "-n", "shop", role, account]).ok();
    it.api.apply(kustomization("apps", "kogge-system", ", serviceAccountName: deployer"));
    it.api.apply(kustomization("db", "kogge-system", ", serviceAccountName: dba"));
    it.wait_message("kustomization/apps", "Applied revision");
    it.wait_message(
        "kustomization/db",
        "ServiceAccount shop/dba may not create or patch configmaps",
    );
    let uid = ["get", "configmap/data", "-n", "shop", "-o", "jsonpath={.metadata.uid}"];
    let before = it.api.kubectl(uid).ok();

    let [from, to] = ["apps/data.yaml", "db/data.yaml"].map(|file| it.repository.join(file));
    fs::rename(from, to).expect("moved");
    it.commit();
    let owner = "jsonpath={.metadata.labels.kustomize\\.toolkit\\.fluxcd\\.io/name}";
    it.api.shows(["get", "configmap/data", "-n", "shop", "-o", owner], "db");
    it.run_last_command(
        &it.wait_message("kustomization/db", "ServiceAccount shop/dba may not create or patch"),
    );
    it.wait_message("kustomization/db", "Applied revision");
    assert_eq!(it.api.kubectl(uid).ok(), before, "it was deleted");
}

const POLICY: &str = "
apiVersion: policy.karmada.io/v1alpha1
kind: PropagationPolicy
metadata: {name: all, namespace: velero}
spec:
  resourceSelectors: [{apiVersion: v1, kind: ConfigMap}]
  placement: {clusterAffinity: {}}
";

#[test]
fn recovery_does_not_end_while_rights_are_missing() {
    let files = [("app/web.yaml", &*config_map("shop", "web"))];
    let Some(mut it) = Tenants::start(&files, &SHARED) else { return };
    it.lose_store(&SHARED);
    it.api.apply(kustomization("app", "kogge-system", ""));
    it.api.create("namespace velero");
    it.api.apply(POLICY);
    let missing =
        it.wait_message("kustomization/app", "ServiceAccount shop/default may not create");
    let refused = it.end_recovery(&[]).expect_err("objects are missing");
    assert!(refused.contains("are not ready: shop/app."), "{refused}");
    assert!(refused.contains("are reserved: velero/all."), "{refused}");

    it.run_last_command(&missing);
    it.wait_message("kustomization/app", "Applied revision");
    it.api.annotate("namespace velero", "kogge.dev/reserved=false");
    assert_eq!(it.end_recovery(&[]), Ok(()));
}

#[test]
fn recovery_can_be_ended_by_force() {
    let Some(mut it) = Tenants::start(&[("app/web.yaml", "")], &SHARED) else { return };
    it.lose_store(&SHARED);
    it.api.apply(kustomization("nowhere", "kogge-system", ""));
    let refused = it.end_recovery(&[]).expect_err("it cannot be built");
    assert!(refused.contains("kogge recovery end --force"), "{refused}");
    assert_eq!(it.end_recovery(&["--force"]), Ok(()));
}

#[test]
fn recovery_does_not_wait_for_health_checks() {
    let job = "apiVersion: batch/v1\nkind: Job\nmetadata: {name: web, namespace: shop}\n\
               spec: {template: {spec: {restartPolicy: Never, containers: [{name: web, image: nginx}]}}}\n";
    let files = [("app/web.yaml", job), ("late/late.yaml", &*config_map("shop", "late"))];
    let Some(mut it) = Tenants::start(&files, &OPEN) else { return };
    it.lose_store(&OPEN);
    it.api.apply(kustomization("app", "kogge-system", ", wait: true"));
    it.api.apply(kustomization("late", "kogge-system", ", dependsOn: [{name: app}]"));
    it.wait_message("kustomization/late", "Applied revision");
    assert_eq!(it.end_recovery(&[]), Ok(()));
    it.wait_message("kustomization/app", "job.batch/web");
}
