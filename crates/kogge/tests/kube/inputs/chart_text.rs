//! A release stores the same bytes on a real control plane as plain `helm install`, whatever style its YAML has.
//!
//! `KOGGE_OBJECTS` is the number of generated ConfigMaps.

use std::{collections::BTreeMap, env, fmt::Write as _, fs};

use kogge_model::object;
use kogge_rig::Dice;
use kogge_testkit::{
    Api, Hub, SOON, agent,
    kube::{self, Cluster, Options},
    wait_until,
};
use serde_json::Value;

use crate::scenarios::helm::{
    charts::{Charts, apply, namespace},
    instances::{policy, ready, release},
};

const LONG: &str = "a long line that is wider than the eighty or the hundred columns at which some writers of YAML fold \
    their text, and that goes on";

/// `on`, `y` and the like are missing, since Flux reads them as text and Helm does not.
const KEYS: [&str; 14] = [
    "a",
    "run.sh",
    "8080",
    "1.5",
    "1.0",
    "010",
    "0x1F",
    "1e3",
    "true",
    "'on'",
    "\"null\"",
    "-x",
    "2024-01-01",
    "_.-",
];

const SCALARS: [&str; 22] = [
    "word",
    "2024-01-01",
    "2024-01-01T10:00:00Z",
    "2001-12-14 21:59:43.10",
    "1:30",
    "12e4567",
    "1.2.3",
    "a#b # note",
    "http://a/b?c=d&e",
    "'yes'",
    "'it''s  '",
    "\"0644\"",
    "\"tab\\there\\n\\n\"",
    "\" lead\\nand trail \\n\"",
    "\"\\u00e4\\U0001F600\\e\\r\\n\"",
    "grüße 😀",
    "''",
    "!!str 12",
    "!!str null",
    "one\n    two\n\n    three",
    "'one\n    two'",
    "\"one\\\n    two\"",
];

const LINES: [&str; 13] = [
    "text",
    "curl example.com \\",
    "  --fail",
    "    deep",
    "\ttab",
    "",
    "",
    "trailing ",
    "# no comment",
    "a: >",
    "- item",
    "---",
    LONG,
];

fn block(dice: &mut Dice) -> String {
    let style = dice.pick(&["|", ">", ">"]);
    let chomping = dice.pick(&["", "", "-", "+"]);
    let mut text = format!("{style}2{chomping}{}", dice.pick(&["", " # note"]));
    for _ in 0..=dice.below(6) {
        let line = dice.pick(&LINES);
        write!(text, "\n{}{line}", if line.is_empty() { "" } else { "    " }).unwrap();
    }
    text
}

fn config_map(number: u64) -> String {
    let mut dice = Dice(number);
    let labels = dice.pick(&["", ", labels: {a: first, a: last}"]);
    let mut text = format!(
        "---\napiVersion: v1\nkind: ConfigMap\nmetadata: {{name: n{number}{labels}}}\ndata:\n"
    );
    text += &"  # note\n".repeat(dice.pick(&[0, 0, 1, 120]));
    text += dice.pick(&["", "", "", "  <<: {merged: x, a: loses}\n"]);
    let mut has_anchor = false;
    for _ in 0..=dice.below(5) {
        let value = match dice.below(8) {
            0..=3 => block(&mut dice),
            4 => LONG.to_owned(),
            5 if has_anchor => "*shared".to_owned(),
            _ => dice.pick(&SCALARS).to_owned(),
        };
        let is_anchor = !has_anchor && dice.below(3) == 0;
        has_anchor |= is_anchor;
        writeln!(
            text,
            "  {}: {}{value}",
            dice.pick(&KEYS),
            if is_anchor { "&shared " } else { "" }
        )
        .unwrap();
    }
    // Helm 4.1 cuts the empty lines at the end of a document, which later versions keep.
    text + "immutable: false\n"
}

/// The labels and the data of each ConfigMap of a release.
fn stored(cluster: &Api, namespace: &str) -> BTreeMap<String, [Value; 2]> {
    let list = cluster
        .get(format!("configmaps -n {namespace} -l app.kubernetes.io/managed-by=Helm -o json"));
    let list: Value = serde_json::from_str(&list).unwrap();
    let content = |it: &Value| {
        (object::name(it).to_owned(), [it["metadata"]["labels"]["a"].clone(), it["data"].clone()])
    };
    object::items(&list, "/items").iter().map(content).collect()
}

#[test]
fn release_stores_the_bytes_of_plain_helm() {
    let count: u64 = env::var("KOGGE_OBJECTS").map_or(60, |it| it.parse().unwrap());
    let Some(binary) = kube::or_skip() else { return };
    let Some(hub) = Hub::or_skip(&["--agent-certificate-life=1h"]) else { return };
    let Some(charts) = Charts::or_skip(&hub.api, "shop") else { return };
    let options = Options { runs_controllers: false, ..Options::named("styles") };
    let cluster = Cluster::start(&binary, &options).unwrap();
    let member = cluster.api();
    let mut running =
        agent(&charts.dir.path().join("agent"), &member.kubeconfig, &hub.local_token("member1"));
    running.wait_log("member1 is a member of the fleet", SOON);

    let chart = charts.dir.path().join("styles");
    fs::create_dir_all(chart.join("templates")).unwrap();
    fs::write(chart.join("Chart.yaml"), "{apiVersion: v2, name: styles, version: 1.0.0}").unwrap();
    fs::write(chart.join("values.yaml"), "a: 1\na: 2\n").unwrap();
    fs::write(chart.join("templates/all.yaml"), (0..count).map(config_map).collect::<String>())
        .unwrap();
    charts.add(&hub.api, chart.to_str().unwrap(), "1.0.0");
    hub.api.annotate("-n kogge-system helmrepository shop", "reconcile.fluxcd.io/requestedAt=1");
    charts.helm(&member, "install styles styles-1.0.0.tgz -n plain --create-namespace");
    let plain = stored(&member, "plain");
    assert_eq!(plain.len() as u64, count);

    let patched = "postRenderers: [{kustomize: {images: [{name: a, newTag: b}]}}],";
    apply(
        &hub.api,
        &(namespace("templates", &["ConfigMap"])
            + &policy("HelmRelease", "instance", "")
            + &policy("HelmRelease", "patched", "")),
    );
    let mut differences = Vec::new();
    for (way, more) in [("templates", ""), ("instance", ""), ("patched", patched)] {
        let spec = format!("{more} targetNamespace: {way}, install: {{createNamespace: true}}");
        apply(&hub.api, &release("kogge-system", way, "styles", &spec));
        ready(&hub.api, "kogge-system", &format!("hr/{way}"), "True");
        let own = wait_until(SOON, "the cluster has all objects", || {
            Some(stored(&member, way)).filter(|it| it.len() == plain.len())
        });
        for (name, wanted) in plain.iter().filter(|(name, it)| own.get(*name) != Some(it)) {
            let source = config_map(name[1..].parse().unwrap()).replace("  # note\n", "");
            differences.push(format!("{way}:\n{source}is {:?}\nnot {wanted:?}", own.get(name)));
        }
    }
    eprintln!("{count} ConfigMaps, each as a template, an instance, and after a post-renderer");
    assert!(
        differences.is_empty(),
        "{} differ:\n{}",
        differences.len(),
        differences[..differences.len().min(8)].join("\n")
    );
}
