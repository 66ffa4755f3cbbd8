//! Plays HelmReleases against a model of Helm.

use kogge_api::{
    condition::{READY, RECONCILING, STALLED},
    find_condition,
    flux::TestHook,
};
use kogge_model::well_known::REQUESTED_AT;
use proptest::prelude::*;
use serde_json::{Value, json};

use super::{Action::*, *};
use crate::{ChartVersion, Stored};

const MANIFEST: &str = "{apiVersion: v1, kind: ConfigMap, metadata: {name: a, labels: \
    {helm.toolkit.fluxcd.io/name: web, helm.toolkit.fluxcd.io/namespace: shop}}}";

/// The value `fault` makes a revision fail: `render`, `wait` or `test`.
struct World {
    release: HelmRelease,
    revisions: Vec<Stored>,
    wait: Option<Wait>,
    now: Timestamp,
    is_deleted: bool,
}

impl World {
    fn new(spec: &Value) -> Self {
        let it = json!({"metadata": {"name": "web", "namespace": "shop", "generation": 1}, "spec": spec});
        let release = serde_json::from_value(it).unwrap();
        let now = Timestamp::UNIX_EPOCH;
        Self { release, revisions: Vec::new(), wait: None, now, is_deleted: false }
    }

    fn installed(spec: &Value) -> Self {
        let mut it = Self::new(spec);
        it.run();
        it
    }

    fn fault(&mut self, fault: &str) -> &mut Self {
        self.release.spec.values.insert("fault".into(), fault.into());
        self.release.metadata.generation += 1;
        self
    }

    fn request(&mut self, key: &str) -> &mut Self {
        let requests = [key, REQUESTED_AT].map(|it| (it.to_owned(), self.now.to_string()));
        self.release.metadata.annotations.extend(requests);
        self
    }

    fn wanted(&self) -> Wanted {
        let chart =
            ChartVersion { name: "c".into(), version: "1.0.0".into(), ..Default::default() };
        Wanted::new(&self.release, chart, self.release.spec.values.clone())
    }

    fn storage(&self) -> Storage {
        let statuses = self.revisions.iter().map(|it| (it.version, it.status.clone())).collect();
        Storage { latest: self.revisions.last().cloned(), statuses }
    }

    fn decide(&self) -> Plan {
        let release = &self.release;
        let wanted = self.wanted();
        let storage = &self.storage();
        let wanted = Some(&wanted).filter(|_| !self.is_deleted);
        decide(&Observed { release, wanted, storage, drift: &[], wait: self.wait, now: self.now })
    }

    fn add(&mut self, mut it: Stored) -> Result<Vec<String>, String> {
        let fails = it.values.get("fault") == Some(&json!("wait"));
        for old in self.revisions.iter_mut().filter(|it| it.status == "deployed" && !fails) {
            old.status = "superseded".into();
        }
        it.version = self.revisions.last().map_or(1, |it| it.version + 1);
        it.status = if fails { "failed" } else { "deployed" }.into();
        it.last_deployed = self.now;
        self.revisions.push(it);
        if fails { Err("timeout".into()) } else { Ok(Vec::new()) }
    }

    fn helm(&mut self, action: Action) -> Result<Vec<String>, String> {
        let wanted = self.wanted();
        let has = |fault: &str| wanted.values.get("fault") == Some(&json!(fault));
        match action {
            Install | Upgrade if has("render") => return Err("template".into()),
            Install | Upgrade => {
                return self.add(Stored {
                    name: Target::wanted(&self.release).name,
                    namespace: "shop".into(),
                    chart_name: "c".into(),
                    chart_version: "1.0.0".into(),
                    inputs: Some(wanted.inputs()),
                    values: wanted.values,
                    manifest: MANIFEST.into(),
                    ..Stored::default()
                });
            }
            Rollback(to) => {
                return self
                    .add(self.revisions.iter().find(|it| it.version == to).unwrap().clone());
            }
            Test => {
                let phase = if has("test") { "Failed" } else { "Succeeded" };
                let hook = TestHook { phase: phase.into(), ..TestHook::default() };
                self.revisions.last_mut().unwrap().tests.insert("t".into(), hook);
                return if has("test") { Err("pod failed".into()) } else { Ok(Vec::new()) };
            }
            Uninstall | UninstallFailed => self.revisions.clear(),
            Unlock => self.revisions.last_mut().unwrap().status = "failed".into(),
            Leave | TakeOver | CorrectDrift => {}
        }
        Ok(Vec::new())
    }

    /// Decides once. Without `records`, the hub stops before it has recorded the action's result.
    fn step(&mut self, records: bool) -> Option<Action> {
        self.now = self.wait.map_or(self.now, |it| it.until) + Duration::from_secs(1);
        let plan = self.decide();
        self.release.status = plan.status;
        self.wait = None;
        let mut done = Finished::new(plan.action?, self.wanted(), &self.storage());
        done.result = self.helm(done.action).map_err(Into::into);
        if records {
            let plan = record(&self.release, &done, &self.storage(), self.now);
            self.release.status = plan.status;
            self.wait = plan.wait;
        }
        Some(done.action)
    }

    /// Returns the actions until none is left, but at most 20.
    fn run(&mut self) -> Vec<Action> {
        std::iter::from_fn(|| self.step(true)).take(20).collect()
    }

    /// `ready` and `stalled` are the reasons of these conditions.
    #[track_caller]
    fn check(&mut self, actions: &[Action], ready: &str, stalled: &str) {
        assert_eq!(self.run(), actions);
        let reason =
            |it| find_condition(&self.release.status.conditions, it).map_or("", |it| &it.reason);
        assert_eq!((reason(READY), reason(STALLED), reason(RECONCILING)), (ready, stalled, ""));
    }
}

#[test]
fn release_is_installed_tested_upgraded_and_uninstalled() {
    let mut it = World::new(&json!({"test": {"enable": true}}));
    it.check(&[Install, Test], "TestSucceeded", "");
    it.fault("none").check(&[Upgrade, Test], "TestSucceeded", "");
    it.request(FORCE_AT).check(&[Upgrade, Test], "TestSucceeded", "");
    it.request(REQUESTED_AT).check(&[], "TestSucceeded", "");
    let history = it.release.status.history.iter().map(|it| (it.version, it.status.as_str()));
    assert_eq!(history.collect::<Vec<_>>(), [(3, "deployed"), (2, "superseded")]);
    it.is_deleted = true;
    assert_eq!(it.run(), [Uninstall]);
}

#[test]
fn failed_install_is_uninstalled_before_each_retry() {
    let mut it = World::new(&json!({"install": {"remediation": {"retries": 1}}}));
    it.fault("wait").check(
        &[Install, UninstallFailed, Install],
        "InstallFailed",
        "RetriesExceeded",
    );
    it.fault("none").check(&[Upgrade], "UpgradeSucceeded", "");
}

#[test]
fn failed_upgrade_is_rolled_back_until_the_retries_end() {
    let mut it = World::installed(&json!({"upgrade": {"remediation": {"retries": 1}}}));
    let twice = [Upgrade, Rollback(1), Upgrade, Rollback(3)];
    it.fault("wait").check(&twice, "RollbackSucceeded", "RetriesExceeded");
    it.request(FORCE_AT).check(&[Upgrade, Rollback(5)], "RollbackSucceeded", "RetriesExceeded");
    assert_eq!(it.request(RESET_AT).run().len(), twice.len());
    it.release.spec.values.clear();
    it.check(&[], "UpgradeSucceeded", "");
}

#[test]
fn failed_upgrade_stays_without_a_remediation() {
    World::installed(&json!({})).fault("wait").check(
        &[Upgrade],
        "UpgradeFailed",
        "RetriesExceeded",
    );
}

#[test]
fn failed_test_is_remediated_unless_it_is_ignored() {
    let spec =
        |test| json!({"test": test, "upgrade": {"remediation": {"remediateLastFailure": true}}});
    let mut it = World::installed(&spec(json!({"enable": true})));
    it.fault("test").check(&[Upgrade, Test, Rollback(1)], "RollbackSucceeded", "RetriesExceeded");
    let mut it = World::installed(&spec(json!({"enable": true, "ignoreFailures": true})));
    it.fault("test").check(&[Upgrade, Test], "UpgradeSucceeded", "");
}

#[test]
fn rollback_needs_an_earlier_success() {
    let mut it = World::new(&json!({"upgrade": {"remediation": {"retries": 1}}}));
    it.fault("wait").run();
    it.fault("wait").check(&[Upgrade], "UpgradeFailed", "MissingRollbackTarget");
}

#[test]
fn retry_on_failure_waits_for_its_interval_and_undoes_nothing() {
    let strategy = json!({"strategy": {"name": "RetryOnFailure", "retryInterval": "2m"}});
    let mut it = World::installed(&json!({"interval": "1h", "upgrade": strategy}));
    assert_eq!(it.fault("wait").run(), [Upgrade; 20]);
    let plan = it.decide();
    assert_eq!((plan.action, plan.status.history.len()), (None, 5));
    assert_eq!(next_check(&it.release, plan.wait, it.now), Duration::from_mins(2));
    assert_eq!(it.request(REQUESTED_AT).decide().action, Some(Upgrade));
}

#[test]
fn template_error_backs_off_and_uses_no_retry() {
    let mut it = World::new(&json!({"interval": "1h"}));
    assert_eq!(it.fault("render").run(), [Install; 20]);
    assert_eq!(next_check(&it.release, it.wait, it.now), Duration::from_mins(15));
    assert_eq!(it.fault("none").decide().action, Some(Install));
}

#[test]
fn pending_revision_is_unlocked_and_upgraded() {
    let mut it = World::installed(&json!({}));
    it.fault("none").step(false);
    it.revisions[1].status = "pending-upgrade".into();
    it.check(&[Unlock, Upgrade], "UpgradeSucceeded", "");
}

#[test]
fn release_of_flux_is_taken_over_only_if_it_is_as_wanted() {
    let check = |change: fn(&mut Stored), want: Action| {
        let mut it = World::installed(&json!({"values": {"a": 1}, "commonMetadata": {}}));
        it.revisions[0].inputs = None;
        change(&mut it.revisions[0]);
        it.release.status.history[0].digest = "sha256:flux".into();
        it.release.status.observed_common_metadata_digest = "sha256:flux".into();
        assert_eq!(it.run(), [want]);
        it.release.spec.common_metadata = None;
        assert_eq!(it.run(), [Upgrade]);
    };
    check(|_| (), TakeOver);
    check(|it| it.values.clear(), Upgrade);
    check(|it| it.chart_version = "0.9.0".into(), Upgrade);
    check(|it| it.manifest = MANIFEST.replace("web", "other"), Upgrade);
}

#[test]
fn renamed_release_is_uninstalled_first() {
    let mut it = World::installed(&json!({}));
    it.release.spec.release_name = "other".into();
    it.check(&[Uninstall, Install], "InstallSucceeded", "");
}

#[test]
fn deletion_leaves_the_release_of_another_owner() {
    let mut it = World::new(&json!({}));
    it.step(false);
    it.is_deleted = true;
    assert_eq!(it.decide().action, Some(Uninstall));
    it.revisions[0].manifest = MANIFEST.replace("web", "other");
    assert_eq!(it.decide().action, None);
}

#[test]
fn release_that_another_helm_release_took_over_stays() {
    let mut it = World::installed(&json!({}));
    it.revisions[0].manifest = MANIFEST.replace("web", "other");
    it.is_deleted = true;
    assert_eq!(it.decide().action, None);
    it.is_deleted = false;
    it.release.spec.release_name = "new".into();
    assert_eq!(it.step(true), Some(Leave));
    assert_eq!(Target::present(&it.release).name, "new");
}

#[test]
fn release_with_the_same_name_in_another_namespace_stays() {
    let mut it = World::new(&json!({"releaseName": "web", "targetNamespace": "production"}));
    it.revisions = World::installed(&json!({})).revisions;
    it.revisions[0].manifest = MANIFEST.replace("web", "staging");
    it.check(&[], "ReleaseConflict", "ReleaseConflict");
}

#[test]
fn failed_test_does_not_uninstall_a_release_that_was_taken_over() {
    let mut it = World::new(&json!({"install": {"remediation": {"retries": 1}}}));
    it.fault("test").run();
    it.revisions[0].tests.insert("t".into(), TestHook::default());
    it.release.status = HelmReleaseStatus::default();
    it.release.spec.test.enable = true;
    it.check(&[TakeOver, Test], "TestFailed", "RetriesExceeded");
}

fn spec() -> impl Strategy<Value = Value> {
    let remediation = (0..3, any::<bool>(), prop_oneof!["rollback", "uninstall"]);
    (remediation, any::<bool>()).prop_map(|((retries, last, strategy), test)| {
        let it = json!({"retries": retries, "remediateLastFailure": last, "strategy": strategy});
        json!({"install": {"remediation": it}, "upgrade": {"remediation": it}, "test": {"enable": test}})
    })
}

proptest! {
    #[test]
    fn release_settles(spec in spec(), faults in prop::collection::vec("none|wait|test", 1..5)) {
        let mut it = World::new(&spec);
        for fault in faults {
            prop_assert!(it.fault(&fault).run().len() < 20);
            let again = it.decide();
            prop_assert_eq!((again.action, again.events), (None, Vec::new()));
            prop_assert_eq!(&again.status, &it.release.status);
        }
    }

    #[test]
    fn good_values_are_released_after_any_interruption(
        spec in spec(),
        steps in prop::collection::vec(("none|wait|test|render||||", any::<bool>()), 0..12),
    ) {
        let mut it = World::new(&spec);
        for (fault, records) in steps {
            if !fault.is_empty() {
                it.fault(&fault);
            }
            it.step(records);
        }
        it.fault("fixed").run();
        let ready = find_condition(&it.release.status.conditions, READY).unwrap();
        prop_assert!(ready.is_true(), "{ready:?}");
        prop_assert_eq!(&it.revisions.last().unwrap().values["fault"], "fixed");
    }
}
