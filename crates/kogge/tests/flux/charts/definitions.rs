//! Flux's CustomResourceDefinitions on a hub that has these kinds built in.

use kogge_testkit::registry::Server;

use super::{Hub, apply};
use crate::common::{Kubectl, SOON, up};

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
    let Some(hub) = Hub::start() else { return };
    let (server, git) = (Server::start(), "crd/gitrepositories.source.toolkit.fluxcd.io");
    for (name, kind) in [(REPOSITORIES, "HelmRepository"), (git, "GitRepository")] {
        apply(&hub.kubectl, &definition(name, kind, "v1")).unwrap();
        hub.kubectl(&format!("wait --for=condition=Established {name}"));
    }
    for version in ["v1beta2", "v1"] {
        apply(&hub.kubectl, &repository(version, &server)).unwrap();
        hub.ready("helmrepo/stable", "True");
    }
    let error = hub.kubectl.run(&["annotate", REPOSITORIES, &format!("{ON_CLUSTERS}=true")]);
    assert!(error.unwrap_err().contains("delete each HelmRepository first"));
    hub.kubectl(&format!("delete {REPOSITORIES} {git}"));
    hub.reconcile("helmrepo/stable");
    assert!(apply(&hub.kubectl, POLICY).unwrap().contains("the hub runs each HelmRelease itself"));
    role_edit_only_reads(&hub);
}

fn role_edit_only_reads(hub: &Hub) {
    hub.kubectl("create rolebinding edit --clusterrole=edit --user=jane");
    let may = |verb, kind| hub.kubectl.run(&["auth", "can-i", "--as=jane", verb, kind]).is_ok();
    assert!(
        may("list", "helmcharts") && !may("create", "helmreleases") && !may("get", "providers")
    );
}

#[test]
fn objects_that_an_earlier_release_has_placed_stay_templates() {
    let (dir, server) = (tempfile::tempdir().unwrap(), Server::start());
    let data = dir.path().join("data");
    let Some(hub) = Kubectl::or_skip(data.join("kubeconfig")) else { return };
    let mut process = up(&data);
    apply(&hub, &definition(RELEASES, "HelmRelease", "v2")).unwrap();
    apply(&hub, &definition(REPOSITORIES, "HelmRepository", "v1")).unwrap();
    hub.ok(&["annotate", "namespace", "kube-system", "kogge.dev/flux-definitions-recorded-"]);
    process.terminate().unwrap();
    process.wait_exit(SOON).unwrap().expect("it stops");
    let _process = up(&data);

    for text in [POLICY, RELEASE, &repository("v1", &server)] {
        apply(&hub, text).unwrap();
    }
    let field = ["get", "helmrelease/web", "-o", "jsonpath={.spec.ofTheNextFlux}"];
    hub.member("member1").wait(&field, "first");
    hub.ok(&["annotate", RELEASES, &format!("{ON_CLUSTERS}-")]);
    apply(&hub, &RELEASE.replace("first", "second")).unwrap();
    hub.member("member1").wait(&field, "second");
    let traces = "jsonpath={.items[*].metadata.finalizers}{.items[*].status.conditions}";
    assert_eq!(hub.ok(&["get", "helmreleases,helmrepositories", "-o", traces]), "");
    assert_eq!(server.requests(), []);

    let switch =
        |name| hub.run(&["annotate", "--overwrite", name, &format!("{ON_CLUSTERS}=false")]);
    assert!(switch(RELEASES).unwrap_err().contains("is placed on clusters"));
    switch(REPOSITORIES).unwrap();
    hub.wait(&["get", "helmrepository/stable"], "stored artifact");
}
