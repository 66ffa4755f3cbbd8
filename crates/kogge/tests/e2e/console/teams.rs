//! A user whose roles cover only one namespace. The tests read pages without a browser.

use kogge_rig::{
    Repository, Rig,
    instances::{binding, config_map, kustomization_in, namespace},
};

use crate::pages::Pages;

const APPLICATION: &str = "/ui/applications/Kustomization.kustomize.toolkit.fluxcd.io";

#[test]
fn team_finds_its_application_by_a_link_and_on_the_first_page_without_a_filter() {
    let rig = Rig::up(1);
    let hub = rig.hub();
    let repository = Repository::with(&[
        ("ledger/all.yaml", config_map("ledger", "settings", 1)),
        ("shop/all.yaml", config_map("shop", "settings", 1)),
    ]);
    hub.apply(repository.source("kogge-system", "teams", "1h"));
    for team in ["ledger", "shop"] {
        hub.apply(namespace(team) + &kustomization_in(team, team, "teams", ""));
    }
    hub.apply(binding("ledger", "view", "kind: User, name: lena"));
    rig.pass_seconds(5);

    let dir = rig.dir();
    let in_new_session = |path: &str| hub.beside(|| Pages::of(&hub.as_user("lena"), dir).get(path));
    let own = format!("{APPLICATION}/ledger/ledger");
    let linked = in_new_session(&own);
    assert!(linked.starts_with("HTTP/1.0 200"), "{linked}");
    let first = in_new_session("/ui/");
    assert!(first.contains(&own) && !first.contains("shop"), "{first}");
    let foreign = in_new_session(&format!("{APPLICATION}/shop/shop"));
    assert!(foreign.starts_with("HTTP/1.0 404"), "{foreign}");
}
