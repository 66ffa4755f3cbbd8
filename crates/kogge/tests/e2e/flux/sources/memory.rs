//! The limits in bytes, with a hub whose memory has a cap. The tenant `shop` brings too much, and the
//! tenant `bank` must not notice.

use std::{fs, process::Command};

use kogge_fetch::archive;
use kogge_testkit::{SOON, Setup, TempDir, git, registry::Server, skip, usage, wait_until};

use super::Sources;

/// The cap on the hub's data, which includes memory that it has only reserved.
const CAP_MIB: u64 = 1536;
/// The share of a namespace on disk.
const SHARE_MIB: usize = 8;
const NO_SPACE: &str = "the sources of namespace shop would need more than 8Mi of the hub's disk";
const NO_MEMORY: &str = "the values need more than 256 MiB of memory";
const UNPACKS: &str = "it unpacks to more than 104857600 bytes";
const BRANCH: &str = "ref: {branch: main}";

struct Scene {
    hub: Sources,
    files: Server,
    git: git::Server,
    repositories: TempDir,
}

impl Scene {
    fn start() -> Option<Self> {
        skip::unless(Command::new("git").arg("-v").output().ok(), "git is not installed")?;
        let files = Server::start();
        let repositories = TempDir::new().unwrap();
        let git = git::Server::start(repositories.path().to_owned(), None);
        let open = format!("--open-addresses={},{}", files.host(), git.address());
        let setup = Setup::or_skip(&[&open, &format!("--source-storage={}Mi", 4 * SHARE_MIB)])?;
        let capped = setup.after_shell(&format!("ulimit -c 0 && ulimit -d {}", CAP_MIB << 10));
        // The allocator would reserve 1 GiB at a time, and each processor adds the stack of a thread.
        let capped = capped.env("MIMALLOC_ARENA_RESERVE", "64MiB").env("TOKIO_WORKER_THREADS", "2");
        let hub = Sources::of(capped.hub());
        for it in ["shop", "bank"] {
            let binding =
                format!("--clusterrole=system:kogge:tenant --serviceaccount={it}:default");
            hub.api.create(format!("namespace {it}"));
            hub.api.kubectl(format!("create rolebinding git -n {it} {binding}")).ok();
        }
        Some(Self { hub, files, git, repositories })
    }

    /// Runs a script in a repository, and commits its files. Returns the field with its URL.
    fn commit(&self, name: &str, script: &str) -> String {
        let script = format!(
            "[ -d {name} ] || git init -qb main {name}; cd {name}; {script}; git add -A; \
             git -c core.compression=1 -c user.name=A -c user.email=a@example.com commit -qm more"
        );
        let mut shell = Command::new("sh");
        shell.args(["-ec", &script]).current_dir(&self.repositories);
        assert!(shell.env("GIT_CONFIG_GLOBAL", "/dev/null").status().unwrap().success());
        format!("url: '{}/{name}'", self.git.url)
    }

    /// Pushes an artifact, and returns the fields of an OCIRepository for it.
    fn push(&self, name: &str, layer: &[u8]) -> String {
        self.files.push(name, "latest", ("config", b"{}"), &[("layer", layer)], &[]);
        format!("url: 'oci://{}/{name}', insecure: true", self.files.host())
    }

    /// Applies objects at once. Each has its kind, its name and its fields.
    fn apply(&self, namespace: &str, objects: &[(&str, &str, &str)]) {
        let manifest = |(kind, name, spec): &(&str, &str, &str)| {
            let group = if *kind == "Kustomization" { "kustomize" } else { "source" };
            format!(
                "apiVersion: {group}.toolkit.fluxcd.io/v1\nkind: {kind}\n\
                 metadata: {{name: {name}, namespace: {namespace}}}\nspec: {{interval: 1h, {spec}}}\n"
            )
        };
        self.hub.api.apply(objects.iter().map(manifest).collect::<Vec<_>>().join("---\n"));
    }

    /// Applies objects in `shop`, and waits until the message of each has `text`.
    #[track_caller]
    fn expect(&mut self, kind: &str, names: &[&str], spec: &str, text: &str) {
        self.apply("shop", &names.iter().map(|it| (kind, *it, spec)).collect::<Vec<_>>());
        let ready = "jsonpath={.items[*].status.conditions[?(@.type=='Ready')].message}\
                     {.status.conditions[?(@.type=='Ready')].message}";
        let get = [&["get", kind, "-n", "shop", "-o", ready], names].concat();
        let mut last = String::new();
        // A refusal takes up to ten seconds of a core, of which a busy machine gives only a share.
        wait_until(3 * SOON, &format!("{kind} {names:?} reports {text:?}"), || {
            let ended = self.hub.running.process.status().unwrap();
            assert_eq!(ended, None, "the hub has ended: {}", self.hub.running.process.log_tail(3));
            let messages = self.hub.api.kubectl(&get).result().ok().filter(|it| *it != last)?;
            eprintln!("{kind}: {messages}");
            last = messages;
            (last.matches(text).count() == names.len()).then_some(())
        });
    }

    /// Fetches a new commit of a GitRepository in `shop`.
    #[track_caller]
    fn advance(&self, name: &str, script: &str) {
        self.commit(name, script);
        let head =
            fs::read_to_string(self.repositories.path().join(name).join(".git/refs/heads/main"));
        let head = head.unwrap();
        let api = &self.hub.api;
        let request = format!("reconcile.fluxcd.io/requestedAt={}", head.trim());
        api.kubectl(format!("annotate gitrepo {name} -n shop --overwrite {request}")).ok();
        api.shows(
            format!("get gitrepo {name} -n shop -o jsonpath={{.status.artifact}}"),
            head.trim(),
        );
    }
}

/// A command that writes a file which no compression makes smaller.
fn noise(mib: usize) -> String {
    format!("head -c {} /dev/urandom > noise", mib << 20)
}

/// An object in JSON with 3 MB, whose values need 400 MiB.
fn dense() -> Vec<u8> {
    let nested = format!("{}1{}", r#"{"":"#.repeat(60), "}".repeat(60));
    let head = r#""apiVersion":"v1","kind":"List","name":"a","version":"1.0.0""#;
    format!("{{{head},\"a\":[{}]}}\n", vec![nested; 10_000].join(",")).into_bytes()
}

fn packed(path: &str, content: Vec<u8>) -> Vec<u8> {
    archive::write(&[(path.to_owned(), content)].into())
}

fn kustomization(kind: &str, source: &str) -> String {
    format!("prune: true, sourceRef: {{kind: {kind}, name: {source}}}")
}

#[test]
fn hub_with_capped_memory_refuses_too_much_and_serves_another_tenant() {
    let Some(mut it) = Scene::start() else { return };
    downloads(&mut it);
    builds(&mut it);
    packs(&mut it);
    plans(&mut it);
    let map = "{apiVersion: v1, kind: ConfigMap, metadata: {name: served, namespace: bank}}";
    let source = it.commit("bank", &format!("echo '{map}' > a.yaml; {}", noise(SHARE_MIB / 2)));
    let source = format!("{source}, {BRANCH}");
    let follower = kustomization("GitRepository", "a");
    it.apply("bank", &[("GitRepository", "a", &source), ("Kustomization", "a", &follower)]);
    it.hub.api.shows("get configmaps -n bank", "served");
    let (_, most) = usage::memory_mib(it.hub.running.process.pid()).unwrap();
    eprintln!("the hub has had {most} MiB in memory");
}

fn downloads(it: &mut Scene) {
    let many = ["a", "b", "c", "d", "e", "f", "g", "h", "i", "j", "k", "l"];
    // The rest of a gzip stream may be further members.
    let zeros = archive::gzip(&vec![0; 1 << 20]);
    let bomb = packed("web/zeros", vec![0; 101 << 20]);
    it.expect("OCIRepository", &many[..4], &it.push("bomb", &bomb), UNPACKS);
    it.expect("OCIRepository", &["long"], &it.push("long", &vec![0; 9 << 20]), NO_SPACE);

    it.files.respond("/bomb/index.yaml", 200, &["content-encoding: gzip"], zeros.repeat(1024));
    it.expect("HelmRepository", &["bomb"], &format!("url: '{}/bomb'", it.files.url()), NO_SPACE);
    let charts = [
        ("bomb", bomb, &many[..4], UNPACKS),
        ("dense", packed("web/Chart.yaml", dense()), &many[4..], NO_MEMORY),
        ("long", vec![0; 9 << 20], &["long"][..], NO_SPACE),
    ];
    let mut index = "apiVersion: v1\nentries:\n".to_owned();
    for (name, archive, ..) in &charts {
        index.push_str(&format!("  {name}: [{{version: 1.0.0, urls: [{name}.tgz]}}]\n"));
        it.files.put(&format!("/{name}.tgz"), archive.as_slice());
    }
    it.files.put("/index.yaml", index);
    it.expect("HelmRepository", &["charts"], &format!("url: '{}'", it.files.url()), "stored");
    for (chart, _, names, text) in charts {
        let spec = format!("chart: {chart}, sourceRef: {{kind: HelmRepository, name: charts}}");
        it.expect("HelmChart", names, &spec, text);
    }
}

fn builds(it: &mut Scene) {
    it.expect("OCIRepository", &["dense"], &it.push("dense", &packed("a.yaml", dense())), "stored");
    let spec = kustomization("OCIRepository", "dense");
    it.expect("Kustomization", &["a", "b", "c", "d"], &spec, NO_MEMORY);
    it.hub.api.delete("ocirepo dense -n shop");

    // One annotation for each of many objects.
    let map =
        |it| format!(r#"{{"apiVersion":"v1","kind":"ConfigMap","metadata":{{"name":"m{it}"}}}}"#);
    let maps = (0..20_000).map(map).collect::<Vec<_>>().join("\n") + "\n";
    it.expect(
        "OCIRepository",
        &["maps"],
        &it.push("maps", &packed("a.yaml", maps.into())),
        "stored",
    );
    let common = format!("commonMetadata: {{annotations: {{a: {}}}}}", "a".repeat(100_000));
    let spec = format!("{}, {common}", kustomization("OCIRepository", "maps"));
    it.expect("Kustomization", &["maps"], &spec, NO_MEMORY);
    it.hub.api.delete("ocirepo maps -n shop");
}

fn packs(it: &mut Scene) {
    let zeros = it.commit("zeros", "truncate -s 257M zeros");
    let too_large = "one of its files has more than 256 MiB";
    it.expect("GitRepository", &["zeros"], &format!("{zeros}, {BRANCH}"), too_large);
    let noisy = it.commit("noisy", &format!("echo '{{}}' > kustomization.yaml; {}", noise(9)));
    it.expect("GitRepository", &["noisy"], &format!("{noisy}, {BRANCH}"), NO_SPACE);

    let base = format!("echo 'resources: [{}/noisy//]' > kustomization.yaml", it.git.url);
    let small = it.commit("small", &base);
    it.expect("GitRepository", &["small"], &format!("{small}, {BRANCH}"), "stored");
    it.expect("Kustomization", &["base"], &kustomization("GitRepository", "small"), NO_SPACE);
}

fn plans(it: &mut Scene) {
    it.commit("small", &format!("git checkout -qb next; {}", noise(9)));
    let printed = it.hub.api.kogge("plan --from next");
    assert!((printed.out + &printed.err).contains(NO_SPACE));

    let manifest =
        format!(r#"{{"place":"a.yaml","value":{{"a":[{}1]}}}}"#, r#"{"a":1},"#.repeat(100_000));
    let manifests = vec![manifest; 39].join(",");
    let body = it.hub.running.dir().join("plan.json");
    fs::write(&body, format!(r#"{{"files":{{"namespace":"shop","manifests":[{manifests}]}}}}"#))
        .unwrap();
    let post = format!("create --raw /kogge/v1/plan -f {}", body.display());
    let tenant = "--as=system:serviceaccount:shop:default";
    it.hub.api.kubectl(format!("{post} {tenant}")).fails("values");
}

#[test]
fn old_revisions_give_way_to_other_sources_and_to_new_ones() {
    let Some(mut it) = Scene::start() else { return };
    let busy = it.commit("busy", &noise(2));
    it.expect("GitRepository", &["busy"], &format!("{busy}, {BRANCH}"), "stored");
    // Three revisions fit into the share.
    (0..4).for_each(|_| it.advance("busy", &noise(2)));
    it.hub.api.patch("gitrepo busy -n shop", r#"{"spec":{"suspend":true}}"#);
    let other = it.commit("other", &noise(5));
    it.expect("GitRepository", &["other"], &format!("{other}, {BRANCH}"), "stored");
    let follower = kustomization("GitRepository", "busy");
    it.expect("Kustomization", &["busy"], &follower, "Applied revision");
}
