//! The conditions of CustomResourceDefinitions, and the deletion of their objects.

use std::{
    collections::BTreeSet,
    sync::{Arc, Weak},
    time::Duration,
};

use futures::FutureExt as _;
use http::Method;
use kogge_model::locks;
use kogge_store::{Event, RangeQuery};
use serde_json::{Value, json};

use crate::{
    crd::{CLEANUP, Definition, is_definition, text, texts},
    follow,
    object::{self, finalizers, is_terminating, set_finalizers},
    server::ApiServer,
    state::State,
};

const PATH: &str = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";
const PREFIX: &str = "/apiextensions.k8s.io/customresourcedefinitions/";
const RETRY_DELAY: Duration = Duration::from_millis(100);

/// Starts the controller. It ends with the last handle of the server.
pub(crate) fn start(server: &ApiServer) {
    let state = Arc::downgrade(&server.state);
    server.state.run(async move {
        while run(&state).await.is_some() {
            // The watch was too slow or the store is closed.
            tokio::time::sleep(RETRY_DELAY).await;
        }
    });
}

/// Returns when the watch ends. Returns `None` when the server has been dropped.
async fn run(state: &Weak<State>) -> Option<()> {
    let server = || state.upgrade().map(|state| ApiServer { state });
    let watch = state.upgrade().map(|it| it.store.watch("/", it.store.revision()))?;
    let Ok(mut watch) = watch else { return Some(()) };
    update_all(&server()?).await;
    while let Some(first) = watch.next().await {
        let server = server()?;
        let waiting = std::iter::from_fn(|| watch.next().now_or_never().flatten());
        let events = std::iter::once(first).chain(waiting);
        let names: BTreeSet<String> = events.filter_map(|it| affected(&server, &it)).collect();
        if !names.is_empty() {
            update_some(&server, |it| names.contains(it)).await;
        }
    }
    Some(())
}

/// The name of a changed definition, or of a terminating one that has lost an object.
fn affected(server: &ApiServer, event: &Event) -> Option<String> {
    if let Some(name) = event.key.strip_prefix(PREFIX) {
        return Some(name.to_owned());
    }
    let mut steps = event.key.split('/').skip(1).filter(|_| event.value.is_none());
    let group = steps.next()?;
    let plural = steps.next()?;
    let name = format!("{plural}.{group}");
    let followed = locks::lock(&server.state.followed);
    is_terminating(&followed.custom.definitions.get(&name)?.object).then_some(name)
}

/// Updates the conditions of all definitions, and deletes the objects of terminating ones.
pub(super) async fn update_all(server: &ApiServer) {
    update_some(server, |_| true).await;
}

async fn update_some(server: &ApiServer, is_affected: impl Fn(&str) -> bool) {
    let state = &server.state;
    for resource in state.fixed.iter().filter(|it| is_definition(it)) {
        follow::catch_up(state, resource);
    }
    let definitions: Vec<Definition> = {
        let followed = locks::lock(&state.followed);
        let all = followed.custom.definitions.iter();
        all.filter(|(name, _)| is_affected(name))
            .map(|(_, definition)| definition.clone())
            .collect()
    };
    for definition in &definitions {
        update(server, definition).await;
    }
}

async fn update(server: &ApiServer, definition: &Definition) {
    let object = &*definition.object;
    let path = format!("{PATH}/{}", object::meta(object, "name"));
    if is_terminating(object) {
        if finalizers(object).iter().any(|it| it == CLEANUP)
            && delete_objects(server, definition).await
        {
            let mut released = object.clone();
            let kept = finalizers(object).into_iter().filter(|it| it != CLEANUP).collect();
            set_finalizers(&mut released, kept);
            server.ask(Method::PUT, &path, Some(&released)).await;
        }
        return;
    }
    let status = status(definition, &object::time(server.state.now()));
    if status != object["status"] {
        let mut updated = object.clone();
        updated["status"] = status;
        // If the definition has changed meanwhile, that change causes another update.
        server.ask(Method::PUT, &format!("{path}/status"), Some(&updated)).await;
    }
}

/// Deletes all objects of a kind. Returns true when none remains.
async fn delete_objects(server: &ApiServer, definition: &Definition) -> bool {
    let registry = server.registry();
    let name = object::meta(&definition.object, "name");
    let shared = registry.stored().filter(|it| it.on_definition.own_namespace().is_some());
    let mut rows = definition.rows.iter().chain(shared.filter(|it| it.qualified() == name));
    let Some(resource) = rows.find(|it| it.is_storage_version) else { return true };
    let kept = resource.on_definition.own_namespace();
    let doomed = |key: &str| {
        let (_, namespace, name) = registry.locate(key)?;
        (kept.is_none() || namespace != kept).then(|| resource.path(namespace, name))
    };
    let State { store, .. } = server.state.as_ref();
    let query = RangeQuery { prefix: resource.prefix.clone(), ..RangeQuery::default() };
    let Ok(page) = store.range(&query) else { return false };
    for entry in &page.entries {
        let Some(path) = doomed(&entry.key) else { continue };
        server.ask(Method::DELETE, &path, None).await;
    }
    let is_kept = |key: &str| kept.is_some() && doomed(key).is_none();
    store.range(&query).is_ok_and(|page| page.entries.iter().all(|it| is_kept(&it.key)))
}

fn status(definition: &Definition, now: &str) -> Value {
    let object = &*definition.object;
    let (accepted, reason, message) = match &definition.refused {
        None => ("True", "NoConflicts", "no conflicts found".to_owned()),
        Some(conflict) => ("False", "NamesConflict", conflict.clone()),
    };
    let (established, established_reason, established_message) = match &definition.refused {
        None => ("True", "InitialNamesAccepted", "the initial names have been accepted"),
        Some(_) => ("False", "NotAccepted", "not all names are accepted"),
    };
    let mut status = match &object["status"] {
        Value::Object(_) => object["status"].clone(),
        _ => json!({}),
    };
    if definition.refused.is_none() {
        status["acceptedNames"] = object["spec"]["names"].clone();
    }
    let mut stored = texts(&status["storedVersions"]);
    let versions = object["spec"]["versions"].as_array();
    let storage = versions.into_iter().flatten().find(|it| it["storage"] == true);
    if let Some(storage) = storage.map(|it| text(&it["name"]))
        && !stored.contains(&storage)
    {
        stored.push(storage);
    }
    status["storedVersions"] = stored.into();
    for (kind, value, reason, message) in [
        ("NamesAccepted", accepted, reason, message.as_str()),
        ("Established", established, established_reason, established_message),
    ] {
        set_condition(&mut status, kind, value, reason, message, now);
    }
    status
}

fn set_condition(
    status: &mut Value,
    kind: &str,
    value: &str,
    reason: &str,
    message: &str,
    now: &str,
) {
    let mut conditions = status["conditions"].as_array().cloned().unwrap_or_default();
    let new = json!({
        "type": kind, "status": value, "reason": reason, "message": message,
        "lastTransitionTime": now,
    });
    match conditions.iter_mut().find(|it| it["type"] == kind) {
        Some(known) if known["status"] == value => {}
        Some(known) => *known = new,
        None => conditions.push(new),
    }
    status["conditions"] = conditions.into();
}
