//! Calls mutating and validating webhooks.

use std::{collections::BTreeSet, time::Duration};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use futures::future::join_all;
use kogge_model::json::{entries, items, text};
use serde_json::{Value, json};
use tokio::time::timeout;
use uuid::Uuid;

use super::attempt::{Attempt, Matched, conditions_hold};
use crate::{
    admission::{WebhookCall, configured::Configuration},
    patch,
    schema::intake,
    status::{Cause, Failure, known_reason},
};

const MUTATING: &str = "MutatingWebhookConfiguration";

#[derive(Clone, Copy)]
struct Webhook<'a> {
    configuration: &'a Configuration,
    spec: &'a Value,
}

fn all<'a>(attempt: &'a Attempt<'_>, kind: &'a str) -> Vec<Webhook<'a>> {
    let of = |configuration: &'a Configuration| {
        items(&configuration.object["webhooks"])
            .iter()
            .map(move |spec| Webhook { configuration, spec })
    };
    attempt.configured.of_kind(kind).flat_map(of).collect()
}

/// Whether a rule of a mutating webhook names the write.
pub(crate) fn may_mutate(attempt: &Attempt<'_>, object: &Value) -> bool {
    all(attempt, MUTATING).iter().any(|it| attempt.ruled(it.spec, "rules", object).is_some())
}

/// Calls the webhooks in order. A second round calls those that ask for it, if a later one has changed the object.
pub(crate) async fn mutate(attempt: &Attempt<'_>, mut object: Value) -> Result<Value, Failure> {
    let mut willing = BTreeSet::new();
    let mut again = BTreeSet::new();
    for is_first in [true, false] {
        for (index, webhook) in all(attempt, MUTATING).into_iter().enumerate() {
            if !is_first && !again.contains(&index) {
                continue;
            }
            let Some(matched) = webhook.matched(attempt, &object)? else { continue };
            if let Some(operations) = webhook.review(attempt, &matched).await? {
                let changed = webhook.patched(attempt, &matched, &operations)?;
                if changed != object {
                    again.append(&mut willing);
                    object = changed;
                }
            }
            if webhook.spec["reinvocationPolicy"] == "IfNeeded" {
                willing.insert(index);
            }
        }
    }
    Ok(object)
}

/// Calls the webhooks at the same time.
pub(crate) async fn validate(attempt: &Attempt<'_>, object: &Value) -> Result<(), Failure> {
    let mut due = Vec::new();
    for webhook in all(attempt, "ValidatingWebhookConfiguration") {
        due.extend(webhook.matched(attempt, object)?.map(|it| (webhook, it)));
    }
    let reviews = due.iter().map(|(webhook, matched)| webhook.review(attempt, matched));
    join_all(reviews).await.into_iter().try_for_each(|it| it.map(drop))
}

impl Webhook<'_> {
    fn name(&self) -> &str {
        text(&self.spec["name"])
    }

    fn fails_open(&self) -> bool {
        self.spec["failurePolicy"] == "Ignore"
    }

    fn matched(self, attempt: &Attempt<'_>, object: &Value) -> Result<Option<Matched>, Failure> {
        let resource = attempt
            .ruled(self.spec, "rules", object)
            .filter(|_| attempt.is_selected(self.spec, object));
        let Some(resource) = resource else { return Ok(None) };
        if let Some(why) = attempt.unconvertible(&resource) {
            let why = format!("admission webhook {:?} cannot check it: {why}", self.name());
            if !self.fails_open() {
                return Err(attempt.call.resource.forbidden(attempt.name(object), &why));
            }
            attempt.warn(why);
            return Ok(None);
        }
        let matched = attempt.matched(resource, object);
        let holds = self.spec.get("matchConditions").map_or(Ok(true), |_| {
            conditions_hold(self.spec, &self.configuration.programs, &mut attempt.scope(&matched))
        });
        match holds {
            Err(why) if !self.fails_open() => {
                Err(attempt.call.resource.forbidden(attempt.name(object), &why))
            }
            holds => Ok((holds == Ok(true)).then_some(matched)),
        }
    }

    /// Returns the operations of the webhook's patch, if it has one.
    async fn review(
        self,
        attempt: &Attempt<'_>,
        matched: &Matched,
    ) -> Result<Option<Value>, Failure> {
        let name = self.name();
        if attempt.is_dry_run()
            && !matches!(text(&self.spec["sideEffects"]), "None" | "NoneOnDryRun")
        {
            return Err(Failure::bad_request(format!(
                "admission webhook {name:?} does not support dry run"
            )));
        }
        let (response, operations) = match self.ask(attempt, matched).await {
            Ok(answer) => answer,
            Err(why) if self.fails_open() => {
                tracing::warn!(
                    webhook = name,
                    error = why,
                    "a webhook has failed, and the write goes on"
                );
                attempt
                    .annotate(format!("failed-open.admission.kogge.dev/{name}"), name.to_owned());
                return Ok(None);
            }
            Err(why) => {
                let advice =
                    attempt.call.state.enforcer().map(|it| it.advice(&self.configuration.object));
                let why =
                    format!("failed calling webhook {name:?}: {why}{}", advice.unwrap_or_default());
                return Err(internal(&why));
            }
        };
        for warning in items(&response["warnings"]) {
            attempt.warn(text(warning).to_owned());
        }
        for (key, value) in entries(&response["auditAnnotations"]) {
            attempt.annotate(format!("{name}/{key}"), text(value).to_owned());
        }
        if response["allowed"] == true {
            Ok(operations)
        } else {
            Err(denial(name, &response["status"]))
        }
    }

    /// Returns the field `response` of a valid answer, and its patch.
    async fn ask(
        self,
        attempt: &Attempt<'_>,
        matched: &Matched,
    ) -> Result<(Value, Option<Value>), String> {
        let version = items(&self.spec["admissionReviewVersions"])
            .iter()
            .find(|it| *it == "v1" || *it == "v1beta1");
        let version = text(version.ok_or("it accepts no known version of AdmissionReview")?);
        let mut review = json!({"apiVersion": format!("admission.k8s.io/{version}"), "kind": "AdmissionReview", "request": matched.request});
        review["request"]["uid"] = Uuid::new_v4().to_string().into();
        review["request"]["object"] = matched.object.clone();
        review["request"]["oldObject"] = matched.old.clone();
        let seconds = self.spec["timeoutSeconds"].as_u64().unwrap_or(10).clamp(1, 30);
        let call = WebhookCall {
            configuration: &self.configuration.object,
            client_config: &self.spec["clientConfig"],
            review: review.to_string().into(),
            timeout: Duration::from_secs(seconds),
        };
        let enforcer = attempt.call.state.enforcer().ok_or("this server calls no webhooks")?;
        let answer = timeout(call.timeout, enforcer.call(call)).await;
        let answer = answer.unwrap_or_else(|_| Err(format!("no answer within {seconds} s")));
        let answer = answer.map_err(|why| format!("failed to call webhook: {why}"))?;
        let is_mutating = self.configuration.object["kind"] == MUTATING;
        read_answer(&answer, &review, is_mutating)
            .map_err(|why| format!("received invalid webhook response: {why}"))
    }

    /// Returns the changed object in the version of the request.
    fn patched(
        self,
        attempt: &Attempt<'_>,
        matched: &Matched,
        operations: &Value,
    ) -> Result<Value, Failure> {
        let name = self.name();
        let resource = &matched.resource;
        let failed = |why: &str| {
            internal(&format!("the patch of admission webhook {name:?} cannot be applied: {why}"))
        };
        if matched.object.is_null() {
            return Err(failed("a deletion has no object"));
        }
        let mut object =
            patch::json::apply(&matched.object, operations).map_err(|it| failed(&it.message))?;
        if !object["metadata"].is_object()
            || ["apiVersion", "kind"].iter().any(|it| object[it] != matched.object[it])
        {
            return Err(failed("it changes apiVersion or kind, or removes metadata"));
        }
        if let Some(ty) = resource.ty().filter(|_| object["kind"] == *resource.kind) {
            intake::intake(resource.kind_named(), ty, &mut object)
                .map_err(|it| failed(&it.message))?;
        }
        Ok(attempt.converted(&object, resource, &attempt.call.resource))
    }
}

fn read_answer(
    answer: &[u8],
    review: &Value,
    is_mutating: bool,
) -> Result<(Value, Option<Value>), &'static str> {
    let answer: Value = serde_json::from_slice(answer).map_err(|_| "it is not JSON")?;
    let response =
        answer.get("response").filter(|it| it.is_object()).ok_or("it has no field response")?;
    let encoded = text(&response["patch"]);
    if review["apiVersion"] == "admission.k8s.io/v1" {
        let is_review =
            answer["apiVersion"] == review["apiVersion"] && answer["kind"] == review["kind"];
        let patch_type = if encoded.is_empty() { Value::Null } else { "JSONPatch".into() };
        let faults = [
            (
                response["uid"] != review["request"]["uid"],
                "response.uid is not that of the request",
            ),
            (!is_review, "it is not an AdmissionReview of admission.k8s.io/v1"),
            (
                !is_mutating && !encoded.is_empty(),
                "a validating webhook may not return response.patch",
            ),
            (
                response["patchType"] != patch_type,
                "response.patchType must be JSONPatch if there is a patch, and absent otherwise",
            ),
        ];
        faults
            .into_iter()
            .find(|(is_fault, _)| *is_fault)
            .map_or(Ok(()), |(_, message)| Err(message))?;
    }
    if encoded.is_empty() || !is_mutating {
        return Ok((response.clone(), None));
    }
    let operations = STANDARD
        .decode(encoded)
        .ok()
        .and_then(|it| serde_json::from_slice::<Option<Vec<Value>>>(&it).ok());
    let operations = operations.ok_or("response.patch is not a JSON patch in base64")?;
    Ok((response.clone(), operations.filter(|it| !it.is_empty()).map(Value::Array)))
}

fn internal(why: &str) -> Failure {
    Failure::internal(format!("Internal error occurred: {why}"))
        .causes(vec![Cause::new("", "", why)])
}

fn denial(name: &str, status: &Value) -> Failure {
    let why =
        [&status["message"], &status["reason"]].into_iter().map(text).find(|it| !it.is_empty());
    let why = why.map_or_else(|| " without explanation".to_owned(), |it| format!(": {it}"));
    let code = status["code"]
        .as_u64()
        .and_then(|it| u16::try_from(it).ok())
        .filter(|it| (400..600).contains(it));
    let cause = |it: &Value| {
        Cause::new(known_reason(text(&it["reason"])), text(&it["field"]), text(&it["message"]))
    };
    let message = format!("admission webhook {name:?} denied the request{why}");
    Failure::new(code.unwrap_or(400), known_reason(text(&status["reason"])), message)
        .causes(items(&status["details"]["causes"]).iter().map(cause).collect())
}
