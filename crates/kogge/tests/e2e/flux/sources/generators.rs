//! ArtifactGenerators, and the Kustomizations and HelmReleases of their ExternalArtifacts.

use std::{fs, path::PathBuf};

use jiff::Timestamp;
use kogge_git::{Author, commit_all, init_with};
use kogge_testkit::{SOON, apps, kubectl::helm_or_skip, registry::Server, skip, wait_until};

use super::{Sources, artifact, config_map};

const REPO: &str = "{alias: repo, kind: GitRepository, name: shop}";
const REVISION: &str = ".status.artifact.revision";

fn author() -> Author {
    Author { name: "test".into(), email: "test@localhost".into() }
}

/// An artifact with the files of a directory of the source `repo` in `deploy`.
fn part(name: &str, directory: &str) -> String {
    let copy = format!("{{from: '@repo/{directory}/**', to: '@artifact/deploy/'}}");
    format!("{{name: '{name}', originRevision: '@repo', copy: [{copy}]}}")
}

fn generator(namespace: &str, name: &str, spec: &str) -> String {
    format!(
        "apiVersion: source.extensions.fluxcd.io/v1beta1\nkind: ArtifactGenerator\n\
         metadata: {{name: {name}, namespace: {namespace}}}\nspec: {{{spec}}}"
    )
}

impl Sources {
    /// Commits the directory `name` with these files, and applies its GitRepository.
    fn repository(&self, name: &str, files: &[(&str, &str)]) -> PathBuf {
        let path = self.running.dir().join(name);
        init_with(&path, files, "first", &author(), Timestamp::UNIX_EPOCH).unwrap();
        let spec = format!("url: 'file://{}', ref: {{branch: main}}", path.display());
        self.source("GitRepository", name, "1h", &spec);
        path
    }

    #[track_caller]
    fn generate(&self, name: &str, sources: &str, artifacts: &str) {
        let spec = format!("sources: [{sources}], artifacts: [{artifacts}]");
        self.api.apply(generator("kogge-system", name, &spec));
    }

    /// Returns the plan for applying a manifest.
    fn plan(&self, manifest: &str) -> String {
        let file = self.running.dir().join("planned.yaml");
        fs::write(&file, manifest).unwrap();
        let plan = self.api.kogge(format!("plan -f {}", file.display()));
        plan.out + &plan.err
    }

    #[track_caller]
    fn lacks(&self, artifact: &str) {
        self.api.wait_gone(["get", "externalartifact", artifact, "-n", "kogge-system"]);
        let has_copy = || self.copies().iter().any(|it| it.contains(&format!("_{artifact}_")));
        wait_until(SOON, "the files are removed", || (!has_copy()).then_some(()));
    }
}

#[test]
fn parts_of_a_repository_are_applied_planned_rebuilt_and_removed() {
    let Some(mut hub) = Sources::start() else { return };
    let web = config_map("web", "first");
    let db = config_map("db", "first");
    let both = [part("web.eu-1", "web"), part("db", "db")].join(",");
    hub.generate("parts.eu-1", REPO, &both);
    hub.reports(
        "ag/parts.eu-1",
        "SourceFetchFailed GitRepository kogge-system/shop does not exist",
    );
    let repository = hub.repository("shop", &[("web/a.yaml", &web), ("db/a.yaml", &db)]);
    for (artifact, name) in [("web.eu-1", "web"), ("db", "db")] {
        hub.follow("ExternalArtifact", artifact);
        hub.has(name, "first");
    }
    let before = hub.get("ea/db", REVISION);
    assert!(before.starts_with("latest@sha256:"), "{before}");

    fs::write(repository.join("web/a.yaml"), config_map("web", "second")).unwrap();
    let commit = commit_all(&repository, "second", &author(), Timestamp::UNIX_EPOCH).unwrap();
    let plan = hub.api.kogge("plan --from main").out;
    assert!(plan.contains(r#""first" -> "second""#) && !plan.contains("configmap/db"), "{plan}");
    let swapped = [part("web.eu-1", "web"), part("db", "web")].join(",");
    let spec = format!("sources: [{REPO}], artifacts: [{swapped}]");
    let plan = hub.plan(&generator("kogge-system", "parts.eu-1", &spec));
    assert!(plan.contains("delete configmap/db"), "{plan}");
    hub.restores("web", "first");

    hub.api.annotate("gitrepo/shop -n kogge-system", "reconcile.fluxcd.io/requestedAt=1");
    hub.has("web", "second");
    hub.api.shows("get ea/db -n kogge-system -o yaml", &commit);
    assert_eq!(hub.get("ea/db", REVISION), before);

    hub.restart_without_cache();
    hub.restores("db", "first");
    hub.api.delete("ea/db -n kogge-system");
    hub.restores("db", "first");
    assert_eq!(hub.get("ea/db", REVISION), before);

    hub.generate("parts.eu-1", REPO, &part("web.eu-1", "none"));
    hub.reports(
        "ag/parts.eu-1",
        "BuildFailed artifact web.eu-1: copy[0] from @repo/none/**: no file",
    );
    hub.restores("db", "first");
    hub.generate("parts.eu-1", REPO, &part("web.eu-1", "web"));
    hub.lacks("db");
    hub.api.delete("ag/parts.eu-1 -n kogge-system");
    hub.lacks("web.eu-1");
    hub.has("db", "first");
}

#[test]
fn rivals_circles_buckets_and_foreign_artifacts_are_reported() {
    let Some(hub) = Sources::start() else { return };
    hub.repository("shop", &[("apps/Web/a.yaml", &config_map("web", "first"))]);
    let each = part("{app}", "apps/{app}");
    let spec = format!("sources: [{REPO}], pathPattern: '@repo/apps/{{app}}', artifacts: [{each}]");
    hub.api.apply(generator("kogge-system", "first", &spec));
    hub.reports("ea/web", "Ready=True");
    assert_eq!(hub.get("ea/web", ".metadata.labels.app"), "web");

    hub.generate("second", REPO, &part("web", "apps"));
    hub.reports("ag/second", "ExternalArtifact web belongs to ArtifactGenerator first");
    hub.api.delete("ag/first -n kogge-system");
    hub.reports("ag/second", "Ready=True");
    hub.generate("second", "{alias: repo, kind: ExternalArtifact, name: web}", &part("web", "a"));
    hub.reports("ag/second", "Stalled=True ValidationFailed spec.sources leads in a circle");
    hub.generate("second", "{alias: repo, kind: Bucket, name: web}", &part("web", "a"));
    hub.reports("ag/second", "Unsupported=True FieldsNotSupported spec.sources[0].kind");

    let foreign = "apiVersion: source.toolkit.fluxcd.io/v1\nkind: ExternalArtifact\n\
                   metadata: {name: own, namespace: kogge-system}\nspec: {}";
    hub.api.apply(foreign);
    hub.follow("ExternalArtifact", "own");
    for object in ["ea/own", "ks/own"] {
        hub.reports(object, "no ArtifactGenerator of this hub made");
    }
}

#[test]
fn tenants_keep_their_limits_in_artifacts() {
    let open = Server::start();
    let closed = Server::start();
    let opened = format!("--open-addresses={}", open.host());
    let Some(hub) = Sources::start_with(&[&opened, "--source-storage=4Mi"]) else { return };
    let remote = format!("resources: ['{}/a.yaml']", closed.url());
    let large = "a".repeat(700 << 10);
    let files = [("app/kustomization.yaml", remote.as_str()), ("large/a", &large)];
    let source = format!(
        "apiVersion: source.toolkit.fluxcd.io/v1\nkind: OCIRepository\nmetadata: {{name: team}}\n\
         spec: {{interval: 1h, {}}}",
        artifact(&open, "team", &files)
    );
    hub.api.apply(&source);
    let team = "{alias: repo, kind: OCIRepository, name: team, namespace: default}";
    hub.generate("trusted", team, &part("app", "app"));
    hub.follow("ExternalArtifact", "app");
    hub.reports("ks/app", "closed to tenants");
    assert_eq!(closed.requests(), []);

    let other = "{alias: repo, kind: ExternalArtifact, name: app, namespace: kogge-system}";
    for (source, artifacts, fault) in [
        (other, part("a", "deploy"), "spec.sources[0]: the hub blocks references"),
        (
            team,
            ('a'..='z').map(|it| part(&it.to_string(), "large")).collect::<Vec<_>>().join(","),
            "more than 1Mi",
        ),
    ] {
        let spec = format!("sources: [{source}], artifacts: [{artifacts}]");
        hub.api.apply(generator("default", "team", &spec));
        hub.api.shows("get ag/team", fault);
    }
}

#[test]
fn chart_is_released_with_merged_values() {
    let Some(_) = helm_or_skip() else { return };
    let Some(hub) = Sources::start() else { return };
    let template = config_map("web", "'{{ .Values.a }}-{{ .Values.b }}'");
    let files = [
        ("web/Chart.yaml", "apiVersion: v2\nname: web\nversion: 1.0.0\n"),
        ("web/values.yaml", "a: chart\nb: chart\n"),
        ("web/templates/a.yaml", &template),
        ("prod.yaml", "b: prod\n"),
    ];
    hub.repository("shop", &files);
    hub.source(
        "HelmChart",
        "web",
        "1h",
        "chart: web, sourceRef: {kind: GitRepository, name: shop}",
    );
    let sources = format!("{REPO}, {{alias: chart, kind: HelmChart, name: web}}");
    let copy = "copy: [{from: '@chart/', to: '@artifact/'}, \
                {from: '@repo/prod.yaml', to: '@artifact/web/values.yaml', strategy: Merge}]";
    hub.generate("web", &sources, &format!("{{name: web, revision: '@chart', {copy}}}"));
    let release = "apiVersion: helm.toolkit.fluxcd.io/v2\nkind: HelmRelease\n\
        metadata: {name: web, namespace: kogge-system}\n\
        spec: {interval: 1h, chartRef: {kind: ExternalArtifact, name: web}, \
        install: {disableWait: true}, upgrade: {disableWait: true}}";
    hub.api.apply(release);
    hub.has("web", "chart-prod");
    hub.reports("hr/web", "with chart web@1.0.0;");
    hub.generate("web", &sources, &format!("{{name: web, {copy}}}"));
    hub.reports("hr/web", "with chart web@1.0.0+");
}

#[test]
fn generators_that_an_earlier_release_stored_stay_with_their_definition() {
    let Some(mut hub) = Sources::start() else { return };
    for (plural, group, kind, version) in [
        ("artifactgenerators", "source.extensions.fluxcd.io", "ArtifactGenerator", "v1beta1"),
        ("externalartifacts", "source.toolkit.fluxcd.io", "ExternalArtifact", "v1"),
    ] {
        let definition = format!(
            "apiVersion: apiextensions.k8s.io/v1\nkind: CustomResourceDefinition\n\
             metadata: {{name: {plural}.{group}}}\nspec: {{group: {group}, scope: Namespaced, \
             names: {{kind: {kind}, plural: {plural}}}, versions: [{{name: {version}, served: true, \
             storage: true, schema: {{openAPIV3Schema: {{type: object}}}}}}]}}"
        );
        hub.api.apply(&definition);
    }
    hub.generate("old", REPO, &part("web", "web"));
    hub.api.annotate("namespace kube-system", "kogge.dev/artifacts-recorded-");
    hub.running.process.kill().unwrap();
    hub.running.restart();
    let is_left = |name: &str| {
        hub.get(&format!("crd/{name}"), r".metadata.annotations.kogge\.dev/flux-on-clusters")
    };
    assert_eq!(is_left("artifactgenerators.source.extensions.fluxcd.io"), "true");
    assert_eq!(is_left("externalartifacts.source.toolkit.fluxcd.io"), "");
}

#[test]
fn artifacts_of_fluxs_main_example_build() {
    let example = apps::or_skip().map(|it| it.join("flux/flux2-kustomize-helm-example"));
    let Some(example) = example else { return };
    let Some(example) =
        skip::unless_given(example.exists().then_some(example), "Flux's example is missing")
    else {
        return;
    };
    let Some(hub) = Sources::start() else { return };
    let files = kogge_git::Tree::of_directory(&example).list(Some(".git/")).unwrap();
    let files =
        files.iter().filter_map(|(path, it)| Some((path.as_str(), str::from_utf8(it).ok()?)));
    hub.repository("flux-system", &files.collect::<Vec<_>>());
    let read = |name: &str| {
        let text = fs::read_to_string(example.join("clusters/staging").join(name)).unwrap();
        text.replace("namespace: flux-system", "namespace: kogge-system")
    };
    hub.api.apply(read("artifacts.yaml"));
    hub.reports("ag/flux-system", "generated 2 artifacts");
    // A plan fetches none of the charts that the example names.
    let plan = hub.plan(&[read("apps.yaml"), read("infrastructure.yaml")].join("\n"));
    for release in ["podinfo", "cert-manager"] {
        assert!(plan.contains(&format!("helmrelease.helm.toolkit.fluxcd.io/{release}")), "{plan}");
    }
}
