//! Faults that block requests to a cluster's API: webhooks, aggregated APIs, stuck namespaces.

use jiff::Timestamp;
use kogge_model::{
    ObjectKey,
    json::{items, text},
};
use serde_json::Value;

use super::status::{
    BASE, PROVISION, SETTLE, START, condition_is, described, explanation, has_lasted, has_passed,
    is_settled,
};
use super::traffic::backends::Backends;
use crate::{Cluster, Finding, Fix, Object, Rule, Severity, Snapshot};
use crate::{
    kinds::{
        API_SERVICE, DAEMON_SET, DEPLOYMENT, ENDPOINT_SLICE, MUTATING_WEBHOOKS, NAMESPACE, NODE,
        POD, SERVICE, STATEFUL_SET, VALIDATING_WEBHOOKS,
    },
    title,
};

pub const WEBHOOK_DOWN: Rule = Rule {
    id: "webhook-unavailable",
    title: "An admission webhook has no server",
    needs: &[MUTATING_WEBHOOKS, VALIDATING_WEBHOOKS, SERVICE, ENDPOINT_SLICE, POD],
    uses: &[NODE, DEPLOYMENT, STATEFUL_SET, DAEMON_SET],
    check: unavailable_webhooks,
    ..BASE
};

pub const API_DOWN: Rule = Rule {
    id: "api-unavailable",
    title: "An aggregated API does not answer",
    needs: &[API_SERVICE],
    check: unavailable_apis,
    ..BASE
};

pub const NAMESPACE_STUCK: Rule = Rule {
    id: "namespace-stuck",
    title: "A deleted namespace does not end",
    severity: Severity::Warning,
    needs: &[NAMESPACE],
    uses: &[API_SERVICE],
    check: stuck_namespaces,
    ..BASE
};

fn service_key(reference: &Value) -> Option<ObjectKey> {
    Some(SERVICE.key(text(&reference["namespace"]), reference["name"].as_str()?))
}

fn unavailable_webhooks(snapshot: &Snapshot, cluster: &Cluster) -> Vec<Finding> {
    let backends = Backends::of(snapshot, cluster);
    let finding = |configuration: &Object, webhook: &Value| {
        let was_read =
            |it: &ObjectKey| snapshot.namespace.as_ref().is_none_or(|read| *read == it.namespace);
        let key = service_key(&webhook["clientConfig"]["service"]).filter(was_read)?;
        let state = match cluster.find(&key) {
            Some(service) => backends.outage(service).map(|_| "has no ready pod")?,
            None => "does not exist",
        };
        let (severity, effect) = if webhook["failurePolicy"] == "Ignore" {
            (Severity::Warning, "skips")
        } else {
            (Severity::Error, "refuses the requests for")
        };
        let message = format!(
            "{} {state}, so the API server {effect} webhook {}.",
            title(&key),
            text(&webhook["name"])
        );
        let advice =
            "Start the webhook's server. If it was uninstalled, delete this configuration.";
        let finding = described(configuration, message).severity(severity).advice(advice);
        Some(if cluster.find(&key).is_some() {
            finding.caused_by(key).fix(Fix::Advice)
        } else {
            finding.fix(Fix::Delete)
        })
    };
    let worst = |configuration: &Object| {
        let webhooks =
            items(&configuration["webhooks"]).iter().filter(|it| !items(&it["rules"]).is_empty());
        webhooks.filter_map(|it| finding(configuration, it)).max_by_key(|it| it.severity)
    };
    let all = cluster.all(MUTATING_WEBHOOKS).iter().chain(cluster.all(VALIDATING_WEBHOOKS));
    all.filter(|it| is_settled(it, SETTLE, snapshot.now)).filter_map(worst).collect()
}

fn api_failure(api: &Object, now: Timestamp) -> Option<&Value> {
    condition_is(api, "Available", "False").filter(|it| has_lasted(it, PROVISION, now))
}

fn unavailable_apis(snapshot: &Snapshot, cluster: &Cluster) -> Vec<Finding> {
    let finding = |api: &Object| {
        let failure = api_failure(api, snapshot.now)?;
        let finding = described(api, format!("The API does not answer: {}", explanation(failure)))
            .cause(text(&failure["reason"]))
            .advice("Start its server. If that was uninstalled, delete the APIService.")
            .fix(if failure["reason"] == "ServiceNotFound" { Fix::Delete } else { Fix::Advice });
        Some(Finding { caused_by: service_key(&api["spec"]["service"]), ..finding })
    };
    cluster.all(API_SERVICE).iter().filter_map(finding).collect()
}

fn stuck_namespaces(snapshot: &Snapshot, cluster: &Cluster) -> Vec<Finding> {
    const DISCOVERY: &str = "NamespaceDeletionDiscoveryFailure";
    const OBSTACLES: [&str; 4] = [
        DISCOVERY,
        "NamespaceDeletionContentFailure",
        "NamespaceFinalizersRemaining",
        "NamespaceContentRemaining",
    ];
    let now = snapshot.now;
    let failed_api = cluster.all(API_SERVICE).iter().find(|it| api_failure(it, now).is_some());
    let finding = |namespace: &Object| {
        let obstacle = OBSTACLES.iter().find_map(|it| condition_is(namespace, it, "True"));
        let message =
            format!("Its deletion is stuck: {}", explanation(obstacle.unwrap_or(&Value::Null)));
        let caused_by = failed_api
            .filter(|_| obstacle.is_some_and(|it| it["type"] == DISCOVERY))
            .map(Object::key);
        let advice = "Repair the controller of the remaining finalizers. Removing them by hand \
            can leave cloud resources behind.";
        Finding {
            caused_by,
            ..described(namespace, message).cause("").advice(advice).fix(Fix::Advice)
        }
    };
    let is_stuck = |it: &&Object| has_passed(&it["metadata"]["deletionTimestamp"], START, now);
    cluster.all(NAMESPACE).iter().filter(is_stuck).map(finding).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::health::fixture::*;

    fn webhook(fields: Value) -> Value {
        let service = json!({"namespace": "shop", "name": "web"});
        let webhook = json!({"name": "a.b", "rules": [{}], "clientConfig": {"service": service}});
        object(VALIDATING_WEBHOOKS, "policy", json!({"webhooks": [with(webhook, fields)]}))
    }

    fn api(minutes: i64) -> Value {
        conditioned(
            object(API_SERVICE, "v1.a", json!({})),
            "Available=False MissingEndpoints",
            minutes,
        )
    }

    #[test]
    fn webhook_needs_a_ready_pod() {
        let want = "Service shop/web does not exist, so the API server refuses the requests for \
            webhook a.b.";
        check(&WEBHOOK_DOWN, &[webhook(json!({}))], want);
        let want = "Service shop/web has no ready pod, so the API server skips webhook a.b. <- \
            Service shop/web";
        check(&WEBHOOK_DOWN, &[webhook(json!({"failurePolicy": "Ignore"})), service()], want);
        check(&WEBHOOK_DOWN, &[webhook(json!({})), service(), slice()], "");
        check(
            &WEBHOOK_DOWN,
            &[webhook(json!({"rules": []})), webhook(json!({"clientConfig": null}))],
            "",
        );
    }

    #[test]
    fn service_outside_the_namespace_is_not_missing() {
        let mut snapshot = snapshot(crate::Target::Cluster, &[webhook(json!({}))]);
        snapshot.namespace = Some("other".to_owned());
        assert_eq!(crate::fixture::findings(&WEBHOOK_DOWN, &snapshot), []);
    }

    #[test]
    fn api_has_five_minutes_to_answer() {
        check(&API_DOWN, &[api(5)], "The API does not answer: MissingEndpoints.");
        check(&API_DOWN, &[api(4)], "");
    }

    #[test]
    fn failed_api_is_the_cause_of_a_stuck_namespace() {
        let deleted = |minutes| {
            let namespace =
                object(NAMESPACE, "old", json!({"metadata": {"deletionTimestamp": ago(minutes)}}));
            conditioned(
                namespace,
                "NamespaceDeletionDiscoveryFailure=True X: discovery failed",
                minutes,
            )
        };
        check(
            &NAMESPACE_STUCK,
            &[deleted(10), api(60)],
            "Its deletion is stuck: discovery failed. <- APIService v1.a",
        );
        check(&NAMESPACE_STUCK, &[deleted(9)], "");
    }
}
