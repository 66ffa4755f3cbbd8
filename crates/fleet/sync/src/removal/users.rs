//! Finds the Secrets that data needs.

use super::{Candidate, Content};

/// An object with data, and the workloads that name it, as one that mounts a PVC does.
pub(super) struct Data<'a> {
    object: &'a Candidate,
    users: Vec<&'a Candidate>,
}

impl<'a> Data<'a> {
    /// `None` for an object that is no data.
    pub fn of(object: &'a Candidate, all: &'a [Candidate]) -> Option<Self> {
        let users = all.iter().filter(|other| other.is_workload() && other.names(&object.key));
        (object.content == Content::Data).then(|| Self { object, users: users.collect() })
    }

    /// Whether the data names a Secret, or one of its users does.
    pub fn needs(&self, secret: &Candidate) -> bool {
        let Self { object, users } = self;
        // The workload of a PVC goes first if only data waits. Any Secret of the namespace may then be its password.
        let has_lost_user = object.key.kind == "PersistentVolumeClaim"
            && object.key.namespace == secret.key.namespace
            && users.is_empty();
        has_lost_user
            || object.names(&secret.key)
            || users.iter().any(|workload| workload.names(&secret.key))
    }
}
