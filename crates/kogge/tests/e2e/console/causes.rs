//! Waits and failures that templates and instances report in different fields. The tests read pages
//! without a browser.

use kogge_rig::{
    Repository, Rig,
    instances::{freeze, kustomization, policy},
};

use crate::pages::Pages;

const WAYS: [&str; 2] = ["instances", "templates"];

fn workloads(tag: u8) -> [(&'static str, String); 2] {
    let deployment = |name: &str| {
        format!(
            "{{apiVersion: apps/v1, kind: Deployment, metadata: {{name: {name}, namespace: default}}, spec: {{
              selector: {{matchLabels: {{app: {name}}}}},
              template: {{metadata: {{labels: {{app: {name}}}}}, spec: {{containers: [{{name: web, image: 'web:{tag}'}}]}}}}}}}}"
        )
    };
    [
        ("instances/all.yaml", deployment("instances")),
        ("templates/all.yaml", deployment("templates")),
    ]
}

fn deploy(rig: &Rig) -> Repository {
    let repository = Repository::with(&[("README", "the shop")]);
    repository.commit(&workloads(1));
    let owners = WAYS.map(|it| kustomization(it, "shop", it, "")).concat();
    let source = repository.source("kogge-system", "shop", "10s");
    rig.hub().apply(source + &policy("instances", "", "") + &owners);
    rig.pass_seconds(30);
    repository
}

fn page(rig: &Rig, path: &str) -> String {
    let hub = rig.hub();
    let dir = rig.dir();
    hub.beside(|| Pages::of(&hub, dir).get(path))
}

#[test]
fn frozen_cluster_is_healthy_and_lacks_the_new_commit_for_both_ways() {
    let rig = Rig::up(2);
    let repository = deploy(&rig);
    rig.hub().patch("cluster member2", freeze(true));
    rig.pass_seconds(15);
    let newest = repository.commit(&workloads(2));
    rig.pass_seconds(60);
    for way in WAYS {
        let page = page(&rig, &format!("/ui/applications?q={way}"));
        let (_, row) = page.split_once("<tbody>").expect(&page);
        assert!(row.contains("healthy on 2 of 2 clusters") && row.contains("waits"), "{row}");
        let (open, frozen) = row.split_once("cluster=member2").expect(row);
        assert!(open.contains(&newest[..7]) && !frozen.contains(&newest[..7]), "{row}");
    }
}

#[test]
fn broken_source_has_one_banner_for_all_its_applications() {
    let rig = Rig::up(2);
    let _repository = deploy(&rig);
    rig.hub()
        .patch("gitrepository shop -n kogge-system", r#"{"spec": {"ref": {"branch": "none"}}}"#);
    rig.pass_seconds(60);
    let page = page(&rig, "/ui/");
    assert_eq!(page.matches("notice alarm").count(), 1, "{page}");
    assert!(page.contains("Source shop fails, and holds up 2 applications"), "{page}");
}
