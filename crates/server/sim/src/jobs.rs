//! Adds a selector and labels for its pods to a new Job, as a Kubernetes API server does.
//!
//! The hub leaves this to its members, because the labels contain the Job's uid.

use kogge_apiserver::{Admission, AdmissionRequest, Operation, status::Failure};
use kogge_model::well_known::JOB_UID_LABEL;
use serde_json::{Value, json};

const PREFIXES: [&str; 2] = ["", "batch.kubernetes.io/"];

/// Checks every write to a simulated member, and changes new Jobs.
pub(crate) struct JobLabels;

impl Admission for JobLabels {
    fn review(&self, request: &mut AdmissionRequest) -> Result<Vec<String>, Failure> {
        let resource = &request.resource;
        let is_job = resource.group == "batch" && resource.plural == "jobs";
        if is_job && request.operation == Operation::Create && request.subresource.is_empty() {
            label(&mut request.object);
        }
        Ok(Vec::new())
    }
}

fn label(job: &mut Value) {
    if job["spec"]["manualSelector"] == true {
        return;
    }
    let meta = &job["metadata"];
    let name = meta["name"].clone();
    let uid = meta["uid"].clone();
    let template = &mut job["spec"]["template"];
    if !template["metadata"].is_object() {
        template["metadata"] = json!({});
    }
    let labels = &mut template["metadata"]["labels"];
    for prefix in PREFIXES {
        for (label, value) in [("job-name", &name), ("controller-uid", &uid)] {
            let known = &mut labels[format!("{prefix}{label}")];
            if known.is_null() {
                *known = value.clone();
            }
        }
    }
    let labels = labels.clone();
    job["spec"]["selector"]["matchLabels"][JOB_UID_LABEL] = uid;
    // A Job without labels gets those of its pods.
    if job["metadata"]["labels"].as_object().is_none_or(serde_json::Map::is_empty) {
        job["metadata"]["labels"] = labels;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_new_job_has_the_labels_of_its_pods() {
        let mut job = json!({"metadata": {"name": "j", "uid": "1"}, "spec": {"template": {}}});
        label(&mut job);
        let labels = json!({"job-name": "j", "batch.kubernetes.io/job-name": "j",
            "controller-uid": "1", "batch.kubernetes.io/controller-uid": "1"});
        assert_eq!(job["metadata"]["labels"], labels);
        assert_eq!(job["spec"]["template"]["metadata"]["labels"], labels);
        let selector = json!({"matchLabels": {"batch.kubernetes.io/controller-uid": "1"}});
        assert_eq!(job["spec"]["selector"], selector);
        let own = json!({"app": "x"});
        let mut job = json!({"metadata": {"name": "j", "uid": "1", "labels": own}, "spec": {}});
        label(&mut job);
        assert_eq!(job["metadata"]["labels"], own);
    }
}
