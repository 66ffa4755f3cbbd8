//! Maintains the ConfigMap `kube-root-ca.crt` in every namespace. Pods verify the API server with
//! this authority.

use std::{
    sync::{Arc, Weak},
    time::Duration,
};

use futures::{StreamExt as _, stream::select};
use kogge_metrics::ControllerMetrics;
use kogge_model::well_known::ROOT_CA;
use kogge_store::RangeQuery;
use serde_json::{Value, json};

use super::caller::{Caller, ResponseError};
use crate::{object, pki::CurrentAuthority, server::ApiServer, state::State};

const KEY: &str = "ca.crt";
const NAMESPACES: &str = "/core/namespaces/";
const MAPS: &str = "/core/configmaps/";
const USER: &str = "system:serviceaccount:kube-system:root-ca-cert-publisher";
const RETRY_AFTER: Duration = Duration::from_secs(1);

/// Publishes the `current` authority, or else the PEM one, until the server is dropped.
pub(crate) fn start(server: &ApiServer, pem: &str, current: Option<CurrentAuthority>) {
    let metrics = server.metrics().controller("root-ca-cert-publisher", 1);
    let state = Arc::downgrade(&server.state);
    let pem = pem.to_owned();
    server.state.run(async move {
        let Some(current) = current else { return run(&state, &pem, &metrics).await };
        loop {
            let pem = current.certificate_pem();
            tokio::select! {
                () = run(&state, &pem, &metrics) => return,
                () = current.replaced(&pem) => {}
            }
        }
    });
}

async fn run(server: &Weak<State>, authority: &str, metrics: &Arc<ControllerMetrics>) {
    while follow(server, authority, metrics).await.is_some() {
        // A watch ended or a write failed. Restarts after a delay.
        tokio::time::sleep(RETRY_AFTER).await;
    }
}

/// Returns `None` when the server has been dropped.
async fn follow(
    server: &Weak<State>,
    authority: &str,
    metrics: &Arc<ControllerMetrics>,
) -> Option<()> {
    let caller = || server.upgrade().map(|state| Caller::new(ApiServer { state }, USER));
    let store = server.upgrade()?.store.clone();
    let query = RangeQuery { prefix: NAMESPACES.into(), ..RangeQuery::default() };
    let Ok(page) = store.range(&query) else { return Some(()) };
    let (Ok(namespaces), Ok(maps)) =
        (store.watch(NAMESPACES, page.revision), store.watch(MAPS, page.revision))
    else {
        return Some(());
    };
    drop(store);
    for entry in page.entries {
        let Some(namespace) = affected_namespace(&entry.key) else { continue };
        if metrics.measure(publish(&caller()?, namespace, authority)).await.is_err() {
            return Some(());
        }
    }
    let mut changes = select(namespaces, maps);
    while let Some(event) = changes.next().await {
        let Some(namespace) = affected_namespace(&event.key) else { continue };
        if metrics.measure(publish(&caller()?, namespace, authority)).await.is_err() {
            return Some(());
        }
    }
    Some(())
}

/// The namespace that a change of `key` affects.
fn affected_namespace(key: &str) -> Option<&str> {
    let in_namespace = |key: &'_ str| key.split_once('/').is_some_and(|(_, name)| name == ROOT_CA);
    key.strip_prefix(NAMESPACES).or_else(|| {
        let rest = key.strip_prefix(MAPS).filter(|it| in_namespace(it))?;
        rest.split('/').next()
    })
}

async fn publish(caller: &Caller, namespace: &str, authority: &str) -> Result<(), ResponseError> {
    let stored = |key: &str| -> Option<Value> {
        serde_json::from_slice(&caller.server.store().get(key)?.value).ok()
    };
    let Some(owner) = stored(&format!("{NAMESPACES}{namespace}")) else { return Ok(()) };
    if object::is_terminating(&owner) {
        return Ok(());
    }
    let maps = format!("/api/v1/namespaces/{namespace}/configmaps");
    let written = match stored(&format!("{MAPS}{namespace}/{ROOT_CA}")) {
        Some(map) if map["data"] == json!({KEY: authority}) => return Ok(()),
        Some(_) => {
            let patch = json!([{"op": "add", "path": "/data", "value": {KEY: authority}}]);
            caller.json_patch(&format!("{maps}/{ROOT_CA}"), &patch).await
        }
        None => {
            let why = "Contains a CA bundle that can be used to verify the API server when using \
                       internal endpoints such as the internal service IP or \
                       kubernetes.default.svc.";
            let map = json!({"apiVersion": "v1", "kind": "ConfigMap", "data": {KEY: authority},
                "metadata": {"name": ROOT_CA, "annotations": {"kubernetes.io/description": why}}});
            caller.post(&maps, &map).await
        }
    };
    match written {
        // The ConfigMap exists by now, or its namespace is terminating.
        Ok(_) | Err(ResponseError { code: 403 | 404 | 409, .. }) => Ok(()),
        Err(error) => Err(error),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn changes_select_the_affected_namespace() {
        assert_eq!(affected_namespace("/core/namespaces/shop"), Some("shop"));
        assert_eq!(affected_namespace("/core/configmaps/shop/kube-root-ca.crt"), Some("shop"));
        assert_eq!(affected_namespace("/core/configmaps/shop/other"), None);
    }
}
