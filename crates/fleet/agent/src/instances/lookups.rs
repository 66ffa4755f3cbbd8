//! Finds the newest version of an object: in its watch, or else by a request.
//!
//! A watch may be behind the hub's last write. It also lacks the objects that have lost their owner's
//! label, and those of a kind that the agent may not watch. So only a request proves that an object is
//! missing.

use std::{collections::BTreeMap, time::Duration};

use futures::{StreamExt as _, stream};
use kogge_client::{Client, Error};
use kogge_model::ObjectKey;
use kogge_sync::status::is_reported;
use tokio::time::Instant;

use super::watches::{Kind, Seen, State, is_absent};

/// The time in which the repair usually restores a deleted object.
const RESTORE: Duration = Duration::from_secs(1);
/// The time between two requests for one object. With many objects it grows to [`EACH`] for each.
const POLL: Duration = Duration::from_secs(15);
const EACH: Duration = Duration::from_millis(100);
/// The time for which the objects of a failed watch still count.
const OUTDATED: Duration = Duration::from_secs(5);
const AT_ONCE: usize = 8;

#[derive(Clone)]
pub(super) enum Found {
    Object(Seen),
    /// The last version of a job that was deleted after its end.
    Expired(Seen),
    Missing,
    Forbidden(String),
    Failed(String),
}

struct Lookup {
    due: Instant,
    /// `None` until the first request has ended.
    found: Option<Found>,
}

#[derive(Default)]
pub(super) struct Lookups(BTreeMap<ObjectKey, Lookup>);

impl Lookups {
    /// Distrusts the watch until a request for the object has ended.
    pub fn refresh(&mut self, key: &ObjectKey) {
        self.0.insert(key.clone(), Lookup { due: Instant::now(), found: None });
    }

    pub fn retain(&mut self, is_needed: impl Fn(&ObjectKey) -> bool) {
        self.0.retain(|key, _| is_needed(key));
    }

    pub fn next_due(&self) -> Option<Instant> {
        self.0.values().map(|it| it.due).min()
    }

    /// `None` while the answer is on its way.
    pub fn find(&mut self, kind: &Kind, key: &ObjectKey) -> Option<Found> {
        match &kind.state {
            State::Listing => return None,
            State::Broken(since, _) if since.elapsed() < OUTDATED => return None,
            State::Broken(_, why) => return Some(Found::Failed(why.clone())),
            State::Live | State::Refused => {}
        }
        let Some(watched) = kind.objects.get(key).or_else(|| with_same_id(kind, key)) else {
            let first = || Lookup { due: Instant::now() + RESTORE, found: None };
            return match &self.0.entry(key.clone()).or_insert_with(first).found {
                Some(Found::Missing) => {
                    Some(kind.expired.get(key).cloned().map_or(Found::Missing, Found::Expired))
                }
                found => found.clone(),
            };
        };
        match self.0.get(key).map(|it| &it.found) {
            Some(None) => None,
            Some(Some(Found::Object(read))) if is_ahead(read, watched) => {
                Some(Found::Object(read.clone()))
            }
            _ => {
                self.0.remove(key);
                Some(Found::Object(watched.clone()))
            }
        }
    }

    pub async fn request_due(&mut self, client: &Client) {
        let now = Instant::now();
        let due = self.0.iter().filter(|(_, it)| it.due <= now);
        let keys: Vec<ObjectKey> = due.map(|(key, _)| key.clone()).collect();
        let requests = stream::iter(keys).map(|key| request(client.clone(), key));
        let answers: Vec<_> = requests.buffer_unordered(AT_ONCE).collect().await;
        let pause = POLL.max(EACH.saturating_mul(self.0.len().try_into().unwrap_or(u32::MAX)));
        for (key, found) in answers {
            self.0.insert(key, Lookup { due: Instant::now() + pause, found: Some(found) });
        }
    }
}

/// An inventory writes a `:` in a name as `__`, so a name that has `__` itself cannot be read back.
fn with_same_id<'a>(kind: &'a Kind, key: &ObjectKey) -> Option<&'a Seen> {
    let mut all = kind.objects.iter().take_while(|_| key.name.contains(':'));
    let is_same = |other: &ObjectKey| {
        other.namespace == key.namespace && other.name.replace("__", ":") == key.name
    };
    all.find(|(other, _)| is_same(other)).map(|(_, seen)| seen)
}

fn is_ahead(read: &Seen, watched: &Seen) -> bool {
    let (uid, generation) = &read.version;
    let (watched_uid, watched_generation) = &watched.version;
    uid != watched_uid || generation > watched_generation
}

async fn request(client: Client, key: ObjectKey) -> (ObjectKey, Found) {
    let found = match read(&client, &key).await {
        Ok(seen) => Found::Object(seen),
        Err(error) if is_absent(&error) => Found::Missing,
        Err(error) if error.is_forbidden() => Found::Forbidden(error.fault.to_string()),
        Err(error) => Found::Failed(error.chain()),
    };
    (key, found)
}

/// The cluster may no longer serve the version in the inventory.
async fn read(client: &Client, key: &ObjectKey) -> Result<Seen, Error> {
    let resource = client.resource_of_kind(&key.group, &key.kind).await?;
    if is_reported(&key.group, &key.kind) {
        return client.get(&resource, &key.namespace, &key.name).await.map(Seen::of);
    }
    client.get_metadata(&resource, &key.namespace, &key.name).await.map(|it| Seen::of_metadata(&it))
}
