//! The checks of a stage: the objects that run them on a cluster, and their results.
//!
//! A Job comes from a CronJob, and an AnalysisRun from a template of Argo Rollouts, whose controller
//! on the cluster measures. So the hub needs no route to the metrics.

use kogge_api::rollout::{ARGO_GROUP, CheckResult};
use kogge_model::{
    ObjectKey, names,
    object::{self, items, text},
    well_known::STATELESS,
};
use serde::Deserialize;
use serde_json::{Value, json};

use crate::{Cluster, variables::substitute_all};

/// Each check has an entry for each cluster in the rollout's status.
const MOST_CHECKS: usize = 10;

#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Verification {
    pub namespace: String,
    pub analysis_templates: Vec<Reference>,
    pub args: Vec<Argument>,
    pub jobs: Vec<Reference>,
}

#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
#[serde(default)]
pub struct Reference {
    pub name: String,
    pub kind: String,
}

#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
#[serde(default)]
pub struct Argument {
    pub name: String,
    pub value: String,
}

/// The state of a check, with its reason.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Reading {
    pub result: CheckResult,
    pub message: String,
}

impl Reading {
    pub fn new(result: CheckResult, message: impl Into<String>) -> Self {
        Self { result, message: message.into() }
    }
}

impl Verification {
    /// The namespace of the checks. `own` is that of the rollout.
    pub fn namespace_in<'a>(&'a self, own: &'a str) -> &'a str {
        if own.is_empty() { &self.namespace } else { own }
    }

    /// The objects on the hub that define the checks.
    pub fn definitions(&self, own: &str) -> Vec<ObjectKey> {
        let namespace = self.namespace_in(own);
        let analyses =
            self.analysis_templates.iter().map(|template| match template.kind.as_str() {
                "ClusterAnalysisTemplate" => {
                    ObjectKey::new(ARGO_GROUP, &template.kind, "", &template.name)
                }
                _ => ObjectKey::new(ARGO_GROUP, "AnalysisTemplate", namespace, &template.name),
            });
        let jobs =
            self.jobs.iter().map(|it| ObjectKey::new("batch", "CronJob", namespace, &it.name));
        analyses.chain(jobs).collect()
    }

    /// A field for which the hub refuses the rollout, and the reason.
    pub fn fault(&self, own: &str) -> Option<(&'static str, &'static str)> {
        let checks = self.analysis_templates.len() + self.jobs.len();
        if !own.is_empty() && !["", own].contains(&self.namespace.as_str()) {
            Some(("namespace", "must be the rollout's own namespace; use a ClusterStagedRollout"))
        } else if checks > 0 && names::dns_label(self.namespace_in(own)).is_err() {
            Some(("namespace", "must name the namespace in which the checks run"))
        } else if checks > MOST_CHECKS {
            Some(("jobs", "a stage has at most 10 jobs and analysisTemplates together"))
        } else if !self.args.is_empty() && self.analysis_templates.is_empty() {
            Some(("args", "only analysisTemplates take arguments"))
        } else {
            None
        }
    }

    /// The Job or the AnalysisRun of a definition, without its name and the cluster's variables.
    ///
    /// # Errors
    /// The reason why the definition cannot run as a check.
    pub fn draft(&self, definition: &Value) -> Result<Value, String> {
        if definition["kind"] == "CronJob" {
            let mut job = definition["spec"]["jobTemplate"].clone();
            // The agent would start a Job again that ends its life before the hub has its result.
            job["spec"].as_object_mut().map(|it| it.remove("ttlSecondsAfterFinished"));
            let [labels, annotations] = ["labels", "annotations"]
                .map(|it| job["metadata"][it].as_object().cloned().unwrap_or_default());
            return Ok(
                json!({"kind": "Job", "metadata": {"labels": labels, "annotations": annotations}, "spec": job["spec"]}),
            );
        }
        if !items(definition, "/spec/templates").is_empty() {
            return Err("spec.templates is unsupported; list each template in the stage".to_owned());
        }
        let metrics = items(definition, "/spec/metrics");
        if metrics.is_empty() {
            return Err("it has no metric".to_owned());
        }
        if let Some(metric) = metrics.iter().find(|it| is_endless(it)) {
            return Err(format!(
                "metric {} has an interval and no count or consecutiveSuccessLimit, so it never ends",
                text(metric, "/name")
            ));
        }
        let mut spec = definition["spec"].clone();
        spec["args"] = items(definition, "/spec/args")
            .iter()
            .map(|it| self.resolve(it))
            .collect::<Result<_, _>>()?;
        Ok(
            json!({"kind": "AnalysisRun", "metadata": {"annotations": {STATELESS: "true"}}, "spec": spec}),
        )
    }

    /// The object `run` for one cluster.
    ///
    /// # Errors
    /// As [`Self::draft`], or a variable that the cluster lacks.
    pub fn manifest(
        &self,
        definition: &Value,
        run: &ObjectKey,
        cluster: &Cluster,
    ) -> Result<Value, String> {
        let mut manifest = self.draft(definition)?;
        substitute_all(&mut manifest, cluster)?;
        manifest["apiVersion"] = api_version(run).into();
        manifest["metadata"]["namespace"] = run.namespace.as_str().into();
        manifest["metadata"]["name"] = run.name.as_str().into();
        Ok(manifest)
    }

    /// As in Argo Rollouts, a template gets only the arguments that it declares.
    fn resolve(&self, declared: &Value) -> Result<Value, String> {
        let name = text(declared, "/name");
        match self.args.iter().rfind(|it| it.name == name) {
            Some(given) => Ok(json!({"name": name, "value": given.value})),
            None if declared["value"].is_null() && declared["valueFrom"].is_null() => {
                Err(format!("its argument {name} has no value; add it to verification.args"))
            }
            None => Ok(declared.clone()),
        }
    }
}

fn is_endless(metric: &Value) -> bool {
    let is_unset = |limit: &Value| limit.is_null() || *limit == 0 || *limit == "0";
    !text(metric, "/interval").is_empty()
        && is_unset(&metric["count"])
        && is_unset(&metric["consecutiveSuccessLimit"])
}

/// The kind of the object that runs a definition.
pub fn run_kind(definition: &ObjectKey) -> &'static str {
    if definition.kind == "CronJob" { "Job" } else { "AnalysisRun" }
}

/// The version of a definition, or of its run.
pub fn api_version(key: &ObjectKey) -> &'static str {
    if key.group == ARGO_GROUP { "argoproj.io/v1alpha1" } else { "batch/v1" }
}

/// Reads the status of a Job or an AnalysisRun.
pub fn read(run: &ObjectKey, status: &Value) -> Reading {
    if run.group == ARGO_GROUP {
        read_analysis(status)
    } else {
        read_job(&json!({"status": status}))
    }
}

fn read_job(job: &Value) -> Reading {
    match object::condition(job, "Failed").filter(|it| it["status"] == "True") {
        // A pod that has never started also runs out of time.
        Some(it) if it["reason"] == "DeadlineExceeded" => {
            Reading::new(CheckResult::Error, text(it, "/message"))
        }
        Some(it) => Reading::new(CheckResult::Failed, text(it, "/message")),
        None if object::is_true(job, "Complete") => Reading::new(CheckResult::Passed, ""),
        None => Reading::new(CheckResult::Running, "it runs"),
    }
}

fn read_analysis(status: &Value) -> Reading {
    let message = text(status, "/message");
    let is_unproven = |it: &&Value| it["dryRun"] != true && object::count(it, "/successful") == 0;
    match text(status, "/phase") {
        // Argo Rollouts passes a metric whose errors stay within their limit, also if it has nothing else.
        "Successful" => match items(status, "/metricResults").iter().find(is_unproven) {
            Some(it) => Reading::new(
                CheckResult::Error,
                format!("no measurement of metric {} has succeeded", text(it, "/name")),
            ),
            None if message == "Run Terminated" => Reading::new(CheckResult::Error, message),
            None => Reading::new(CheckResult::Passed, ""),
        },
        "Failed" => Reading::new(CheckResult::Failed, message),
        "Error" | "Inconclusive" => Reading::new(CheckResult::Error, message),
        "" => Reading::new(CheckResult::Running, "no controller of Argo Rollouts has started it"),
        _ => Reading::new(CheckResult::Running, "it runs"),
    }
}

#[cfg(test)]
mod tests {
    use CheckResult::{Error, Failed, Passed, Running};

    use super::*;

    #[test]
    fn only_a_measurement_passes_or_fails_an_analysis() {
        let measured = |result: Value| json!({"phase": "Successful", "metricResults": [result]});
        for (status, want) in [
            (Value::Null, Running),
            (json!({"phase": "Pending"}), Running),
            (measured(json!({"successful": 2})), Passed),
            (measured(json!({"error": 2, "dryRun": true})), Passed),
            (measured(json!({"error": 2})), Error),
            (json!({"phase": "Successful", "message": "Run Terminated"}), Error),
            (json!({"phase": "Inconclusive"}), Error),
            (json!({"phase": "Failed"}), Failed),
        ] {
            assert_eq!(read_analysis(&status).result, want, "{status}");
        }
    }

    #[test]
    fn analysis_gets_the_arguments_that_it_declares() {
        let args =
            json!({"args": [{"name": "a", "value": "given"}, {"name": "other", "value": "x"}]});
        let verification = Verification::deserialize(args).unwrap();
        let draft =
            |args: Value| verification.draft(&json!({"spec": {"args": args, "metrics": [{}]}}));
        let run = draft(json!([{"name": "a", "value": "default"}, {"name": "b", "value": "kept"}]))
            .unwrap();
        assert_eq!(
            run["spec"]["args"],
            json!([{"name": "a", "value": "given"}, {"name": "b", "value": "kept"}])
        );
        assert!(draft(json!([{"name": "c"}])).unwrap_err().contains("argument c has no value"));
    }
}
