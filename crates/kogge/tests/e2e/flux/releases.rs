//! HelmReleases on a fleet with tenants. The steps share one hub, and run at the same time.

use std::{fs, thread};

use kogge_testkit::{Api, Fleet, apps, has_fields, kubectl::helm_or_skip, registry::Server, skip};

use crate::scenarios::helm::{
    self,
    charts::{ALL_KINDS, Charts, apply, namespace, shows_ready, watch},
};

const CHART: &str = "chart: {spec: {chart: shop, \
                     sourceRef: {kind: HelmRepository, name: shop, namespace: kogge-system}}}";
const NO_HOOKS: &str = "install: {disableHooks: true}, upgrade: {disableHooks: true}";

/// A hub with a repository of charts for its tenants.
struct Tenants {
    hub: Api,
    charts: Charts,
}

/// The HelmRelease `web` of a tenant, and the chart's objects in its namespace.
struct Tenant<'a> {
    hub: &'a Api,
    name: &'static str,
}

impl Tenants {
    /// A tenant with all rights in its namespace. Its policy places these kinds.
    fn tenant(&self, name: &'static str, kinds: &[&str]) -> Tenant<'_> {
        apply(&self.hub, &namespace(name, kinds));
        let it = Tenant { hub: &self.hub, name };
        it.run(&format!(
            "create rolebinding all --clusterrole=cluster-admin --serviceaccount={name}:default"
        ));
        it
    }
}

impl Tenant<'_> {
    #[track_caller]
    fn run(&self, line: &str) -> String {
        self.hub.kubectl(format!("-n {} {line}", self.name)).ok()
    }

    #[track_caller]
    fn release(&self, name: &str, spec: &str) {
        let chart = if spec.contains("chart") { "" } else { &format!("{CHART}, ") };
        let head = "apiVersion: helm.toolkit.fluxcd.io/v2\nkind: HelmRelease";
        let metadata = format!("{{name: {name}, namespace: {}}}", self.name);
        apply(
            self.hub,
            &format!("{head}\nmetadata: {metadata}\nspec: {{interval: 1h, {chart}{spec}}}"),
        );
    }

    #[track_caller]
    fn ready(&self, name: &str, text: &str) {
        shows_ready(self.hub, self.name, name, text);
    }

    #[track_caller]
    fn shows(&self, object: &str, path: &str, text: &str) {
        watch(self.hub, self.name, object, path, |it| has_fields(it, text));
    }
}

#[test]
fn helm_releases_work_as_in_flux() {
    let Some(_) = helm_or_skip() else { return };
    let Some(mut running) = Fleet::or_skip(&["--members=2", "--default-service-account=default"])
    else {
        return;
    };
    let hub = running.hub.clone();
    let Some(charts) = Charts::or_skip(&hub, "shop") else { return };
    hub.delete("clusterpropagationpolicy everywhere");
    let fleet = Tenants { hub, charts };
    tenant_has_only_the_rights_of_its_service_account(&fleet);
    let steps: [fn(&Tenants); 9] = [
        |it| helm::run(&it.hub, &["member1", "member2"].map(|name| it.hub.member(name))),
        values_and_post_renderers_shape_the_objects,
        hook_without_a_policy_is_named_and_holds_no_other_release,
        exhausted_retries_end_with_a_reset_or_a_change,
        drift_is_corrected_except_for_ignored_fields,
        release_of_another_program_is_taken_over,
        schema_of_a_tenant_reads_no_file_and_no_url,
        chart_has_the_name_in_its_archive_and_one_owner,
        chart_of_an_oci_repository_waits_for_its_health_rule,
    ];
    thread::scope(|scope| {
        for step in &steps {
            scope.spawn(|| step(&fleet));
        }
    });

    let it = fleet.tenant("crash", &ALL_KINDS);
    it.release("web", "values: {migrationTime: 3600}");
    it.shows("job/web-migration", "{.status.active}", "2");
    running.restart();
    it.shows("events", "{..message}", "Unlocked Helm release crash/web.v1 with chart shop@1.0.0");
    it.shows("secret/sh.helm.release.v1.web.v2", "{..labels.status}", "pending-upgrade");

    running.setup.args.push("--no-cross-namespace-refs=true".to_owned());
    running.restart();
    it.ready("web", "AccessDenied: the chart's source in namespace kogge-system cannot be used");
}

/// The folders of published charts, and the workload of each.
const PUBLISHED: [(&str, &str); 5] = [
    ("charts/ingress-nginx", "deploy/ingress-nginx-controller"),
    ("charts/kube-state-metrics", "deploy/kube-state-metrics"),
    ("charts/prometheus-adapter", "deploy/prometheus-adapter"),
    ("charts/prometheus-node-exporter", "daemonset/prometheus-node-exporter"),
    ("podinfo/charts/podinfo", "deploy/podinfo"),
];

#[test]
fn published_charts_are_installed_upgraded_and_deleted() {
    let folder = apps::folder().filter(|it| it.join("charts").is_dir());
    let missing = format!("{} names no folder with charts", apps::FOLDER);
    let Some(folder) = skip::unless_given(folder, &missing) else { return };
    let Some(fleet) = Fleet::or_skip(&["--members=2"]) else { return };
    let hub = &fleet.hub;
    let Some(charts) = Charts::or_skip(hub, "shop") else { return };
    let members = ["member1", "member2"].map(|name| hub.member(name));
    let it = Tenant { hub, name: "kogge-system" };
    let names = PUBLISHED.map(|it| it.0.rsplit('/').next().unwrap());
    for (path, _) in PUBLISHED {
        charts.add(hub, folder.join(path).to_str().unwrap(), "1.0.0");
    }
    it.run("annotate helmrepository shop reconcile.fluxcd.io/requestedAt=1");
    hub.create("namespace apps");
    for step in ["install", "upgrade"] {
        let values = format!("podAnnotations: {{step: {step}}}");
        let spec = format!("targetNamespace: apps, values: {{{values}, controller: {{{values}}}}}");
        for name in names {
            let chart = CHART.replace("chart: shop", &format!("chart: {name}"));
            it.release(name, &format!("{chart}, releaseName: {name}, {spec}"));
        }
        if step == "install" {
            it.ready(
                "prometheus-adapter",
                "NeverPlaced: no cluster can get apiservice.apiregistration.k8s.io",
            );
            it.run("annotate hr prometheus-adapter kogge.dev/allow-unplaced=true");
        }
        for name in names {
            it.ready(name, &format!("Helm {step} succeeded"));
        }
        let workloads = PUBLISHED.map(|it| it.1).join(" ");
        let line = format!("-n apps get {workloads} -o jsonpath={{..template..annotations.step}}");
        for member in &members {
            member.shows(&line, &[step; PUBLISHED.len()].join(" "));
        }
    }
    let listed = charts.helm(hub, "list -n kogge-system");
    for name in names {
        assert!(listed.contains(&format!("{name} apps 2 ")), "{listed}");
        let history = charts.helm(hub, &format!("history {name} -n kogge-system"));
        assert!(
            history.contains("superseded") && history.ends_with("Upgrade complete"),
            "{history}"
        );
    }
    it.run("delete hr --all");
    for member in &members {
        for (_, workload) in PUBLISHED {
            member.wait_gone(["-n", "apps", "get", workload]);
        }
    }
    assert_eq!(charts.helm(hub, "list -q -n kogge-system"), "");
}

fn tenant_has_only_the_rights_of_its_service_account(fleet: &Tenants) {
    apply(&fleet.hub, &namespace("rights", &ALL_KINDS));
    let it = Tenant { hub: &fleet.hub, name: "rights" };
    it.release("web", NO_HOOKS);
    it.ready("web", "ServiceAccount rights/default may not list secrets in namespace rights");
    it.run(
        "create rolebinding all --clusterrole=system:kogge:tenant --serviceaccount=rights:default",
    );
    it.release("web", "install: {disableHooks: true, crds: Create}");
    it.ready("web", "cannot patch resource \"customresourcedefinitions\"");
    it.release("web", "storageNamespace: rights, targetNamespace: default, install: {crds: Skip}");
    it.ready("web", "\"system:serviceaccount:rights:default\" cannot get resource \"secrets\"");
    it.run("delete hr web");
    // The other tenants find the definition on the hub.
    fleet.charts.helm(&fleet.hub, "install crds shop-1.0.0.tgz -n rights --no-hooks");
    let both = r#"{"spec":{"chartRef":{"kind":"HelmChart","name":"a"}}}"#;
    it.release("web", "suspend: true");
    fleet
        .hub
        .kubectl(format!("-n rights patch hr web --type=merge -p {both}"))
        .fails("exactly one of");
    let values = r#"-n rights patch hr web --type=merge -p {"spec":{"values":"a"}}"#;
    fleet.hub.kubectl(values).fails("must be a map");
    let legacy = r#"{"spec":{"waitStrategy":{"name":"legacy"}}}"#;
    let patched = fleet.hub.kubectl(format!("-n rights patch hr web --type=merge -p {legacy}"));
    patched.warns("spec.waitStrategy.name: \"legacy\" has no effect yet");
}

fn values_and_post_renderers_shape_the_objects(fleet: &Tenants) {
    let it = fleet.tenant("values", &ALL_KINDS);
    let spec = |target: &str| {
        format!(
            "{NO_HOOKS}, commonMetadata: {{labels: {{team: a}}}}, \
             valuesFrom: [{{kind: Secret, name: text, valuesKey: text, targetPath: {target}}}], \
             postRenderers: [{{kustomize: {{images: [{{name: shop, newTag: patched}}], patches: [\
             {{target: {{kind: Deployment}}, patch: '- {{op: add, path: /spec/replicas, value: 2}}'}}]}}}}]"
        )
    };
    it.release("web", &spec("refuse"));
    it.ready("web", "ValuesError: could not resolve Secret chart values reference 'values/text'");
    it.run("create secret generic text --from-literal=text=hunter2");
    it.ready("web", "refused ***");
    it.release("web", &spec("greeting"));
    it.ready("web", "InstallSucceeded");
    it.shows("configmap/web", "{.data.greeting},{..labels.team}", "hunter2,a");
    it.shows("deploy/web", "{..containers[0].image},{.status.readyReplicas}", "shop:patched,2");
    it.shows("hr/web", "{.status.inventory.entries[*].id}", "values_web_apps_Deployment");
    assert!(!it.run("get hr,events -o yaml").contains("hunter2"));
}

fn hook_without_a_policy_is_named_and_holds_no_other_release(fleet: &Tenants) {
    let it = fleet.tenant("hooks", &["Deployment"]);
    it.release("web", "");
    it.release("after", &format!("{NO_HOOKS}, dependsOn: [{{name: web}}]"));
    it.release(
        "beside",
        &format!("{NO_HOOKS}, dependsOn: [{{name: web, readyExpr: 'dep.kind == self.kind'}}]"),
    );
    it.ready("beside", "InstallSucceeded");
    it.ready("web", "timeout of 5m0s; no policy selects Job/hooks/web-migration");
    it.ready("after", "DependencyNotReady: dependency 'hooks/web' is not ready");
    it.release("web", "releaseName: fixed");
    it.ready("web", "no policy selects Job/hooks/fixed-migration");
    it.shows("events", "{..message}", "Helm uninstall succeeded for release hooks/web.v1");
    apply(&fleet.hub, &namespace("hooks", &ALL_KINDS));
    it.ready("after", "InstallSucceeded");
}

fn exhausted_retries_end_with_a_reset_or_a_change(fleet: &Tenants) {
    let it = fleet.tenant("retries", &ALL_KINDS);
    let stalled = r#"{.status.conditions[?(@.type=="Stalled")].message}"#;
    it.release("web", "values: {migration: 1}, install: {remediation: {retries: 1}}");
    it.shows("hr/web", stalled, "Failed to install after 2 attempt(s)");
    it.shows("events", "{..reason}", "UninstallSucceeded");
    it.run("annotate hr web reconcile.fluxcd.io/requestedAt=1 reconcile.fluxcd.io/resetAt=1");
    it.shows("hr/web", stalled, "Failed to upgrade after 1 attempt(s)");
    it.release("web", "");
    it.ready("web", "UpgradeSucceeded: Helm upgrade succeeded for release retries/web.v3");
}

fn drift_is_corrected_except_for_ignored_fields(fleet: &Tenants) {
    let it = fleet.tenant("drift", &ALL_KINDS);
    let ignore = "ignore: [{paths: [/spec/replicas], target: {kind: Deployment}}]";
    it.release("web", &format!("{NO_HOOKS}, driftDetection: {{mode: enabled, {ignore}}}"));
    it.ready("web", "InstallSucceeded");
    it.run("scale deploy/web --replicas=2");
    it.run("set image deploy/web shop=other");
    it.run("delete service web");
    it.shows("deploy/web", "{..containers[0].image},{.spec.replicas}", "shop:1.0.0,2");
    it.shows("service/web", "{.spec.type}", "LoadBalancer");
    it.shows("hr/web", "{..reason}", "NoDriftDetected");
    assert_eq!(it.run("get secrets -l owner=helm -o name").lines().count(), 1);
}

/// A suspended HelmRelease leaves its release behind, as Flux does on a cluster that moves in.
fn release_of_another_program_is_taken_over(fleet: &Tenants) {
    let it = fleet.tenant("takeover", &ALL_KINDS);
    let spec = format!("{NO_HOOKS}, values: {{greeting: 'yes', migration: 0}}");
    it.release("web", &spec);
    it.ready("web", "InstallSucceeded");
    it.release("web", &format!("{spec}, suspend: true"));
    it.run("delete hr/web service/web");
    it.run("label secret sh.helm.release.v1.web.v1 kogge.dev/inputs-");
    it.release("web", &spec);
    it.ready("web", "InstallSucceeded: Helm install succeeded for release takeover/web.v1");
    it.shows("events", "{..reason}", "TakenOver");
    it.run("get service web");
    it.shows("configmap/web", "{.data.greeting}", "yes");
}

fn chart_has_the_name_in_its_archive_and_one_owner(fleet: &Tenants) {
    let it = fleet.tenant("team", &ALL_KINDS);
    let server = &fleet.charts.server;
    let entry =
        format!("{{name: alias, version: 9.0.0, urls: ['{}/shop-1.0.0.tgz']}}", server.url());
    server.put("/alias/index.yaml", format!("{{apiVersion: v1, entries: {{alias: [{entry}]}}}}"));
    let repository = format!(
        "apiVersion: source.toolkit.fluxcd.io/v1\nkind: HelmRepository\n\
         metadata: {{name: alias, namespace: kogge-system}}\n\
         spec: {{url: '{}/alias', interval: 1h}}",
        server.url()
    );
    apply(&fleet.hub, &repository);
    it.release("b-web", &format!("{NO_HOOKS}, {}", CHART.replace("shop", "alias")));
    it.ready("b-web", "InstallSucceeded");
    assert_eq!(it.run("get hr b-web -o jsonpath={.status.lastAttemptedRevision}"), "1.0.0");
    let other = fleet.tenant("team-b", &ALL_KINDS);
    other.release("web", NO_HOOKS);
    other.ready("web", "'kogge-system/team-b-web' belongs to HelmRelease team/b-web");
}

fn chart_of_an_oci_repository_waits_for_its_health_rule(fleet: &Tenants) {
    let it = fleet.tenant("oci", &ALL_KINDS);
    let server = &fleet.charts.server;
    let chart = fs::read(fleet.charts.dir.path().join("shop-1.0.0.tgz")).unwrap();
    let config = ("application/vnd.cncf.helm.config.v1+json", &b"{}"[..]);
    let layer = ("application/vnd.cncf.helm.chart.content.v1.tar+gzip", chart.as_slice());
    let digest = server.push("shop", "1.0.0", config, &[layer], &[]);
    let repository = format!(
        "apiVersion: source.toolkit.fluxcd.io/v1\nkind: OCIRepository\n\
         metadata: {{name: shop, namespace: kogge-system}}\n\
         spec: {{url: 'oci://{}/shop', ref: {{tag: 1.0.0}}, insecure: true, interval: 1h, \
         layerSelector: {{mediaType: {}, operation: copy}}}}",
        server.host(),
        layer.0
    );
    apply(&fleet.hub, &repository);
    let source = "chartRef: {kind: OCIRepository, name: shop, namespace: kogge-system}";
    let rule = "{apiVersion: shop.example.com/v1, kind: Cart, current: 'status.isFull'}";
    it.release(
        "web",
        &format!("{NO_HOOKS}, {source}, values: {{cart: true}}, healthCheckExprs: [{rule}]"),
    );
    it.shows("deploy/web", "{.status.readyReplicas}", "1");
    it.shows("cart/web", "{.kind}", "Cart");
    it.ready("web", "Progressing");
    it.run(r#"patch cart web --type=merge -p {"status":{"isFull":true}}"#);
    it.ready(
        "web",
        &format!(
            "install succeeded for release oci/web.v1 with chart shop@1.0.0+{}",
            &digest[7..19]
        ),
    );
}

/// Whether Landlock can limit files and connections: from Linux 6.7, and without a seccomp filter.
fn can_confine() -> bool {
    let read = |path| fs::read_to_string(path).unwrap_or_default();
    let release = read("/proc/sys/kernel/osrelease");
    let version: Vec<u32> = release.split('.').take(2).filter_map(|it| it.parse().ok()).collect();
    let has_landlock = read("/proc/kallsyms").contains("landlock_restrict_self");
    version >= vec![6, 7] && has_landlock && !read("/proc/self/status").contains("Seccomp:\t2")
}

fn schema_of_a_tenant_reads_no_file_and_no_url(fleet: &Tenants) {
    let Some(()) = skip::unless_given(can_confine().then_some(()), "this machine has no Landlock")
    else {
        return;
    };
    let it = fleet.tenant("schema", &ALL_KINDS);
    let charts = &fleet.charts;
    let other = Server::start();
    let dir = charts.dir.path();
    other.put("/schema.json", "{}");
    fs::write(dir.join("schema.json"), "{}").unwrap();
    let references = [("file", format!("file://{}", dir.display())), ("url", other.url())];
    for (name, place) in &references {
        let chart = dir.join(name);
        fs::create_dir(&chart).unwrap();
        fs::write(
            chart.join("Chart.yaml"),
            format!("{{apiVersion: v2, name: {name}, version: 1.0.0}}"),
        )
        .unwrap();
        fs::write(
            chart.join("values.schema.json"),
            format!(r#"{{"$ref": "{place}/schema.json"}}"#),
        )
        .unwrap();
        charts.add(it.hub, name, "1.0.0");
    }
    it.hub.annotate("-n kogge-system helmrepository shop", "reconcile.fluxcd.io/requestedAt=1");
    for (name, _) in references {
        let chart = CHART.replace("chart: shop", &format!("chart: {name}"));
        it.release(name, &chart);
        it.ready(name, "set disableSchemaValidation in spec.install");
        it.release(name, &format!("{chart}, install: {{disableSchemaValidation: true}}"));
        it.ready(name, "InstallSucceeded");
    }
    assert!(other.requests().is_empty());
}
