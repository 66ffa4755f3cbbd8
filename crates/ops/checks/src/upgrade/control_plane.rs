//! The obstacles to any upgrade of a control plane: backups, webhooks and stored versions.

use jiff::Timestamp;
use kogge_model::{
    json::{items, text},
    well_known::SERVICE_NAME_LABEL,
};
use serde_json::Value;

use super::{
    backup,
    drain::{Check, assess},
    plan::{Level, Obstacle},
};
use crate::{Cluster, Command, Object, kinds, title};

const WEBHOOKS: Check = Check { name: "webhook", subject: "Webhooks" };
const STORED: Check = Check { name: "stored-version", subject: "Stored versions" };

pub fn obstacles(hub: &Cluster, cluster: &Cluster, now: Timestamp) -> Vec<Obstacle> {
    let needs = [
        kinds::VALIDATING_WEBHOOKS,
        kinds::MUTATING_WEBHOOKS,
        kinds::SERVICE,
        kinds::ENDPOINT_SLICE,
    ];
    [
        backup::obstacle(hub, cluster, now).into_iter().collect(),
        assess(cluster, WEBHOOKS, &needs, || webhooks(cluster)),
        assess(cluster, STORED, &[kinds::CRD], || stored_versions(cluster)),
    ]
    .concat()
}

fn webhooks(cluster: &Cluster) -> Vec<Obstacle> {
    let mut found = Vec::new();
    let configurations = [kinds::VALIDATING_WEBHOOKS, kinds::MUTATING_WEBHOOKS];
    for configuration in configurations.into_iter().flat_map(|it| cluster.all(it)) {
        let key = configuration.key();
        let hooks = items(&configuration["webhooks"]).iter();
        for hook in hooks.filter(|it| it["failurePolicy"] != "Ignore") {
            let Some((level, fault, advice)) = webhook_fault(cluster, hook) else { continue };
            let message = format!("Webhook {} of {} {fault}.", text(&hook["name"]), title(&key));
            let show = Command::on("get", &key, &["-o", "yaml"]);
            let obstacle = Obstacle::new(level, WEBHOOKS.name, message, advice);
            found.push(obstacle.shown_by(cluster, &show));
        }
    }
    found
}

fn webhook_fault(cluster: &Cluster, hook: &Value) -> Option<(Level, &'static str, &'static str)> {
    let service = &hook["clientConfig"]["service"];
    if service.is_object() && !items(&hook["rules"]).is_empty() && !is_served(cluster, service) {
        let fault = "has no ready endpoint, so it refuses every request that it matches";
        return Some((Level::Blocker, fault, "Start its pods, or remove the webhook."));
    }
    let has_pods = items(&hook["rules"]).iter().any(|rule| {
        let has = |field: &str, any: &[&str]| {
            items(&rule[field]).iter().any(|it| any.contains(&text(it)))
        };
        has("apiGroups", &["", "*"])
            && has("resources", &["pods", "*", "*/*"])
            && has("operations", &["CREATE", "*"])
    });
    let selects = |field: &str| {
        let selector = &hook[field];
        !items(&selector["matchExpressions"]).is_empty() || selector["matchLabels"].is_object()
    };
    let is_narrowed = selects("namespaceSelector") || selects("objectSelector");
    (has_pods && !is_narrowed).then_some((
        Level::Warning,
        "checks all new pods, so no pod can start while it is down, not even its own",
        "Exclude kube-system and the webhook's own namespace with a namespaceSelector.",
    ))
}

fn is_served(cluster: &Cluster, service: &Value) -> bool {
    let namespace = text(&service["namespace"]);
    let name = text(&service["name"]);
    let service = cluster.get(kinds::SERVICE, namespace, name);
    let slices = cluster.within(kinds::ENDPOINT_SLICE, namespace).iter();
    let own = slices.filter(|it| it.label(SERVICE_NAME_LABEL) == Some(name));
    let mut endpoints = own.flat_map(|it| items(&it["endpoints"]));
    service.is_some_and(|it| it["spec"]["type"] == "ExternalName")
        || endpoints.any(|it| it["conditions"]["ready"] != false)
}

fn stored_versions(cluster: &Cluster) -> Vec<Obstacle> {
    let check = |definition: &Object| {
        let versions = items(&definition["spec"]["versions"]);
        let is_served =
            |name: &&Value| versions.iter().any(|it| it["name"] == **name && it["served"] == true);
        let old =
            items(&definition["status"]["storedVersions"]).iter().find(|it| !is_served(it))?;
        let key = definition.key();
        let message = format!(
            "{} may have objects stored as {}, which it does not serve.",
            title(&key),
            text(old)
        );
        let advice = "Migrate the objects before you upgrade their operator.";
        let show = Command::on("get", &key, &["-o", "jsonpath={.status.storedVersions}"]);
        Some(Obstacle::new(Level::Warning, STORED.name, message, advice).shown_by(cluster, &show))
    };
    cluster.all(kinds::CRD).iter().filter_map(check).collect()
}
