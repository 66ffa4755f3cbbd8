//! The difference between the desired and the live object on each cluster.

use std::time::Duration;

use futures::future::{join_all, try_join};
use kogge_api::{kind, work::Work};
use kogge_model::{ObjectKey, command};
use kogge_sync::strip::strip;
use maud::{Markup, html};
use serde::Deserialize;
use serde_json::Value;
use tokio::time::timeout;

use super::Subject;
use crate::{
    data::{Visit, api},
    kinds,
    problem::{Problem, Result},
    rows::{Share, Tone},
    ui::{Paged, parts, yaml},
};

/// A silent cluster delays the others by this time at most.
const WAIT: Duration = Duration::from_secs(3);

#[derive(Deserialize)]
struct Works {
    items: Vec<Work>,
}

pub(super) async fn tab(visit: &Visit, subject: &Subject) -> Result<(String, Markup)> {
    let mut shares = subject.shares(visit);
    shares.sort_by_key(|it| it.report.applied);
    let page = Paged::of(&visit.params, "clusters", &shares, 6);
    let results = join_all(page.items.iter().map(|share| compare(visit, subject, share))).await;
    let body = html! {
        @for (share, result) in page.items.iter().zip(results) { (cluster(share, result)) }
        @if shares.is_empty() { (parts::empty("It runs on none of these clusters.", "")) }
        footer { "Only the desired fields count. Fields that others add on a cluster stay there." }
    };
    let legend = html! {
        span.verb.bad { "− live" }
        span.verb.good { "+ desired" }
        (page)
    };
    let get = command!("get {} -o yaml", subject.key);
    let first = page.items.first().map_or("CLUSTER", |it| it.cluster());
    let command = command!("diff <(kubectl --context={0} {1}) <(kubectl {1})", first, get).into();
    Ok((command, parts::card("Desired and live state", legend, body)))
}

fn cluster(share: &Share, difference: Result<Option<Markup>>) -> Markup {
    let (tone, text, details) = match difference {
        Ok(None) => (Tone::Good, "in sync", Markup::default()),
        Ok(Some(lines)) => (Tone::Warn, "differs", lines),
        Err(problem) => (Tone::Idle, "not compared", parts::notice(Tone::Warn, problem.message)),
    };
    html! {
        div.part {
            h3 { (share.cluster()) }
            (parts::status(tone, text))
            @if share.is_suspended { (parts::status(Tone::Idle, "its policy suspends changes")) }
            span.muted { (share.report.message) }
        }
        (details)
    }
}

async fn compare(visit: &Visit, subject: &Subject, share: &Share) -> Result<Option<Markup>> {
    if share.is_unknown {
        return Err(Problem::unavailable("the hub has no current report from this cluster"));
    }
    let both = try_join(
        work(visit, &subject.key, share.cluster()),
        live(visit, &subject.key, share.cluster()),
    );
    let silent = |_| Problem::unavailable("the cluster does not answer");
    let (work, live) = timeout(WAIT, Box::pin(both)).await.map_err(silent)??;
    let is_template = work.is_none();
    let mut desired = work.unwrap_or_else(|| strip(subject.object.clone()));
    // A healthy share also covers replicas that belong to an autoscaler on the cluster.
    let replicas = share.desired.filter(|_| is_template || share.tone() == Tone::Good);
    if let (Some(field), Some(replicas)) = (desired.pointer_mut("/spec/replicas"), replicas) {
        *field = replicas.into();
    }
    let live = if live.is_null() { live } else { project(&live, &desired) };
    let noted = |lines| {
        html! {
            (lines)
            @if is_template { footer { "The desired state here is the template, without overrides." } }
        }
    };
    Ok(yaml::difference(&live, &desired).map(noted))
}

/// Returns the object that the hub sends to a cluster, if the user may read works.
async fn work(visit: &Visit, key: &ObjectKey, cluster: &str) -> Result<Option<Value>> {
    if !visit.rights("").await?.allow("list", &kind::WORK.resource(), "") {
        return Ok(None);
    }
    let path = api::path(&kind::WORK.resource(), &format!("karmada-es-{cluster}"), "");
    let works: Works = api::get(visit.client(), &path).await?;
    // A suspended work has the version that the cluster keeps, and not the newest one.
    let works = works.items.into_iter().filter(|it| it.spec.suspend_dispatching != Some(true));
    Ok(works.flat_map(|it| it.spec.workload.manifests).find(|it| ObjectKey::of(it) == *key))
}

/// Null if the cluster lacks the object.
async fn live(visit: &Visit, key: &ObjectKey, cluster: &str) -> Result<Value> {
    // The fleet view has workloads as `NAME.CLUSTER`. That needs no right for the proxy.
    let found = if kinds::is_workload(key) {
        let path = api::path(
            &visit.resource(key).await?,
            &key.namespace,
            &format!("{}.{cluster}", key.name),
        );
        api::get(visit.client(), &path).await
    } else {
        visit.get_on(cluster, key).await
    };
    let mut found = match found {
        Err(it) if it.status == http::StatusCode::NOT_FOUND => Value::Null,
        found => found?,
    };
    if let Some(name) = found.pointer_mut("/metadata/name") {
        *name = key.name.as_str().into();
    }
    Ok(found)
}

/// Returns the parts of `live` that `desired` has too.
fn project(live: &Value, desired: &Value) -> Value {
    match (live, desired) {
        (Value::Object(live), Value::Object(desired)) => {
            let field = |(name, desired): (&String, &Value)| match live.get(name) {
                Some(live) => Some((name.clone(), project(live, desired))),
                None => is_zero(desired).then(|| (name.clone(), desired.clone())),
            };
            desired.iter().filter_map(field).collect()
        }
        (Value::Array(live), Value::Array(desired)) if let Some(key) = merge_key(desired) => {
            let item = |desired: &Value| {
                Some(project(live.iter().find(|it| it[key] == desired[key])?, desired))
            };
            desired.iter().filter_map(item).collect()
        }
        (Value::Array(live), Value::Array(desired)) => {
            let item = |(index, it)| project(it, desired.get(index).unwrap_or(it));
            live.iter().enumerate().map(item).collect()
        }
        _ => live.clone(),
    }
}

/// Returns a field that identifies the items of a list.
fn merge_key(items: &[Value]) -> Option<&'static str> {
    ["mountPath", "name"].into_iter().find(|key| {
        let values: std::collections::BTreeSet<_> =
            items.iter().filter_map(|it| it[key].as_str()).collect();
        values.len() == items.len()
    })
}

/// Kubernetes leaves out most fields with such a value.
fn is_zero(value: &Value) -> bool {
    match value {
        Value::Object(fields) => fields.is_empty(),
        Value::Array(items) => items.is_empty(),
        _ => value.is_null() || value == "" || *value == false || *value == 0,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn additions_of_the_cluster_are_no_difference() {
        let desired = json!({"paused": false, "containers": [{"name": "web", "image": "a"}]});
        let live = json!({"replicas": 1,
            "containers": [{"name": "proxy"}, {"name": "web", "image": "a", "x": 1}]});
        assert_eq!(project(&live, &desired), desired);
    }

    #[test]
    fn changed_and_missing_fields_are_a_difference() {
        let desired = json!({"replicas": 2, "args": ["a"], "image": "a"});
        let live = json!({"args": ["a", "b"], "image": "b"});
        assert_eq!(project(&live, &desired), live);
    }
}
