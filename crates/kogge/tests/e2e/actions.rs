//! The console's actions report no effect that they have not had. The tests send forms without a browser.

use kogge_rig::{
    Repository, Rig,
    instances::{binding, config_map, kustomization},
};
use kogge_testkit::Api;

use crate::pages::Pages;

const SYNC: &str = "sync/Kustomization.kustomize.toolkit.fluxcd.io/kogge-system/app";
const RESTART: &str = "restart/Deployment.apps/default/web";

/// Each action is possible after the ones before it.
const ACTIONS: [&str; 14] = [
    "move/Deployment.apps/default/web?to=member1",
    "scale/Deployment.apps/default/web?replicas=3",
    RESTART,
    "rollback/Deployment.apps/default/web",
    SYNC,
    "suspend/Kustomization.kustomize.toolkit.fluxcd.io/kogge-system/app",
    "resume/Kustomization.kustomize.toolkit.fluxcd.io/kogge-system/app",
    "edit/ConfigMap/default/staged",
    "approve/StagedRollout.kogge.dev/default/all",
    "undo/StagedRollout.kogge.dev/default/all",
    "drain/Cluster.cluster.karmada.io/-/member2",
    "uncordon/Cluster.cluster.karmada.io/-/member2",
    "backup/BackupStorageLocation.velero.io/kogge-system/default",
    "restore/Backup.velero.io/kogge-system/monday",
];

const ROLLOUT: &str = "{apiVersion: kogge.dev/v1alpha1, kind: StagedRollout, metadata: {name: all, namespace: default},
    spec: {resourceSelectors: [{apiVersion: v1, kind: ConfigMap, name: staged}], stages: [{name: all, approval: true}]}}";

/// The console of the user sam.
struct Console {
    hub: Api,
    pages: Pages,
}

impl Console {
    fn of(rig: &Rig) -> Self {
        allow(rig, "'*'");
        Self::with_present_rights(rig)
    }

    fn with_present_rights(rig: &Rig) -> Self {
        let hub = rig.hub();
        let dir = rig.dir();
        let pages = hub.beside(|| Pages::of(&hub.as_user("sam"), dir));
        Self { hub, pages }
    }

    fn send(&self, method: &str, action: &str, form: &str) -> String {
        self.hub.beside(|| self.pages.send(method, &format!("/ui/actions/{action}"), form))
    }

    /// Opens the page of an action, and returns the form that confirms it.
    fn form(&self, action: &str) -> String {
        let mut page = self.send("GET", action, "");
        let mut form = format!("{}&{}", field(&page, "form-token"), field(&page, "time"));
        if action.starts_with("edit") {
            form = format!("{form}&yaml={}", config_map("default", "staged", 2));
            page = self.send("POST", action, &form);
        }
        format!("{form}&{}", field(&page, "preview"))
    }

    /// Confirms an action, and returns the page to which it leads.
    fn perform(&self, action: &str) -> String {
        let response = self.send("POST", action, &self.form(action));
        let next = location(&response).unwrap_or_else(|| panic!("{action}: {response}"));
        self.hub.beside(|| self.pages.get(next))
    }

    #[track_caller]
    fn refuses(&self, action: &str, form: &str, text: &str) {
        let response = self.send("POST", action, form);
        assert!(location(&response).is_none() && response.contains(text), "{action}: {response}");
    }
}

pub fn location(response: &str) -> Option<&str> {
    response.lines().find_map(|it| it.strip_prefix("location: "))
}

pub fn field(page: &str, name: &str) -> String {
    let (_, rest) = page.split_once(&format!(r#"name="{name}" value=""#)).expect(page);
    format!("{name}={}", rest.split('"').next().unwrap())
}

fn allow(rig: &Rig, verbs: &str) {
    rig.hub().apply(format!(
        "{{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRole, metadata: {{name: sam}}, rules: [
          {{apiGroups: ['*'], resources: ['*'], verbs: [{verbs}]}}, {{nonResourceURLs: ['*'], verbs: ['*']}}]}}"
    ));
    rig.hub().apply(binding("", "sam", "kind: User, name: sam"));
}

fn deploy(rig: &Rig) -> Repository {
    let hub = rig.hub();
    let repository = Repository::with(&[("app/all.yaml", config_map("default", "app", 1))]);
    hub.apply(repository.source("kogge-system", "shop", "1h"));
    hub.apply(kustomization("app", "shop", "app", "") + &config_map("default", "staged", 1));
    hub.kubectl("create deployment web --image=web").ok();
    rig.pass_seconds(5);
    repository
}

#[test]
fn action_fails_if_its_write_does_and_otherwise_reports_only_a_request() {
    let Some(mut rig) = Rig::up_or_skip(2) else { return };
    let _repository = deploy(&rig);
    let vault = tempfile::tempdir().unwrap();
    rig.hub().apply(ROLLOUT);
    rig.hub()
        .kogge(format!("backup create monday --hub-only --to {}", vault.path().display()))
        .ok();
    rig.pass_seconds(5);
    rig.kill_agent("member2");
    let console = Console::of(&rig);
    for action in ACTIONS {
        rig.pass_seconds(5);
        let form = console.form(action);
        rig.fail_writes(1);
        console.refuses(action, &form, "the store cannot write");
        rig.fail_writes(0);
        let page = console.perform(action);
        assert!(page.contains("the hub has stored the request"), "{action}: {page}");
    }

    let form = console.form(RESTART);
    allow(&rig, "get, list, watch");
    let response = console.send("POST", RESTART, &form);
    // The console may still have the earlier rights, and then the hub refuses its dry run.
    assert!(response.contains("do not allow") || response.contains("cannot patch"), "{response}");
}

#[test]
fn action_names_its_unwritten_part_a_suspended_source_and_a_recovery() {
    let Some(mut rig) = Rig::up_or_skip(1) else { return };
    let _repository = deploy(&rig);
    rig.recover(rig.copy_store());
    rig.pass_seconds(10);
    let console = Console::of(&rig);
    for page in [console.send("GET", RESTART, ""), console.perform(RESTART)] {
        assert!(page.contains("The hub is in recovery"), "{page}");
    }

    // Dry runs and controllers count as writes too, so only some attempts lose their second write.
    let mut responses = (5..16).cycle().take(300).map(|period| {
        rig.fail_writes(0);
        let form = console.form(SYNC);
        rig.fail_writes(period);
        console.send("POST", SYNC, &form)
    });
    assert!(responses.any(|it| it.contains("changed, but kustomization")));
    rig.fail_writes(0);

    rig.hub().patch("gitrepository shop -n kogge-system", r#"{"spec": {"suspend": true}}"#);
    assert!(console.send("GET", SYNC, "").contains("applies the last fetched revision"));
}

#[test]
fn on_call_duty_has_the_actions_of_its_commands_and_no_others() {
    let Some(rig) = Rig::up_or_skip(2) else { return };
    let hub = rig.hub();
    let _repository = deploy(&rig);
    let phase = "get stagedrollout all -n default -o jsonpath={.status.phase}";
    hub.apply(ROLLOUT);
    hub.shows(phase, "Complete");
    hub.apply(config_map("default", "staged", 2));
    hub.shows(phase, "WaitingForApproval");
    hub.apply(binding("", "system:kogge:on-call", "kind: User, name: sam"));
    let console = Console::with_present_rights(&rig);

    let rollout = |action: &str| format!("{action}/StagedRollout.kogge.dev/default/all");
    for (action, next) in
        [("approve", "Complete"), ("undo", "Undone"), ("retry", "WaitingForApproval")]
    {
        console.perform(&rollout(action));
        hub.shows(phase, next);
        rig.pass_seconds(5);
    }
    let cluster = |action: &str| format!("{action}/Cluster.cluster.karmada.io/-/member2");
    let state = "cluster member2 -o jsonpath={.spec.taints[*].effect}{.spec.changes..reason}";
    for (action, want) in [
        (cluster("freeze") + "?hours=8&reason=sale", "sale"),
        (cluster("unfreeze"), ""),
        (cluster("cordon"), "NoSchedule"),
        (cluster("drain"), "NoSchedule NoExecute"),
        (cluster("uncordon"), ""),
    ] {
        console.perform(&action);
        assert_eq!(hub.get(state), want, "{action}");
        rig.pass_seconds(5);
    }
    for action in [SYNC, RESTART, &cluster("edit"), &rollout("edit")] {
        assert!(console.send("GET", action, "").contains("do not allow"), "{action}");
    }
}
