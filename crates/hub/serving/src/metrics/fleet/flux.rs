//! The series of Flux's kinds. `gotk_resource_info` has the labels of Flux's monitoring setup, so
//! that its alerts and tables work. Pure.

use jiff::Timestamp;
use kogge_api::{condition, flux::Instance, reason};
use kogge_model::{duration, object};
use serde_json::Value;

use super::series::{Family, Series};

const INFO: Family = ("gotk_resource_info", "The present state of one of Flux's objects.");
const REVISION_TIME: Family = (
    "kogge_flux_revision_timestamp_seconds",
    "The time at which the hub fetched, applied or deployed the present revision.",
);
const DURATION: Family = (
    "kogge_flux_last_reconcile_duration_seconds",
    "The duration of the last run in the status of a Kustomization or a HelmRelease.",
);

const REVISION: (&str, &str) = ("revision", "/status/artifact/revision");

/// The labels of one kind, each with its field. A Receiver has no `webhook_path`, unlike in Flux,
/// since that path is a secret.
fn fields(kind: &str) -> &'static [(&'static str, &'static str)] {
    match kind {
        "Kustomization" => {
            &[("revision", "/status/lastAppliedRevision"), ("source_name", "/spec/sourceRef/name")]
        }
        "HelmRelease" => &[
            ("revision", "/status/history/0/chartVersion"),
            ("chart_name", "/status/history/0/chartName"),
            ("chart_app_version", "/status/history/0/appVersion"),
            ("chart_ref_name", "/spec/chartRef/name"),
            ("chart_source_name", "/spec/chart/spec/sourceRef/name"),
        ],
        "HelmChart" => {
            &[REVISION, ("chart_name", "/spec/chart"), ("chart_version", "/spec/version")]
        }
        "ExternalArtifact" | "GitRepository" | "HelmRepository" | "OCIRepository" => &[REVISION],
        _ => &[],
    }
}

/// `labels` name the object in kogge's own families.
pub(super) fn add(series: &mut Series, labels: &[(&'static str, &str)], object: &Value) {
    let text = |pointer| object::text(object, pointer);
    let (group, version) = text("/apiVersion").split_once('/').unwrap_or_default();
    let ready =
        object::condition(object, condition::READY).map_or("", |it| object::text(it, "/status"));
    let url = without_credentials(text("/spec/url"));
    let mut info = vec![
        ("customresource_group", group),
        ("customresource_kind", text("/kind")),
        ("customresource_version", version),
        ("exported_namespace", object::namespace(object)),
        ("name", object::name(object)),
        ("cluster", cluster(object)),
        ("ready", ready),
        ("suspended", suspended(object)),
        ("url", &url),
    ];
    info.extend(fields(text("/kind")).iter().map(|(label, field)| (*label, text(field))));
    series.add(INFO, &info, 1);
    if let Some(time) = revision_time(object) {
        series.add(REVISION_TIME, labels, time.as_duration().as_secs_f64());
    }
    let durations =
        ["/status/history/0/lastReconciledDuration", "/status/lastAttemptedReleaseActionDuration"];
    if let Some(duration) = durations.into_iter().find_map(|it| duration::parse_go(text(it))) {
        series.add(DURATION, labels, duration.as_secs_f64());
    }
}

/// The cluster of an instance. Empty for other objects.
pub(super) fn cluster(object: &Value) -> &str {
    Instance::of(object).map_or("", |it| it.cluster)
}

pub(super) fn suspended(object: &Value) -> &'static str {
    if object["spec"]["suspend"] == true { "true" } else { "false" }
}

fn revision_time(object: &Value) -> Option<Timestamp> {
    let newest = |field: &str, value: &str| {
        object::items(object, "/status/history").iter().find(|it| it[field] == value)
    };
    let time = match object::text(object, "/kind") {
        "Kustomization" => {
            &newest("lastReconciledStatus", reason::RECONCILIATION_SUCCEEDED)?["firstReconciled"]
        }
        "HelmRelease" => &newest("status", "deployed")?["lastDeployed"],
        _ => &object["status"]["artifact"]["lastUpdateTime"],
    };
    time.as_str()?.parse().ok()
}

/// Removes the user, the password and the query. A password may contain any character, so
/// everything up to the last `@` goes, and a URL with an `@` after its `?` has no label.
fn without_credentials(url: &str) -> String {
    let Some((scheme, rest)) = url.split_once("://") else { return String::new() };
    let (rest, query) = rest.split_once(['?', '#']).unwrap_or((rest, ""));
    if query.contains('@') {
        return String::new();
    }
    format!("{scheme}://{}", rest.rsplit_once('@').map_or(rest, |(_, host)| host))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn check(url: &str, want: &str) {
        assert_eq!(without_credentials(url), want);
    }

    #[test]
    fn url_has_no_credentials() {
        check("https://git.example/shop", "https://git.example/shop");
        check("https://ann:se/cr@et@git.example/shop?token=secret", "https://git.example/shop");
        check("https://ann:se?cret@git.example/shop", "");
        check("ann:secret@git.example:shop", "");
    }
}
