//! The trait of a provider, and its types.

use std::collections::BTreeMap;

use async_trait::async_trait;
use kogge_api::{
    ObjectMeta,
    nodes::{InstanceState, NodeTemplate},
};
use kogge_model::{terminal::printable, text};
use serde::Deserialize;

/// The length of a message in characters. It ends up in conditions and Events.
const LONGEST_MESSAGE: usize = 600;

/// A source of machines.
///
/// The driver makes one call at a time, limits its time, and retries it. So a provider repeats a
/// write itself only if that has had no effect for certain. A write that fails may have had its effect.
#[async_trait]
pub trait Provider: Send + Sync {
    /// The `spec.provider` of its NodeGroups.
    fn name(&self) -> &'static str;

    /// Returns all groups. The answer may be as old as [`Settings::lag`](crate::Settings::lag).
    async fn list(&self) -> Result<Listing, Error>;

    /// Changes the size from `group.size` to `size`. A lower size only cancels requests: it is never
    /// below the number of instances that stay.
    async fn set_size(&self, group: &Group, size: u32) -> Result<(), Error>;

    /// Removes one instance, and leaves the group with `size`. That is `group.size - 1`, or
    /// `group.size` if the instance is replaced or was in excess.
    async fn remove(&self, group: &Group, instance: &str, size: u32) -> Result<(), Error>;
}

/// The groups by their id. A group that cannot be read has its error, and hides no other.
pub type Listing = BTreeMap<String, Result<Group, Error>>;

/// Equal machines whose number the provider keeps.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Group {
    /// The name that cluster-autoscaler gives the group.
    pub id: String,
    pub min: u32,
    pub max: u32,
    /// The number of instances that the provider is asked for.
    pub size: u32,
    /// May be empty: a live node then predicts the next one.
    pub template: NodeTemplate,
    /// The reason why `template` is empty or incomplete. The NodeGroup then keeps the missing parts
    /// of its last template, and has a warning.
    pub template_fault: Option<Error>,
    /// The price of a node for an hour, as a decimal number.
    pub price: Option<String>,
    /// By the `spec.providerID` of their Node. Requests without a machine may be left out.
    pub instances: BTreeMap<String, InstanceState>,
    /// The lack of stock or quota that keeps the present requests open.
    pub shortage: Option<Error>,
    /// The reason why nobody should scale the group now.
    pub obstacle: Option<Error>,
    /// The provider replaces the machines, as in a rollout.
    pub is_updating: bool,
    /// Settings that work, but badly.
    pub warnings: Vec<String>,
    /// The Nodes of the instances to remove, by instance. The driver sets them, for providers that
    /// find a machine by the name or the labels of its Node.
    pub leaving: BTreeMap<String, ObjectMeta>,
}

impl Group {
    /// Returns the number of instances that are not being deleted.
    pub fn staying(&self) -> u32 {
        let staying = self.instances.values().filter(|it| **it != InstanceState::Deleting);
        u32::try_from(staying.count()).unwrap_or(u32::MAX)
    }

    /// Raises the minimum to the running machines. Open requests can still be cancelled.
    pub fn keep_machines(&mut self) {
        let running = self.instances.values().filter(|it| **it == InstanceState::Running);
        let running = u32::try_from(running.count()).unwrap_or(u32::MAX);
        self.min = self.min.max(running.min(self.size).min(self.max));
    }
}

/// A failure with its cause and its fix. The message is the same for each repetition.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub struct Error {
    pub kind: ErrorKind,
    message: String,
    /// The provider has turned the call away, so it is certain to have no effect.
    pub is_unapplied: bool,
}

/// The name of a kind is the reason of its condition.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
pub enum ErrorKind {
    OutOfStock,
    OutOfQuota,
    /// Credentials are missing or refused, or lack a right.
    RightsMissing,
    Throttled,
    /// The provider failed, or did not answer.
    Unavailable,
    NotFound,
    /// A setting, a tag or an answer is wrong.
    Invalid,
    /// The provider, or the state of the group, forbids the change.
    Refused,
}

impl Error {
    pub fn new(kind: ErrorKind, message: impl AsRef<str>) -> Self {
        Self { kind, message: line(message.as_ref()), is_unapplied: false }
    }

    /// Whether a retry is likely to help.
    pub fn is_passing(&self) -> bool {
        matches!(self.kind, ErrorKind::Throttled | ErrorKind::Unavailable)
    }

    pub(crate) fn is_shortage(&self) -> bool {
        matches!(self.kind, ErrorKind::OutOfStock | ErrorKind::OutOfQuota)
    }
}

/// Returns a provider's text as one printable line of limited length.
pub(crate) fn line(message: &str) -> String {
    text::shorten(&printable(message.trim()), LONGEST_MESSAGE)
}
