//! Gives the failures of the server their kind and a steady message. Pure.
//!
//! cluster-autoscaler's adapter for its own clouds reports every error with the code `Unknown`. So
//! the words of a message count as well as its code.

use std::error::Error as _;

use kogge_provider::{
    Error, ErrorKind,
    messages::{classify, steady},
};
use tonic::{Code, Status};

use crate::{
    config::Config,
    wire::{InstanceError, OUT_OF_RESOURCES},
};

/// The limit of gRPC's own clients, and so of cluster-autoscaler.
pub(crate) const MAX_ANSWER_BYTES: usize = 4 << 20;

pub(crate) const INCREASE: &str = "NodeGroupIncreaseSize";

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
    let code = status.code();
    let message = status.message();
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
    let report = steady(message);
    Failure {
        error: Error::new(
            kind,
            format!("the gRPC server failed {method} ({code:?}): {report}; {fix}"),
        ),
        is_unimplemented: code == Code::Unimplemented
            || (code == Code::Unknown && message.to_ascii_lowercase().contains("not implemented")),
    }
}

fn kind(method: &str, code: Code, message: &str) -> ErrorKind {
    let named = classify(message).map(|(kind, _)| kind);
    let named = named.filter(|kind| method == INCREASE || *kind == ErrorKind::Throttled);
    match (code, named) {
        (Code::PermissionDenied | Code::Unauthenticated, _) => ErrorKind::RightsMissing,
        (Code::InvalidArgument | Code::Unimplemented, _) => ErrorKind::Invalid,
        (_, Some(kind)) => kind,
        (Code::ResourceExhausted, _) => ErrorKind::Throttled,
        // The kind NotFound would drop the group. Only the list of groups shows that it is gone.
        (Code::NotFound | Code::FailedPrecondition | Code::OutOfRange | Code::AlreadyExists, _) => {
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
    let report = steady(&format!("{}: {}", error.code, error.message));
    let kind = match (error.class, classify(&report)) {
        (OUT_OF_RESOURCES, Some((ErrorKind::OutOfQuota, _))) => ErrorKind::OutOfQuota,
        (OUT_OF_RESOURCES, _) => ErrorKind::OutOfStock,
        _ => ErrorKind::Refused,
    };
    Error::new(kind, format!("the gRPC server could not create a machine: {report}"))
}
