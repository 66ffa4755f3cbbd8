//! Reports the faults of Alerts in their condition `Valid`, and those of Providers in `Delivered`.

use kogge_api::{
    Condition, ConditionStatus, condition, find_condition,
    flux::{Alert, NotificationStatus, Provider},
    set_condition,
};
use kogge_client::Error;
use kogge_engine::{
    cache::Changed,
    runner::{Controller, Requeue},
};
use kogge_flux_core::{
    context::Shared,
    destination::{Clients, credentials},
};
use kogge_model::ObjectKey;
use kogge_notify::{Filter, unsupported};
use serde_json::{Value, json};

use super::{
    GROUP, Outbox, affected, credentials_of, denied, next_read, read, report_unsupported,
    sender::Connection,
};

const NO_EVENTS: &str = "NoEvents";
const SUCCEEDED: &str = "Succeeded";

const API_VERSION: &str = "notification.toolkit.fluxcd.io/v1beta3";
const INVALID: &str = "InvalidConfig";

pub(crate) struct NotificationStatusController {
    pub hub: Shared,
    pub outbox: Outbox,
}

impl NotificationStatusController {
    fn valid(&self, alert: Alert) -> Condition {
        let namespace = &alert.metadata.namespace;
        let spec = &alert.spec;
        let mut faults =
            denied(&self.hub, namespace, "spec.eventSources", spec.event_sources.iter());
        let name = &spec.provider_ref.name;
        if read::<Provider>(&self.hub, &ObjectKey::new(GROUP, "Provider", namespace, name))
            .is_none()
        {
            faults.push(format!("spec.providerRef: Provider {name} does not exist"));
        }
        faults.extend(Filter::compile(alert).faults);
        if faults.is_empty() {
            return Condition::new("Valid", true, SUCCEEDED, "the Alert has no faults");
        }
        Condition::new("Valid", false, INVALID, faults.join("; "))
    }

    async fn delivered(&self, key: &ObjectKey, provider: Provider) -> Condition {
        let generation = Some(provider.metadata.generation);
        // The stored result counts after a restart.
        let stored = find_condition(&provider.status.conditions, condition::DELIVERED).cloned();
        let credentials = credentials_of(&self.hub, key).await;
        if let Err(fault) = credentials.and_then(|it| Connection::of(&self.hub, provider, &it)) {
            self.outbox.forget_result(key);
            return Condition::new(condition::DELIVERED, false, INVALID, fault);
        }
        let last = self.outbox.result(key).or(stored);
        last.filter(|it| it.reason != INVALID && it.observed_generation == generation)
            .unwrap_or_else(|| {
                Condition::new(
                    condition::DELIVERED,
                    ConditionStatus::Unknown,
                    NO_EVENTS,
                    "nothing was sent yet",
                )
            })
    }

    async fn status(&self, key: &ObjectKey) -> Option<(NotificationStatus, Requeue)> {
        let object: Value = read(&self.hub, key)?;
        let mut again = None;
        let (mut status, generation, condition) = if key.kind == "Alert" {
            let it: Alert = read(&self.hub, key)?;
            (it.status.clone(), it.metadata.generation, self.valid(it))
        } else {
            let it: Provider = read(&self.hub, key)?;
            again = next_read(&it.metadata);
            (it.status.clone(), it.metadata.generation, self.delivered(key, it).await)
        };
        let again = again.filter(|_| condition.reason == INVALID);
        let conditions = &mut status.conditions;
        let now = (self.hub.now)();
        set_condition(conditions, condition.observed(generation), now);
        report_unsupported(conditions, &unsupported(&key.kind, &object["spec"]), generation, now);
        Some((status, again))
    }
}

impl Controller for NotificationStatusController {
    const NAME: &'static str = "notification";

    fn affected_keys(&self, change: &Changed) -> Vec<ObjectKey> {
        ["Alert", "Provider"].map(|kind| affected(&self.hub, kind, change)).concat()
    }

    async fn reconcile(&self, key: &ObjectKey) -> Result<Requeue, Error> {
        if credentials::must_wait(&self.hub, &self.hub.cache.value(key).unwrap_or_default()).await {
            return Ok(Some(Clients::NEXT_TRY));
        }
        let Some((status, again)) = self.status(key).await else {
            self.outbox.forget_result(key);
            return Ok(None);
        };
        self.hub.replace_status(API_VERSION, key, &json!(status)).await?;
        Ok(again)
    }
}
