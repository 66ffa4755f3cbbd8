//! Sources, Providers and Receivers that are instances: their credentials, and shared fetches.

use std::fs;

use kogge_fetch::archive;
use kogge_git::{commit_all, init_with};
use kogge_testkit::{
    git, has_fields,
    registry::{Auth, Server},
};

use super::{Instances, author, kustomization};
use crate::{
    flux::followed::file,
    pulled::now,
    scenarios::helm::{
        charts::{apply, watch},
        instances::{policy, ready},
    },
};

const HOME: &str = "kogge-system";
/// The children are in another namespace than their home.
const NAMESPACE: &str = "sources";

/// Objects of the kinds, each named `app`, with the fields of their spec. Each cluster gets an
/// instance of them.
fn follow(fleet: &Instances, objects: &[(&str, String)]) {
    let mut text = format!("apiVersion: v1\nkind: Namespace\nmetadata: {{name: {NAMESPACE}}}\n");
    for (kind, spec) in objects {
        let version = match *kind {
            "Kustomization" => "kustomize.toolkit.fluxcd.io/v1",
            "Alert" | "Provider" => "notification.toolkit.fluxcd.io/v1beta3",
            "Receiver" => "notification.toolkit.fluxcd.io/v1",
            _ => "source.toolkit.fluxcd.io/v1",
        };
        let interval = if *kind == "Alert" { "" } else { "interval: 1h," };
        text += &format!(
            "---\napiVersion: {version}\nkind: {kind}\n\
             metadata: {{name: app, namespace: {NAMESPACE}}}\nspec: {{{interval} {spec}}}\n"
        );
    }
    fleet.repository(HOME, "root", &[file("all.yaml", &text)]);
    let root = kustomization(HOME, "root", "root", "path: .");
    apply(&fleet.hub, &(policy("Kustomization", "root", "") + &root));
    ready(&fleet.hub, HOME, "ks/root", "2 of 2 clusters");
}

fn both_report(fleet: &Instances, kind: &str, text: &str) {
    for cluster in ["member1", "member2"] {
        ready(&fleet.hub, NAMESPACE, &format!("{kind}/app.{cluster}"), text);
    }
}

fn request(fleet: &Instances, object: &str) {
    let line = format!("-n {NAMESPACE} annotate {object} reconcile.fluxcd.io/requestedAt=1");
    fleet.hub.kubectl(&line).ok();
}

fn config_map(value: &str) -> String {
    format!(
        "apiVersion: v1\nkind: ConfigMap\nmetadata: {{name: app, namespace: default}}\n\
         data: {{a: {value}}}\n"
    )
}

/// Pushes the artifact `app`, and returns the fields of its OCIRepository.
fn artifact(registry: &Server) -> String {
    let layer = archive::write(&[("a.yaml".to_owned(), config_map("oci").into_bytes())].into());
    registry.push("app", "latest", ("config", b"{}"), &[("layer", &layer)], &[]);
    format!("url: 'oci://{}/app', insecure: true", registry.host())
}

/// A fetch of a new commit asks for the references twice: to find the commit, and to download it.
const ONE_FETCH: usize = 2;

const CHART: &str = "chart: shop, sourceRef: {kind: HelmRepository, name: app}";

#[test]
fn equal_sources_of_all_clusters_are_fetched_once() {
    let Some(fleet) = Instances::or_skip(&[]) else { return };
    ready(&fleet.hub, HOME, "helmrepository/shop", "True");
    let path = fleet.running.dir().join("served/app");
    let first = config_map("first");
    init_with(&path, &[("a.yaml", &first)], "first", &author(), now()).unwrap();
    let server = git::Server::start(fleet.running.dir().join("served"), None);
    let registry = Server::start();
    let charts = &fleet.charts.server;
    let objects = [
        ("GitRepository", format!("url: 'http://{}/app', ref: {{branch: main}}", server.address())),
        ("OCIRepository", artifact(&registry)),
        ("HelmRepository", format!("url: '{}'", charts.url())),
        ("HelmChart", CHART.to_owned()),
        ("Kustomization", "prune: true, sourceRef: {kind: GitRepository, name: app}".to_owned()),
    ];
    let earlier = charts.requests().len();
    follow(&fleet, &objects);
    for (kind, _) in &objects {
        both_report(&fleet, kind, "True");
    }
    assert_eq!(fleet.on_members("configmap/app", ".data.a"), ["first"; 2]);
    let listings = || server.requests().iter().filter(|it| it.ends_with("/info/refs")).count();
    let count = |all: &[kogge_testkit::registry::Request], part: &str| {
        all.iter().filter(|it| it.path.contains(part)).count()
    };
    let pulls = registry.requests();
    let downloads = charts.requests().split_off(earlier);
    assert_eq!(listings(), ONE_FETCH);
    assert_eq!([count(&pulls, "/manifests/"), count(&pulls, "/blobs/")], [1; 2]);
    assert_eq!([count(&downloads, "index.yaml"), count(&downloads, ".tgz")], [1; 2]);

    // Each can fetch into its copy, whichever has fetched before.
    for (member, name) in fleet.members.iter().zip(["member1", "member2"]) {
        fs::write(path.join("a.yaml"), config_map(name)).unwrap();
        commit_all(&path, name, &author(), now()).unwrap();
        request(&fleet, &format!("gitrepository/app.{name}"));
        member.shows("get configmap app -o jsonpath={.data.a}", name);
        assert_eq!(listings(), ONE_FETCH);
    }
}

#[test]
fn credentials_come_from_the_cluster_or_else_from_the_home_namespace() {
    let Some(fleet) = Instances::or_skip(&[]) else { return };
    ready(&fleet.hub, HOME, "helmrepository/shop", "True");
    let registry = Server::start();
    let charts = &fleet.charts.server;
    let login = |user: &str| {
        let auths = format!(
            r#"{{"auths":{{"{}":{{"username":"{user}","password":"secret"}}}}}}"#,
            registry.host()
        );
        format!(
            "create secret generic login --from-literal=username={user} \
             --from-literal=password=secret --from-literal=token={user} \
             --from-literal=.dockerconfigjson={auths}"
        )
    };
    for server in [&registry, charts] {
        server.require(Auth::Basic("home", "secret"));
    }
    fleet.hub.delete("clusterpropagationpolicy everywhere");
    fleet.hub.create(format!("namespace {NAMESPACE}"));
    fleet.hub.kubectl(format!("-n {NAMESPACE} {}", login("home"))).ok();
    let secret = "secretRef: {name: login}";
    let objects = [
        ("OCIRepository", format!("{}, {secret}", artifact(&registry))),
        ("HelmRepository", format!("url: '{}', {secret}", charts.url())),
        ("HelmChart", CHART.to_owned()),
        ("Provider", format!("type: generic, address: '{}', {secret}", registry.url())),
        (
            "Receiver",
            format!("type: generic, resources: [{{kind: HelmChart, name: app}}], {secret}"),
        ),
    ];
    follow(&fleet, &objects);
    let provider = |text: &str| {
        let path = "{.status.conditions[*].message}";
        watch(&fleet.hub, NAMESPACE, "provider/app.member1", path, |it| has_fields(it, text));
    };
    let missing = "does not exist on cluster member1, nor in namespace kogge-system of the hub";
    for kind in ["OCIRepository", "HelmRepository", "Receiver"] {
        ready(&fleet.hub, NAMESPACE, &format!("{kind}/app.member1"), missing);
    }
    provider(missing);

    fleet.members[1].kubectl(format!("-n {NAMESPACE} {}", login("other"))).ok();
    fleet.hub.kubectl(format!("-n {HOME} {}", login("home"))).ok();
    ready(&fleet.hub, NAMESPACE, "OCIRepository/app.member1", "is not shared with cluster member1");
    fleet.hub.annotate(format!("-n {HOME} secret login"), "kogge.dev/share-with-clusters=*");
    for kind in ["OCIRepository", "HelmRepository", "HelmChart", "Receiver"] {
        ready(&fleet.hub, NAMESPACE, &format!("{kind}/app.member1"), "True");
    }
    provider("nothing was sent yet");
    // The server refuses the login of member2, and the result of member1 does not count for it.
    for kind in ["OCIRepository", "HelmRepository"] {
        let object = format!("{kind}/app.member2");
        ready(&fleet.hub, NAMESPACE, &object, "401");
        let line = format!("-n {NAMESPACE} get {object} -o jsonpath={{.status.artifact}}");
        assert_eq!(fleet.hub.kubectl(&line).ok(), "");
    }

    fleet.members[1].delete(format!("-n {NAMESPACE} secret login"));
    request(&fleet, "helmrepository/app.member2");
    both_report(&fleet, "HelmChart", "True");
}

/// A simulated cluster has no proxy for Services, so its refusal shows the way of the alert.
#[test]
fn alert_for_a_service_goes_to_the_cluster_of_its_provider() {
    let Some(fleet) = Instances::or_skip(&[]) else { return };
    let registry = Server::start();
    let address = "http://alertmanager.monitoring.svc:9093/api/v2/alerts";
    let sources = "eventSources: [{kind: OCIRepository, name: '*'}]";
    let objects = [
        ("Provider", format!("type: alertmanager, address: '{address}'")),
        ("Alert", format!("providerRef: {{name: app}}, {sources}")),
        ("OCIRepository", artifact(&registry)),
    ];
    follow(&fleet, &objects);
    both_report(&fleet, "OCIRepository", "True");
    registry.require(Auth::Basic("home", "secret"));
    request(&fleet, "ocirepo/app.member2");
    let path = "{.status.conditions[*].message}";
    watch(&fleet.hub, NAMESPACE, "provider/app.member2", path, |message| {
        message.contains("cluster member2 responded for the Service with 40")
    });
}
