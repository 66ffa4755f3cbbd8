//! Admission: the hooks of the embedder, and the webhooks and policies that objects configure.
//!
//! A write passes mutating webhooks, the hooks, validation, policies, and validating webhooks.
//! `configured` finds those objects, and `enforcement` runs them.

pub(crate) mod configured;

use std::{sync::Arc, time::Duration};

use bytes::Bytes;
use futures::future::BoxFuture;
use serde_json::Value;

use crate::{registry::Resource, request::RequestInfo, status::Failure, user::User};

/// The API group of configurations. No configuration applies to its own kinds.
pub const GROUP: &str = "admissionregistration.k8s.io";

/// The rules that apply to a writer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Scrutiny {
    Checked,
    /// A restore. The rules of definitions and of built-in kinds only warn, since the object may be older than they are.
    Restoring,
    /// The server's own work. No webhook, policy or rule of a definition can stop it.
    Own,
}

/// Decides which configurations act on this server, and reaches their webhooks.
pub trait Enforcer: Send + Sync {
    fn enforces(&self, configuration: &Value) -> bool;

    /// `is_local` holds for a request from this process.
    fn scrutiny(&self, user: &User, is_local: bool) -> Scrutiny;

    /// Posts a review, and returns the body of a successful response, or else the reason. The caller
    /// limits the time.
    fn call<'a>(&'a self, call: WebhookCall<'a>) -> BoxFuture<'a, Result<Bytes, String>>;

    /// The end of the message about a webhook that has failed.
    fn advice(&self, _configuration: &Value) -> String {
        String::new()
    }
}

pub struct WebhookCall<'a> {
    /// The whole object that lists the webhook.
    pub configuration: &'a Value,
    pub client_config: &'a Value,
    pub review: Bytes,
    pub timeout: Duration,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Operation {
    Create,
    Update,
    Delete,
}

/// A write before it is validated and stored.
pub struct AdmissionRequest {
    pub operation: Operation,
    pub user: Arc<User>,
    pub scrutiny: Scrutiny,
    pub resource: Arc<Resource>,
    pub subresource: String,
    pub namespace: Option<String>,
    /// Empty until a generated name has been chosen.
    pub name: String,
    pub dry_run: bool,
    /// The object to store. Hooks may change it. Null for a deletion.
    pub object: Value,
    /// The stored object. Null for a creation.
    pub old: Arc<Value>,
    /// The body of the request as the client sent it.
    pub body: Bytes,
    /// Whether the body is a patch that leaves all other fields as they are, unlike an applied one.
    pub is_partial: bool,
    /// Hooks may add annotations for the audit log.
    pub annotations: Vec<(String, String)>,
}

/// A hook of the embedder. Hooks run on every write, in the order of
/// [`Config::admission`](crate::Config).
pub trait Admission: Send + Sync {
    /// Can refuse a request that the user's roles allow. Runs before the body is read.
    fn authorize(&self, _user: &User, _request: &RequestInfo) -> Result<(), Failure> {
        Ok(())
    }

    /// A verb that also lets a request in. The hook must then refuse all that the verb does not cover.
    fn lesser_verb(&self, _request: &RequestInfo) -> Option<&'static str> {
        None
    }

    /// Reviews a write. Returned warnings become `Warning` headers. An error refuses the write.
    fn review(&self, request: &mut AdmissionRequest) -> Result<Vec<String>, Failure>;

    /// May change an object in the write that begins its deletion.
    fn begin_deletion(&self, _object: &mut Value) {}

    /// Without one, the server stores configurations of admission, and does not act on them.
    fn enforcer(&self) -> Option<&dyn Enforcer> {
        None
    }

    /// A warning for any request, including discovery.
    fn warning(&self, _request: &RequestInfo) -> Option<String> {
        None
    }
}
