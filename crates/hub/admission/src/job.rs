//! Gives a Job a selector for its pods on all clusters, which `kubectl logs job/NAME` needs.
//!
//! Kubernetes selects by the Job's uid, but that differs on each cluster. Clusters never get this
//! selector: they generate their own.

use kogge_model::{object, well_known::JOB_NAME_LABEL};
use serde_json::{Value, json};

/// `old` is the stored Job, or null for a new one.
pub(super) fn set_selector(job: &mut Value, old: &Value) {
    let by_name = |name: &Value| json!({"matchLabels": {JOB_NAME_LABEL: name}});
    let own = by_name(&object::name(job).into());
    let given = &job["spec"]["selector"];
    // The copy of a Job still has the name of the original.
    let is_open = given.is_null() || *given == by_name(&given["matchLabels"][JOB_NAME_LABEL]);
    // A selector is immutable, so a Job of an earlier release stays without one.
    let may_have = old.is_null() || old["spec"]["selector"] == own;
    if is_open && may_have && job["spec"]["manualSelector"] != true {
        job["spec"]["selector"] = own;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn job(selected: Option<&str>) -> Value {
        let selector = selected.map(|it| json!({"matchLabels": {JOB_NAME_LABEL: it}}));
        json!({"metadata": {"name": "a"}, "spec": {"selector": selector}})
    }

    #[track_caller]
    fn check(given: Option<&str>, old: &Value, want: Option<&str>) {
        let mut written = job(given);
        set_selector(&mut written, old);
        assert_eq!(written, job(want));
    }

    #[test]
    fn new_jobs_select_by_name_and_stored_ones_keep_their_selector() {
        check(None, &Value::Null, Some("a"));
        check(Some("original"), &Value::Null, Some("a"));
        check(None, &job(Some("a")), Some("a"));
        check(None, &job(None), None);
    }
}
