//! Releases that meet another owner or a later cluster, or have an object that no cluster can get.

use kogge_testkit::kubectl::helm_or_skip;

use super::{config_map, git::Sources, namespace, on, policy, runs_on};
use crate::scenarios::helm::charts::{apply, watch};

/// Adds a repository with a chart. Returns false without Helm.
fn chart(fleet: &Sources, name: &str, templates: &str) -> bool {
    let about = format!("{{apiVersion: v2, name: {name}, version: 1.0.0}}");
    fleet
        .repository(name, &[("chart/Chart.yaml", &about), ("chart/templates/all.yaml", templates)]);
    helm_or_skip().is_some()
}

fn release(fleet: &Sources, chart: &str, name: &str, values: &str) {
    let text = format!(
        "apiVersion: helm.toolkit.fluxcd.io/v2\nkind: HelmRelease\n\
         metadata: {{name: {name}, namespace: kogge-system}}\n\
         spec: {{interval: 1h, releaseName: {name}, targetNamespace: {chart}, values: {{{values}}}, \
         install: {{remediation: {{retries: 3}}}}, upgrade: {{remediation: {{retries: 1}}}}, \
         chart: {{spec: {{chart: chart, sourceRef: {{kind: GitRepository, name: {chart}}}}}}}}}"
    );
    apply(&fleet.hub, &(namespace(chart) + &text));
}

fn hook(events: &str) -> String {
    format!(
        "apiVersion: batch/v1\nkind: Job\nmetadata: {{name: prepare, annotations: \
         {{helm.sh/hook: '{events}', helm.sh/hook-delete-policy: hook-succeeded}}}}\n\
         spec: {{template: {{metadata: {{annotations: {{kogge.dev/sim-duration: 1s}}}}, \
         spec: {{restartPolicy: Never, containers: [{{name: job, image: busybox}}]}}}}}}\n---\n"
    )
}

fn await_hook(fleet: &Sources, namespace: &str) {
    watch(&fleet.hub, namespace, "job/prepare", "{.metadata.name}", |it| it.contains("prepare"));
}

/// Helm keeps running while its hook is placed on a cluster that does not exist.
fn place_hook(fleet: &Sources, namespace: &str, cluster: &str) {
    let jobs = "{apiVersion: batch/v1, kind: Job}";
    apply(&fleet.hub, &policy(namespace, "own", jobs, &on(cluster)));
}

/// Waits until the inventory of a Kustomization has no ConfigMap.
fn has_dropped_config_maps(fleet: &Sources, name: &str) {
    let object = format!("kustomization/{name}");
    let ids = "{.status.inventory.entries[*].id}";
    let is_done = |ids: &str| ids.contains("Namespace") && !ids.contains("ConfigMap");
    watch(&fleet.hub, "kogge-system", &object, ids, is_done);
}

pub fn release_takes_no_object_of_another_owner(fleet: &Sources) {
    if !chart(fleet, "books", &config_map("books", "web", "{{ .Values.version }}")) {
        return;
    }
    release(fleet, "books", "live", "version: 6");
    fleet.shows("hr/live", "Ready=True");
    release(fleet, "books", "next", "version: 7");
    fleet.shows(
        "hr/next",
        "HelmRelease kogge-system/next and HelmRelease kogge-system/live both have",
    );
    fleet.repository("plain", &[("plain/a.yaml", &config_map("books", "web", "8"))]);
    fleet.follow("plain", "plain");
    fleet.shows("kustomization/plain", "and HelmRelease kogge-system/live both have");
    assert_eq!(fleet.field("-n books cm/web", ".data.value"), "6");
}

pub fn shared_object_changes_only_when_all_owners_agree(fleet: &Sources) {
    if !chart(fleet, "poems", &config_map("poems", "web", "{{ .Values.version }}")) {
        return;
    }
    let value = || fleet.field("-n poems cm/web", ".data.value");
    let set = |name, version| release(fleet, "poems", name, &format!("version: {version}"));
    let succeeds = |name, revision| {
        let text = format!("succeeded for release poems/{name}.v{revision}");
        fleet.shows(&format!("hr/{name}"), &text);
    };
    for name in ["early", "late"] {
        set(name, 1);
        succeeds(name, 1);
    }
    set("late", 2);
    fleet.shows("hr/late", "and HelmRelease kogge-system/early both have");
    assert_eq!(value(), "1");
    set("early", 2);
    succeeds("early", 2);
    succeeds("late", 2);

    // The object keeps the labels of a deleted release.
    fleet.hub.kubectl("delete hr/late -n kogge-system --timeout=60s").ok();
    set("third", 3);
    fleet.shows("hr/third", "and HelmRelease kogge-system/early both have");
    fleet.hub.kubectl("delete hr/third -n kogge-system --timeout=60s").ok();

    let git = fleet.repository("verse", &[("verse/a.yaml", &config_map("poems", "web", "2"))]);
    fleet.follow("verse", "verse");
    fleet.shows("kustomization/verse", "Ready=True");
    git.commit(&[("verse/a.yaml", &config_map("poems", "web", "4"))]);
    fleet.shows("kustomization/verse", "and HelmRelease kogge-system/early both have");
    set("early", 5);
    fleet.shows("hr/early", "and Kustomization kogge-system/verse both have");
    assert_eq!(value(), "2");
    set("early", 4);
    succeeds("early", 3);
    fleet.shows("kustomization/verse", "Ready=True");
    assert_eq!(value(), "4");
}

pub fn rollback_takes_no_object_of_another_owner(fleet: &Sources) {
    let invalid = "apiVersion: v1\nkind: ConfigMap\n\
                   metadata: {name: In_Valid, annotations: {helm.sh/hook: pre-upgrade}}\n";
    let web = config_map("films", "web", "{{ .Values.version }}");
    let templates = ["{{ if .Values.version }}\n", &web, "{{ else }}\n", invalid, "{{ end }}\n"];
    if !chart(fleet, "films", &templates.concat()) {
        return;
    }
    release(fleet, "films", "first", "version: 1");
    fleet.shows("hr/first", "succeeded for release films/first.v1");
    let fails = r#"{"spec":{"values":{"version":0},"upgrade":null}}"#;
    fleet.hub.patch("hr/first -n kogge-system", fails);
    fleet.shows("hr/first", "Ready=False UpgradeFailed");
    release(fleet, "films", "second", "version: 2");
    fleet.shows("hr/second", "succeeded for release films/second.v1");
    release(fleet, "films", "first", "version: 0");
    fleet.shows("hr/first", "Ready=False ObjectConflict: the upgrade has failed, and the rollback");
    assert_eq!(fleet.field("-n films cm/web", ".data.value"), "2");
}

pub fn release_deletes_no_object_of_another_owner(fleet: &Sources) {
    let web = config_map("songs", "web", "1");
    let invalid = config_map("songs", "In_Valid", "1");
    let parts =
        ["{{ if .Values.web }}\n", &web, "{{ else if .Values.bad }}\n", &invalid, "{{ end }}\n"];
    if !chart(fleet, "songs", &parts.concat()) {
        return;
    }
    let install = |name| {
        release(fleet, "songs", name, "web: true");
        fleet.shows(&format!("hr/{name}"), &format!("succeeded for release songs/{name}.v1"));
    };
    let uid = || fleet.field("-n songs cm/web", ".metadata.uid");
    install("stays");
    let before = uid();
    install("drops");
    let fails = r#"{"spec":{"values":{"web":false,"bad":true},"upgrade":null}}"#;
    fleet.hub.patch("hr/drops -n kogge-system", fails);
    fleet.shows("hr/drops", "Ready=False UpgradeFailed");
    let fixed = r#"{"spec":{"values":{"bad":false}}}"#;
    fleet.hub.patch("hr/drops -n kogge-system", fixed);
    fleet.shows("hr/drops", "Ready=True UpgradeSucceeded");
    assert_eq!(uid(), before);
    fleet.repository("tunes", &[("tunes/a.yaml", &web)]);
    fleet.follow("tunes", "tunes");
    fleet.shows("kustomization/tunes", "Ready=True");
    fleet.hub.kubectl("delete kustomization/tunes -n kogge-system --timeout=60s").ok();
    assert_eq!(uid(), before);
    install("goes");
    fleet.hub.kubectl("delete hr/goes -n kogge-system --timeout=60s").ok();
    assert_eq!(uid(), before);
    install("twin");
    fleet.hub.patch("hr stays twin -n kogge-system", r#"{"spec":{"values":{"web":false}}}"#);
    for name in ["stays", "twin"] {
        fleet.shows(&format!("hr/{name}"), &format!("succeeded for release songs/{name}.v2"));
    }
    fleet.hub.wait_gone("get cm/web -n songs");
}

pub fn object_moves_into_a_release_that_still_runs(fleet: &Sources) {
    let web = config_map("maps", "web", "1");
    if !chart(fleet, "maps", &(hook("post-install") + &web)) {
        return;
    }
    let files = [("atlas/a.yaml", &*namespace("maps")), ("atlas/web.yaml", &web)];
    let git = fleet.repository("atlas", &files);
    fleet.follow("atlas", "atlas");
    fleet.shows("kustomization/atlas", "Ready=True");
    let uid = fleet.field("-n maps cm/web", ".metadata.uid");
    place_hook(fleet, "maps", "absent");
    release(fleet, "maps", "maps", "");
    await_hook(fleet, "maps");
    git.commit(&[("atlas/web.yaml", "")]);
    has_dropped_config_maps(fleet, "atlas");
    fleet.shows("hr/maps", "Ready=Unknown");
    place_hook(fleet, "maps", "member1");
    assert_eq!(fleet.field("-n maps cm/web", ".metadata.uid"), uid);
}

/// One object of a release has other content. Another one, and that of a Kustomization, are equal.
pub fn objects_move_to_a_release_that_waits_for_them(fleet: &Sources) {
    let [web, equal, plain] = [("web", "{{ .Values.version }}"), ("equal", "1"), ("plain", "1")]
        .map(|(name, value)| config_map("plays", name, value));
    let parts =
        ["{{ if .Values.version }}\n", &web, &equal, "{{ end }}{{ if .Values.plain }}\n", &plain];
    if !chart(fleet, "plays", &(parts.concat() + "{{ end }}\n")) {
        return;
    }
    let files = [("stage/a.yaml", &*namespace("plays")), ("stage/plain.yaml", &plain)];
    let git = fleet.repository("stage", &files);
    fleet.follow("stage", "stage");
    release(fleet, "plays", "gives", "version: 1");
    fleet.shows("kustomization/stage", "Ready=True");
    fleet.shows("hr/gives", "Ready=True");
    let uids = || fleet.field("-n plays cm web equal plain", ".items[*].metadata.uid");
    let before = uids();
    release(fleet, "plays", "takes", "version: 2, plain: true");
    fleet.shows("hr/takes", "and HelmRelease kogge-system/gives both have");
    git.commit(&[("stage/plain.yaml", "")]);
    has_dropped_config_maps(fleet, "stage");
    release(fleet, "plays", "gives", "version: 0");
    fleet.shows("hr/gives", "succeeded for release plays/gives.v2");
    fleet.shows("hr/takes", "Ready=True");
    assert_eq!(uids(), before);
}

pub fn object_without_an_owner_goes_to_one_release(fleet: &Sources) {
    let web = config_map("notes", "web", "{{ .Values.version }}");
    let parts = [&web, "{{ if .Values.waits }}\n", &hook("pre-install"), "{{ end }}\n"];
    if !chart(fleet, "notes", &parts.concat()) {
        return;
    }
    apply(&fleet.hub, &(namespace("notes") + &config_map("notes", "web", "1")));
    place_hook(fleet, "notes", "absent");
    release(fleet, "notes", "slow", "version: 1, waits: true");
    await_hook(fleet, "notes");
    release(fleet, "notes", "fast", "version: 2");
    fleet.shows("hr/fast", "and HelmRelease kogge-system/slow both have");
    fleet.shows("hr/slow", "Ready=Unknown");
    place_hook(fleet, "notes", "member1");
    assert_eq!(fleet.field("-n notes cm/web", ".data.value"), "1");
}

pub fn label_of_a_former_owner_hides_no_conflict(fleet: &Sources) {
    if !chart(fleet, "tales", &config_map("tales", "web", "2")) {
        return;
    }
    let space = namespace("tales");
    let web = config_map("tales", "web", "1");
    let files = [
        ("keeps/a.yaml", &*(space.clone() + &web)),
        ("former/a.yaml", &space),
        ("former/web.yaml", &web),
    ];
    let git = fleet.repository("fables", &files);
    for name in ["keeps", "former"] {
        fleet.follow("fables", name);
        fleet.shows(&format!("kustomization/{name}"), "Ready=True");
    }
    let keep = r#"--type=merge -p {"spec":{"prune":false}}"#;
    fleet.hub.kubectl(format!("patch kustomization/former -n kogge-system {keep}")).ok();
    git.commit(&[("former/web.yaml", "")]);
    has_dropped_config_maps(fleet, "former");
    release(fleet, "tales", "tales", "");
    fleet.shows("hr/tales", "and Kustomization kogge-system/keeps both have");
    assert_eq!(fleet.field("-n tales cm/web", ".data.value"), "1");
}

pub fn reverted_change_is_no_consent(fleet: &Sources) {
    if !chart(fleet, "votes", &config_map("votes", "web", "{{ .Values.version }}")) {
        return;
    }
    for name in ["reverts", "insists"] {
        release(fleet, "votes", name, "version: 1");
        fleet.shows(&format!("hr/{name}"), "Ready=True");
    }
    release(fleet, "votes", "reverts", "version: 2");
    fleet.shows("hr/reverts", "and HelmRelease kogge-system/insists both have");
    release(fleet, "votes", "reverts", "version: 1");
    fleet.shows("hr/reverts", "Ready=True");
    let breaks = r#"{"spec":{"valuesFrom":[{"kind":"ConfigMap","name":"absent"}]}}"#;
    fleet.hub.patch("hr/reverts -n kogge-system", breaks);
    fleet.shows("hr/reverts", "Ready=False");
    release(fleet, "votes", "insists", "version: 2");
    fleet.shows("hr/insists", "and HelmRelease kogge-system/reverts both have");
    assert_eq!(fleet.field("-n votes cm/web", ".data.value"), "1");
}

pub fn later_cluster_needs_the_install_hooks(fleet: &Sources) {
    let hook = hook("pre-install,pre-upgrade");
    if !chart(fleet, "hooks", &format!("{hook}{}", config_map("hooks", "web", "1"))) {
        return;
    }
    let kinds = "{apiVersion: batch/v1, kind: Job}, {apiVersion: v1, kind: ConfigMap}";
    let place =
        |it| apply(&fleet.hub, &(namespace("hooks") + &policy("hooks", "own", kinds, &on(it))));
    place("member1");
    release(fleet, "hooks", "hooks", "");
    fleet.shows("hr/hooks", "Ready=True");
    place("member1, member2");
    runs_on(&fleet.hub, "-n hooks cm/web", &["member1", "member2"]);
    fleet.shows("hr/hooks", "Ready=False InstallHooksMissed: the release reached member2");
    let force = "reconcile.fluxcd.io/requestedAt=1 reconcile.fluxcd.io/forceAt=1";
    fleet.hub.kubectl(format!("annotate hr hooks -n kogge-system {force}")).ok();
    fleet.shows(
        "hr/hooks",
        "Ready=True UpgradeSucceeded: Helm upgrade succeeded for release hooks/hooks.v2",
    );
    fleet.hub.member("member2").shows("get events -n hooks", "prepare");
}

pub fn release_with_an_object_that_no_cluster_can_get_is_not_ready(fleet: &Sources) {
    if !chart(fleet, "addon", &config_map("kube-system", "addon", "1")) {
        return;
    }
    release(fleet, "addon", "addon", "");
    fleet.shows("hr/addon", "Ready=False NeverPlaced: no cluster can get configmap/addon");
    // An earlier release of kogge wrote the inventory, and no condition about it.
    let earlier = r#"--subresource=status --type=merge -p {"status":{"conditions":null}}"#;
    let addon = "hr addon -n kogge-system";
    // A run that is under way at the first patch writes its conditions back.
    for request in ["1", "2", "3"] {
        fleet.hub.kubectl(format!("patch {addon} {earlier}")).ok();
        fleet.hub.annotate(addon, format!("reconcile.fluxcd.io/requestedAt={request}"));
        let handled = format!("get {addon} -o jsonpath={{.status.lastHandledReconcileAt}}");
        fleet.hub.shows(handled, request);
        if fleet.hub.get(format!("{addon} -o yaml")).contains("Tolerated") {
            break;
        }
    }
    fleet.shows("hr/addon", "Placeable=False Tolerated");
    fleet.shows(
        "hr/addon",
        "Ready=True InstallSucceeded: Helm install succeeded for release addon/addon.v1",
    );
}
