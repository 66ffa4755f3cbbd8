//! The gate, the next owner and the order of removals, for HelmReleases with instances. Each step has
//! its own repository and namespace.

use std::thread;

use kogge_rig::{
    Repository,
    instances::{
        READY, claim, config_map, definition, freeze, inject_bundle, kustomization, namespace,
        policy, with_cluster_fields,
    },
};
use kogge_testkit::{Api, Fleet, kubectl::helm_or_skip};

const FIRST: &str = "clusterNames: [member1]";

/// A repository whose name is also that of its source, and of the namespace of its releases.
struct Case {
    name: &'static str,
    hub: Api,
    cluster: Api,
    repository: Repository,
}

impl Case {
    /// `charts` has the name and the templates of each chart.
    fn new(fleet: &Fleet, name: &'static str, charts: &[(&str, String)]) -> Self {
        let repository = Repository::with(&[("README", name)]);
        let case =
            Self { name, hub: fleet.hub.clone(), cluster: fleet.member("member1"), repository };
        case.commit(charts);
        case.hub.apply(case.repository.source("kogge-system", name, "1s"));
        case
    }

    fn commit(&self, charts: &[(&str, String)]) {
        let mut files = Vec::new();
        for (name, templates) in charts {
            let chart = format!("{{apiVersion: v2, name: {name}, version: 1.0.0}}");
            files.push((format!("{name}/Chart.yaml"), chart));
            files.push((format!("{name}/templates/all.yaml"), templates.clone()));
        }
        self.repository.commit(&files);
    }

    /// A HelmRelease whose release has the name of its chart.
    fn release(&self, name: &str, chart: &str, more: &str) -> String {
        let case = self.name;
        format!(
            "---
apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata: {{name: {name}, namespace: kogge-system}}
spec: {{interval: 1h, releaseName: {chart}, targetNamespace: {case}, storageNamespace: {case},
  install: {{createNamespace: true, disableWait: true}}, upgrade: {{disableWait: true}},
  chart: {{spec: {{chart: {chart}, reconcileStrategy: Revision,
  sourceRef: {{kind: GitRepository, name: {case}}}}}}}, {more}}}
"
        )
    }

    #[track_caller]
    fn shows_ready(&self, name: &str, text: &str) {
        self.hub.shows(["get", "helmrelease", name, "-n", "kogge-system", "-o", READY], text);
    }

    #[track_caller]
    fn shows_value(&self, map: &str, value: &str) {
        let line = format!("get cm {map} -n {} -o jsonpath=<{{.data.value}}>", self.name);
        self.cluster.shows(line, &format!("<{value}>"));
    }

    #[track_caller]
    fn shows_left(&self, name: &str) {
        self.hub.shows("get cluster member1 -o jsonpath={.status.notices[*].name}", name);
    }

    fn delete(&self, name: &str) {
        self.hub.delete(format!("helmrelease {name} -n kogge-system --wait=false"));
    }

    #[track_caller]
    fn wait_gone(&self, name: &str) {
        self.hub.wait_gone(["get", "helmrelease", name, "-n", "kogge-system"]);
    }

    /// The uid of an object on the cluster, with the time of its deletion.
    #[track_caller]
    fn uid(&self, object: &str) -> String {
        let template = "{.metadata.uid}{.metadata.deletionTimestamp}";
        self.cluster.get(format!("{object} -n {} -o jsonpath={template}", self.name))
    }
}

/// A volume claim, and a ConfigMap with the value `tag`.
fn add_on(namespace: &str) -> String {
    claim(namespace, "data") + &config_map(namespace, "settings", "{{ .Values.tag }}")
}

fn renamed_release_keeps_its_volume(fleet: &Fleet) {
    let case = Case::new(fleet, "renamed", &[("addon", add_on("renamed"))]);
    let commit = |name: &str, tag: &str| {
        let release = case.release(name, "addon", &format!("values: {{tag: {tag}}}"));
        case.repository.commit(&[("fleet/all.yaml", policy(name, FIRST, "") + &release)]);
    };
    commit("old", "a");
    case.hub.apply(kustomization("renamed", "renamed", "fleet", ""));
    case.shows_value("settings", "a");
    case.shows_ready("old", "1 of 1");
    let before = case.uid("pvc data");
    commit("new", "b");
    case.shows_value("settings", "b");
    case.wait_gone("old.member1");
    case.shows_ready("new", "1 of 1");
    assert_eq!(case.uid("pvc data"), before);
}

/// Without `releaseName`, the new name makes a new release, which starts with an empty volume.
fn rename_with_a_changed_value_leaves_the_old_claim(fleet: &Fleet) {
    let objects = claim("unnamed", "of-{{ .Release.Name }}")
        + &config_map("unnamed", "of-{{ .Release.Name }}", "{{ .Values.tag }}");
    let case = Case::new(fleet, "unnamed", &[("addon", objects)]);
    let commit = |name: &str| {
        let release = case.release(name, "addon", &format!("values: {{tag: {name}}}"));
        let release = release.replace("releaseName: addon, ", "");
        case.repository.commit(&[("fleet/all.yaml", policy(name, FIRST, "") + &release)]);
    };
    commit("former");
    case.hub.apply(kustomization("unnamed", "unnamed", "fleet", ""));
    case.shows_ready("former", "1 of 1");
    let before = case.uid("pvc of-unnamed-former");
    commit("latter");
    case.shows_value("of-unnamed-latter", "latter");
    case.cluster.wait_gone("get cm of-unnamed-former -n unnamed");
    case.shows_left("of-unnamed-former");
    assert_eq!(case.uid("pvc of-unnamed-former"), before);
}

fn chart_of_a_nested_release_waits_for_its_stage(fleet: &Fleet) {
    let inner = |version| [("inner", config_map("staged", "settings", version))];
    let case = Case::new(fleet, "staged", &inner(1));
    case.commit(&[("outer", case.release("inner", "inner", ""))]);
    case.hub.apply(policy("outer", FIRST, "") + &case.release("outer", "outer", ""));
    case.shows_value("settings", "1");
    case.hub.apply(
        "apiVersion: kogge.dev/v1alpha1
kind: StagedRollout
metadata: {name: outer, namespace: kogge-system}
spec:
  resourceSelectors: [{apiVersion: helm.toolkit.fluxcd.io/v2, kind: HelmRelease, name: outer}]
  stages: [{name: all, approval: true}]",
    );
    let phase = "get stagedrollout outer -n kogge-system -o jsonpath={.status.phase}";
    case.hub.shows(phase, "Complete");
    let pins = "get helmrelease inner.member1 -n kogge-system -o jsonpath={.metadata.annotations}";
    case.hub.wait_for(pins, "pins both charts", |it| it.matches("HelmChart/").count() == 2);
    case.commit(&inner(2));
    case.shows_ready("outer", "waits for an approval");
    assert!(case.hub.why("configmap/settings", "staged").contains("kogge rollout approve"));
    case.shows_value("settings", "1");
}

fn preserved_release_stays_if_its_policy_goes_first(fleet: &Fleet) {
    let case = Case::new(fleet, "preserved", &[("addon", add_on("preserved"))]);
    let policy = policy("preserved", FIRST, "preserveResourcesOnDeletion: true");
    case.hub.apply(policy + &case.release("preserved", "addon", ""));
    case.shows_ready("preserved", "1 of 1");
    let before = case.uid("pvc data");
    case.hub.delete("clusterpropagationpolicy preserved");
    case.delete("preserved");
    case.wait_gone("preserved.member1");
    assert_eq!(case.uid("pvc data"), before);
}

fn definition_in_use_leaves_a_chart_only_after_an_approval(fleet: &Fleet) {
    let rest = config_map("defined", "operator", 1);
    let case = Case::new(fleet, "defined", &[("operator", definition("Table", "size") + &rest)]);
    case.hub.apply(policy("defined", FIRST, "") + &case.release("defined", "operator", ""));
    case.shows_ready("defined", "1 of 1");
    case.cluster.apply(
        "{apiVersion: example.com/v1, kind: Table, metadata: {name: a, namespace: defined}}",
    );
    let before = case.uid("table a");
    case.commit(&[("operator", rest)]);
    case.shows_ready("defined.member1", "PruneHeld: the chart no longer has a CRD");
    assert_eq!(case.uid("table a"), before);
    case.hub.annotate("helmrelease defined -n kogge-system", "kogge.dev/approve-deletions=true");
    case.cluster.wait_gone("get crd tables.example.com");
}

fn uninstall_leaves_a_definition_in_use(fleet: &Fleet) {
    let case = Case::new(fleet, "used", &[("operator", definition("Queue", "size"))]);
    case.hub.apply(policy("used", FIRST, "") + &case.release("used", "operator", ""));
    case.shows_ready("used", "1 of 1");
    case.cluster
        .apply("{apiVersion: example.com/v1, kind: Queue, metadata: {name: a, namespace: used}}");
    let before = case.uid("queue a");
    case.delete("used");
    case.wait_gone("used.member1");
    assert_eq!(case.uid("queue a"), before);
    case.cluster.delete("queue a -n used");
    case.cluster.wait_gone("get crd queues.example.com");
}

/// The next chart has other labels, and its release can run only after the first one.
fn claim_moves_to_another_chart_and_goes_when_it_leaves_the_last_one(fleet: &Fleet) {
    let rest = |name| config_map("moving", name, 1);
    let data = |chart: &str| {
        claim("moving", "data")
            .replace("name: data,", &format!("name: data, labels: {{chart: {chart}}},"))
    };
    let case = Case::new(
        fleet,
        "moving",
        &[("first", rest("first") + &data("first")), ("next", rest("next"))],
    );
    case.hub.apply(policy("first", FIRST, "") + &case.release("first", "first", ""));
    case.hub.apply(
        policy("next", FIRST, "") + &case.release("next", "next", "dependsOn: [{name: first}]"),
    );
    case.shows_ready("next", "1 of 1");
    let before = case.uid("pvc data");
    case.commit(&[("first", rest("first")), ("next", rest("next") + &data("next"))]);
    case.cluster.shows("get pvc data -n moving -o jsonpath={.metadata.labels.chart}", "next");
    let leftovers =
        "get helmrelease first.member1 -n kogge-system -o jsonpath=<{.status.leftovers}>";
    case.hub.shows(leftovers, "<>");
    assert_eq!(case.uid("pvc data"), before);

    case.commit(&[("first", rest("first") + &claim("moving", "own"))]);
    case.cluster.shows("get pvc -n moving", "own");
    case.commit(&[("first", rest("first"))]);
    case.cluster.wait_gone("get pvc own -n moving");
}

/// No Kustomization reads the repository. The next chart runs last, and has another value.
fn map_moves_to_another_chart_and_a_plan_names_its_end(fleet: &Fleet) {
    let map = |name, value| config_map("maps", name, value);
    let case = Case::new(
        fleet,
        "maps",
        &[("one", map("one", 1) + &map("shared", 1)), ("two", map("two", 1))],
    );
    case.hub.apply(policy("one", FIRST, "") + &case.release("one", "one", ""));
    case.hub
        .apply(policy("two", FIRST, "") + &case.release("two", "two", "dependsOn: [{name: one}]"));
    case.shows_ready("two", "1 of 1");
    let before = case.uid("cm shared");
    case.commit(&[("one", map("one", 1)), ("two", map("two", 1) + &map("shared", 2))]);
    case.shows_value("shared", "2");
    assert_eq!(case.uid("cm shared"), before);

    case.repository.propose(&[("two/templates/all.yaml", map("two", 1))]);
    let plan = case.hub.kogge("plan --from next").ok();
    assert!(plan.lines().any(|it| it.contains("delete") && it.contains("shared")), "{plan}");
    case.repository.merge();
    case.cluster.wait_gone("get cm shared -n maps");
}

/// The first commit of the move cannot be rendered. The second one fails, and is rolled back.
fn claim_outlives_the_failures_of_its_next_chart(fleet: &Fleet) {
    let rest = |name| config_map("failing", name, 1);
    let data = claim("failing", "data");
    let case =
        Case::new(fleet, "failing", &[("giver", rest("giver") + &data), ("taker", rest("taker"))]);
    let taker = case.release("taker", "taker", "dependsOn: [{name: giver}]");
    let taker =
        taker.replace("upgrade: {", "upgrade: {remediation: {remediateLastFailure: true}, ");
    case.hub.apply(policy("giver", FIRST, "") + &case.release("giver", "giver", ""));
    case.hub.apply(policy("taker", FIRST, "") + &taker);
    case.shows_ready("taker", "1 of 1");
    let before = case.uid("pvc data");
    case.commit(&[
        ("giver", rest("giver")),
        ("taker", rest("taker") + &data + "# {{ .Values.a.b }}"),
    ]);
    case.shows_ready("taker.member1", "UpgradeFailed");
    let requested = "helmrelease giver.member1 -n kogge-system";
    case.hub.annotate(requested, "reconcile.fluxcd.io/requestedAt=now");
    case.hub
        .shows(format!("get {requested} -o jsonpath={{.status.lastHandledReconcileAt}}"), "now");
    assert_eq!(case.uid("pvc data"), before);

    case.commit(&[("taker", rest("taker") + &data + &config_map("missing", "refused", 1))]);
    case.hub.shows("get helmrelease taker.member1 -n kogge-system -o json", "RollbackSucceeded");
    assert_eq!(case.uid("pvc data"), before);
}

fn claim_outlives_its_deleted_release_while_the_next_chart_fails(fleet: &Fleet) {
    let rest = |name| config_map("gone", name, 1);
    let data = claim("gone", "data");
    let case = Case::new(fleet, "gone", &[("from", rest("from") + &data), ("to", rest("to"))]);
    for name in ["from", "to"] {
        case.hub.apply(policy(name, FIRST, "") + &case.release(name, name, ""));
        case.shows_ready(name, "1 of 1");
    }
    let before = case.uid("pvc data");
    case.commit(&[("from", rest("from")), ("to", rest("to") + &data + "# {{ .Values.a.b }}")]);
    let leftovers = "get helmrelease from.member1 -n kogge-system -o jsonpath={.status.leftovers}";
    case.hub.shows(leftovers, "gone_data");
    case.delete("from");
    case.shows_ready("from.member1", "until HelmRelease kogge-system/to.member1 has run");
    case.commit(&[("to", rest("to") + &data)]);
    case.wait_gone("from.member1");
    assert_eq!(case.uid("pvc data"), before);
}

#[test]
fn failed_move_between_charts_deletes_no_data() {
    play(&[claim_outlives_the_failures_of_its_next_chart]);
}

#[test]
fn removal_of_a_release_deletes_no_data_that_is_moving() {
    play(&[claim_outlives_its_deleted_release_while_the_next_chart_fails]);
}

fn upgrade_leaves_the_cluster_its_fields(fleet: &Fleet) {
    let case = Case::new(fleet, "fields", &[("web", with_cluster_fields("fields", 1, true))]);
    case.hub.apply(policy("fields", FIRST, "") + &case.release("fields", "web", ""));
    let replicas = "get deployment web -n fields -o jsonpath={.metadata.labels.version}:{.spec.replicas}:{.metadata.generation}";
    case.cluster.shows(replicas, "1:3:2");
    inject_bundle(&case.cluster, "fields");
    case.commit(&[("web", with_cluster_fields("fields", 2, true))]);
    let bundle = "get validatingwebhookconfiguration fields -o jsonpath={.metadata.labels.version}:{.webhooks[0].clientConfig.caBundle}";
    assert_eq!(case.cluster.shows(bundle, "2:"), "2:Q0E=");
    assert_eq!(case.cluster.shows(replicas, "2:"), "2:3:2");
    case.commit(&[("web", with_cluster_fields("fields", 3, false))]);
    case.cluster.shows(replicas, "3:4:3");
}

/// Without its wait, Helm ends at once.
fn finalizer_is_reported_after_the_uninstall(fleet: &Fleet) {
    let held = config_map("hanging", "held", 1)
        .replace("name: held,", "name: held, finalizers: [example.com/held],");
    let case = Case::new(fleet, "hanging", &[("held", held)]);
    case.hub.apply(
        policy("hanging", FIRST, "")
            + &case.release("hanging", "held", "uninstall: {disableWait: true}"),
    );
    case.shows_ready("hanging", "1 of 1");
    case.delete("hanging");
    case.cluster.wait_gone("get secret sh.helm.release.v1.held.v1 -n hanging");
    case.shows_ready("hanging.member1", "which has the finalizer example.com/held");
    case.cluster.patch("cm held -n hanging", r#"{"metadata": {"finalizers": null}}"#);
    case.wait_gone("hanging.member1");
}

fn dependent_is_upgraded_last_and_removed_first(fleet: &Fleet) {
    let held = |name: &str, version: u32| {
        let map = config_map("ordered", name, version);
        map.replace("namespace: ordered", "namespace: ordered, finalizers: [example.com/held]")
    };
    let base = |version| config_map("ordered", "base", version);
    let case = Case::new(fleet, "ordered", &[("base", base(1)), ("app", held("app", 1))]);
    case.hub.apply(policy("base", FIRST, "") + &case.release("base", "base", ""));
    case.hub
        .apply(policy("app", FIRST, "") + &case.release("app", "app", "dependsOn: [{name: base}]"));
    case.shows_ready("app", "1 of 1");
    case.commit(&[("base", base(2)), ("app", held("app", 2))]);
    case.shows_value("app", "2");
    let revision = |map: &str| -> u64 {
        let line = format!("cm {map} -n ordered -o jsonpath={{.metadata.resourceVersion}}");
        case.cluster.get(line).parse().unwrap()
    };
    case.shows_value("base", "2");
    assert!(revision("base") < revision("app"));

    case.shows_ready("app", "1 of 1");
    case.delete("base");
    case.delete("app");
    case.cluster.shows("get cm app -n ordered -o json", "deletionTimestamp");
    case.shows_ready("base.member1", "app.member1, which depends on this one");
    case.shows_ready("app.member1", "which has the finalizer example.com/held");
    case.shows_value("base", "2");
    case.cluster.patch("cm app -n ordered", r#"{"metadata": {"finalizers": null}}"#);
    case.wait_gone("base.member1");
    case.cluster.lacks("cm base -n ordered");
}

/// A release whose chart has its namespace, and that is stored in `default`.
fn with_own_namespace(case: &Case) -> String {
    let name = case.name;
    let release = case.release(name, name, "").replace("createNamespace: true, ", "");
    let stored = format!("storageNamespace: {name}");
    policy(name, FIRST, "") + &release.replace(&stored, "storageNamespace: default")
}

fn remediation_leaves_the_namespace_of_older_data(fleet: &Fleet) {
    let objects = namespace("mended") + &claim("mended", "data");
    let case = Case::new(fleet, "mended", &[("mended", objects.clone())]);
    let upgrade = "upgrade: {remediation: {retries: 1, strategy: uninstall}, ";
    case.hub.apply(with_own_namespace(&case).replace("upgrade: {", upgrade));
    case.shows_ready("mended", "1 of 1");
    let before = case.uid("pvc data");
    // The times of objects have whole seconds, so the failure must come in a later one.
    case.commit(&[("mended", objects.clone() + &config_map("mended", "later", 1))]);
    case.shows_value("later", "1");
    case.commit(&[("mended", objects + &config_map("missing", "refused", 1))]);
    case.hub.shows("get events -n kogge-system", "namespace mended is kept");
    assert_eq!(case.uid("pvc data"), before);
}

fn uninstall_leaves_the_namespace_of_a_kept_claim(fleet: &Fleet) {
    let kept = "name: data, annotations: {helm.sh/resource-policy: keep},";
    let objects = namespace("spared") + &claim("spared", "data").replace("name: data,", kept);
    let case = Case::new(fleet, "spared", &[("spared", objects)]);
    case.hub.apply(with_own_namespace(&case));
    case.shows_ready("spared", "1 of 1");
    let before = case.uid("pvc data");
    case.delete("spared");
    case.wait_gone("spared.member1");
    assert_eq!(case.uid("pvc data"), before);
}

fn uninstall_leaves_the_definition_of_another_releases_hook(fleet: &Fleet) {
    let hook = "{apiVersion: example.com/v1, kind: Seed,
        metadata: {name: a, annotations: {helm.sh/hook: post-install}}}";
    let charts = [("definer", definition("Seed", "size")), ("hooked", hook.to_owned())];
    let case = Case::new(fleet, "hooked", &charts);
    for name in ["definer", "hooked"] {
        case.hub.apply(policy(name, FIRST, "") + &case.release(name, name, ""));
        case.shows_ready(name, "1 of 1");
    }
    let before = case.uid("seed a");
    case.delete("definer");
    case.wait_gone("definer.member1");
    assert_eq!(case.uid("seed a"), before);
}

fn release_with_another_name_takes_the_data_over(fleet: &Fleet) {
    let objects = add_on("retitled") + &claim("retitled", "of-{{ .Release.Name }}");
    let case = Case::new(fleet, "retitled", &[("title", objects)]);
    let release = case.release("title", "title", "values: {tag: a}");
    case.hub.apply(policy("title", FIRST, "") + &release);
    case.shows_ready("title", "1 of 1");
    let before = case.uid("pvc data");
    let next = release.replace("releaseName: title", "releaseName: other");
    let file = case.repository.path().join("next.yaml");
    std::fs::write(&file, &next).unwrap();
    let plan = case.hub.kogge(format!("plan -f {}", file.display())).ok();
    assert!(plan.contains("the release is uninstalled and installed again"), "{plan}");
    assert!(plan.contains("delete configmap/settings"), "{plan}");
    case.hub.apply(next);
    case.cluster.shows("get pvc -n retitled", "of-other");
    case.shows_left("of-title");
    assert_eq!(case.uid("pvc data"), before);
}

/// The release has no history after its failed install, and only the leftovers name the claim.
fn claim_outlives_a_failed_reinstall_and_a_rename(fleet: &Fleet) {
    let typo = r#"{{ if .Values.bad }}{{ fail "typo" }}{{ end }}"#;
    let case = Case::new(fleet, "retried", &[("retry", add_on("retried") + typo)]);
    let commit = |name: &str, release: &str, values: &str| {
        let text = case.release(name, "retry", &format!("values: {{{values}}}"));
        let text = text.replace("releaseName: retry", &format!("releaseName: {release}"));
        case.repository.commit(&[("fleet/all.yaml", policy(name, FIRST, "") + &text)]);
    };
    commit("before", "one", "tag: a");
    case.hub.apply(kustomization("retried", "retried", "fleet", ""));
    case.shows_ready("before", "1 of 1");
    let before = case.uid("pvc data");
    commit("before", "two", "bad: true");
    case.shows_ready("before.member1", "typo");
    commit("after", "two", "tag: b");
    case.shows_value("settings", "b");
    case.wait_gone("before.member1");
    assert_eq!(case.uid("pvc data"), before);
}

#[test]
fn uninstalls_take_no_data_along() {
    play(&[
        remediation_leaves_the_namespace_of_older_data,
        uninstall_leaves_the_namespace_of_a_kept_claim,
        uninstall_leaves_the_definition_of_another_releases_hook,
        release_with_another_name_takes_the_data_over,
        rename_with_a_changed_value_leaves_the_old_claim,
        chart_of_a_nested_release_waits_for_its_stage,
        claim_outlives_a_failed_reinstall_and_a_rename,
    ]);
}

fn play(steps: &[fn(&Fleet)]) {
    let Some(_) = helm_or_skip() else { return };
    let Some(fleet) = Fleet::or_skip(&["--members=1"]) else { return };
    thread::scope(|scope| {
        for step in steps {
            scope.spawn(|| step(&fleet));
        }
    });
}

#[test]
fn upgrades_keep_the_data_and_the_fields_of_others() {
    play(&[
        map_moves_to_another_chart_and_a_plan_names_its_end,
        upgrade_leaves_the_cluster_its_fields,
    ]);
}

/// Any new owner on the cluster would make the release leave its data, so this has its own fleet.
#[test]
fn upgrade_that_only_removes_data_deletes_it() {
    play(&[claim_moves_to_another_chart_and_goes_when_it_leaves_the_last_one]);
}

#[test]
fn renames_and_removals_delete_no_data_of_others() {
    play(&[
        renamed_release_keeps_its_volume,
        preserved_release_stays_if_its_policy_goes_first,
        definition_in_use_leaves_a_chart_only_after_an_approval,
        uninstall_leaves_a_definition_in_use,
        dependent_is_upgraded_last_and_removed_first,
        finalizer_is_reported_after_the_uninstall,
    ]);
}

/// Labels and freezes concern all instances of a cluster, so this has its own fleet.
#[test]
fn label_moves_a_release_to_the_next_parent_and_a_freeze_holds_its_values() {
    let Some(_) = helm_or_skip() else { return };
    let Some(fleet) = Fleet::or_skip(&["--members=1"]) else { return };
    let own = config_map("moved", "only-{{ .Values.tag }}", 1);
    let case = Case::new(&fleet, "moved", &[("addon", add_on("moved") + &own)]);
    let parent = |track: &str, more: &str| {
        let affinity = format!("labelSelector: {{matchLabels: {{track: {track}}}}}");
        policy(track, &affinity, "") + &case.release(track, "addon", more)
    };
    let values = |tag: &str| {
        let map = config_map("kogge-system", "values", tag);
        case.hub.apply(map.replace(
            "name: values,",
            "name: values, labels: {reconcile.fluxcd.io/watch: Enabled},",
        ));
    };
    values("b");
    case.hub.label("cluster member1", "track=v1");
    case.hub.apply(parent("v1", "values: {tag: a}"));
    case.hub.apply(parent(
        "v2",
        "valuesFrom: [{kind: ConfigMap, name: values, valuesKey: value, targetPath: tag}]",
    ));
    case.shows_ready("v1", "1 of 1");
    let before = case.uid("pvc data");
    case.hub.label("cluster member1", "track=v2");
    case.shows_value("settings", "b");
    case.wait_gone("v1.member1");
    case.cluster.wait_gone("get cm only-a -n moved");
    assert_eq!(case.uid("pvc data"), before);

    case.hub.patch("cluster member1", freeze(true));
    case.hub.shows("get cluster member1 -o wide", "Freeze");
    values("c");
    case.shows_ready("v2.member1", "WaitingForWindow: the new version waits until member1");
    case.shows_value("settings", "b");
    case.hub.patch("cluster member1", freeze(false));
    case.shows_value("settings", "c");
}
