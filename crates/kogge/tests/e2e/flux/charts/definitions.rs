//! Flux's CustomResourceDefinitions on a hub that has these kinds built in.

use std::fs;

use jiff::Timestamp;
use kogge_git::commit_all;
use kogge_testkit::{Fleet, SOON, kogge, registry::Server, wait_until};

use super::{
    Charted, apply,
    git::{author, follow},
};

const RELEASES: &str = "crd/helmreleases.helm.toolkit.fluxcd.io";
const REPOSITORIES: &str = "crd/helmrepositories.source.toolkit.fluxcd.io";
const ON_CLUSTERS: &str = "kogge.dev/flux-on-clusters";

const RELEASE: &str = "apiVersion: helm.toolkit.fluxcd.io/v2\nkind: HelmRelease\n\
                       metadata: {name: web}\nspec: {ofTheNextFlux: first}\n";

const POLICY: &str = "apiVersion: policy.karmada.io/v1alpha1\nkind: ClusterPropagationPolicy\n\
    metadata: {name: flux}\nspec:\n  placement: {clusterAffinity: {clusterNames: [member1]}}\n  \
    resourceSelectors:\n  - {apiVersion: helm.toolkit.fluxcd.io/v2, kind: HelmRelease}\n  \
    - {apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, \
    name: helmreleases.helm.toolkit.fluxcd.io}\n";

/// A definition that accepts any fields.
fn definition(name: &str, kind: &str, version: &str) -> String {
    let name = name.trim_start_matches("crd/");
    let (plural, group) = name.split_once('.').expect("a plural and a group");
    format!(
        "apiVersion: apiextensions.k8s.io/v1\nkind: CustomResourceDefinition\n\
         metadata: {{name: {name}}}\nspec:\n  group: {group}\n  scope: Namespaced\n  \
         names: {{kind: {kind}, plural: {plural}}}\n  versions:\n  \
         - {{name: {version}, served: true, storage: true, subresources: {{status: {{}}}}, schema: \
         {{openAPIV3Schema: {{type: object, x-kubernetes-preserve-unknown-fields: true}}}}}}\n"
    )
}

fn repository(version: &str, server: &Server) -> String {
    server.put("/index.yaml", "apiVersion: v1\n");
    format!(
        "apiVersion: source.toolkit.fluxcd.io/{version}\nkind: HelmRepository\n\
         metadata: {{name: stable}}\nspec: {{url: '{}'}}\n",
        server.url()
    )
}

#[test]
fn definition_of_a_built_in_kind_changes_nothing() {
    let Some(hub) = Charted::start() else { return };
    let server = Server::start();
    let git = "crd/gitrepositories.source.toolkit.fluxcd.io";
    for (name, kind) in [(REPOSITORIES, "HelmRepository"), (git, "GitRepository")] {
        apply(&hub.api, &definition(name, kind, "v1")).unwrap();
        hub.kubectl(&format!("wait --for=condition=Established {name}"));
    }
    for version in ["v1beta2", "v1"] {
        apply(&hub.api, &repository(version, &server)).unwrap();
        hub.ready("helmrepo/stable", "True");
    }
    let error =
        hub.api.kubectl(["annotate", REPOSITORIES, &format!("{ON_CLUSTERS}=true")]).result();
    assert!(error.unwrap_err().contains("delete each HelmRepository first"));
    hub.kubectl(&format!("delete {REPOSITORIES} {git}"));
    hub.reconcile("helmrepo/stable");
    role_edit_only_reads(&hub);
}

fn role_edit_only_reads(hub: &Charted) {
    hub.kubectl("create rolebinding edit --clusterrole=edit --user=jane");
    let may =
        |verb, kind| hub.api.kubectl(["auth", "can-i", "--as=jane", verb, kind]).result().is_ok();
    assert!(
        may("list", "helmcharts") && !may("create", "helmreleases") && !may("get", "providers")
    );
}

#[test]
fn objects_that_an_earlier_release_has_placed_stay_templates() {
    let server = Server::start();
    let Some(mut fleet) = Fleet::or_skip(&[]) else { return };
    let hub = fleet.hub.clone();
    apply(&hub, &definition(RELEASES, "HelmRelease", "v2")).unwrap();
    apply(&hub, &definition(REPOSITORIES, "HelmRepository", "v1")).unwrap();
    hub.annotate("namespace kube-system", "kogge.dev/flux-definitions-recorded-");
    fleet.process.terminate().unwrap();
    fleet.process.wait_exit(SOON).unwrap().expect("it stops");
    fleet.restart();

    for text in [POLICY, RELEASE] {
        apply(&hub, text).unwrap();
    }
    let warning = apply(&hub, &repository("v1", &server)).unwrap();
    assert!(warning.contains("neither fetches nor places this HelmRepository"), "{warning}");
    let chart = "apiVersion: source.toolkit.fluxcd.io/v1\nkind: HelmChart\nmetadata: {name: web}\n\
                 spec: {chart: web, interval: 1h, sourceRef: {kind: HelmRepository, name: stable}}";
    apply(&hub, chart).unwrap();
    hub.shows("get helmchart/web", "the hub fetches no HelmRepository; to change that");
    let field = ["get", "helmrelease/web", "-o", "jsonpath={.spec.ofTheNextFlux}"];
    hub.member("member1").shows(field, "first");
    hub.kubectl(["annotate", RELEASES, &format!("{ON_CLUSTERS}-")]).ok();
    apply(&hub, &RELEASE.replace("first", "second")).unwrap();
    hub.member("member1").shows(field, "second");
    let traces = "jsonpath={.items[*].metadata.finalizers}{.items[*].status.conditions}";
    assert_eq!(hub.get(["helmreleases,helmrepositories", "-o", traces]), "");
    assert_eq!(server.requests(), []);

    let switch = |name| {
        hub.kubectl(["annotate", "--overwrite", name, &format!("{ON_CLUSTERS}=false")]).result()
    };
    assert!(switch(RELEASES).unwrap_err().contains("is placed on clusters"));
    switch(REPOSITORIES).unwrap();
    hub.shows("get helmrepository/stable", "stored artifact");
}

#[test]
fn fields_of_beta_versions_are_never_ignored() {
    let Some(hub) = Charted::start() else { return };
    let release = |chart: &str, rest: &str| {
        format!(
            "apiVersion: helm.toolkit.fluxcd.io/v2beta1\nkind: HelmRelease\nmetadata: {{name: web}}\n\
             spec: {{interval: 1h, suspend: true, {rest} chart: {{spec: {{{chart} chart: web, \
             sourceRef: {{kind: HelmRepository, name: stable}}}}}}}}\n"
        )
    };
    let old = [
        ("valuesFile", release("valuesFile: a.yaml,", "")),
        ("patchesJson6902", release("", "postRenderers: [{kustomize: {patchesJson6902: []}}],")),
    ];
    for (field, text) in &old {
        assert!(apply(&hub.api, text).unwrap_err().contains(field));
    }

    let annotation = format!("metadata: {{annotations: {{{ON_CLUSTERS}: 'true'}}, ");
    let definition = definition(RELEASES, "HelmRelease", "v2beta1");
    apply(&hub.api, &definition.replace("metadata: {", &annotation)).unwrap();
    let off = format!("{ON_CLUSTERS}=false");
    let switch = || {
        hub.api.kubectl(["annotate", "--overwrite", "--dry-run=server", RELEASES, &off]).result()
    };
    for (field, text) in &old {
        wait_until(SOON, "the definition is in effect", || apply(&hub.api, text).ok());
        let refusal = format!("has {field}, which the hub would ignore");
        wait_until(SOON, &refusal, || switch().err().filter(|it| it.contains(&refusal)));
    }
    apply(&hub.api, &release("", "")).unwrap();
    wait_until(SOON, "the hub may run it", || switch().ok());
}

#[test]
fn plan_keeps_the_objects_of_a_pruned_definition() {
    let Some(hub) = Charted::start() else { return };
    let name = "gitrepositories.source.toolkit.fluxcd.io";
    let repository = hub.running.dir().join("repository");
    let other = "apiVersion: v1\nkind: Namespace\nmetadata: {name: shop}\n";
    let files = [("flux.yaml", &*definition(name, "GitRepository", "v1")), ("shop.yaml", other)];
    follow(&hub, &repository, &files);
    let sync = "apiVersion: kustomize.toolkit.fluxcd.io/v1\nkind: Kustomization\n\
        metadata: {name: all}\n\
        spec: {interval: 1h, prune: true, sourceRef: {kind: GitRepository, name: repo}}\n";
    apply(&hub.api, sync).unwrap();
    hub.ready("ks/all", "True");
    fs::remove_file(repository.join("flux.yaml")).unwrap();
    commit_all(&repository, "next", &author(), Timestamp::UNIX_EPOCH).unwrap();

    let mut plan = kogge();
    plan.args(["plan", "--from", "main", "--kubeconfig"]).arg(&hub.api.kubeconfig);
    let plan = String::from_utf8(plan.output().unwrap().stdout).unwrap();
    let deleted: Vec<&str> = plan.lines().filter(|it| it.contains("- delete")).collect();
    assert!(matches!(deleted[..], [only] if only.ends_with(name)), "{plan}");
}
