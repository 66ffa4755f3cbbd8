use kogge_model::object;
use kogge_model::well_known::DEPLOYMENT_REVISION;
use proptest::prelude::*;
use serde_json::Value;

use super::*;

const KINDS: [&str; 3] = ["Deployment", "StatefulSet", "DaemonSet"];

fn workload(kind: &str) -> Observed {
    let workload = json!({"apiVersion": "apps/v1", "kind": kind,
        "metadata": {"name": "web", "namespace": "shop", "uid": "first"},
        "spec": {"template": {"metadata": {"labels": {"app": "web"}}}}});
    Observed { workload, candidates: Vec::new(), admitted: None }
}

impl Observed {
    fn apply(&mut self, effect: Effect) {
        match effect {
            Effect::Create(revision) | Effect::Update(revision) => {
                self.candidates.retain(|it| object::name(it) != object::name(&revision));
                self.candidates.push(revision);
                self.candidates.sort_by_key(revision::number);
            }
            Effect::Delete { name } => self.candidates.retain(|it| object::name(it) != name),
            Effect::Annotate { number } => {
                self.workload["metadata"]["annotations"][DEPLOYMENT_REVISION] =
                    number.to_string().into();
            }
        }
    }

    fn settle(&mut self) {
        for effect in decide(self) {
            self.apply(effect);
        }
    }

    fn set_version(&mut self, version: char) {
        self.workload["spec"]["template"]["metadata"]["labels"]["version"] = json!(version);
    }

    /// Rolls out a version for each letter. `want` has the number and version of each revision.
    #[track_caller]
    fn check(&mut self, versions: &str, want: &str) {
        for version in versions.chars() {
            self.set_version(version);
            self.settle();
        }
        let show =
            |it| format!("{}{}", revision::number(it), object::label(it, "version").unwrap());
        assert_eq!(self.candidates.iter().map(show).collect::<Vec<_>>().join(" "), want);
    }
}

#[test]
fn returning_pod_template_gets_the_next_number() {
    for kind in KINDS {
        workload(kind).check("abbca", "2b 3c 4a");
    }
}

#[test]
fn limit_counts_only_old_revisions() {
    for (limit, want) in [(0, "3c"), (1, "2b 3c"), (-1, "1a 2b 3c")] {
        let mut seen = workload("StatefulSet");
        seen.workload["spec"]["revisionHistoryLimit"] = limit.into();
        seen.check("abc", want);
    }
}

#[test]
fn changes_during_a_pause_become_one_revision() {
    let mut seen = workload("Deployment");
    seen.workload["spec"]["revisionHistoryLimit"] = 0.into();
    seen.check("a", "1a");
    seen.workload["spec"]["paused"] = true.into();
    seen.check("bc", "1a");
    seen.workload["spec"]["paused"] = false.into();
    seen.check("c", "2c");
}

#[test]
fn new_workload_adopts_only_orphaned_revisions() {
    for kind in KINDS {
        let mut seen = workload(kind);
        seen.check("ab", "1a 2b");
        seen.workload["metadata"]["uid"] = "second".into();
        assert_eq!(decide(&seen), []);
        for it in &mut seen.candidates {
            it["metadata"]["ownerReferences"] = Value::Null;
        }
        seen.check("c", "1a 2b 3c");
        assert_eq!(seen.candidates[0]["metadata"]["ownerReferences"][0]["uid"], "second");
    }
}

#[test]
fn applied_revision_annotation_stays() {
    let mut seen = workload("Deployment");
    seen.workload["metadata"]["annotations"] = json!({DEPLOYMENT_REVISION: "7"});
    assert!(decide(&seen).contains(&Effect::Annotate { number: 1 }));
    seen.workload["metadata"]["managedFields"] = json!([{"operation": "Apply",
        "fieldsV1": {"f:metadata": {"f:annotations": {format!("f:{DEPLOYMENT_REVISION}"): {}}}}}]);
    assert!(matches!(decide(&seen)[..], [Effect::Create(_)]));
}

#[test]
fn longest_workload_name_gives_a_valid_revision_name() {
    let workload = json!({"metadata": {"name": "a.".repeat(126) + "a"}});
    assert_eq!(kogge_model::names::dns_subdomain(&revision::name(&workload, &json!({}))), Ok(()));
}

proptest! {
    #[test]
    fn plan_settles_in_one_round_also_after_an_interruption(
        kind in prop::sample::select(KINDS.to_vec()),
        changes in prop::collection::vec(
            (prop::char::range('a', 'e'), 0..4_i64, any::<bool>(), 0..4_usize), 1..8),
    ) {
        let mut seen = workload(kind);
        for (version, limit, paused, done) in changes {
            seen.set_version(version);
            seen.workload["spec"]["revisionHistoryLimit"] = limit.into();
            seen.workload["spec"]["paused"] = paused.into();
            let mut interrupted = seen.clone();
            decide(&seen).into_iter().take(done).for_each(|it| interrupted.apply(it));
            interrupted.settle();
            seen.settle();
            prop_assert_eq!(decide(&seen), []);
            prop_assert_eq!(&interrupted, &seen);
        }
    }
}
