//! A HelmRelease is a real release of Helm: with hooks, tests, `lookup`, a history and rollbacks.
//! The hub needs helm on its PATH.

pub mod charts;
pub mod instances;

use kogge_testkit::Api;

use self::charts::{ALL_KINDS, Charts, apply, namespace, shows_ready};

fn release(version: &str, values: &str) -> String {
    format!(
        "
apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata: {{name: shop, namespace: kogge-system}}
spec:
  interval: 1h
  releaseName: shop
  targetNamespace: helm
  chart: {{spec: {{chart: shop, version: {version}, sourceRef: {{kind: HelmRepository, name: helm}}}}}}
  test: {{enable: true}}
  upgrade: {{remediation: {{remediateLastFailure: true}}}}
  values: {{{values}}}
"
    )
}

pub fn run(hub: &Api, members: &[Api; 2]) {
    let Some(charts) = Charts::or_skip(hub, "helm") else { return };
    let on_members = |object: &str, path: &str| {
        members
            .each_ref()
            .map(|it| it.kubectl(format!("-n helm get {object} -o jsonpath={path}")).ok())
    };
    let ready = |text| shows_ready(hub, "kogge-system", "shop", text);
    let image = "{..containers[0].image}";
    let password = || hub.kubectl("-n helm get secret shop -o jsonpath={.data.password}").ok();

    apply(hub, &(namespace("helm", &ALL_KINDS) + &release("1.0.0", "")));
    ready("helm/shop.v1 with chart shop@1.0.0: 1 test hook completed");
    assert_eq!(on_members("job/shop-migration", "{.status.succeeded}"), ["1"; 2]);
    assert_eq!(on_members("deploy/shop", "{.status.readyReplicas}"), ["1"; 2]);
    members[0].shows("-n helm get configmap shop -o jsonpath={.data.isInstall}", "true");
    let listed = charts.helm(hub, "list -n kogge-system");
    assert!(listed.contains("shop helm 1 ") && listed.contains("deployed shop-1.0.0"), "{listed}");
    let first = password();
    let migrations = on_members("job/shop-migration", "{.metadata.uid}");

    charts.publish(hub, "2.0.0");
    hub.annotate("-n kogge-system helmrepository helm", "reconcile.fluxcd.io/requestedAt=1");
    apply(hub, &release("2.0.0", ""));
    ready("TestSucceeded: Helm test succeeded for release helm/shop.v2");
    assert_eq!(on_members("deploy/shop", image), ["shop:2.0.0"; 2]);
    members[0].shows("-n helm get configmap shop -o jsonpath={.data.isInstall}", "false");
    let again = on_members("job/shop-migration", "{.metadata.uid}");
    assert!(again.iter().all(|it| !migrations.contains(it)), "each cluster runs the hook again");
    assert_eq!(password(), first, "the chart finds its Secret with lookup");

    apply(hub, &release("1.0.0", "test: 1"));
    ready("RollbackSucceeded: Helm rollback to previous release helm/shop.v2");
    assert_eq!(on_members("deploy/shop", image), ["shop:2.0.0"; 2]);
    let history = charts.helm(hub, "history shop -n kogge-system");
    assert!(history.ends_with("deployed shop-2.0.0 2.0.0 Rollback to 2"), "{history}");

    hub.delete("-n kogge-system hr shop");
    for it in members.iter().chain([hub]) {
        it.wait_gone(["-n", "helm", "get", "deploy", "shop"]);
    }
    hub.wait_gone(["-n", "kogge-system", "get", "helmchart", "kogge-system-shop"]);
    assert_eq!(hub.kubectl("get secrets -A -l owner=helm,name=shop -o name").ok(), "");
}
