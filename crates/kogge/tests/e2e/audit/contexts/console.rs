//! The console as a read-only trial.

use std::{collections::BTreeSet, fs};

use kogge_testkit::{SOON, wait_until};

use super::fixture::{ARN, Laptop};
use crate::pages::Pages;

/// The text of a page, without its markup.
fn words(page: &str) -> String {
    let (_, body) = page.split_once("<body>").unwrap_or_default();
    body.split('<').filter_map(|it| Some(it.split_once('>')?.1)).collect::<Vec<_>>().join(" ")
}

fn commands(page: &str) -> impl Iterator<Item = String> {
    let titles = page.split(r#"<div class="command"><code title=""#).skip(1);
    let escaped = titles.map(|it| it.split('"').next().unwrap());
    escaped.map(|it| it.replace("&quot;", "\"").replace("&gt;", ">").replace("&amp;", "&"))
}

#[track_caller]
fn shows(pages: &Pages, path: &str, parts: &[&str]) {
    wait_until(SOON, &format!("{path} has {parts:?}"), || {
        let text = words(&pages.get(path));
        parts.iter().all(|it| text.contains(it)).then_some(())
    });
}

#[test]
fn trial_names_each_failing_context_with_its_cause_and_leaves_nothing_behind() {
    let Some(laptop) = Laptop::or_skip() else { return };
    let dir = tempfile::tempdir().unwrap();
    let mut pages = Pages::with_flags(&laptop.kubeconfig(), &["--contexts", "*"], dir.path());
    let causes = [
        "Read-only trial",
        "6 clusters",
        "Cluster down is not ready",
        "Connection refused",
        "credential plugin false failed",
        "The context has not answered yet",
        "may not list the cluster's nodes and pods",
        "Context fleet is a hub",
        "Context twin is left out",
    ];
    shows(&pages, "/ui/", &causes);
    shows(&pages, "/ui/clusters/prod-eu", &[ARN, "web-"]);
    shows(&pages, "/ui/workloads", &["latest", "prod-us", "of narrow cannot be read"]);
    shows(&pages, "/ui/nodes", &["prod-us", "down: Reading failed", "narrow: kogge may not list"]);
    for path in ["/ui/backups", "/ui/policies", "/ui/actions/drain/Cluster/-/prod-eu"] {
        assert!(pages.get(path).starts_with("HTTP/1.0 404"), "{path}");
    }

    pages.console.signal("HUP").unwrap();
    assert!(pages.console.wait_exit(SOON).unwrap().unwrap().success());
    let left: Vec<_> = fs::read_dir(&dir).unwrap().map(|it| it.unwrap().file_name()).collect();
    assert_eq!(left, ["console.log"]);
    wait_until(SOON, "the plugin has ended", || (!laptop.plugin_hangs()).then_some(()));
}

#[test]
fn trial_offers_no_action_and_prints_commands_that_work_without_a_hub() {
    let Some(laptop) = Laptop::or_skip() else { return };
    let dir = tempfile::tempdir().unwrap();
    let pages = Pages::with_flags(&laptop.kubeconfig(), &["--context", ARN], dir.path());
    shows(&pages, "/ui/workloads", &["latest"]);
    shows(&pages, "/ui/checks?tab=security", &["image-latest", "rules passed"]);
    shows(&pages, "/ui/cost", &["Possible saving", "prod-eu"]);
    shows(&pages, "/ui/upgrade", &["prod-eu"]);
    let all = pages.crawl(&["/ui/"]);
    let logs = all.iter().find(|(it, _)| it.contains("/Pod/shop/") && it.ends_with("tab=logs"));
    shows(&pages, logs.unwrap().0, &["listening on"]);
    for (path, page) in &all {
        let source = all.iter().find(|(_, it)| it.contains(&format!("\"{path}\""))).map(|it| it.0);
        assert!(page.starts_with("HTTP/1.0 200"), "{path}, from {source:?}: {}", words(page));
        assert!(!page.contains("/ui/actions/") && !page.contains(r#"method="post""#), "{path}");
        let text = words(page).to_lowercase();
        assert!(
            !text.split(|it: char| !it.is_alphabetic()).any(|it| it == "hub"),
            "{path}: {text}"
        );
    }

    let printed: BTreeSet<String> = all.values().flat_map(|it| commands(it)).collect();
    assert!(printed.iter().any(|it| it.contains(" logs ")), "{printed:#?}");
    let mut tried = BTreeSet::new();
    for command in printed.iter().filter(|it| !it.starts_with("sleep")) {
        assert!(command.contains(ARN), "{command}");
        let (_, rest) = command.split_once(ARN).unwrap();
        let form = rest.split('/').next().unwrap();
        let reads = ["get", "describe", "logs"].contains(&rest.split(' ').nth(1).unwrap_or("get"));
        // A gate fails until its upgrade, and each command starts a process.
        if reads && !rest.contains('|') && tried.insert((command.split(ARN).next(), form)) {
            let run = laptop.shell(command);
            assert!(matches!(run.code, Some(0 | 3 | 4)), "{command}: {run:?}");
        }
    }
}
