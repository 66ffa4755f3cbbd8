//! Applies the caller's objects to the copy, with the caller's rights and in the order of
//! `kogge apply`.

use std::sync::Arc;

use bytes::Bytes;
use http::{Request, header};
use http_body_util::{BodyExt as _, Full};
use kogge_apiserver::{ApiServer, User};
use kogge_client::{Error, encode};
use kogge_model::{ObjectKey, object, secrets::without_values, well_known::LAST_APPLIED};
use kogge_plan::{Files, Manifest, Plan, Remark};
use kogge_state::policies;
use kogge_sync::order;
use serde_json::{Value, json};

use super::RawObject;
use crate::sandbox::{Sandbox, place::Placer};

/// The field managers of `kogge apply`, and of `kubectl apply` with and without `--server-side`.
const KOGGE: &str = "kogge-apply";
const KUBECTL: &str = "kubectl";
const CLIENT_SIDE: &str = "kubectl-client-side-apply";

/// The start of a warning that `remarks` replaces, since a later object may outdate it.
const UNSELECTED: &str = "no PropagationPolicy selects";

pub(super) async fn apply(
    sandbox: &mut Sandbox,
    placer: &mut Placer,
    user: &User,
    mut files: Files<RawObject>,
    plan: &mut Plan,
) -> Result<(), Error> {
    let manifests = std::mem::take(&mut files.manifests).into_iter();
    let mut staged: Vec<_> = manifests.map(|it| (stage(&parse(&it)), it)).collect();
    staged.sort_by_key(|(order, _)| *order);
    let server = sandbox.state.hub.server.clone();
    let caller = Caller { server, user: Arc::new(user.clone()), files: &files };
    let mut results = Vec::new();
    for manifests in staged.chunk_by(|(a, _), (b, _)| a == b) {
        for (_, it) in manifests {
            results.push(caller.apply(sandbox, parse(it)).await);
        }
        placer.settle(sandbox).await?;
    }
    for ((_, manifest), (mut key, mut result)) in staged.iter().zip(results) {
        // A refusal, and the warnings about a policy, may depend on objects that came later.
        if result.is_err() || key.group == policies::GROUP {
            let conflict = result.ok().and_then(|it| it.conflict);
            (key, result) = caller.apply(sandbox, parse(manifest)).await;
            result = result.map(|it| Accepted { conflict: conflict.or(it.conflict), ..it });
        }
        match result {
            Ok(Accepted { warnings, conflict }) => {
                let warnings = warnings.into_iter().filter(|it| !it.starts_with(UNSELECTED));
                plan.warnings.extend(warnings.chain(conflict).map(|it| Remark::new(&key, it)));
                sandbox.scope.add(&key);
                sandbox.applied.insert(key);
            }
            Err(Refusal { message, .. }) => {
                let about = format!("{key} ({})", manifest.place);
                plan.errors.push(Remark::new(&about, without_values(&key, message)));
            }
        }
    }
    Ok(())
}

/// An object that is nested too deeply becomes null, and is refused for its missing kind.
fn parse(manifest: &Manifest<RawObject>) -> Value {
    serde_json::from_str(manifest.value.get()).unwrap_or_default()
}

fn stage(object: &Value) -> (order::Phase, u8) {
    let key = ObjectKey::of(object);
    (order::phase(object), order::stage(&key.group, &key.kind))
}

struct Caller<'a> {
    server: ApiServer,
    user: Arc<User>,
    files: &'a Files<RawObject>,
}

struct Accepted {
    warnings: Vec<String>,
    /// Set if the apply had to take fields from another manager.
    conflict: Option<String>,
}

struct Refusal {
    is_conflict: bool,
    message: String,
}

type Written = Result<Accepted, Refusal>;

impl Caller<'_> {
    async fn apply(&self, sandbox: &mut Sandbox, mut object: Value) -> (ObjectKey, Written) {
        let path = self.locate(&mut object);
        let key = ObjectKey::of(&object);
        let stored = sandbox.state.hub.cache.value(&key).unwrap_or_default();
        // A version that is current on the hub must not conflict with the plan's own writes.
        let original = sandbox.originals.get(&key).cloned();
        let original = original.unwrap_or_else(|| sandbox.state.hub.cache.get(&key));
        if original.is_some_and(|it| it.revision.to_string() == object::resource_version(&object)) {
            object = without_version(object);
        }
        let written = sandbox.run(async { self.write(&path?, &object, &stored).await }).await;
        (key, written)
    }

    /// Sets the namespace that the object's kind needs, and returns the path of the object.
    fn locate(&self, object: &mut Value) -> Result<String, Refusal> {
        let ObjectKey { group, kind, mut namespace, name } = ObjectKey::of(object);
        let api_version = object::text(object, "/apiVersion");
        let registry = self.server.registry();
        let version = api_version.rsplit('/').next().unwrap_or_default();
        let unknown = || invalid(format!("the hub serves no kind {kind} of {api_version}"));
        let resource = registry.find_kind(&group, version, &kind).ok_or_else(unknown)?;
        let Some(metadata) = object["metadata"].as_object_mut().filter(|_| !name.is_empty()) else {
            return Err(invalid("metadata.name: Required value"));
        };
        if !resource.is_namespaced() {
            metadata.remove("namespace");
        } else if namespace.is_empty() {
            namespace.clone_from(&self.files.namespace);
            metadata.insert("namespace".to_owned(), namespace.as_str().into());
        }
        Ok(resource.path(Some(&namespace), &name))
    }

    async fn write(&self, path: &str, object: &Value, stored: &Value) -> Written {
        let manager = self.files.field_manager.as_deref().unwrap_or_else(|| last_applier(stored));
        if manager == CLIENT_SIDE {
            return self.write_client_side(path, object, stored).await;
        }
        let path = format!("{path}?fieldManager={}", encode(manager));
        match self.patch(&path, "apply-patch+yaml", object).await {
            Err(Refusal { is_conflict: true, message }) => {
                let path = format!("{path}&force=true");
                let forced = self.patch(&path, "apply-patch+yaml", object).await?;
                let conflict = Some(format!("the apply needs --force-conflicts: {message}"));
                Ok(Accepted { conflict, ..forced })
            }
            other => other,
        }
    }

    /// kubectl overwrites the fields of the new manifest, and removes those that only the last one
    /// had. A forced apply has that effect, if its manager is the only owner of the last manifest.
    async fn write_client_side(&self, path: &str, object: &Value, stored: &Value) -> Written {
        let forced = format!("{path}?fieldManager={KUBECTL}&force=true");
        let last = object::annotation(stored, LAST_APPLIED);
        if let Some(last) = last.and_then(|it| serde_json::from_str::<Value>(it).ok())
            && let Some(owner) = self.owner_entry(&forced, &without_version(last)).await
        {
            let others = stored["metadata"]["managedFields"].as_array().into_iter().flatten();
            let owners = others.filter(|it| it["manager"] != CLIENT_SIDE).chain([&owner]);
            let patch = json!({"metadata": {"managedFields": owners.collect::<Vec<_>>()}});
            self.patch(path, "merge-patch+json", &patch).await?;
        }
        self.patch(&forced, "apply-patch+yaml", object).await
    }

    /// The entry of `managedFields` that kubectl would get for a manifest.
    async fn owner_entry(&self, path: &str, manifest: &Value) -> Option<Value> {
        let path = format!("{path}&dryRun=All");
        let (applied, _) = self.send(&path, "apply-patch+yaml", manifest).await.ok()?;
        let mut owners = applied["metadata"]["managedFields"].as_array()?.iter();
        owners.find(|it| it["manager"] == KUBECTL).cloned()
    }

    async fn patch(&self, path: &str, media: &str, body: &Value) -> Written {
        let (_, warnings) = self.send(path, media, body).await?;
        Ok(Accepted { warnings, conflict: None })
    }

    /// Returns the patched object and the warnings, which the hub's client would drop.
    async fn send(
        &self,
        path: &str,
        media: &str,
        body: &Value,
    ) -> Result<(Value, Vec<String>), Refusal> {
        let request = Request::patch(path)
            .header(header::CONTENT_TYPE, format!("application/{media}"))
            .body(Full::new(Bytes::from(body.to_string())))
            .map_err(|_| invalid("metadata: the name or the namespace has invalid characters"))?;
        let response = Box::pin(self.server.handle(self.user.clone(), request)).await;
        let (head, body) = response.into_parts();
        let body = body.collect().await.unwrap_or_default().to_bytes();
        let body: Value = serde_json::from_slice(&body).unwrap_or_default();
        if !head.status.is_success() {
            let message = object::text(&body, "/message").to_owned();
            return Err(Refusal { is_conflict: head.status == 409, message });
        }
        let warnings = head.headers.get_all(header::WARNING).into_iter();
        let quoted = warnings.filter_map(|it| it.as_bytes().strip_prefix(b"299 - "));
        Ok((body, quoted.filter_map(|it| serde_json::from_slice(it).ok()).collect()))
    }
}

/// The manager that has applied the object. `kubectl scale` also writes as `kubectl`, but does not
/// apply.
fn last_applier(stored: &Value) -> &'static str {
    let has = |name: &&str| {
        let mut entries = stored["metadata"]["managedFields"].as_array().into_iter().flatten();
        entries.any(|it| {
            it["manager"] == *name && (it["operation"] == "Apply" || *name == CLIENT_SIDE)
        })
    };
    [KOGGE, KUBECTL, CLIENT_SIDE].into_iter().find(has).unwrap_or(KOGGE)
}

fn without_version(mut object: Value) -> Value {
    if let Some(metadata) = object.get_mut("metadata").and_then(Value::as_object_mut) {
        metadata.remove("resourceVersion");
    }
    object
}

fn invalid(message: impl Into<String>) -> Refusal {
    Refusal { is_conflict: false, message: message.into() }
}
