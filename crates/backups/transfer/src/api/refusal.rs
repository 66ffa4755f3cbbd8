//! The failure of one request to an API server that is still there.

use http::StatusCode;
use kogge_backup::Problem;
use serde_json::Value;

const NO_RESPONSE: &str = "NoResponse";

/// The result of a request that does not end the backup or restore.
pub type Answer<T> = Result<T, Refusal>;

#[derive(Clone, Debug, Default)]
pub struct Refusal {
    /// The HTTP status. `None` if no complete response arrived.
    pub code: Option<u16>,
    /// A word in CamelCase, such as `Forbidden`.
    pub reason: String,
    pub message: String,
    /// Continues a list with an expired token at a newer revision. Empty if the server sent none.
    pub continue_token: String,
    /// Whether an earlier attempt of the request may have been carried out.
    pub was_repeated: bool,
}

const TOO_LARGE: &str = "ResponseTooLarge";

impl Refusal {
    /// Reads an error response. A body that is no Status is not quoted.
    pub fn of(code: StatusCode, body: &[u8]) -> Self {
        let status: Value = serde_json::from_slice(body).unwrap_or_default();
        let text = |pointer| status.pointer(pointer)?.as_str().filter(|it| !it.is_empty());
        let phrase = code.canonical_reason().unwrap_or("Unknown");
        Self {
            code: Some(code.as_u16()),
            reason: text("/reason").map_or_else(|| phrase.replace(' ', ""), str::to_owned),
            message: text("/message").map_or_else(|| format!("HTTP status {code}"), str::to_owned),
            continue_token: text("/metadata/continue").unwrap_or_default().to_owned(),
            was_repeated: false,
        }
    }

    pub fn new(code: u16, reason: &str, message: impl Into<String>) -> Self {
        Self { code: Some(code), reason: reason.into(), message: message.into(), ..Self::default() }
    }

    pub fn no_response(message: impl Into<String>) -> Self {
        Self { reason: NO_RESPONSE.into(), message: message.into(), ..Self::default() }
    }

    /// The parser's message is left out, since it can quote a Secret.
    pub fn malformed() -> Self {
        Self::new(200, "MalformedResponse", "the response is not the expected JSON")
    }

    pub fn too_large(limit: usize) -> Self {
        Self::new(200, TOO_LARGE, format!("the response has more than {limit} bytes"))
    }

    pub fn is_too_large(&self) -> bool {
        self.reason == TOO_LARGE
    }

    pub fn is(&self, code: u16) -> bool {
        self.code == Some(code)
    }

    /// Whether RBAC denied the request. Admission refuses with status 403 too, in other words.
    pub fn is_denied(&self) -> bool {
        self.is(403) && self.message.contains("orbidden: User ")
    }

    /// Whether the server, a webhook or an aggregated API failed or is overloaded.
    pub fn is_unavailable(&self) -> bool {
        self.code.is_none_or(|it| it == 429 || it >= 500)
    }

    /// Returns the problem of an action such as `could not list pods`.
    pub fn problem(&self, action: &str) -> Problem {
        Problem::new(&self.reason, format!("{action}: {}", self.message))
    }
}
