//! Reads a Kustomization or a HelmRelease of a Flux that runs on a cluster.

use std::time::Duration;

use kogge_api::{condition::READY, flux::running_revision, kind::KUSTOMIZATION, reason};
use kogge_model::{
    ObjectKey, duration, json,
    object::{self, items, text},
};
use kogge_sync::inventory::Id;
use serde_json::Value;

use super::{
    Application, Destination, Outcome, ToolStatus,
    messages::{cleaned, short},
    workload::Mark,
};

/// A status is stale after so many intervals without a run. A run may wait for others, or for its pods.
const MISSED_RUNS: u32 = 3;
const LEAST_PATIENCE: Duration = Duration::from_mins(15);

pub(super) fn read(stored: &Value) -> Application {
    let one = |revision: &str| Vec::from_iter((!revision.is_empty()).then(|| short(revision)));
    let mut application = Application {
        destination: destination(&stored["spec"]["kubeConfig"]),
        sources: vec![source(stored)],
        revisions: one(running_revision(stored)),
        newest: one(text(stored, "/status/lastAttemptedRevision")),
        status: tool_status(stored),
        has_inventory: stored["status"]["inventory"].is_object(),
        marks: vec![Mark::Flux(ObjectKey::of(stored))],
        ..Application::default()
    };
    let entries = items(stored, "/status/inventory/entries").iter();
    for id in entries.filter_map(|it| Id::parse(text(it, "id"))) {
        let [group, kind, namespace, name] =
            [id.group, id.kind, id.namespace, id.name].map(|it| short(&it));
        application.add(ObjectKey { group, kind, namespace, name }, true);
    }
    application
}

fn destination(kubeconfig: &Value) -> Destination {
    if !kubeconfig.is_object() {
        return Destination::Local;
    }
    let names = ["/secretRef/name", "/configMapRef/name"].map(|it| text(kubeconfig, it));
    Destination::Kubeconfig(short(names.into_iter().find(|it| !it.is_empty()).unwrap_or_default()))
}

fn source(stored: &Value) -> String {
    let spec = &stored["spec"];
    let references = ["/sourceRef", "/chartRef", "/chart/spec/sourceRef"];
    let found = references.into_iter().map(|it| object::at(spec, it)).find(|it| it.is_object());
    let found = found.unwrap_or(&Value::Null);
    let namespace = found["namespace"].as_str().unwrap_or(object::namespace(stored));
    let name = format!("{} {namespace}/{}", text(found, "kind"), text(found, "name"));
    let parts = [&name, text(spec, "path"), text(spec, "/chart/spec/chart")];
    short(&parts.into_iter().filter(|it| !it.is_empty()).collect::<Vec<_>>().join(", "))
}

fn tool_status(stored: &Value) -> ToolStatus {
    let ready = object::condition(stored, READY).unwrap_or(&Value::Null);
    let why = text(ready, "reason");
    let message = text(ready, "message");
    let is_observed = stored["metadata"]["generation"] == stored["status"]["observedGeneration"];
    let (mut outcome, message) = match text(ready, "status") {
        "" => (Outcome::Unknown, ""),
        "True" if is_observed => (Outcome::Succeeded, ""),
        "True" => (Outcome::InProgress, "it has not seen the newest change of the spec"),
        "False" if why == reason::DEPENDENCY_NOT_READY => (Outcome::Waiting, message),
        "False" if why != reason::PROGRESSING => (Outcome::Failed, message),
        _ => (Outcome::InProgress, message),
    };
    let is_ready = ready["status"] == "True";
    let mut words = match why {
        _ if is_ready => READY.to_owned(),
        _ if ready.is_null() => "no status".to_owned(),
        "" => format!("not {READY}"),
        why => format!("not {READY} ({})", short(why)),
    };
    let is_suspended = stored["spec"]["suspend"] == true;
    if is_suspended {
        outcome = Outcome::Suspended;
        words.push_str(", suspended");
    }
    let last_run = json::time(object::at(stored, "/status/history/0/lastReconciled"));
    let time = json::time(&ready["lastTransitionTime"]).max(last_run);
    // A HelmRelease keeps the time of its last upgrade, so its age proves nothing.
    let is_renewed = stored["kind"] == KUSTOMIZATION.name && is_ready && !is_suspended;
    let interval = duration::parse_go(text(stored, "/spec/interval")).filter(|_| is_renewed);
    let patience = interval.map(|it| it.saturating_mul(MISSED_RUNS).max(LEAST_PATIENCE));
    ToolStatus {
        outcome,
        text: words,
        message: cleaned(message, stored),
        time,
        stale_at: time.zip(patience).and_then(|(time, patience)| time.checked_add(patience).ok()),
    }
}
