//! A marked Secret goes into templates, instances and a chart. No output of kogge may show it.

use std::fs;

use super::{Instances, nested};
use crate::{
    leaks::{MARK, Shown, judge, marked},
    pages::Pages,
    scenarios::helm::{
        charts::apply,
        instances::{policy, ready, release},
    },
};

const HOME: &str = "kogge-system";

const VARIABLES: &str = "---
apiVersion: v1
kind: Secret
metadata: {name: variables, namespace: kogge-system}
stringData:
  value: first-MARK
  values: 'all: [{apiVersion: v1, kind: Service, metadata: {name: chart}, spec: {type: chart-MARK}}]'
";

const OTHERS: &str = "---
{apiVersion: v1, kind: Secret, metadata: {name: plain, namespace: default}, stringData: {a: first-MARK}}
---
apiVersion: notification.toolkit.fluxcd.io/v1beta3
kind: Provider
metadata: {name: chat, namespace: default}
spec: {type: slack, address: 'https://chat.invalid/first-MARK'}
";

const WORKING: &str = "---
{apiVersion: v1, kind: ConfigMap, metadata: {name: NAME, namespace: default}, data: {a: '${value}'}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: NAME, namespace: default}
spec:
  selector: {matchLabels: {app: NAME}}
  template:
    metadata: {labels: {app: NAME}}
    spec: {containers: [{name: app, image: app, env: [{name: A, value: '${value}'}]}]}
";

/// The server quotes the value in its refusal.
const FAILING: &str = "{apiVersion: v1, kind: Service, metadata: {name: NAME, namespace: default}, spec: {type: '${value}'}}";

const COMMANDS: [&str; 12] = [
    "why deployment/template -n default -o json",
    "why kustomization/template-fails -n kogge-system",
    "why kustomization/instance-fails -n kogge-system",
    "why deployment/instance -n default -o json",
    "why helmrelease/chart -n kogge-system",
    "events -A --limit=5000",
    "check -o json",
    "backup describe first",
    "backup verify first",
    "backup drill first",
    "restore first --dry-run --existing-resource-policy=update",
    "restore first",
];

const OBJECTS: [&str; 7] = [
    "Secret/default/plain",
    "ConfigMap/default/template",
    "Deployment.apps/default/template",
    "Provider.notification.toolkit.fluxcd.io/default/chat",
    "Kustomization.kustomize.toolkit.fluxcd.io/kogge-system/template-fails",
    "Kustomization.kustomize.toolkit.fluxcd.io/kogge-system/instance-fails.member1",
    "HelmRelease.helm.toolkit.fluxcd.io/kogge-system/chart.member1",
];

fn kustomization(name: &str) -> String {
    format!(
        "---\n{{apiVersion: kustomize.toolkit.fluxcd.io/v1, kind: Kustomization, metadata: {{name: {name}, \
         namespace: {HOME}}}, spec: {{interval: 1h, prune: true, path: {name}, sourceRef: {{kind: GitRepository, \
         name: marked}}, postBuild: {{substituteFrom: [{{kind: Secret, name: variables}}]}}}}}}\n"
    )
}

fn deliver(fleet: &Instances) {
    let hub = &fleet.hub;
    let on_first = "clusterNames: [member1]";
    let names = ["template", "template-fails", "instance", "instance-fails"];
    let file = |name: &str| {
        let objects = if name.ends_with("fails") { FAILING } else { WORKING };
        (format!("{name}/all.yaml"), objects.replace("NAME", name))
    };
    fleet.repository(HOME, "marked", &names.map(file));
    hub.kubectl_with("apply", marked(&[VARIABLES, OTHERS].concat())).ok();
    let policies = names[2..].iter().map(|it| policy("Kustomization", it, on_first));
    apply(hub, &policies.chain(names.map(kustomization)).collect::<String>());
    let values = "valuesFrom: [{kind: Secret, name: variables, valuesKey: values}]";
    apply(
        hub,
        &(policy("HelmRelease", "chart", on_first) + &release(HOME, "chart", "raw", values)),
    );
    for name in ["template", "instance"] {
        fleet.members[0].shows(
            ["get", "configmap", name, "-n", "default", "-o", "json"],
            &format!("first-{MARK}"),
        );
        ready(hub, HOME, &format!("kustomization/{name}-fails"), "invalid");
    }
    ready(hub, HOME, "hr/chart.member1", "InstallFailed");
}

#[test]
fn no_output_shows_a_marked_secret() {
    let Some(fleet) = Instances::or_skip(&["-vv"]) else { return };
    nested::publish(&fleet);
    deliver(&fleet);
    let hub = &fleet.hub;
    let dir = fleet.running.dir();
    let vault = tempfile::tempdir().unwrap();
    hub.kogge(format!("backup create first --to {}", vault.path().display())).ok();

    let changed = marked(&[VARIABLES, OTHERS].concat()).replace("first-", "second-");
    let file = dir.join("changed.yaml");
    fs::write(&file, &changed).unwrap();
    let plan = hub.kogge(format!("plan -f {}", file.display()));
    assert!(plan.out.contains("secret/plain"), "{}{}", plan.out, plan.err);
    let mut shown = vec![Shown::new("the plan", plan.out + &plan.err)];
    hub.kubectl_with("apply", &changed).ok();
    fleet.members[0].shows("get configmap template -n default -o json", "second-");

    for command in COMMANDS {
        let printed = hub.kogge(command);
        assert!(!printed.out.is_empty(), "{command}: {}", printed.err);
        shown.push(Shown::new(command, printed.out + &printed.err));
    }
    let pages = Pages::of(hub, dir);
    let lists =
        ["applications", "git", "releases", "workloads", "backups"].map(|it| format!("/ui/{it}"));
    let tabs = |object: &str| {
        ["", "?tab=yaml", "?tab=events"].map(|tab| format!("/ui/objects/{object}{tab}"))
    };
    let more = [
        "/ui/objects/Deployment.apps/default/template?tab=difference",
        "/ui/actions/edit/ConfigMap/default/template",
    ];
    for path in OBJECTS.into_iter().flat_map(tabs).chain(lists).chain(more.map(str::to_owned)) {
        let page = pages.get(&path);
        assert!(page.starts_with("HTTP/1.0 200"), "{path}: {page}");
        shown.push(Shown::new(path, page));
    }
    let kinds = "kustomizations,helmreleases,resourcebindings,works,events,backups,restores";
    shown.push(Shown::new(kinds, hub.get([kinds, "-A", "-o", "json"])));
    shown.push(Shown::new("the log", fleet.running.process.log()));
    judge(&[MARK.to_owned()].into(), &shown);
}
