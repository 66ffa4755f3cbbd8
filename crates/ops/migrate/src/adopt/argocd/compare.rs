//! Tries the hub's first write of one object on its cluster, with dry runs.

use kogge_argo::adoption::TRACKING_MANAGER;
use kogge_client::{Apply, Client, Error, Fault};
use kogge_flux::preview::trial::{FirstWrite, Tried};
use kogge_model::{
    ObjectKey, Resource, Selector, labels_of, object,
    secrets::without_values,
    well_known::{KUSTOMIZATION_NAME, KUSTOMIZATION_NAMESPACE},
};
use kogge_sync::{
    cluster_fields::{Scaler, scale_target},
    diff::changed_fields,
    ownership::KUSTOMIZATION_MANAGER,
    strip::strip,
    takeover::{self, Taker, without_dropped},
};
use serde_json::{Value, json};

use crate::adopt::{
    requests::{find, resource_of},
    tool::{is_kogges, without},
};

const TRACKING_ANNOTATIONS: [&str; 2] =
    ["argocd.argoproj.io/tracking-id", "argocd.argoproj.io/installation-id"];

/// The kinds that replace their pods after a change of the template.
const ROLLING: [&str; 4] = ["Deployment", "StatefulSet", "DaemonSet", "Rollout"];

/// One Application on one cluster.
pub struct Comparison<'a> {
    pub cluster: &'a Client,
    pub application: &'a str,
    pub tried: &'a Tried,
    pub tracking_label: &'a str,
    pub write: FirstWrite,
}

#[derive(Debug)]
pub struct Compared {
    pub key: ObjectKey,
    pub effect: Effect,
    /// The apply that keeps Argo CD's tracking marks for the way back.
    pub tracking: Option<Value>,
}

#[derive(Debug, PartialEq, Eq)]
pub enum Effect {
    None,
    Create,
    Change { fields: Vec<String>, pods: Vec<String> },
    Refused(String),
}

impl Comparison<'_> {
    pub async fn of(&self, manifest: &Value) -> Result<Compared, Error> {
        let mut manifest = manifest.clone();
        let resource = match resource_of(self.cluster, &manifest).await {
            Err(Error { fault: Fault::NoSuchKind { .. }, .. }) => {
                let key = ObjectKey::of(&manifest);
                return Ok(Compared { key, effect: Effect::Create, tracking: None });
            }
            resource => resource?,
        };
        if !resource.namespaced {
            manifest["metadata"].as_object_mut().map(|it| it.remove("namespace"));
        }
        let key = ObjectKey::of(&manifest);
        let live = find(self.cluster, &manifest).await?;
        let tracking = live.as_ref().and_then(|it| self.keep_tracking(&mut manifest, it));
        let effect = match (self.tried.check(&key), &live) {
            (Err(why), _) => Effect::Refused(why),
            (Ok(()), None) => Effect::Create,
            (Ok(()), Some(live)) => match self.forecast(&resource, &manifest, live).await {
                Ok(result) => self.effect(live, &result).await?,
                Err(error) if error.is_unreachable() => return Err(error),
                Err(error) => Effect::Refused(without_values(&key, error.chain())),
            },
        };
        Ok(Compared { key, effect, tracking })
    }

    /// Gives the manifest the marks that stay, and returns their apply.
    fn keep_tracking(&self, manifest: &mut Value, live: &Value) -> Option<Value> {
        let annotations = TRACKING_ANNOTATIONS.map(|it| ("annotations", it));
        let mut marks = json!({});
        for (map, name) in annotations.into_iter().chain([("labels", self.tracking_label)]) {
            let value = &live["metadata"][map][name];
            let is_mark =
                if map == "labels" { value == self.application } else { !value.is_null() };
            if is_mark && manifest["metadata"][map][name] != *value {
                marks[map][name] = value.clone();
                manifest["metadata"][map][name] = value.clone();
            }
        }
        if marks == json!({}) {
            return None;
        }
        // With the uid, the apply cannot create an object that has gone.
        for field in ["name", "namespace", "uid"] {
            live["metadata"].get(field).inspect(|it| marks[field] = (*it).clone());
        }
        Some(json!({"apiVersion": live["apiVersion"], "kind": live["kind"], "metadata": marks}))
    }

    /// Returns the object as the takeover of its fields and the apply would leave it.
    async fn forecast(
        &self,
        resource: &Resource,
        manifest: &Value,
        live: &Value,
    ) -> Result<Value, Error> {
        let taker = Taker { manager: KUSTOMIZATION_MANAGER, reverts_edits: false, sharer: None };
        let taken =
            takeover::plan(live, &taker).map_or_else(|| live.clone(), |it| it.applied_to(live));
        let scaler = Scaler::of(&taken, self.has_autoscaler(manifest, live).await);
        let payload = self.tried.payload(manifest, &taken, scaler, self.write);
        let options = Apply { manager: KUSTOMIZATION_MANAGER, force: true, dry_run: true };
        let applied = self.cluster.apply(resource, &payload, options).await?;
        let mut result = without_dropped(&applied, &taken, KUSTOMIZATION_MANAGER);
        if content(&result) == content(&applied) {
            return Ok(applied);
        }
        // Argo CD also owns the defaults, which the API server sets again.
        let mut tries = 0;
        loop {
            match self.cluster.try_update(resource, &result).await {
                // A controller has written the status since.
                Err(error) if error.is_conflict() && tries < 5 => tries += 1,
                done => return done,
            }
            let newer = find(self.cluster, live).await?.unwrap_or_default();
            result["metadata"]["resourceVersion"] = object::resource_version(&newer).into();
        }
    }

    async fn has_autoscaler(&self, manifest: &Value, live: &Value) -> bool {
        if manifest.pointer("/spec/replicas").is_none_or(|it| *it == live["spec"]["replicas"]) {
            return false;
        }
        let key = ObjectKey::of(live);
        let all = self.cluster.list(&Resource::pod_autoscalers(), &key.namespace, "").await;
        all.is_ok_and(|all| all.iter().any(|it| scale_target(it).as_ref() == Some(&key)))
    }

    async fn effect(&self, live: &Value, result: &Value) -> Result<Effect, Error> {
        let fields = changed_fields(&content(live), &content(result));
        if fields.is_empty() {
            return Ok(Effect::None);
        }
        let restarts = ROLLING.contains(&object::text(live, "/kind"))
            && live["spec"]["updateStrategy"]["type"] != "OnDelete"
            && fields.iter().any(|it| it.starts_with("spec.template"));
        let mut pods = Vec::new();
        if let (true, Ok(selector)) = (restarts, Selector::from_value(&live["spec"]["selector"])) {
            let all = self.cluster.list(&Resource::pods(), object::namespace(live), "").await?;
            let own =
                all.iter().filter(|it| selector.matches(&labels_of(&it["metadata"]["labels"])));
            pods.extend(own.map(|it| object::name(it).to_owned()));
        }
        Ok(Effect::Change { fields, pods })
    }
}

/// Gives Argo CD's marks a second owner, so that the takeover of its fields leaves them.
pub async fn keep(cluster: &Client, tracking: &Value) -> Result<(), Error> {
    let options = Apply { manager: TRACKING_MANAGER, force: false, dry_run: false };
    cluster.apply(&resource_of(cluster, tracking).await?, tracking, options).await.map(drop)
}

/// The part of an object that the takeover must not change.
fn content(object: &Value) -> Value {
    let is_mark =
        |it: &str| is_kogges(it) || [KUSTOMIZATION_NAME, KUSTOMIZATION_NAMESPACE].contains(&it);
    strip(without(object.clone(), is_mark))
}
