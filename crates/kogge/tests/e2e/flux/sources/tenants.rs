//! The addresses and the disk space that the sources and builds of tenants can use. The namespace
//! `default` belongs to a tenant.

use std::fs;

use kogge_testkit::{SOON, registry::Server, wait_until};

use super::{Sources, artifact, config_map};

impl Sources {
    /// Applies an object of the tenant, and returns the first message of its `Ready` condition.
    #[track_caller]
    fn verdict(&self, kind: &str, name: &str, spec: &str) -> String {
        let group = if kind == "Kustomization" { "kustomize" } else { "source" };
        let object = format!(
            "apiVersion: {group}.toolkit.fluxcd.io/v1\nkind: {kind}\nmetadata: {{name: {name}}}\n\
             spec: {{interval: 1h, {spec}}}"
        );
        self.api.apply(&object);
        let ready =
            "jsonpath={range .status.conditions[?(@.type=='Ready')]}{.status} {.message}{end}";
        wait_until(SOON, "the object is ready or fails", || {
            let found = self.api.get([kind, name, "-o", ready]);
            (found.starts_with("True") || found.starts_with("False")).then_some(found)
        })
    }

    /// The verdict of the tenant's Kustomization of a path in the OCIRepository `shared`.
    #[track_caller]
    fn built(&self, path: &str) -> String {
        self.reports("ocirepo/shared", "Ready=True");
        let source = "{kind: OCIRepository, name: shared, namespace: kogge-system}";
        self.verdict(
            "Kustomization",
            path,
            &format!("path: {path}, prune: true, sourceRef: {source}"),
        )
    }
}

const SHARED: &str = "--no-cross-namespace-refs=false";

#[test]
fn tenants_reach_no_closed_address_through_git_or_kustomize() {
    let Some(hub) = Sources::start_with(&[SHARED]) else { return };
    let registry = Server::start();
    let closed = Server::start();
    let url = closed.url();
    let named = closed.host().replace("127.0.0.1", "localhost");
    let plugin = |path: &str| {
        format!(
            "{{apiVersion: builtin, kind: ConfigMapGenerator, metadata: {{name: a}}, \
             files: ['a={url}/{path}']}}"
        )
    };
    let files = [
        ("file/kustomization.yaml", "generators: [plugin.yaml]"),
        ("file/plugin.yaml", &plugin("file")),
        ("inline/kustomization.yaml", &format!("generators: [\"{}\"]", plugin("inline"))),
        ("brace/kustomization.yaml", &format!("resources: ['{url}/brace?{{']")),
    ];
    hub.source("OCIRepository", "shared", "1h", &artifact(&registry, "shared", &files));
    let key = "--from-literal=identity=none --from-literal=known_hosts=none";
    hub.api.kubectl(format!("create secret generic key {key}")).ok();
    let ssh = format!("url: 'ssh://{named}/ssh', secretRef: {{name: key}}, timeout: 1s");
    let verdicts = [
        hub.built("file"),
        hub.built("inline"),
        hub.built("brace"),
        hub.verdict("GitRepository", "address", &format!("url: '{url}/address'")),
        hub.verdict("GitRepository", "name", &format!("url: 'http://{named}/name'")),
        hub.verdict("GitRepository", "ssh", &ssh),
    ];
    assert_eq!(closed.requests(), []);
    let (generators, others) = verdicts.split_at(2);
    assert!(generators.iter().all(|it| it.contains("cannot use in a generator")), "{verdicts:#?}");
    assert!(others.iter().all(|it| it.contains("closed to tenants")), "{verdicts:#?}");
}

#[test]
fn flags_open_an_address_forbid_remote_bases_and_limit_the_disk() {
    let open = Server::start();
    let closed = Server::start();
    let opened = format!("--open-addresses={}", open.host());
    let flags = [SHARED, &opened, "--no-remote-bases", "--source-storage=4Mi"];
    let Some(hub) = Sources::start_with(&flags) else { return };
    open.redirect("/moved/info/refs", &format!("{}/info/refs", closed.url()));
    let verdict = hub.verdict("GitRepository", "moved", &format!("url: '{}/moved'", open.url()));
    assert!(verdict.contains("closed to tenants"), "{verdict}");
    assert_eq!((open.requests().is_empty(), closed.requests()), (false, vec![]));

    let remote = format!("resources: ['{}/a.yaml']", open.url());
    let large = "a".repeat(2 << 20);
    let files = [("deploy/kustomization.yaml", remote.as_str()), ("large", &large)];
    let shared = artifact(&open, "shared", &files);
    hub.source("OCIRepository", "shared", "1h", &shared);
    hub.follow("OCIRepository", "shared");
    hub.reports("ks/shared", "the hub runs with --no-remote-bases");

    let verdict = hub.verdict("OCIRepository", "large", &shared);
    assert!(verdict.contains("namespace default would need more than 1Mi"), "{verdict}");
    let small = artifact(&open, "small", &[("a", "a")]);
    assert!(hub.verdict("OCIRepository", "small", &small).starts_with("True"));
}

#[test]
fn copies_of_deleted_sources_and_changed_urls_are_removed() {
    let Some(mut hub) = Sources::start() else { return };
    let registry = Server::start();
    hub.follow("OCIRepository", "shop");
    for name in ["first", "second"] {
        let files = [("deploy/a.yaml", &*config_map("shop", name))];
        hub.source("OCIRepository", "shop", "1h", &artifact(&registry, name, &files));
        hub.has("shop", name);
    }
    let current = hub.copies();
    assert_eq!(current.len(), 1, "{current:?}");

    let data = hub.running.data();
    hub.running.process.kill().expect("it ends");
    fs::create_dir(data.join("hub/git/gone_shop_0123456789ab")).expect("made");
    registry.remove("/v2/second/manifests/latest");
    hub.running.restart();
    wait_until(SOON, "only the copy in use stays", || (hub.copies() == current).then_some(()));
    hub.restores("shop", "second");
    hub.api.delete("ocirepo shop -n kogge-system");
    wait_until(SOON, "the copy is removed", || hub.copies().is_empty().then_some(()));
}
