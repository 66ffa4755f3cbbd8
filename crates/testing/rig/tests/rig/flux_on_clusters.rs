//! Flux's own programs and kinds in the directory of an instance.

use kogge_rig::instances::{config_map, definition, kustomization, policy};

use crate::shop::Shop;

const AUTOMATION: &str = "---
apiVersion: image.toolkit.fluxcd.io/v1
kind: ImageUpdateAutomation
metadata: {name: images, namespace: kogge-system}
spec: {sourceRef: {kind: GitRepository, name: shop}}
";

const FLUX_INSTANCE: &str = "---
{apiVersion: fluxcd.controlplane.io/v1, kind: FluxInstance, metadata: {name: flux, namespace: default}}
";

/// A definition without a schema.
fn open_definition(group: &str, kind: &str) -> String {
    definition(kind, "any")
        .replace("example.com", group)
        .replace("rys", "ries")
        .replace("properties: {any: {type: integer}}", "x-kubernetes-preserve-unknown-fields: true")
}

/// A controller, with the labels of `flux install`.
fn controller(name: &str) -> String {
    format!(
        "---
apiVersion: apps/v1
kind: Deployment
metadata: {{name: {name}, namespace: default, labels: {{app.kubernetes.io/part-of: flux,
  app.kubernetes.io/version: v2, app.kubernetes.io/component: {name}}}}}
spec:
  selector: {{matchLabels: {{app: {name}}}}}
  template: {{metadata: {{labels: {{app: {name}}}}}, spec: {{containers: [{{name: a, image: fluxcd/{name}}}]}}}}
"
    )
}

fn image_add_on() -> String {
    controller("image-automation-controller")
        + &open_definition("image.toolkit.fluxcd.io", "ImageUpdateAutomation")
        + &open_definition("source.toolkit.fluxcd.io", "GitRepository")
}

#[test]
fn image_automation_waits_for_its_controllers_and_stops_nothing_else() {
    let app = config_map("default", "settings", 1) + AUTOMATION;
    let shop = Shop::with(&[("app", app), ("add-on", image_add_on())]);
    shop.add("app", "wait: true");
    shop.cluster.get("configmap settings");
    shop.shows_condition(
        "app",
        "FullyApplied",
        "member1: left out imageupdateautomation.image.toolkit.fluxcd.io/images",
    );
    shop.shows_ready("app.member1", "see the condition FullyApplied");

    shop.add("add-on", "");
    shop.rig.pass_seconds(70);
    shop.cluster.get("deployment image-automation-controller");
    shop.cluster.get("imageupdateautomation images -n kogge-system");
    shop.cluster.get("gitrepository shop -n kogge-system");
    assert!(!shop.hub.get("kustomizations -n kogge-system -o json").contains("ObjectsLeftOut"));
}

#[test]
fn second_flux_is_left_out_and_no_health_check_waits_for_it() {
    let app = open_definition("fluxcd.controlplane.io", "FluxInstance")
        + FLUX_INSTANCE
        + &controller("helm-controller");
    let shop = Shop::with(&[("app", app)]);
    shop.add(
        "app",
        "healthChecks: [{kind: Deployment, name: helm-controller, namespace: default}]",
    );
    shop.shows_condition("app.member1", "FullyApplied", "would install a second Flux");
    shop.cluster.lacks("fluxinstance flux");

    shop.hub.annotate("kustomization app -n kogge-system", "kogge.dev/allow-second-flux=true");
    shop.cluster.shows("get fluxinstances", "flux");
    shop.hub.annotate("kustomization app -n kogge-system", "kogge.dev/allow-second-flux=false");
    shop.rig.pass_seconds(30);
    shop.cluster.get("fluxinstance flux");
}

#[test]
fn own_installation_of_flux_needs_no_variables() {
    let described = controller("helm-controller").replace(
        "name: helm-controller, namespace",
        "annotations: {about: 'as in ${var:}'}, name: helm-controller, namespace",
    );
    let shop = Shop::with(&[("app", described + &config_map("default", "settings", "v${number}"))]);
    shop.add("app", "postBuild: {substitute: {number: '7'}}");
    shop.cluster.shows("get configmap settings -o yaml", "value: v7");
    shop.cluster.lacks("deployment helm-controller");
}

#[test]
fn resource_set_that_nothing_expands_is_not_healthy() {
    let set = "---\n{apiVersion: fluxcd.controlplane.io/v1, kind: ResourceSet, metadata: {name: a, namespace: default}}\n";
    let shop =
        Shop::with(&[("app", open_definition("fluxcd.controlplane.io", "ResourceSet") + set)]);
    shop.add("app", "");
    shop.shows_condition("app.member1", "WorkloadsHealthy", "flux-operator build resourceset");
}

#[test]
fn alert_and_provider_have_both_versions() {
    let objects = |version: &str| {
        format!(
            "---
{{apiVersion: notification.toolkit.fluxcd.io/{version}, kind: Provider,
  metadata: {{name: {version}, namespace: kogge-system}}, spec: {{type: generic, suspend: true}}}}
---
{{apiVersion: notification.toolkit.fluxcd.io/{version}, kind: Alert, metadata: {{name: {version}, namespace: kogge-system}},
  spec: {{providerRef: {{name: {version}}}, eventSources: [{{kind: Kustomization, name: '*'}}]}}}}
"
        )
    };
    let shop = Shop::with(&[("app", objects("v1") + &objects("v1beta3"))]);
    shop.add("app", "");
    let conditions = "{range .items[*]}{.metadata.name}={.status.conditions[0].status},{end}";
    let query = ["get", "alerts", "-n", "kogge-system", "-o", &format!("jsonpath={conditions}")];
    shop.hub.shows(query, "v1.member1=True,v1beta3.member1=True,");
}

#[test]
fn refusal_of_a_kind_has_its_way_out() {
    let shop = Shop::with(&[]);
    shop.hub.apply(policy("app", "", "") + &kustomization("app", "shop", "app", ""));
    for (version, kind, advice) in [
        ("source.toolkit.fluxcd.io/v1beta1", "HelmRepository", "to source.toolkit.fluxcd.io/v1,"),
        ("batch/v1beta1", "CronJob", "change its apiVersion to batch/v1,"),
        ("source.toolkit.fluxcd.io/v1", "Bucket", "flux push artifact"),
        ("fluxcd.controlplane.io/v1", "ResourceSet", "flux-operator build resourceset"),
    ] {
        shop.commit(
            "app",
            &format!("{{apiVersion: {version}, kind: {kind}, metadata: {{name: a}}}}"),
        );
        shop.shows_ready("app.member1", advice);
    }
}

#[test]
fn cluster_has_the_source_from_git_until_its_last_user_is_gone() {
    let source = "---\n{apiVersion: source.toolkit.fluxcd.io/v1, kind: GitRepository, metadata: {name: shop, \
        namespace: kogge-system}, spec: {url: 'file:///in-git', interval: 1m, secretRef: {name: key}}}\n";
    let others = config_map("default", "settings", 1) + source;
    let shop = Shop::with(&[("app", others.clone() + AUTOMATION), ("add-on", image_add_on())]);
    shop.add("add-on", "");
    shop.add("app", "");
    shop.shows_condition("app", "Prerequisites", "lacks its Secret kogge-system/key");
    let url = "gitrepository shop -n kogge-system -o jsonpath={.spec.url}";
    assert_eq!(shop.cluster.get(url), "file:///in-git");

    let user = "imageupdateautomation images -n kogge-system";
    shop.cluster.patch(user, r#"{"metadata": {"finalizers": ["example.com/slow"]}}"#);
    shop.commit("app", &others);
    shop.rig.pass_seconds(500);
    assert_eq!(shop.cluster.get(url), "file:///in-git");
    shop.cluster.patch(user, r#"{"metadata": {"finalizers": null}}"#);
    shop.rig.pass_seconds(130);
    shop.cluster.lacks("gitrepository shop -n kogge-system");
}

#[test]
fn reader_of_an_artifact_needs_the_source_controller() {
    let user = AUTOMATION
        .replace("image.toolkit.fluxcd.io", "example.com")
        .replace("ImageUpdateAutomation", "Terraform");
    let add_on = image_add_on() + &controller("source-controller");
    let shop = Shop::with(&[
        ("app", open_definition("example.com", "Terraform") + &user),
        ("add-on", add_on),
    ]);
    shop.add("app", "");
    shop.shows_condition(
        "app",
        "Prerequisites",
        "lacks Flux's source-controller for terraform.example.com/images",
    );
    shop.add("add-on", "");
    shop.rig.pass_seconds(70);
    shop.shows_condition("app.member1", "Prerequisites", "Provided");
    let url = shop.cluster.get("gitrepository shop -n kogge-system -o jsonpath={.spec.url}");
    assert_eq!(url, shop.repository.url());
}

#[test]
fn running_add_on_stays_when_its_directory_gets_a_whole_flux() {
    let shop = Shop::with(&[("add-on", image_add_on())]);
    shop.add("add-on", "");
    shop.commit(
        "add-on",
        &(image_add_on() + &controller("helm-controller") + &config_map("default", "new", 1)),
    );
    shop.cluster.shows("get configmaps", "new");
    shop.rig.pass_seconds(60);
    shop.shows_ready("add-on", "ReconciliationSucceeded");
    assert_eq!(
        shop.cluster.get("deployments -o name").trim(),
        "deployment.apps/image-automation-controller"
    );
}

#[test]
fn plan_does_not_create_a_second_flux() {
    let shop = Shop::with(&[("app", config_map("default", "settings", 1))]);
    shop.add("app", "");
    shop.repository
        .propose(&[("app/all.yaml", config_map("default", "settings", 2) + FLUX_INSTANCE)]);
    let plan = shop.hub.kogge("plan --from next").out;
    assert!(plan.contains("settings") && !plan.contains("fluxinstance"), "{plan}");
}

#[test]
fn revision_at_which_an_earlier_release_stopped_waits_for_a_request() {
    let mut shop = Shop::with(&[("app", config_map("default", "settings", 1))]);
    shop.add("app", "");
    shop.commit("app", "invalid: [");
    shop.shows_ready("app.member1", "BuildFailed");
    // An older release has not marked its store, and would fail for the next two revisions too.
    shop.hub.annotate("namespace kube-system", "kogge.dev/stops-recorded-");
    shop.rig.kill_hub();
    shop.commit("app", &config_map("missing", "refused", 1));
    shop.rig.restart_hub();
    shop.shows_ready("app.member1", "missing");
    shop.commit("app", &(config_map("default", "next", 1) + AUTOMATION));
    shop.shows_ready("app.member1", "an upgrade starts nothing by itself");
    shop.cluster.get("configmap settings");

    let instance = "kustomization app.member1 -n kogge-system";
    shop.hub.annotate(instance, "reconcile.fluxcd.io/requestedAt=upgraded");
    shop.cluster.shows("get configmaps", "next");
    assert!(!shop.hub.get(format!("{instance} -o json")).contains("stopped-at"));
}
