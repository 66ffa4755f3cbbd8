//! Jobs and CronJobs that have failed. A retry or a later success ends the finding.

use std::collections::BTreeMap;

use super::status::{BASE, condition_is, explanation, is_deleted, time};
use crate::kinds::{CRON_JOB, JOB};
use crate::{Cluster, Command, Finding, Fix, Object, Rule, Severity, Snapshot};

pub const JOB_FAILED: Rule = Rule {
    id: "job-failed",
    title: "A Job has failed",
    severity: Severity::Warning,
    needs: &[JOB],
    check: failed_jobs,
    ..BASE
};

pub const CRON_JOB_FAILED: Rule = Rule {
    id: "cronjob-failed",
    title: "The last run of a CronJob has failed",
    severity: Severity::Warning,
    needs: &[JOB, CRON_JOB],
    check: failed_cron_jobs,
    ..BASE
};

fn failed_jobs(_: &Snapshot, cluster: &Cluster) -> Vec<Finding> {
    let finding = |job: &Object| {
        let failure = condition_is(job, "Failed", "True")?;
        let finding = Finding::new(job, format!("The Job has failed: {}", explanation(failure)))
            .advice("Read its log and correct the cause. Then delete the Job and create it again.")
            .show(Command::on("logs", &job.key(), &["--all-containers"]));
        Some(finding.fix(Fix::Delete))
    };
    let is_alone = |job: &&Object| job.controller().is_none_or(|it| it.kind != CRON_JOB.name);
    cluster
        .all(JOB)
        .iter()
        .filter(|it| is_alone(it) && !is_deleted(it))
        .filter_map(finding)
        .collect()
}

fn failed_cron_jobs(_: &Snapshot, cluster: &Cluster) -> Vec<Finding> {
    let created = |job: &Object| time(&job["metadata"]["creationTimestamp"]);
    let has_ended = |job: &&Object| {
        ["Complete", "Failed"].iter().any(|it| condition_is(job, it, "True").is_some())
    };
    let mut latest = BTreeMap::new();
    for job in cluster.all(JOB).iter().filter(has_ended) {
        let Some(owner) = job.controller() else {
            continue;
        };
        let known = latest.entry(owner).or_insert(job);
        if created(known) < created(job) {
            *known = job;
        }
    }
    let finding = |cron_job: &Object| {
        let job = latest.get(&cron_job.key())?;
        let failure = condition_is(job, "Failed", "True")?;
        // The history may keep failed Jobs and no successful ones.
        let has_recovered =
            time(&failure["lastTransitionTime"]) < time(&cron_job["status"]["lastSuccessfulTime"]);
        (!has_recovered && cron_job["spec"]["suspend"] != true).then(|| {
            Finding::new(cron_job, format!("Its last Job has failed: {}", explanation(failure)))
                .advice("Read the Job's log, and correct the cause before the next run.")
                .show(Command::on("logs", &job.key(), &["--all-containers"]))
        })
    };
    cluster.all(CRON_JOB).iter().filter_map(finding).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::health::fixture::*;

    const FAILED: &str = "Failed=True BackoffLimitExceeded";

    fn run(condition: &str, minutes: i64) -> Value {
        let job = object(
            JOB,
            &format!("report-{minutes}"),
            json!({"metadata": {"creationTimestamp": ago(minutes)}}),
        );
        owned(conditioned(job, condition, minutes), CRON_JOB, "report")
    }

    #[test]
    fn job_fails_only_with_its_condition() {
        let job = object(JOB, "migrate", json!({"status": {"failed": 2}}));
        check(
            &JOB_FAILED,
            &[conditioned(job.clone(), FAILED, 0)],
            "The Job has failed: BackoffLimitExceeded.",
        );
        check(
            &JOB_FAILED,
            &[conditioned(job.clone(), "Complete=True", 0), job, run(FAILED, 5)],
            "",
        );
    }

    #[test]
    fn only_the_last_finished_run_counts() {
        let cron_job = |fields| object(CRON_JOB, "report", fields);
        let want = "Its last Job has failed: BackoffLimitExceeded.";
        let runs = [run("Complete=True", 60), run(FAILED, 30), run("Suspended=False", 1)];
        check(&CRON_JOB_FAILED, &[&runs[..], &[cron_job(json!({}))]].concat(), want);
        check(
            &CRON_JOB_FAILED,
            &[cron_job(json!({})), run(FAILED, 30), run("Complete=True", 9)],
            "",
        );
        for fields in
            [json!({"spec": {"suspend": true}}), json!({"status": {"lastSuccessfulTime": ago(9)}})]
        {
            check(&CRON_JOB_FAILED, &[cron_job(fields), run(FAILED, 30)], "");
        }
    }
}
