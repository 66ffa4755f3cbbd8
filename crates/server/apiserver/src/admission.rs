//! Admission hooks, with which the embedder changes or refuses writes and adds warnings.

use std::sync::Arc;

use bytes::Bytes;
use serde_json::Value;

use crate::{registry::Resource, request::RequestInfo, status::Failure, user::User};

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
    pub resource: Arc<Resource>,
    pub subresource: String,
    pub namespace: Option<String>,
    /// Empty until a generated name has been chosen.
    pub name: String,
    pub dry_run: bool,
    /// The object to store. Hooks may change it. Null for a deletion.
    pub object: Value,
    /// The stored object. Null for a creation.
    pub old: Value,
    /// The body of the request as the client sent it.
    pub body: Bytes,
}

/// A hook of the embedder. Hooks run on every write, in the order of
/// [`Config::admission`](crate::Config).
pub trait Admission: Send + Sync {
    /// Can refuse a request that the user's roles allow. Runs before the body is read.
    fn authorize(&self, _user: &User, _request: &RequestInfo) -> Result<(), Failure> {
        Ok(())
    }

    /// Reviews a write. Returned warnings become `Warning` headers. An error refuses the write.
    fn review(&self, request: &mut AdmissionRequest) -> Result<Vec<String>, Failure>;

    /// A warning for any request, including discovery.
    fn warning(&self, _request: &RequestInfo) -> Option<String> {
        None
    }
}
