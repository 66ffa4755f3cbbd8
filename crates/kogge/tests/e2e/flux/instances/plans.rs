//! `kogge plan` renders charts and instances, and shows the difference for each cluster.

use std::fs;

use jiff::Timestamp;
use kogge_git::commit_all;

use super::{Instances, author, kustomization};
use crate::{
    flux::followed::file,
    scenarios::helm::{
        charts::apply,
        instances::{policy, ready, release, value_override},
    },
};

const HOME: &str = "kogge-system";
const SPEC: &str = "targetNamespace: default, install: {disableHooks: true}";

fn plan_line(manifests: &str) -> (tempfile::NamedTempFile, String) {
    let file = tempfile::NamedTempFile::new().unwrap();
    fs::write(&file, manifests).unwrap();
    let line = format!("plan --field-manager kubectl -f {}", file.path().display());
    (file, line)
}

/// Any run of white space counts as one space.
#[track_caller]
fn planned(fleet: &Instances, line: &str) -> String {
    fleet.hub.kogge(line).ok().split_whitespace().collect::<Vec<_>>().join(" ")
}

#[track_caller]
fn plan_has(fleet: &Instances, manifests: &str, parts: &[&str]) -> String {
    let (_file, line) = plan_line(manifests);
    let text = planned(fleet, &line);
    for part in parts {
        assert!(text.contains(part), "no {part:?} in: {text}");
    }
    text
}

fn chart_of_instances_is_rendered_for_each_cluster(fleet: &Instances) {
    let hub = &fleet.hub;
    let dns = |version: &str, values: &str| {
        let spec = format!("releaseName: dns, {SPEC}, {values}");
        release(HOME, "dns", &format!("shop, version: {version}"), &spec)
    };
    let selected = policy("HelmRelease", "dns", "");
    let created = ["member1, member2", "+ create deployment.apps/dns -n default"];
    plan_has(fleet, &(dns("1.0.0", "") + &selected), &created);
    apply(hub, &(dns("1.0.0", "") + &selected));
    ready(hub, HOME, "hr/dns", "True ReconciliationSucceeded: 2 of 2 clusters");

    fleet.charts.publish(hub, "1.1.0");
    let text = plan_has(fleet, &dns("1.1.0", ""), &[r#"image: "shop:1.0.0" -> "shop:1.1.0""#]);
    assert!(!text.contains("secret/dns"), "a random password is no change: {text}");
    let own =
        value_override("dns", "greeting", "${MEMBER-CLUSTER-NAME}", "clusterNames: [member2]");
    let text = plan_has(fleet, &own, &["member2 ~ change configmap/dns", r#"-> "member2""#]);
    assert!(!text.contains("member1"), "{text}");
    let fewer = policy("HelmRelease", "dns", "clusterNames: [member1]");
    plan_has(
        fleet,
        &fewer,
        &["member2", "- delete deployment.apps/dns -n default", "approve-deletions"],
    );
    let (_file, line) = plan_line(&dns("1.0.0", "values: {refuse: this}"));
    hub.kogge(&line).fails("refused this");

    hub.kubectl("-n kogge-system create secret generic word --from-literal=word=opensesame").ok();
    let from = "valuesFrom: [{kind: Secret, name: word, valuesKey: word, targetPath: greeting}]";
    assert!(!plan_has(fleet, &dns("1.1.0", from), &["shop:1.1.0"]).contains("opensesame"));
    assert_eq!(fleet.on_members("deploy/dns", ".metadata.generation"), ["1"; 2]);
}

fn chart_of_the_fleet_changes_its_templates(fleet: &Instances) {
    let web = |greeting: &str| {
        let spec = format!("releaseName: web, {SPEC}, values: {{greeting: {greeting}}}");
        release(HOME, "web", "shop, version: 1.0.0", &spec)
    };
    apply(&fleet.hub, &web("one"));
    ready(&fleet.hub, HOME, "hr/web", "True InstallSucceeded");
    let text = plan_has(fleet, &web("two"), &["member1", r#"data.greeting: "one" -> "two""#]);
    assert!(!text.contains("secret/web") && !text.contains("deployment.apps/web"), "{text}");
}

fn revision_reaches_the_instances_in_a_result(fleet: &Instances) {
    let config_map = |name: &str, tier: &str| {
        format!(
            "---\napiVersion: v1\nkind: ConfigMap\nmetadata: {{name: {name}, namespace: default}}\ndata: {{tier: {tier}}}\n"
        )
    };
    let apps = |path: &str| kustomization(HOME, "apps", "envs", &format!("path: ./apps/{path}"));
    let files = [
        file("member1/all.yaml", &apps("staging")),
        file("member2/all.yaml", &apps("production")),
        file("apps/staging/a.yaml", &(config_map("app", "one") + &config_map("old", "one"))),
        file("apps/production/a.yaml", &config_map("app", "one")),
    ];
    fleet.repository(HOME, "envs", &files);
    let root = kustomization(HOME, "envs", "envs", "path: './${MEMBER-CLUSTER-NAME}', wait: true");
    apply(&fleet.hub, &(root + &policy("Kustomization", "envs", "")));
    ready(&fleet.hub, HOME, "ks/envs", "True ReconciliationSucceeded: 2 of 2 clusters");

    let repository = fleet.running.dir().join("envs");
    fs::write(repository.join("apps/staging/a.yaml"), config_map("app", "two")).unwrap();
    let commit = commit_all(&repository, "next", &author(), Timestamp::UNIX_EPOCH).unwrap();
    let text = planned(fleet, &format!("plan --from {commit}"));
    let wanted = r#"member1 ~ change configmap/app -n default data.tier: "one" -> "two" - delete configmap/old"#;
    assert!(text.contains(wanted) && !text.contains("member2"), "{text}");
    assert_eq!(fleet.on_members("configmap/app", ".data.tier"), ["one"; 2]);
}

#[test]
fn plan_shows_the_effect_of_charts_and_instances() {
    let Some(fleet) = Instances::or_skip(&[]) else { return };
    chart_of_instances_is_rendered_for_each_cluster(&fleet);
    chart_of_the_fleet_changes_its_templates(&fleet);
    revision_reaches_the_instances_in_a_result(&fleet);
}
