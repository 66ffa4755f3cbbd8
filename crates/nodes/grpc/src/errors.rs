//! Gives the failures of the server their kind and a lasting message. Pure.
//!
//! cluster-autoscaler's adapter for its own clouds reports every error with the code `Unknown`. So
//! the words of a message count as well as its code.

use std::error::Error as _;

use kogge_model::text;
use kogge_provider::{Error, ErrorKind};
use tonic::{Code, Status};

use crate::{
    config::Config,
    wire::{InstanceError, OUT_OF_RESOURCES},
};

/// The limit of gRPC's own clients, and so of cluster-autoscaler.
pub(crate) const MAX_ANSWER_BYTES: usize = 4 << 20;

pub(crate) const INCREASE: &str = "NodeGroupIncreaseSize";

/// The words of some clouds, in lower case and without separators.
const THROTTLED: [&str; 4] = ["ratelimit", "requestlimit", "throttl", "toomanyrequests"];
const NO_QUOTA: [&str; 4] = ["quota", "resourcelimit", "instancelimit", "vcpulimit"];
const NO_STOCK: [&str; 8] = [
    "outofstock",
    "stockout",
    "insufficientcapacity",
    "insufficientinstancecapacity",
    "outofhostcapacity",
    "resourcepoolexhausted",
    "resourceunavailable",
    "allocationfailed",
];

/// A failed call.
pub(crate) struct Failure {
    pub error: Error,
    pub is_unimplemented: bool,
}

impl From<Error> for Failure {
    fn from(error: Error) -> Self {
        Self { error, is_unimplemented: false }
    }
}

impl From<Failure> for Error {
    fn from(failure: Failure) -> Self {
        failure.error
    }
}

pub(crate) fn failure(config: &Config, method: &str, status: &Status) -> Failure {
    let (code, message) = (status.code(), status.message());
    let unavailable = |why: &str| {
        let message = format!("the gRPC server {} did not answer: {why}", config.address.text);
        Error::new(ErrorKind::Unavailable, message).into()
    };
    // Only the failures of the connection have a source.
    if status.source().is_some() {
        return unavailable(&closed(config));
    }
    if code == Code::DeadlineExceeded {
        return unavailable(&format!("{method} took too long; repair it, or raise grpc_timeout"));
    }
    if code == Code::OutOfRange && message.contains("message length too large") {
        return nonsense(method, "it has more than 4 MiB; split the group").into();
    }
    let kind = kind(method, code, message);
    let fix = match kind {
        ErrorKind::RightsMissing => "check its credentials, and that it accepts cert",
        ErrorKind::OutOfQuota => "raise the quota",
        ErrorKind::OutOfStock | ErrorKind::Throttled => "kogge retries",
        _ if code == Code::Unimplemented => "check that address is an externalgrpc provider",
        _ => "read its log",
    };
    let report = lasting(message);
    Failure {
        error: Error::new(
            kind,
            format!("the gRPC server failed {method} ({code:?}): {report}; {fix}"),
        ),
        is_unimplemented: code == Code::Unimplemented
            || (code == Code::Unknown && has_any(message, &["notimplemented"])),
    }
}

fn kind(method: &str, code: Code, message: &str) -> ErrorKind {
    let buys = method == INCREASE;
    match code {
        Code::PermissionDenied | Code::Unauthenticated => ErrorKind::RightsMissing,
        Code::InvalidArgument | Code::Unimplemented => ErrorKind::Invalid,
        _ if has_any(message, &THROTTLED) => ErrorKind::Throttled,
        _ if buys && has_any(message, &NO_QUOTA) => ErrorKind::OutOfQuota,
        _ if buys && has_any(message, &NO_STOCK) => ErrorKind::OutOfStock,
        Code::ResourceExhausted => ErrorKind::Throttled,
        // The kind NotFound would drop the group. Only the list of groups shows that it is gone.
        Code::NotFound | Code::FailedPrecondition | Code::OutOfRange | Code::AlreadyExists => {
            ErrorKind::Refused
        }
        _ => ErrorKind::Unavailable,
    }
}

/// Describes a lost connection. With TLS 1.3 a refused certificate looks the same.
pub(crate) fn closed(config: &Config) -> String {
    let doubt = if config.tls.is_some() { "it accepts cert" } else { "it needs no TLS" };
    format!("it closed the connection; read its log, and check that {doubt}")
}

pub(crate) fn nonsense(method: &str, why: &str) -> Error {
    Error::new(ErrorKind::Invalid, format!("correct the gRPC server's answer to {method}: {why}"))
}

/// Describes an instance that the server could not create.
pub(crate) fn shortage(error: &InstanceError) -> Error {
    let report = lasting(&format!("{}: {}", error.code, error.message));
    let kind = match error.class {
        OUT_OF_RESOURCES if has_any(&report, &NO_QUOTA) => ErrorKind::OutOfQuota,
        OUT_OF_RESOURCES => ErrorKind::OutOfStock,
        _ => ErrorKind::Refused,
    };
    Error::new(kind, format!("the gRPC server could not create a machine: {report}"))
}

fn has_any(message: &str, words: &[&str]) -> bool {
    let letters: String = message.chars().filter(char::is_ascii_alphanumeric).collect();
    let letters = letters.to_ascii_lowercase();
    words.iter().any(|word| letters.contains(word))
}

/// Returns a server's text without its ids and times, which are the words with many digits.
fn lasting(message: &str) -> String {
    let changes = |word: &str| 6 <= word.bytes().filter(u8::is_ascii_digit).count();
    let words = message.split_whitespace().map(|word| if changes(word) { "..." } else { word });
    text::cut(&words.collect::<Vec<_>>().join(" "), 400, "...")
}
