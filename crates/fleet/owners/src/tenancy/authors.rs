//! Names the object and the person behind a write of an instance, for the audit log and for rules of
//! admission.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex},
};

use kogge_apiserver::User;
use kogge_engine::hub_client::checked_hub;
use kogge_model::{ObjectKey, locks, object};
use serde_json::Value;

/// A refused write leaves an entry too, so all go at this number.
const MAX_AUTHORS: usize = 10_000;

/// The cause of a write.
#[derive(Clone, Debug)]
pub struct Cause {
    /// The parent, or the instance whose result has the written object.
    pub writer: ObjectKey,
    /// The revision of the writer's source.
    pub revision: Option<String>,
    /// The user who has changed a parent, or the author of a commit.
    pub author: Option<String>,
}

impl Cause {
    pub fn new(writer: ObjectKey) -> Self {
        Self { writer, revision: None, author: None }
    }

    pub(super) fn user(self) -> User {
        let mut user = checked_hub();
        let facts = [
            ("kogge.dev/written-by", Some(self.writer.to_string())),
            ("kogge.dev/revision", self.revision),
            ("kogge.dev/author", self.author),
        ];
        for (name, value) in facts {
            user.extra.extend(value.map(|it| (name.to_owned(), vec![it])));
        }
        user
    }
}

struct Change {
    spec: String,
    user: String,
}

/// The last user who has changed the spec of each possible parent since this hub has started.
#[derive(Clone, Default)]
pub struct Authors(Arc<Mutex<BTreeMap<ObjectKey, Change>>>);

impl Authors {
    /// Call this for a Kustomization or a HelmRelease with a new spec that is about to be stored.
    pub fn record(&self, owner: &Value, user: &str) {
        let mut all = locks::lock(&self.0);
        if all.len() >= MAX_AUTHORS {
            all.clear();
        }
        all.insert(ObjectKey::of(owner), Change { spec: spec_hash(owner), user: user.to_owned() });
    }

    /// `None` unless the parent has the spec that was recorded last.
    pub fn of(&self, parent: &Value) -> Option<String> {
        let all = locks::lock(&self.0);
        let change = all.get(&ObjectKey::of(parent)).filter(|it| it.spec == spec_hash(parent));
        change.filter(|_| !object::is_deleting(parent)).map(|it| it.user.clone())
    }
}

fn spec_hash(owner: &Value) -> String {
    kogge_sync::canonical::hash(&kogge_sync::canonical::bytes(&owner["spec"]))
}
