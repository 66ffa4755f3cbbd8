//! The writes that the controllers of backups plan, and their execution.

use std::time::Duration;

use kogge_api::velero::API_VERSION;
use kogge_backup::Metadata;
use kogge_client::{DeleteOptions, Error};
use kogge_engine::{events::Event, runner::Requeue};
use kogge_model::{object, well_known::SYSTEM_NAMESPACE};
use serde_json::{Value, json};

use super::{Backups, objects};

const FAILED_VALIDATION: &str = "FailedValidation";
const WAITING: &str = "Waiting";

/// One object in `kogge-system`. A later object of the same name is another target.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Target {
    pub kind: &'static str,
    pub name: String,
    pub uid: String,
}

#[derive(Clone, Debug, PartialEq)]
pub(super) enum Effect {
    /// Creates an object, unless one of its name exists.
    Create(Value),
    /// Sends a merge patch. Velero's kinds have their status in the main resource.
    Patch(Target, Value),
    Delete(Target),
    /// Records an Event, and logs it.
    Record {
        about: Target,
        is_warning: bool,
        reason: &'static str,
        message: String,
    },
}

#[derive(Debug, Default, PartialEq)]
pub(super) struct Plan {
    pub effects: Vec<Effect>,
    pub requeue: Requeue,
}

impl Target {
    pub fn new(kind: &'static str, metadata: &Metadata) -> Self {
        Self { kind, name: metadata.name.clone(), uid: metadata.uid.clone() }
    }

    pub fn of(kind: &'static str, object: &Value) -> Self {
        Self { kind, name: object::name(object).to_owned(), uid: object::uid(object).to_owned() }
    }

    pub fn patch(&self, patch: Value) -> Effect {
        Effect::Patch(self.clone(), patch)
    }

    pub fn status(&self, status: Value) -> Effect {
        self.patch(Value::from_iter([("status", status)]))
    }

    pub fn note(&self, reason: &'static str, message: String) -> Effect {
        Effect::Record { about: self.clone(), is_warning: false, reason, message }
    }

    pub fn warn(&self, reason: &'static str, message: String) -> Effect {
        Effect::Record { about: self.clone(), is_warning: true, reason, message }
    }

    /// Ends a Backup or a Restore before it has begun, or disables a Schedule.
    pub fn refuse(&self, faults: &[String]) -> Vec<Effect> {
        let status = json!({"phase": "FailedValidation", "validationErrors": faults,
            "message": null, "nextBackup": null});
        vec![self.status(status), self.warn(FAILED_VALIDATION, faults.join("; "))]
    }

    /// Shows the reason of a wait in the status, which has `shown` now.
    pub fn wait(&self, shown: &str, reason: String, time: Duration) -> Plan {
        let effects = if shown == reason {
            Vec::new()
        } else {
            vec![self.status(json!({"message": reason})), self.note(WAITING, reason)]
        };
        Plan { effects, requeue: Some(time) }
    }
}

impl From<Vec<Effect>> for Plan {
    fn from(effects: Vec<Effect>) -> Self {
        Self { effects, requeue: None }
    }
}

impl Backups {
    /// Returns after the cache has received the written objects, so that the next run finds them.
    pub(super) async fn apply(&self, plan: impl Into<Plan>) -> Result<Requeue, Error> {
        let plan: Plan = plan.into();
        for effect in plan.effects {
            match self.write(effect).await {
                Ok(written) => self.hub.revisions.reached(&written).await,
                // The object was deleted meanwhile.
                Err(error) if error.is_not_found() && error.verb != "create" => {}
                Err(error) => return Err(error),
            }
        }
        Ok(plan.requeue)
    }

    async fn write(&self, effect: Effect) -> Result<Value, Error> {
        let hub = &self.hub;
        let client = &self.hub.client;
        match effect {
            Effect::Create(new) => {
                let resource = hub.resource(API_VERSION, object::text(&new, "/kind")).await?;
                match client.create(&resource, &new).await {
                    Err(error) if error.is_conflict() => Ok(Value::Null),
                    other => other,
                }
            }
            Effect::Patch(target, mut patch) => {
                let resource = hub.resource(API_VERSION, target.kind).await?;
                patch["metadata"]["uid"] = target.uid.into();
                client.merge(&resource, SYSTEM_NAMESPACE, &target.name, None, &patch).await
            }
            Effect::Delete(target) => {
                let resource = hub.resource(API_VERSION, target.kind).await?;
                let options = DeleteOptions { uid: Some(target.uid), ..DeleteOptions::default() };
                client.delete(&resource, SYSTEM_NAMESPACE, &target.name, &options).await?;
                Ok(Value::Null)
            }
            Effect::Record { about, is_warning, reason, message } => {
                self.record(&about, is_warning, reason, message);
                Ok(Value::Null)
            }
        }
    }

    pub(super) fn record(
        &self,
        about: &Target,
        is_warning: bool,
        reason: &'static str,
        message: String,
    ) {
        let object = objects::key(about.kind, &about.name);
        if is_warning {
            tracing::warn!(target: "kogge_hub::controllers::backups::effects", %object, reason, error = message, "a backup or a restore has a fault");
        } else {
            tracing::info!(target: "kogge_hub::controllers::backups::effects", %object, reason, "{message}");
        }
        let metadata = json!({"name": about.name, "namespace": SYSTEM_NAMESPACE, "uid": about.uid});
        let about = json!({"apiVersion": API_VERSION, "kind": about.kind, "metadata": metadata});
        self.hub.events.record(Event::about(&about, is_warning, reason, message));
    }

    /// Whether the cache has this object, and it is not being deleted.
    pub(super) fn exists(&self, target: &Target) -> bool {
        let object = self.hub.cache.value(&objects::key(target.kind, &target.name));
        object.is_some_and(|it| object::uid(&it) == target.uid && !object::is_deleting(&it))
    }
}
