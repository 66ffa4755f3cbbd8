//! Reads and writes the target of an autoscaler on the hub.

use kogge_api::scaling::ScaleTarget;
use kogge_client::{Error, Fault};
use kogge_engine::events::Event;
use kogge_model::{ObjectKey, Resource};
use kogge_state::context::Context;
use serde_json::Value;

use crate::autoscaled;

pub(super) struct Target<'a> {
    hub: &'a Context,
    pub key: ObjectKey,
    resource: Resource,
    subresource: Option<&'static str>,
}

impl<'a> Target<'a> {
    /// Finds a stored object of `namespace`. So an autoscaler reaches no cluster-scoped object, and
    /// no object of the fleet view.
    pub fn find(hub: &'a Context, namespace: &str, named: &ScaleTarget) -> Result<Self, String> {
        let ScaleTarget { api_version, kind, name } = named;
        let resource = resource(hub, api_version, kind)?;
        let key = ObjectKey::new(named.group(), kind, namespace, name);
        if hub.cache.get(&key).is_none() {
            return Err(format!("{kind} {name} does not exist in namespace {namespace}"));
        }
        Ok(Self { hub, key, resource, subresource: (!named.is_hpa()).then_some("scale") })
    }

    /// Reads the scale subresource.
    pub async fn scale(&self) -> Result<Value, String> {
        let path = self.resource.path(&self.key.namespace, Some(&self.key.name)) + "/scale";
        let text = self.hub.client.raw(&path).await.map_err(|it| self.explain(&it))?;
        serde_json::from_str(&text).map_err(|it| it.to_string())
    }

    /// Patches a template's scale, or a FederatedHPA. The inner error is a refusal. The outer one
    /// may pass, so the caller retries.
    pub async fn patch(&self, patch: &Value) -> Result<Result<(), String>, Error> {
        let ObjectKey { namespace, name, .. } = &self.key;
        let client = self.hub.client.named(autoscaled::MANAGER);
        let merge = client.merge(&self.resource, namespace, name, self.subresource, patch);
        let Err(error) = merge.await else { return Ok(Ok(())) };
        match error.fault {
            Fault::Invalid(_) | Fault::Forbidden(_) | Fault::NotFound(_) => {
                Ok(Err(self.explain(&error)))
            }
            _ => Err(error),
        }
    }

    /// Records a change as an event of the autoscaler, and of the target for `kogge why`.
    pub fn record_rescale(&self, autoscaler: &Value, message: String) {
        const REASON: &str = "SuccessfulRescale";
        if let Some(target) = self.hub.cache.value(&self.key) {
            let ObjectKey { kind, name, .. } = ObjectKey::of(autoscaler);
            let message = format!("{kind} {name}: {message}");
            self.hub.events.record(Event::about(&target, false, REASON, message));
        }
        self.hub.events.record(Event::about(autoscaler, false, REASON, message));
    }

    /// Records as an event of the autoscaler why a change has to wait.
    pub fn record_retry(&self, autoscaler: &Value, error: &Error) {
        let message = self.explain(error);
        self.hub.events.record(Event::about(autoscaler, true, "FailedUpdateScale", message));
    }

    fn explain(&self, error: &Error) -> String {
        if error.is_not_found() {
            return format!("{} {} has no scale subresource", self.key.kind, self.key.name);
        }
        error.fault.to_string()
    }
}

pub(super) fn resource(hub: &Context, api_version: &str, kind: &str) -> Result<Resource, String> {
    let (group, version) = api_version.split_once('/').unwrap_or(("", api_version));
    let registry = hub.server.registry();
    let found = registry.find_kind(group, version, kind);
    let found = found.ok_or_else(|| format!("the hub serves no kind {kind} of {api_version:?}"))?;
    Ok(Resource::new(group, version, kind, &found.plural, found.is_namespaced()))
}
