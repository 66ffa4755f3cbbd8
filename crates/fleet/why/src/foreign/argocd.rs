//! Reads an Application of Argo CD.

use jiff::SignedDuration;
use kogge_api::condition::PROGRESSING;
use kogge_model::{
    ObjectKey, json,
    object::{self, items, text},
    secrets::redacted,
};
use serde_json::Value;

use super::{
    Application, Destination, Outcome, ToolStatus,
    messages::{cleaned, short},
    workload::Mark,
};

const IN_CLUSTER_SERVER: &str = "https://kubernetes.default.svc";
const IN_CLUSTER_NAME: &str = "in-cluster";
const SKIP_RECONCILE: &str = "argocd.argoproj.io/skip-reconcile";

/// Argo CD compares every three minutes by default. An Application does not show that setting, and
/// large installations raise it.
const STALE_AFTER: SignedDuration = SignedDuration::from_hours(1);

const MOST_SOURCES: usize = 10;

pub(super) fn read(stored: &Value) -> Application {
    let status = &stored["status"];
    let compared = revisions(&status["sync"]);
    // `sync` has the revision of the last comparison, which a cluster that is out of sync may lack.
    let is_synced = status["sync"]["status"] == "Synced";
    let synced = items(status, "/history").last().map(revisions).unwrap_or_default();
    let mut application = Application {
        destination: destination(&stored["spec"]["destination"]),
        sources: sources(stored).iter().take(MOST_SOURCES).map(source).collect(),
        revisions: if is_synced { compared.clone() } else { synced },
        newest: compared,
        status: tool_status(stored),
        has_inventory: true,
        marks: marks(stored),
        ..Application::default()
    };
    for found in items(status, "/resources") {
        let [group, kind, namespace, name] =
            ["group", "kind", "namespace", "name"].map(|it| short(text(found, it)));
        let may_vanish = found["hook"] == true || found["requiresPruning"] == true;
        application.add(ObjectKey { group, kind, namespace, name }, !may_vanish);
    }
    application
}

fn destination(given: &Value) -> Destination {
    match (text(given, "server").trim_end_matches('/'), text(given, "name")) {
        (IN_CLUSTER_SERVER, _) | ("", IN_CLUSTER_NAME) => Destination::Local,
        ("", name) => Destination::Name(short(name)),
        (server, _) => Destination::Server(short(&redacted(server))),
    }
}

/// Argo CD ignores `source` if there are `sources`.
fn sources(stored: &Value) -> &[Value] {
    let single = ["/spec/source", "/spec/sourceHydrator/drySource"];
    let single = single.into_iter().map(|it| object::at(stored, it)).find(|it| it.is_object());
    match items(stored, "/spec/sources") {
        [] => single.map(std::slice::from_ref).unwrap_or_default(),
        several => several,
    }
}

fn source(given: &Value) -> String {
    let url = redacted(text(given, "repoURL"));
    let parts = [&url, text(given, "chart"), text(given, "path"), text(given, "targetRevision")];
    short(&parts.into_iter().filter(|it| !it.is_empty()).collect::<Vec<_>>().join(", "))
}

/// Reads `status.sync`, an entry of the history, or the result of a sync.
fn revisions(holder: &Value) -> Vec<String> {
    let mut all = json::strings(&holder["revisions"]);
    if all.is_empty() {
        all.push(text(holder, "revision").to_owned());
    }
    all.iter().filter(|it| !it.is_empty()).take(MOST_SOURCES).map(|it| short(it)).collect()
}

/// Argo CD prefixes the namespace, except for Applications in that of its controller.
fn marks(stored: &Value) -> Vec<Mark> {
    let name = object::name(stored);
    let namespace = object::namespace(stored);
    let is_at_home = ["", namespace].contains(&text(stored, "/status/controllerNamespace"));
    let ids = [Some(format!("{namespace}_{name}")), is_at_home.then(|| name.to_owned())];
    let marks = |id: String| [Mark::TrackingId(id.clone()), Mark::Instance(id)];
    ids.into_iter().flatten().flat_map(marks).collect()
}

fn tool_status(stored: &Value) -> ToolStatus {
    let status = &stored["status"];
    let sync = text(status, "/sync/status");
    let health = text(status, "/health/status");
    let operation = &status["operationState"];
    let phase = text(operation, "phase");
    // The result of a sync stays until the next one, also after the cluster has caught up.
    let is_current =
        sync != "Synced" || revisions(&operation["syncResult"]) == revisions(&status["sync"]);
    let has_failed = matches!(phase, "Failed" | "Error") && is_current;
    let error = items(status, "/conditions").iter().find(|it| text(it, "type").ends_with("Error"));
    let is_skipped = object::annotation(stored, SKIP_RECONCILE) == Some("true");
    let about_health = text(status, "/health/message");
    let (outcome, message) = match (error, sync, health) {
        _ if is_skipped => (Outcome::Suspended, "it has the annotation skip-reconcile"),
        (Some(error), ..) => (Outcome::Failed, text(error, "message")),
        _ if has_failed => (Outcome::Failed, text(operation, "message")),
        _ if matches!(phase, "Running" | "Terminating") => {
            (Outcome::InProgress, text(operation, "message"))
        }
        (_, _, "Degraded") => (Outcome::Failed, about_health),
        (_, "OutOfSync", _) | (_, _, "Missing") => (Outcome::OutOfSync, ""),
        (_, "Synced", "Healthy") => (Outcome::Succeeded, ""),
        (_, "Synced", PROGRESSING) => (Outcome::InProgress, about_health),
        (_, "Synced", "Suspended") => (Outcome::Suspended, about_health),
        _ => (Outcome::Unknown, about_health),
    };
    let words = [sync, health, if has_failed { "sync failed" } else { "" }];
    let words: Vec<&str> = words.into_iter().filter(|it| !it.is_empty()).collect();
    let time = json::time(&status["reconciledAt"]);
    ToolStatus {
        outcome,
        text: if words.is_empty() { "no status".to_owned() } else { short(&words.join(", ")) },
        message: cleaned(message, stored),
        time,
        stale_at: time.filter(|_| !is_skipped).and_then(|it| it.checked_add(STALE_AFTER).ok()),
    }
}
