//! Rules for APIs that Kubernetes deprecates or removes.

use std::sync::LazyLock;

use jiff::civil::Date;
use kogge_model::json::text;

use super::{Api, ApiUse, Input, Minor, Source};
use crate::{Cluster, Finding, Fix, Group, Rule, Severity, Snapshot, Target, Unread};

pub const OBJECTS: Rule = Rule {
    id: "old-api-in-object",
    group: Group::Versions,
    title: "A client writes through a deprecated API",
    severity: Severity::Warning,
    targets: &[Target::Cluster],
    needs: &[],
    uses: &[],
    check: |snapshot, cluster| uses(snapshot, cluster, Source::Object),
};

pub const TEMPLATES: Rule = Rule {
    id: "old-api-in-template",
    title: "A template uses a deprecated or removed API",
    targets: &[Target::Hub],
    check: |snapshot, hub| uses(snapshot, hub, Source::Template),
    ..OBJECTS
};

pub const RELEASES: Rule = Rule {
    id: "old-api-in-release",
    title: "A Helm release contains a deprecated or removed API",
    targets: &[Target::Cluster, Target::Hub],
    check: |snapshot, cluster| uses(snapshot, cluster, Source::Release),
    ..OBJECTS
};

pub const REQUESTS: Rule = Rule {
    id: "old-api-requested",
    title: "A client requests a deprecated API",
    check: |snapshot, cluster| uses(snapshot, cluster, Source::Request),
    ..OBJECTS
};

pub const MANIFESTS: Rule = Rule {
    id: "old-api-in-manifest",
    title: "A manifest uses a deprecated or removed API",
    targets: &[Target::Manifests],
    check: manifests,
    ..OBJECTS
};

/// The snapshot's input, or the embedded tables without any usage.
pub fn input(snapshot: &Snapshot) -> &Input {
    static EMBEDDED: LazyLock<Input> = LazyLock::new(Input::default);
    snapshot.input().unwrap_or(&EMBEDDED)
}

pub fn today(snapshot: &Snapshot) -> Date {
    jiff::tz::Offset::UTC.to_datetime(snapshot.now).date()
}

pub fn minor_of(cluster: &Cluster) -> Option<Minor> {
    Minor::of(cluster.version.as_deref()?)
}

pub fn unknown_version(cluster: &Cluster) -> Unread {
    let fix = match cluster.own_context() {
        Some(_) => "Ask an admin for the right to get /version.",
        None => {
            "A cluster reports it when it has connected. To find the cause, an admin can run: kogge doctor"
        }
    };
    let reason = "The version of Kubernetes is unknown.".to_owned();
    cluster.outage.clone().unwrap_or(Unread { reason, fix: fix.to_owned() })
}

/// The revision that the Kustomization of a template has applied, or an empty text.
pub fn revision<'a>(snapshot: &'a Snapshot, used: &ApiUse) -> &'a str {
    let owner = used.user.as_ref().zip(snapshot.hub.as_ref());
    let owner = owner.and_then(|(key, hub)| hub.typed().kustomizations.get(key));
    owner.map_or("", |it| &it.status.last_applied_revision)
}

pub(super) fn not_assessable(unread: &Unread) -> Finding {
    Finding::not_assessable(&unread.reason, &unread.fix)
}

fn severity(api: &Api, version: Minor) -> Option<Severity> {
    if api.is_removed_in(version) {
        return Some(Severity::Error);
    }
    (api.is_alpha() || api.deprecated.is_none_or(|it| it <= version)).then_some(Severity::Warning)
}

fn table_too_old(input: &Input, version: Minor) -> Option<Finding> {
    let newest = input.tables.apis.newest().filter(|it| *it < version)?;
    let reason = format!("The table of APIs ends at {newest}. {version} may remove more.");
    Some(Finding::not_assessable(reason, "Pass a newer table with --api-table."))
}

fn uses(snapshot: &Snapshot, cluster: &Cluster, source: Source) -> Vec<Finding> {
    let input = input(snapshot);
    let (usage, running) = match cluster.target {
        Target::Hub => (Some(&input.hub), snapshot.clusters.iter().filter_map(minor_of).max()),
        _ => (input.clusters.get(&cluster.name), minor_of(cluster)),
    };
    let Some(usage) = usage.filter(|_| snapshot.input::<Input>().is_some()) else {
        return vec![Finding::not_assessable("The uses of APIs were not read.", "")];
    };
    let Some(version) = running.max(input.to) else {
        return vec![not_assessable(&unknown_version(cluster))];
    };
    // No client can write through an API that is gone, so such an entry is only history.
    let is_history =
        |it: &ApiUse| source == Source::Object && running.is_some_and(|v| it.api.is_removed_in(v));
    let current = usage.uses.iter().filter(|it| it.source == source && !is_history(it));
    let found = current.filter_map(|used| {
        let severity = severity(&used.api, version)?;
        // The metric stays set until the server restarts, also if the client has been updated.
        let most = if source == Source::Request { Severity::Warning } else { Severity::Error };
        Some(finding(snapshot, cluster, used).severity(severity.min(most)))
    });
    let unread = usage
        .unread
        .iter()
        .filter(|(from, _)| *from == source)
        .map(|(_, reason)| not_assessable(reason));
    found.chain(unread).chain(table_too_old(input, version)).collect()
}

fn finding(snapshot: &Snapshot, cluster: &Cluster, used: &ApiUse) -> Finding {
    let tables = &input(snapshot).tables;
    let fate = tables.fate(&used.api, today(snapshot));
    let message = format!("{fate}. {}", used.evidence(revision(snapshot, used)));
    let mut object = used.object.clone();
    match (used.source, &used.user) {
        // A chart often omits the namespace, which `-n` needs.
        (Source::Release, Some(secret)) => object.clone_from(secret),
        (Source::Request, _) => object.name.clone_from(&used.api.api_version),
        _ => {}
    }
    Finding::about(object, &message)
        .shared_cause(message)
        .advice(format!("{} {}", tables.advice(&used.api), used.action()))
        .show(used.show(cluster))
        .fix(Fix::Advice)
}

fn manifests(snapshot: &Snapshot, manifests: &Cluster) -> Vec<Finding> {
    let input = input(snapshot);
    let today = today(snapshot);
    let tables = &input.tables;
    let Some(version) = input.to.or_else(|| tables.calendar.released(today).next()) else {
        return vec![Finding::not_assessable("The calendar has no released version.", "Set --to.")];
    };
    let found = manifests.objects().filter_map(|object| {
        let api = tables.apis.find_retired(text(&object["apiVersion"]), object.kind())?;
        let finding = Finding::new(object, format!("{}.", tables.fate(api, today)));
        Some(finding.severity(severity(api, version)?).advice(tables.advice(api)).fix(Fix::Advice))
    });
    found.chain(table_too_old(input, version)).collect()
}
