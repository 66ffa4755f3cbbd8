//! Gives each Receiver the path of its webhook, and reports its faults. Conditions and reasons are
//! Flux's.

use std::time::Duration;

use jiff::Timestamp;
use kogge_api::{
    Condition, condition,
    flux::{Receiver, ReceiverStatus},
    reason, set_condition,
};
use kogge_client::Error;
use kogge_engine::{
    cache::Changed,
    runner::{Controller, Requeue},
};
use kogge_flux_core::{
    context::Context,
    destination::{Clients, credentials},
};
use kogge_model::{ObjectKey, duration, well_known::REQUESTED_AT};
use kogge_notify::{InvalidTrigger, Triggers, unsupported, webhook};
use serde_json::json;

use super::{
    Webhooks, affected, credentials_of, denied, next_read, read, report_unsupported, secret,
};

const VALIDATION_FAILED: &str = "ValidationFailed";

const API_VERSION: &str = "notification.toolkit.fluxcd.io/v1";
const TOKEN_NOT_FOUND: &str = "TokenNotFound";
const MIN_INTERVAL: Duration = Duration::from_secs(1);

pub(crate) struct ReceiverController(pub Webhooks);

/// The facts that a Receiver depends on.
pub(super) struct Observed {
    /// The error names the missing Secret or key.
    pub token: Result<Vec<u8>, String>,
    /// A sentence for each reference to a namespace that is not allowed.
    denied: Vec<String>,
}

/// The reason and the message of a Receiver that is not ready.
type Fault = (&'static str, String);

pub(super) async fn observe(hub: &Context, key: &ObjectKey, receiver: &Receiver) -> Observed {
    let credentials = credentials_of(hub, key).await;
    let namespace = &receiver.metadata.namespace;
    let token = || {
        let name = &receiver.spec.secret_ref.as_ref().ok_or("spec.secretRef is required")?.name;
        let token = secret(&credentials?, name)?.remove("token").filter(|it| !it.is_empty());
        token.ok_or_else(|| format!("Secret {name} needs the key token, with a value"))
    };
    let selectors = receiver.spec.resources.iter().map(|it| &it.selector);
    Observed { token: token(), denied: denied(hub, namespace, "spec.resources", selectors) }
}

impl Observed {
    pub fn path(&self, receiver: &Receiver) -> Option<String> {
        let token = self.token.as_ref().ok()?;
        Some(webhook::path(token, &receiver.metadata.name, &receiver.metadata.namespace))
    }

    /// Returns the triggers of a Receiver that is ready.
    pub fn triggers(&self, receiver: &Receiver) -> Result<Triggers, Fault> {
        if !webhook::is_supported(&receiver.spec.kind) {
            return Err((
                condition::UNSUPPORTED,
                unsupported("Receiver", &json!(receiver.spec)).join("; "),
            ));
        }
        if !self.denied.is_empty() {
            return Err((reason::ACCESS_DENIED, self.denied.join("; ")));
        }
        let triggers = Triggers::compile(&receiver.spec).map_err(|error| match error {
            InvalidTrigger::Expression(message) => (reason::INVALID_CEL_EXPRESSION, message),
            InvalidTrigger::Reference(message) => (VALIDATION_FAILED, message),
        })?;
        self.token.as_ref().map(|_| triggers).map_err(|it| (TOKEN_NOT_FOUND, it.clone()))
    }
}

fn decide(receiver: &Receiver, observed: &Observed, now: Timestamp) -> ReceiverStatus {
    let mut status = receiver.status.clone();
    let generation = receiver.metadata.generation;
    let requested = receiver.metadata.annotations.get(REQUESTED_AT).cloned();
    status.observed_generation = generation;
    status.last_handled_reconcile_at = requested.or(status.last_handled_reconcile_at);
    status.webhook_path = observed.path(receiver);
    let (fault, reason, message) = match observed.triggers(receiver) {
        Ok(_) => {
            let path = status.webhook_path.as_deref().unwrap_or_default();
            (None, "Succeeded", format!("Receiver initialized for path: {path}"))
        }
        Err((TOKEN_NOT_FOUND, message)) => (Some(condition::RECONCILING), TOKEN_NOT_FOUND, message),
        Err((reason, message)) => (Some(condition::STALLED), reason, message),
    };
    let conditions = &mut status.conditions;
    conditions.retain(|it| {
        [condition::READY, condition::UNSUPPORTED].contains(&&*it.kind) || Some(&*it.kind) == fault
    });
    for (kind, holds) in
        [(condition::READY, fault.is_none())].into_iter().chain(fault.map(|it| (it, true)))
    {
        let condition = Condition::new(kind, holds, reason, message.as_str());
        set_condition(conditions, condition.observed(generation), now);
    }
    report_unsupported(
        conditions,
        &unsupported("Receiver", &json!(receiver.spec)),
        generation,
        now,
    );
    status
}

impl Controller for ReceiverController {
    const NAME: &'static str = "receiver";

    fn affected_keys(&self, change: &Changed) -> Vec<ObjectKey> {
        affected(&self.0.hub, "Receiver", change)
    }

    async fn reconcile(&self, key: &ObjectKey) -> Result<Requeue, Error> {
        let hub = &self.0.hub;
        let Some(it) = read::<Receiver>(hub, key) else {
            self.0.set_path(key, None);
            return Ok(None);
        };
        if credentials::must_wait(hub, &hub.cache.value(key).unwrap_or_default()).await {
            return Ok(Some(Clients::NEXT_TRY));
        }
        let observed = observe(hub, key, &it).await;
        self.0.set_path(key, observed.path(&it).as_deref());
        if it.spec.suspend {
            return Ok(None);
        }
        let status = decide(&it, &observed, (hub.now)());
        hub.replace_status(API_VERSION, key, &json!(status)).await?;
        let interval = it.spec.interval.as_deref().and_then(duration::parse_go);
        let retry = next_read(&it.metadata).filter(|_| observed.token.is_err());
        Ok(retry.or(interval).map(|it| it.max(MIN_INTERVAL)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Decides twice, and returns the conditions.
    fn settle(it: &mut Receiver, token: Result<&str, &str>, denied: &[&str]) -> String {
        let token = token.map(Vec::from).map_err(str::to_owned);
        let observed = Observed { token, denied: denied.iter().map(ToString::to_string).collect() };
        it.status = decide(it, &observed, Timestamp::UNIX_EPOCH);
        assert_eq!(decide(it, &observed, Timestamp::MAX), it.status);
        let all = it.status.conditions.iter();
        all.map(|it| format!("{}={:?}:{} ", it.kind, it.status, it.reason))
            .collect::<Vec<_>>()
            .concat()
    }

    #[test]
    fn conditions_follow_the_faults_and_settle_in_one_round() {
        let mut it = Receiver::default();
        it.spec.kind = "gcr".into();
        let want =
            "Ready=False:Unsupported Stalled=True:Unsupported Unsupported=True:FieldsNotSupported ";
        assert_eq!(settle(&mut it, Ok("a"), &[]), want);
        it.spec.kind = "github".into();
        let want = "Ready=False:AccessDenied Stalled=True:AccessDenied ";
        assert_eq!(settle(&mut it, Ok("a"), &["no"]), want);
        let want = "Ready=False:TokenNotFound Reconciling=True:TokenNotFound ";
        assert_eq!(settle(&mut it, Err("gone"), &[]), want);
        assert_eq!(it.status.webhook_path, None);
        assert_eq!(settle(&mut it, Ok("a"), &[]), "Ready=True:Succeeded ");
        assert!(it.status.webhook_path.is_some());
    }
}
