//! Gives the hub the roots, and waits until it has adopted their objects.

use std::collections::BTreeMap;

use kogge_api::{
    argo::APPLICATION,
    condition,
    kind::{GIT_REPOSITORY, HELM_CHART, HELM_REPOSITORY, KUSTOMIZATION, OCI_REPOSITORY},
};
use kogge_argo::{adoption::LIST, sources::PREFIX};
use kogge_client::{
    Client, DeleteOptions,
    command_error::{Context as _, Result, refuse},
};
use kogge_model::{
    ObjectKey, command, object,
    well_known::{ADOPTED_FROM, REQUESTED_AT},
};
use kogge_owners::lineage::key_on;
use serde_json::{Value, json};

use super::{
    Request, compare,
    decide::Start,
    plan::{Instance, Plan},
};
use crate::adopt::{
    copy::{Item, write_all},
    requests::{all, find, merge, wait},
};

pub async fn apply(request: &Request, plan: &Plan) -> Result<()> {
    let hub = &request.hub;
    for Instance { cluster, objects, .. } in &plan.instances {
        let client = &plan.clusters[cluster].client;
        let marks = objects.iter().filter_map(|it| it.tracking.as_ref());
        let kept = all(marks.map(|it| compare::keep(client, it))).await;
        kept.with_context(|| format!("could not keep Argo CD's marks on {cluster}"))?;
    }
    write_marks(request, plan).await?;
    write_all(hub, &plan.settings).await?;
    fetch_sources(request).await?;
    for copy in &plan.replaced {
        release(hub, copy).await?;
    }
    write_all(hub, &plan.roots).await?;
    for instance in plan.instances.iter().filter(|it| it.is_awaited) {
        await_adoption(hub, instance).await?;
    }
    Ok(())
}

fn key_of(instance: &Instance) -> ObjectKey {
    let ObjectKey { namespace, name, .. } = &instance.application;
    key_on(&instance.cluster, &KUSTOMIZATION.key(namespace, name))
}

fn named(key: &ObjectKey) -> Value {
    json!({"apiVersion": KUSTOMIZATION.api_version(), "kind": KUSTOMIZATION.name,
        "metadata": {"namespace": key.namespace, "name": key.name}})
}

/// Also removes the marks that an earlier run has left for Applications that now differ.
async fn write_marks(request: &Request, plan: &Plan) -> Result<()> {
    let metadata =
        json!({"namespace": request.namespace, "name": LIST, "labels": {ADOPTED_FROM: "argocd"}});
    let list = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata});
    write_all(&request.hub, &[Item::new(&list, None)]).await?;
    let mark = |it: &Instance| (it.start == Start::Adopts).then(|| it.mark.clone());
    let marks: BTreeMap<_, _> =
        plan.instances.iter().map(|it| (key_of(it).name, mark(it))).collect();
    Ok(merge(&request.hub, &list, json!({"data": marks})).await?)
}

/// An Application shares its source with those that the hub runs already. With an older commit of that
/// source, its first sync would go back to an older version.
async fn fetch_sources(Request { hub, namespace, now, .. }: &Request) -> Result<()> {
    let time = now().to_string();
    let patch = json!({"metadata": {"annotations": {REQUESTED_AT: time}}});
    for kind in [GIT_REPOSITORY, OCI_REPOSITORY, HELM_REPOSITORY, HELM_CHART] {
        let mut sources = hub.list(&kind.resource(), namespace, "").await?;
        // A repository of the type `oci` has no index, and a source without an artifact has no older one.
        sources.retain(|it| {
            object::name(it).starts_with(PREFIX) && it["status"]["artifact"].is_object()
        });
        all(sources.iter().map(|it| merge(hub, it, patch.clone()))).await?;
        let is_handled = |it: Value| it["status"]["lastHandledReconcileAt"] == time;
        for source in &sources {
            let failure = format!("the hub has not fetched {}", ObjectKey::of(source));
            wait(&failure, async || Ok(find(hub, source).await?.is_none_or(is_handled))).await?;
            if let Some(failed) = find(hub, source).await?.filter(|it| !object::is_ready(it)) {
                let ready = object::condition(&failed, condition::READY);
                let cause = ready.map_or("", |it| object::text(it, "/message"));
                return refuse(format!("{failure}: {cause}"));
            }
        }
    }
    Ok(())
}

/// Deletes an Application of the hub without its objects.
async fn release(hub: &Client, application: &Value) -> Result<()> {
    let key = ObjectKey::of(application);
    merge(hub, application, json!({"metadata": {"finalizers": null}})).await?;
    hub.delete(&APPLICATION.resource(), &key.namespace, &key.name, &DeleteOptions::default())
        .await?;
    let parent = named(&key);
    let failure = format!("the hub has not released the objects of {key}");
    wait(&failure, async || Ok(find(hub, &parent).await?.is_none())).await
}

async fn await_adoption(hub: &Client, instance: &Instance) -> Result<()> {
    let key = key_of(instance);
    let run = command!("kubectl describe applications -n {}", key.namespace);
    let failure = format!("the hub has not taken over {}; see: {run}", instance.application);
    let own = named(&key);
    let has_begun = |it: Value| it["status"]["sync"]["phase"].is_string();
    wait(&failure, async || Ok(find(hub, &own).await?.is_some_and(has_begun))).await
}
