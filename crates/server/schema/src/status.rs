//! Errors, which clients receive as Kubernetes' `Status`.

use serde_json::{Value, json};

/// An error response: status code, reason, and a message that names the field and the cause.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub struct Failure {
    pub code: u16,
    /// One of Kubernetes' `StatusReason`s, such as `NotFound`.
    pub reason: &'static str,
    pub message: String,
    /// The object that the failure is about.
    pub details: Option<Box<StatusDetails>>,
    pub causes: Vec<Cause>,
    pub retry_after_seconds: Option<u32>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct StatusDetails {
    pub group: String,
    pub kind: String,
    pub name: String,
    pub uid: String,
}

impl StatusDetails {
    pub fn named(group: &str, kind: &str, name: &str) -> Self {
        Self { group: group.into(), kind: kind.into(), name: name.into(), uid: String::new() }
    }
}

/// `deployments.apps`, the format of messages.
pub fn qualified(resource: &str, group: &str) -> String {
    if group.is_empty() { resource.to_owned() } else { format!("{resource}.{group}") }
}

/// One entry of `details.causes`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Cause {
    /// One of Kubernetes' `CauseType`s, such as `FieldValueInvalid`.
    pub reason: &'static str,
    pub message: String,
    /// JSON path such as `spec.replicas`.
    pub field: String,
}

impl Cause {
    pub fn as_warning(&self) -> String {
        format!("{}: {}", self.field, self.message)
    }

    pub fn new(reason: &'static str, field: impl Into<String>, message: impl Into<String>) -> Self {
        Self { reason, message: message.into(), field: field.into() }
    }

    pub fn invalid(field: impl Into<String>, message: impl Into<String>) -> Self {
        Self::new("FieldValueInvalid", field, message)
    }
}

/// Returns a reason of a status or a cause that Kubernetes defines. Other words become empty.
pub fn known_reason(word: &str) -> &'static str {
    const KNOWN: &str = "Unauthorized Forbidden NotFound AlreadyExists Conflict Gone Invalid ServerTimeout Timeout \
        TooManyRequests BadRequest MethodNotAllowed NotAcceptable RequestEntityTooLarge UnsupportedMediaType \
        InternalError Expired ServiceUnavailable FieldValueNotFound FieldValueRequired FieldValueDuplicate \
        FieldValueInvalid FieldValueNotSupported FieldValueForbidden FieldValueTooLong FieldValueTooMany \
        FieldValueTypeInvalid";
    KNOWN.split(' ').find(|it| *it == word).unwrap_or_default()
}

impl Failure {
    /// 503 for a request that was not carried out. kubectl and client-go repeat it.
    pub fn retry_soon(message: impl Into<String>) -> Self {
        Self {
            retry_after_seconds: Some(1),
            ..Self::new(503, "ServiceUnavailable", message.into())
        }
    }

    pub fn new(code: u16, reason: &'static str, message: impl Into<String>) -> Self {
        let message = message.into();
        Self { code, reason, message, details: None, causes: Vec::new(), retry_after_seconds: None }
    }

    pub fn bad_request(message: impl Into<String>) -> Self {
        Self::new(400, "BadRequest", message)
    }

    /// The caller does not learn why its credentials were refused.
    pub fn unauthorized() -> Self {
        Self::new(401, "Unauthorized", "Unauthorized")
    }

    pub fn forbidden(message: impl Into<String>) -> Self {
        Self::new(403, "Forbidden", message)
    }

    /// The error 404 for an object.
    pub fn not_found(group: &str, resource: &str, name: &str) -> Self {
        let message = format!("{} {name:?} not found", qualified(resource, group));
        Self::new(404, "NotFound", message).details(StatusDetails::named(group, resource, name))
    }

    /// The error 404 for a path that no kind serves.
    pub fn no_such_resource() -> Self {
        Self::new(404, "NotFound", "the server could not find the requested resource")
    }

    pub fn already_exists(group: &str, resource: &str, name: &str) -> Self {
        let message = format!("{} {name:?} already exists", qualified(resource, group));
        Self::new(409, "AlreadyExists", message)
            .details(StatusDetails::named(group, resource, name))
    }

    /// The error 409 for an object that differs from the caller's expectation.
    pub fn stale(group: &str, resource: &str, name: &str, why: &str) -> Self {
        let message = format!(
            "Operation cannot be fulfilled on {} {name:?}: {why}",
            qualified(resource, group)
        );
        Self::conflict(message).details(StatusDetails::named(group, resource, name))
    }

    /// The error 422 with a cause for each invalid field.
    pub fn invalid(group: &str, kind: &str, name: &str, causes: Vec<Cause>) -> Self {
        let details_text: Vec<String> =
            causes.iter().map(|it| format!("{}: {}", it.field, it.message)).collect();
        let details_text = match details_text.as_slice() {
            [one] => one.clone(),
            many => format!("[{}]", many.join(", ")),
        };
        let message = format!("{} {name:?} is invalid: {details_text}", qualified(kind, group));
        Self::new(422, "Invalid", message)
            .details(StatusDetails::named(group, kind, name))
            .causes(causes)
    }

    /// The error 422 for an option, or for a field of a request that is not stored.
    pub fn of_field(reason: &'static str, field: &str, message: &str) -> Self {
        Self::new(422, "Invalid", format!("{field}: {message}"))
            .causes(vec![Cause::new(reason, field, message)])
    }

    /// The error 415 for a body.
    pub fn unsupported_media(media: &str, supported: &str) -> Self {
        let message = format!(
            "the body of the request was in an unknown format - accepted media types include: \
             {supported}; not {media:?}"
        );
        Self::new(415, "UnsupportedMediaType", message)
    }

    pub fn method_not_allowed() -> Self {
        let message = "the server does not allow this method on the requested resource";
        Self::new(405, "MethodNotAllowed", message)
    }

    /// The error 409 for an outdated resourceVersion, and for conflicts between field managers.
    pub fn conflict(message: impl Into<String>) -> Self {
        Self::new(409, "Conflict", message)
    }

    pub fn expired(message: impl Into<String>) -> Self {
        Self::new(410, "Expired", message)
    }

    /// The error 504 for a request that took too long. Its change may have been made.
    pub fn timeout() -> Self {
        let message = "the request did not complete within the allotted timeout";
        Self::new(504, "Timeout", message)
    }

    /// The error 501 for features of Kubernetes that this server does not implement.
    pub fn not_implemented(message: impl Into<String>) -> Self {
        Self::new(501, "NotImplemented", message)
    }

    pub fn internal(message: impl Into<String>) -> Self {
        Self::new(500, "InternalError", message)
    }

    #[must_use]
    pub fn details(mut self, details: StatusDetails) -> Self {
        self.details = Some(Box::new(details));
        self
    }

    #[must_use]
    pub fn causes(mut self, causes: Vec<Cause>) -> Self {
        self.causes = causes;
        self
    }

    /// The error as a `Status` object.
    pub fn to_status(&self) -> Value {
        let mut status = json!({
            "kind": "Status", "apiVersion": "v1", "metadata": {}, "status": "Failure",
            "message": self.message, "reason": self.reason, "code": self.code,
        });
        let mut details = serde_json::Map::new();
        if let Some(object) = &self.details {
            for (key, value) in [
                ("name", &object.name),
                ("group", &object.group),
                ("kind", &object.kind),
                ("uid", &object.uid),
            ] {
                if !value.is_empty() {
                    details.insert(key.into(), value.clone().into());
                }
            }
        }
        if !self.causes.is_empty() {
            let causes = self
                .causes
                .iter()
                .map(|it| json!({"reason": it.reason, "message": it.message, "field": it.field}));
            details.insert("causes".into(), causes.collect());
        }
        if let Some(seconds) = self.retry_after_seconds {
            details.insert("retryAfterSeconds".into(), seconds.into());
        }
        // kubectl panics if the response for an unknown path has no details.
        if !details.is_empty() || matches!(self.code, 404 | 405) {
            status["details"] = Value::Object(details);
        }
        status
    }
}
