//! The status of a custom workload: by the scripts for its kind, and as the sum of its shares.

use std::time::{Duration, Instant};

use kogge_api::work::AggregatedStatusItem;
use kogge_interpreter::Interpreter;
use kogge_model::object;
use kogge_state::interpreters::{number_at, set_number};
use kogge_sync::health::{Health, State, is_stale};
use serde_json::{Value, json};

use super::{
    decide::Observed,
    report::{Refusal, is_applied},
    target::{Contact, Judged, Target},
};

/// Karmada's scripts compare this annotation of a copy with the generation of its template.
const TEMPLATE_GENERATION: &str = "resourcetemplate.karmada.io/generation";

/// The limit for the scripts of all clusters together, since they hold a thread of the hub.
const MAX_TIME: Duration = Duration::from_secs(10);

/// Runs the scripts for one template. After a failure it runs no further one, since each may take long.
pub(super) struct Scripts<'a> {
    interpreter: Option<&'a Interpreter>,
    spent: Duration,
    pub failure: Option<Refusal>,
}

impl<'a> Scripts<'a> {
    pub fn of(seen: &'a Observed) -> Self {
        Self { interpreter: seen.scripts.as_deref(), spent: Duration::ZERO, failure: None }
    }

    fn run<T>(
        &mut self,
        reason: &'static str,
        call: impl FnOnce(&Interpreter) -> Option<Result<T, String>>,
    ) -> Option<T> {
        let interpreter = self.interpreter.filter(|_| self.failure.is_none())?;
        #[expect(clippy::disallowed_methods, reason = "the limit is on real time, also in tests")]
        let start = Instant::now();
        let mut result = call(interpreter)?;
        self.spent += start.elapsed();
        if self.spent > MAX_TIME {
            result = Err(format!(
                "the scripts for all clusters ran longer than {} s",
                MAX_TIME.as_secs()
            ));
        }
        result.map_err(|message| self.failure = Some(Refusal { reason, message })).ok()
    }

    /// Judges a cluster's object, and replaces the reported status by the reflected one.
    pub fn read(&mut self, generation: i64, target: &mut Target, judged: &mut Judged) {
        let Some(status) = &target.report.status else { return };
        let mut live = judged.live.clone();
        let delivered = generation - i64::from(!is_applied(target));
        live["metadata"]["annotations"][TEMPLATE_GENERATION] = delivered.to_string().into();
        let is_current = !is_stale(status, object::count(&live, "/metadata/generation"));
        let is_healthy =
            self.run("InterpretHealthFailed", |it| it.is_healthy(&live).filter(|_| is_current));
        judged.is_unhealthy = is_healthy == Some(false);
        match (is_healthy, &self.failure) {
            (Some(true), _) => judged.health = Some(Health::new(State::Current, "")),
            (Some(false), _) => {
                judged.health = Some(Health::new(State::InProgress, "unhealthy by its script"));
            }
            (None, Some(it)) => judged.health = Some(Health::new(State::Unknown, &it.message)),
            (None, None) => {}
        }
        // A stored status has been reflected before.
        let reflected =
            self.run("ReflectStatusFailed", |it| it.reflect(&live).filter(|_| !target.is_stored));
        if let Some(status) = reflected {
            target.report.status = Some(status).filter(|it| !it.is_null());
        }
    }

    /// Returns the template's status. A cluster that does not answer comes without a status, so that
    /// the hub is no greener than it.
    pub fn aggregate(&mut self, seen: &Observed, items: &[AggregatedStatusItem]) -> Option<Value> {
        let item = |(target, item): (&Target, &AggregatedStatusItem)| {
            let status = target.report.status.clone().filter(|_| answers(target));
            AggregatedStatusItem { status, ..item.clone() }
        };
        let all = || json!(seen.targets.iter().zip(items).map(item).collect::<Vec<_>>());
        let status = self.run("AggregateStatusFailed", |it| it.aggregate(&seen.template, &all()));
        status.filter(Value::is_object)
    }
}

fn answers(target: &Target) -> bool {
    target.contact == Contact::Ready && !target.is_stored
}

/// Adds up the counts of a divided custom resource: the field of its scale subresource, `replicas`,
/// and fields such as `readyReplicas`.
pub(super) fn sum_replicas(status: &mut Value, targets: &[Target], scale_path: Option<&str>) {
    let reported: Vec<&Value> = targets
        .iter()
        .filter(|it| answers(it))
        .filter_map(|it| it.report.status.as_ref())
        .collect();
    let statuses = reported.iter().copied().chain([&*status]).flat_map(kogge_model::json::entries);
    let counts = statuses.filter(|(field, value)| {
        value.is_u64() && (*field == "replicas" || field.ends_with("Replicas"))
    });
    let mut paths: Vec<String> = counts.map(|(field, _)| format!(".{field}")).collect();
    paths.extend(scale_path.and_then(|it| it.strip_prefix(".status")).map(str::to_owned));
    paths.sort();
    paths.dedup();
    for path in paths {
        let sum =
            reported.iter().filter_map(|it| number_at(it, &path)).fold(0, u32::saturating_add);
        set_number(status, &path, sum);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_script_runs_after_their_common_time() {
        let interpreter = Interpreter::new(|| jiff::Timestamp::UNIX_EPOCH);
        let after = |spent| Scripts { interpreter: Some(&interpreter), spent, failure: None };
        assert_eq!(after(Duration::ZERO).run("Failed", |_| Some(Ok(1))), Some(1));
        let mut late = after(MAX_TIME + Duration::from_millis(1));
        assert_eq!(late.run("Failed", |_| Some(Ok(1))), None);
        assert_eq!(late.run::<u8>("Failed", |_| unreachable!("it has failed")), None);
        assert!(late.failure.is_some_and(|it| it.message.contains("longer than 10 s")));
    }
}
