//! Flux's two example repositories, unedited but for their URLs. Each runs staging and production
//! from one hub. The data lacks Envoy Gateway, so a chart with its kinds stands in.

use std::{fs, path::Path};

use kogge_testkit::{apps, skip};

use super::Instances;
use crate::scenarios::helm::{
    charts::apply,
    instances::{policy, ready},
};

const ENVIRONMENTS: [&str; 2] = ["staging", "production"];
/// The scheme `oci` has no variant for a registry without TLS.
const PLAIN_HTTP: &str = "\n  insecure: true";

/// A fleet whose server has all charts, and whose GitRepository `flux-system` has an example.
fn start(example: &str, charts: &[(&str, &str)]) -> Option<Instances> {
    let folder = apps::folder().filter(|it| it.join("flux").is_dir());
    let data = skip::unless_given(folder, &format!("{} names no folder with flux", apps::FOLDER))?;
    let fleet = Instances::or_skip(&[])?;
    write_gateway(&fleet.running.dir().join("gateway-helm"));
    for (path, version) in charts {
        let chart =
            if path.contains('/') { data.join(path) } else { fleet.running.dir().join(path) };
        fleet.charts.add(&fleet.hub, chart.to_str().unwrap(), version);
        let name = path.rsplit('/').next().unwrap();
        let archive =
            fs::read(fleet.charts.dir.path().join(format!("{name}-{version}.tgz"))).unwrap();
        let layer = ("application/vnd.cncf.helm.chart.content.v1.tar+gzip", archive.as_slice());
        let config = ("application/vnd.cncf.helm.config.v1+json", &b"{}"[..]);
        fleet.charts.server.push(&format!("charts/{name}"), version, config, &[layer], &[]);
    }
    let root = data.join("flux").join(example);
    let server = &fleet.charts.server;
    let registry = format!("oci://{}/charts", server.host());
    let mut files = Vec::new();
    collect(&root, &root, &mut files);
    for (_, text) in &mut files {
        let local = |line: &str| match line.trim().strip_prefix("url: ") {
            Some(url) if url.starts_with("https://") => line.replace(url, &server.url()),
            Some(url) if url.ends_with("/charts") => line.replace(url, &registry) + PLAIN_HTTP,
            Some(url) => line.replace(url.rsplit_once('/').unwrap().0, &registry) + PLAIN_HTTP,
            None => line.to_owned(),
        };
        *text = text.lines().map(|it| local(it) + "\n").collect();
    }
    fleet.hub.create("namespace flux-system");
    fleet.repository("flux-system", "flux-system", &files);
    Some(fleet)
}

fn collect(root: &Path, directory: &Path, files: &mut Vec<(String, String)>) {
    for path in fs::read_dir(directory).unwrap().map(|it| it.unwrap().path()) {
        if path.is_dir() {
            collect(root, &path, files);
        } else {
            let name = path.strip_prefix(root).unwrap().to_str().unwrap().to_owned();
            files.push((name, fs::read_to_string(&path).unwrap()));
        }
    }
}

fn write_gateway(chart: &Path) {
    let definition = |(kind, plural, scope): (&str, &str, &str)| {
        format!(
            "---\napiVersion: apiextensions.k8s.io/v1\nkind: CustomResourceDefinition\n\
             metadata: {{name: {plural}.gateway.networking.k8s.io, \
             annotations: {{api-approved.kubernetes.io: unapproved}}}}\n\
             spec: {{group: gateway.networking.k8s.io, scope: {scope}, names: {{kind: {kind}, plural: {plural}}}, \
             versions: [{{name: v1, served: true, storage: true, schema: \
             {{openAPIV3Schema: {{type: object, x-kubernetes-preserve-unknown-fields: true}}}}}}]}}\n"
        )
    };
    let kinds = [
        ("GatewayClass", "gatewayclasses", "Cluster"),
        ("Gateway", "gateways", "Namespaced"),
        ("HTTPRoute", "httproutes", "Namespaced"),
    ];
    fs::create_dir_all(chart.join("crds")).unwrap();
    fs::write(chart.join("crds/gateway.yaml"), kinds.map(definition).concat()).unwrap();
    fs::write(chart.join("Chart.yaml"), "apiVersion: v2\nname: gateway-helm\nversion: 0.0.1\n")
        .unwrap();
}

/// The Kustomization that `flux bootstrap` would write.
fn bootstrap(path: &str) -> String {
    format!(
        "apiVersion: kustomize.toolkit.fluxcd.io/v1\nkind: Kustomization\n\
         metadata: {{name: flux-system, namespace: flux-system}}\n\
         spec: {{interval: 10m, prune: true, path: '{path}', sourceRef: {{kind: GitRepository, name: flux-system}}}}\n"
    )
}

const PODINFO: [(&str, &str); 2] =
    [("podinfo/charts/podinfo", "6.0.0"), ("podinfo/charts/podinfo", "7.0.0-rc.1")];
const CERT_MANAGER: (&str, &str) = ("charts/cert-manager", "1.0.0");

#[track_caller]
fn check_podinfo(fleet: &Instances, route: &str, path: &str) {
    let chart = fleet.on_members("-n podinfo deploy/podinfo", r".metadata.labels.helm\.sh/chart");
    assert_eq!(chart, ["podinfo-7.0.0-rc.1", "podinfo-6.0.0"]);
    let hosts = fleet.on_members(&format!("-n podinfo {route}/podinfo"), path);
    assert_eq!(hosts, ENVIRONMENTS.map(|it| format!("podinfo.{it}")));
    let role = "-n kube-system role/cert-manager:leaderelection";
    assert_eq!(fleet.on_members(role, ".kind"), ["Role"; 2]);
}

#[test]
fn kustomize_helm_example_runs_both_environments() {
    let charts = [PODINFO[0], PODINFO[1], CERT_MANAGER, ("gateway-helm", "1.8.0")];
    let Some(fleet) = start("flux2-kustomize-helm-example", &charts) else { return };
    let hub = &fleet.hub;
    hub.label("cluster member1", "env=staging");
    hub.label("cluster member2", "env=production");
    let root = bootstrap("./clusters/${MEMBER-CLUSTER-LABEL-KEY-env}");
    apply(hub, &(root + &policy("Kustomization", "flux-system", "")));
    for name in ["flux-system", "infra-controllers.member1", "apps.member1", "apps.member2"] {
        ready(hub, "flux-system", &format!("ks/{name}"), "True");
    }
    check_podinfo(&fleet, "httproute", ".spec.hostnames[0]");
    let servers = fleet.on_members("clusterissuer/letsencrypt", ".spec.acme.server");
    assert_eq!(servers.map(|it| it.contains("staging")), [true, false]);
}

#[test]
fn hub_spoke_example_runs_both_environments() {
    let charts = [PODINFO[0], PODINFO[1], CERT_MANAGER, ("charts/ingress-nginx", "4.0.0")];
    let Some(fleet) = start("flux2-hub-spoke-example", &charts) else { return };
    let hub = &fleet.hub;
    // The example's own Namespaces are for the hub.
    hub.delete("clusterpropagationpolicy everywhere");
    for (name, member) in ENVIRONMENTS.iter().zip(&fleet.members) {
        let path = fleet.running.dir().join(name);
        fs::write(&path, member.kubectl("config view --minify --flatten").ok()).unwrap();
        hub.create(format!("namespace {name}"));
        hub.kubectl(format!(
            "-n {name} create secret generic cluster-kubeconfig --from-file=value={}",
            path.display()
        ))
        .ok();
    }
    apply(hub, &bootstrap("./hub"));
    for name in ["infra-controllers", "apps"] {
        for namespace in ENVIRONMENTS {
            ready(hub, namespace, &format!("ks/{name}"), "True");
        }
    }
    check_podinfo(&fleet, "ingress", ".spec.rules[0].host");
}
