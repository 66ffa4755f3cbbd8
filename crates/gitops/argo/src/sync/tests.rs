//! The order of steps and the course of a sync, also for the cases that Argo CD tests for hooks and waves.

use std::time::Duration;

use jiff::Timestamp;
use kogge_api::{
    argo::ApplicationSpec,
    flux::{HookRun, InventoryEntry, SyncPhase, SyncStatus},
};
use kogge_model::object;
use kogge_sync::inventory::Id;
use serde_json::{Value, json};

use super::*;

/// `marks` has annotations, such as `hook=PreSync helm.sh/hook-weight=1`. The default prefix is Argo CD's.
fn marked(kind: &str, name: &str, marks: &str) -> Value {
    let version = if kind == "Job" { "batch/v1" } else { "v1" };
    let mut object = json!({"apiVersion": version, "kind": kind, "metadata": {"name": name}});
    for (key, value) in marks.split(' ').filter_map(|it| it.split_once('=')) {
        let prefix = if key.contains('/') { "" } else { "argocd.argoproj.io/" };
        object["metadata"]["annotations"][format!("{prefix}{key}")] = value.into();
    }
    object
}

fn job(name: &str, marks: &str) -> Value {
    marked("Job", name, marks)
}

fn policy(sync_policy: Value) -> Result<Policy, String> {
    Policy::of(&ApplicationSpec { sync_policy, ..ApplicationSpec::default() })
}

fn steps_of(render: &[Value]) -> Result<Vec<Step>, String> {
    steps(&render.iter().collect::<Vec<_>>(), &Options::default())
}

/// A star marks a hook.
#[track_caller]
fn check_order(render: &[Value], want: &str) {
    let steps = steps_of(render).unwrap();
    let shown = steps.iter().filter(|it| it.objects.len() + it.hooks.len() > 0).map(|step| {
        let objects = step.objects.iter().map(|at| object::name(&render[*at]).to_owned());
        let hooks = step.hooks.iter().map(|at| format!("*{}", object::name(&render[*at])));
        format!("{}: {}", step_name(step.at), objects.chain(hooks).collect::<Vec<_>>().join(" "))
    });
    assert_eq!(shown.collect::<Vec<_>>().join("; "), want);
}

#[test]
fn order_is_phase_wave_kind_and_name() {
    let render = [
        job("post", "hook=PostSync sync-wave=-9"),
        job("b", ""),
        job("a", "sync-wave=soon"),
        marked("ConfigMap", "z", ""),
        job("late", "sync-wave=10"),
        job("early", "sync-wave=-1"),
        job("pre", "hook=PreSync sync-wave=9"),
        job("during", "hook=Sync sync-wave=2"),
    ];
    let want = "PreSync wave 9: *pre; wave -1: early; wave 0: z a b; wave 2: *during; \
                wave 10: late; PostSync wave -9: *post";
    check_order(&render, want);
}

#[test]
fn annotations_decide_when_a_hook_runs() {
    for (marks, want) in [
        ("hook=PreSync,PostSync", "PreSync: *a; PostSync: *a"),
        ("hook=Skip", ""),
        ("hook=Skip helm.sh/hook=pre-install", ""),
        ("hook=Skip,PreSync", "PreSync: *a"),
        ("hook=Never", ""),
        ("helm.sh/hook=pre-install,pre-upgrade helm.sh/hook-weight=-5", "PreSync wave -5: *a"),
        ("helm.sh/hook=post-upgrade helm.sh/hook-weight=1 sync-wave=2", "PostSync wave 2: *a"),
        ("helm.sh/hook=post-install hook=PreSync", "PreSync: *a"),
        ("helm.sh/hook=pre-delete,post-delete", "PreDelete: *a; PostDelete: *a"),
        ("helm.sh/hook=test", ""),
        ("helm.sh/hook=pre-rollback", ""),
        ("helm.sh/hook=crd-install", "wave 0: a"),
        ("sync-options=Force=true,Replace=true", "wave 0: *a"),
        ("sync-options=Replace=true", "wave 0: a"),
    ] {
        check_order(&[job("a", marks)], want);
    }
}

#[test]
fn namespace_comes_with_its_first_object() {
    let mut hook = job("migrate", "hook=PreSync");
    hook["metadata"]["namespace"] = "shop".into();
    let render = [marked("Namespace", "shop", ""), marked("Namespace", "other", ""), hook];
    check_order(&render, "PreSync: shop *migrate; wave 0: other");
}

#[test]
fn only_a_hook_may_lack_a_name() {
    assert!(steps_of(&[job("", "hook=Sync")]).is_ok());
    assert!(steps_of(&[job("", "")]).unwrap_err().contains("only a hook"));
}

#[test]
fn last_wave_is_awaited_only_if_something_follows() {
    let awaited = |render: &[Value], prunes_last| -> Vec<bool> {
        let steps = steps_of(render).unwrap();
        steps.iter().map(|it| awaits_health(&steps, it, prunes_last)).collect()
    };
    assert_eq!(awaited(&[job("a", ""), job("b", "sync-wave=1")], false), [true, false, false]);
    assert_eq!(awaited(&[job("a", "")], true), [true, false]);
    assert_eq!(awaited(&[job("a", ""), job("b", "hook=PostSync")], false), [false, true, false]);
    assert_eq!(awaited(&[job("a", ""), job("b", "hook=SyncFail")], false), [false; 3]);
}

#[test]
fn delete_policy_spares_data_and_never_reuses_a_task() {
    for (kind, marks, want) in [
        ("Job", "", [true, false, false]),
        ("Job", "hook-delete-policy=HookSucceeded", [true, true, false]),
        ("ConfigMap", "hook-delete-policy=HookFailed", [false, false, true]),
        (
            "Secret",
            "helm.sh/hook-delete-policy=before-hook-creation,hook-succeeded",
            [true, true, false],
        ),
        ("PersistentVolumeClaim", "hook-delete-policy=HookSucceeded", [false; 3]),
        ("Namespace", "", [false; 3]),
    ] {
        let found = DeletePolicy::of(&marked(kind, "a", marks));
        assert_eq!(
            [found.before_creation, found.on_success, found.on_failure],
            want,
            "{kind} {marks}"
        );
    }
}

#[test]
fn unknown_settings_are_refused_by_name() {
    for (written, want) in [
        (json!({"syncOptions": ["Validate=false", "Fast=true"]}), "Fast=true is not supported"),
        (json!({"syncOptions": ["Prune=maybe"]}), "set Prune to"),
        (json!({"automated": {"selfheal": true}}), "selfheal"),
        (json!({"retry": {"backoff": {"duration": "soon"}}}), "retry.backoff.duration"),
    ] {
        assert!(policy(written).unwrap_err().contains(want), "{want}");
    }
    assert!(steps_of(&[job("a", "sync-options=Fast=true")]).unwrap_err().contains("Fast=true"));
}

#[test]
fn retries_follow_the_policy() {
    let pauses = |written| -> Vec<u64> {
        let retry = policy(written).unwrap().retry;
        (0..7).map_while(|it| retry.pause_after(it)).map(|it| it.as_secs()).collect()
    };
    assert_eq!(pauses(json!({"automated": {}})), [5, 10, 20, 40, 80]);
    assert_eq!(pauses(json!({"automated": {"enabled": false}})), [0; 0]);
    let backoff = json!({"duration": "2", "factor": 3, "maxDuration": "1m"});
    assert_eq!(
        pauses(json!({"retry": {"limit": -1, "backoff": backoff}})),
        [2, 6, 18, 54, 60, 60, 60]
    );
}

/// A cluster on which each object and hook works at once, unless its name starts with `bad`.
struct Played {
    sync: SyncStatus,
    policy: Policy,
    approval: String,
    log: Vec<String>,
}

fn render_of(objects: &[Value]) -> Render {
    let digest = json!(objects).to_string();
    Render { inputs: digest.clone(), digest, ..Render::default() }
}

impl Played {
    fn with(written: Value) -> Self {
        let policy = policy(written).unwrap();
        Self { sync: SyncStatus::default(), policy, approval: String::new(), log: Vec::new() }
    }

    /// Makes moves until the sync waits or ends. Returns the applied names, and the last decision.
    fn play(&mut self, objects: &[Value]) -> String {
        let steps = steps_of(objects).unwrap();
        let render = render_of(objects);
        let mut now = Timestamp::UNIX_EPOCH;
        loop {
            let Self { sync, policy, approval, .. } = &*self;
            let render = &render;
            let seen = Observed {
                sync,
                render,
                policy,
                approval,
                is_requested: false,
                is_undo: false,
                now,
            };
            match run::decide(&seen, &steps) {
                Next::Begin => run::begin(&mut self.sync, render, false, now),
                Next::Step(step) => self.make(step, objects),
                Next::Conclude => run::conclude(&mut self.sync, &self.policy, now),
                Next::AwaitRetry(time) => now = time,
                Next::Retry => run::retry(&mut self.sync),
                Next::Abandon => run::abandon(&mut self.sync, now),
                last => self.log.push(format!("{last:?}")),
            }
            if self.log.last().is_some_and(|it| it.starts_with(char::is_uppercase)) {
                return std::mem::take(&mut self.log).join(" ");
            }
        }
    }

    fn make(&mut self, step: &Step, objects: &[Value]) {
        let start = self.log.len();
        self.log.extend(step.objects.iter().map(|at| object::name(&objects[*at]).to_owned()));
        for (position, at) in step.hooks.iter().enumerate() {
            let token = run::hook_prefix(&self.sync, step.at, position);
            if self.sync.hooks.iter().all(|it| it.token != token) {
                let name = object::name(&objects[*at]);
                let phase =
                    if name.starts_with("bad") { SyncPhase::Failed } else { SyncPhase::Succeeded };
                let object =
                    InventoryEntry { id: Id::of(&objects[*at]).to_string(), v: "v1".into() };
                self.sync.hooks.push(HookRun {
                    object,
                    step: step.at,
                    token,
                    phase,
                    ..HookRun::default()
                });
                self.log.push(name.to_owned());
            }
        }
        if self.log[start..].iter().any(|it| it.starts_with("bad")) {
            run::fail(&mut self.sync, step.at, "it is bad", false);
        } else {
            run::complete(&mut self.sync, step.at);
        }
    }
}

fn retrying(limit: i64) -> Played {
    Played::with(json!({"automated": {}, "retry": {"limit": limit}}))
}

#[test]
fn failure_ends_the_later_steps_and_starts_the_hooks_of_sync_fail() {
    let web = || job("web", "");
    let alarm = || job("alarm", "hook=SyncFail");
    for (render, want) in [
        (
            vec![job("pre", "hook=PreSync"), web(), job("post", "hook=PostSync"), alarm()],
            "pre web post Rest",
        ),
        (vec![job("bad", "hook=PreSync"), web()], "bad GiveUp"),
        (vec![job("bad", "hook=Sync"), web(), job("post", "hook=PostSync")], "web bad GiveUp"),
        (vec![job("bad", ""), job("post", "hook=PostSync")], "bad GiveUp"),
        (vec![job("bad", "hook=PostSync"), web(), alarm()], "web bad alarm GiveUp"),
        (vec![job("bad", ""), job("bad2", "hook=SyncFail"), alarm()], "bad alarm bad2 GiveUp"),
        (vec![web(), job("a", "hook=PreDelete"), job("b", "hook=PostDelete")], "web Rest"),
    ] {
        assert_eq!(retrying(0).play(&render), want);
    }
}

#[test]
fn retry_repeats_all_but_the_tasks_that_have_succeeded() {
    let render = [
        marked("ServiceAccount", "account", "hook=PreSync"),
        job("migrate", "hook=PreSync"),
        job("bad", "hook=PostSync"),
        job("alarm", "hook=SyncFail"),
    ];
    let mut played = retrying(1);
    assert_eq!(played.play(&render), "account migrate bad alarm account bad alarm GiveUp");
    assert_eq!(played.play(&render), "GiveUp");
    assert_eq!(played.play(&render[1..2]), "migrate Rest");
    assert_eq!(played.play(&render[1..2]), "Rest");
}

#[test]
fn new_render_waits_for_a_running_hook() {
    let mut played = retrying(0);
    run::begin(&mut played.sync, &render_of(&[]), false, Timestamp::UNIX_EPOCH);
    let deadline = Timestamp::UNIX_EPOCH + Duration::from_hours(1);
    played.sync.hooks.push(HookRun { uid: "1".into(), deadline, ..HookRun::default() });
    assert_eq!(played.play(&[job("web", "")]), "AwaitHooks");
    assert!(run::record_result(&mut played.sync.hooks[0], SyncPhase::Running, "", deadline));
    assert_eq!(played.play(&[job("web", "")]), "web Rest");
}

#[test]
fn equal_inputs_with_random_values_are_no_new_render() {
    let mut sync = SyncStatus::default();
    let first = Render { digest: "1".into(), inputs: "a".into(), ..Render::default() };
    run::begin(&mut sync, &first, false, Timestamp::UNIX_EPOCH);
    assert!(Render { digest: "2".into(), ..first.clone() }.is_of(&sync));
    assert!(!Render { digest: "2".into(), inputs: "b".into(), ..first }.is_of(&sync));
}

#[test]
fn approval_fits_one_render_once() {
    let [one, two] = [[job("one", "")], [job("two", "")]];
    let mut played = Played::with(Value::Null);
    assert_eq!(played.play(&one), "AwaitApproval");
    played.approval = render_of(&one).next_id(&played.sync);
    assert_eq!(played.play(&two), "AwaitApproval");
    assert_eq!(played.play(&one), "one Rest");
    let first = std::mem::replace(&mut played.approval, render_of(&two).next_id(&played.sync));
    assert_eq!(played.play(&two), "two Rest");
    played.approval = first;
    assert_eq!(played.play(&one), "AwaitApproval");
}
