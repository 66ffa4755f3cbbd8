//! Applications of Argo CD with charts from a server: by name, as a dependency and in a kustomization.

use std::fs;

use jiff::Timestamp;
use kogge_git::{Author, commit_all, init_with};
use kogge_testkit::{Api, Fleet, kubectl::helm_or_skip};

use crate::scenarios::helm::charts::{Charts, apply};

const KINDS: &str = include_str!("../../../../../deploy/manifests/argocd-kinds.yaml");
const NAMES: [&str; 3] = ["named", "umbrella", "kustomized"];

fn application(name: &str, sources: &str) -> String {
    format!(
        "---\napiVersion: argoproj.io/v1alpha1\nkind: Application\n\
         metadata: {{name: {name}, namespace: kogge-system}}\n\
         spec: {{project: default, sources: [{sources}], syncPolicy: {{automated: {{selfHeal: true}}}},\n  \
         destination: {{name: member1, namespace: default}}}}\n"
    )
}

/// Waits until each Application has applied a commit.
fn await_commit(hub: &Api, commit: &str) {
    let request = format!("reconcile.fluxcd.io/requestedAt={commit}");
    hub.kubectl(format!("annotate gitrepositories --all -n kogge-system --overwrite {request}"))
        .ok();
    for name in NAMES {
        let format = "jsonpath=<{.status.lastAppliedRevision}>{.status.conditions[*].message}";
        hub.shows(
            format!("get ks {name}.member1 -n kogge-system -o {format}"),
            &format!("{commit}>"),
        );
    }
}

#[test]
fn charts_are_rendered_once_for_their_inputs() {
    let Some(mut fleet) = helm_or_skip().and_then(|_| Fleet::or_skip(&["--members=1"])) else {
        return;
    };
    let Some(charts) = Charts::or_skip(&fleet.hub, "shop") else { return };
    let url = charts.server.url();
    let umbrella = format!(
        "{{apiVersion: v2, name: all, version: 1.0.0, dependencies: [{{name: shop, version: 1.x, repository: '{url}'}}]}}"
    );
    let kustomization = format!(
        "helmCharts: [{{name: shop, version: 1.0.0, repo: '{url}', releaseName: kustomized, valuesFile: ../values.yaml}}]"
    );
    let files = [
        ("values.yaml", "greeting: git"),
        ("umbrella/Chart.yaml", &umbrella),
        ("umbrella/values.yaml", "shop: {greeting: git}"),
        ("kustomized/kustomization.yaml", &kustomization),
    ];
    let repository = fleet.dir().join("apps");
    let author = Author { name: "test".into(), email: "test@localhost".into() };
    init_with(&repository, &files, "first", &author, Timestamp::UNIX_EPOCH).unwrap();
    let commit = |file: &str, text: &str| {
        fs::write(repository.join(file), text).unwrap();
        commit_all(&repository, "next", &author, Timestamp::UNIX_EPOCH).unwrap()
    };
    let git = format!("repoURL: 'file://{}', targetRevision: main", repository.display());
    let named = format!(
        "{{repoURL: '{url}', chart: shop, targetRevision: 1.0.0, helm: {{valueFiles: [$git/values.yaml]}}}}, \
         {{{git}, ref: git}}"
    );
    apply(&fleet.hub, KINDS);
    fleet.hub.kubectl("wait crd --all --for=condition=Established").ok();
    let with_path = |name| application(name, &format!("{{{git}, path: {name}}}"));
    apply(
        &fleet.hub,
        &(application("named", &named) + &with_path("umbrella") + &with_path("kustomized")),
    );
    for name in NAMES {
        fleet
            .member("member1")
            .shows(format!("get configmap {name} -o jsonpath={{.data.greeting}}"), "git");
    }
    await_commit(&fleet.hub, &commit("README", "one"));
    let passwords = |fleet: &Fleet| {
        NAMES.map(|it| {
            fleet.member("member1").get(format!("secret {it} -o jsonpath={{.data.password}}"))
        })
    };
    let before = passwords(&fleet);

    fleet.restart();
    await_commit(&fleet.hub, &commit("README", "two"));
    assert_eq!(passwords(&fleet), before);

    let proposed = commit("umbrella/values.yaml", "shop: {greeting: planned}");
    let plan = fleet.hub.kogge(format!("plan --from {proposed}")).ok();
    assert!(plan.contains(r#""git" -> "planned""#), "{plan}");
    assert!(!plan.contains("secret/named") && !plan.contains("secret/kustomized"), "{plan}");

    charts.publish(&fleet.hub, "1.1.0");
    let next = application("named", &named.replace("1.0.0", "1.1.0"));
    let file = fleet.dir().join("next.yaml");
    fs::write(&file, &next).unwrap();
    await_commit(&fleet.hub, &proposed);
    fleet
        .hub
        .kubectl(
            "annotate helmrepositories --all -n kogge-system reconcile.fluxcd.io/requestedAt=now",
        )
        .ok();
    let handled = "jsonpath={.items[*].status.lastHandledReconcileAt}";
    fleet.hub.shows(format!("get helmrepositories -n kogge-system -o {handled}"), "now now");
    let plan = fleet.hub.kogge(format!("plan --field-manager kubectl -f {}", file.display())).ok();
    assert!(plan.contains(r#""shop:1.0.0" -> "shop:1.1.0""#), "{plan}");
    apply(&fleet.hub, &next);
    let image = "get deploy named -o jsonpath={.spec.template.spec.containers[0].image}";
    fleet.member("member1").shows(image, "shop:1.1.0");
}
