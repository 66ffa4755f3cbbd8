//! Reads the input of [`decide`](super::decide) about one request.
//!
//! A whole fleet renews within a minute after an outage of its hub. So the work for a renewal does
//! not grow with the fleet: it reads one Cluster, and no other request.

use std::{collections::BTreeMap, sync::Arc};

use jiff::Timestamp;
use kogge_api::{fleet::Cluster, kind::CLUSTER};
use kogge_engine::cache::Cache;
use kogge_model::ObjectKey;
use kogge_protocol::BOOTSTRAPPERS;
use kogge_state::kinds::cluster_key;
use serde_json::Value;

use super::decide::{Observed, Request};
use crate::pull::Bootstrap;

/// The objects of the hub.
pub(super) trait Objects {
    fn value(&self, key: &ObjectKey) -> Option<Value>;
    fn clusters(&self) -> Vec<Arc<Cluster>>;
}

impl Objects for Cache {
    fn value(&self, key: &ObjectKey) -> Option<Value> {
        Self::value(self, key)
    }

    fn clusters(&self) -> Vec<Arc<Cluster>> {
        self.shared_all(CLUSTER)
    }
}

pub(super) fn observe(
    objects: &impl Objects,
    answered: &Answered,
    hub: &str,
    now: Timestamp,
    request: Request,
) -> Observed {
    let token = Bootstrap::id_of_user(&request.username);
    let token = token.and_then(|it| objects.value(&Bootstrap::key(it)));
    let token = token.as_ref().and_then(Bootstrap::of);
    let mut seen = Observed {
        now,
        hub: hub.to_owned(),
        token,
        cluster: None,
        duplicate: None,
        answered: Vec::new(),
        request,
    };
    // Only the age of an answered request matters.
    if seen.request.answered {
        return seen;
    }
    let used_by = seen.token.as_ref().and_then(|it| it.used_by.as_deref());
    seen.answered = answered.others(&seen.request, used_by);
    let name = &seen.request.introduction.name;
    let id = &seen.request.introduction.id;
    let read = |it| serde_json::from_value::<Cluster>(it).ok();
    let key = cluster_key(name);
    seen.cluster = objects.value(&key).and_then(read);
    // A member's certificate already proves its identity.
    if seen.request.is_in(BOOTSTRAPPERS) {
        let mut clusters = objects.clusters().into_iter();
        let duplicate = clusters.find(|it| it.spec.id == *id && it.metadata.name != *name);
        seen.duplicate = duplicate.map(|it| it.metadata.name.clone());
    }
    seen
}

/// The answered requests that are still stored, by user and by name.
#[derive(Debug, Default)]
pub(super) struct Answered {
    requests: BTreeMap<String, BTreeMap<String, Entry>>,
    /// The user of each request.
    users: BTreeMap<String, String>,
}

#[derive(Debug)]
struct Entry {
    made: Option<Timestamp>,
    mark: String,
}

impl Answered {
    pub fn insert(&mut self, request: &Request) {
        self.remove(&request.name);
        let entry = Entry { made: request.made, mark: request.mark() };
        let requests = self.requests.entry(request.username.clone()).or_default();
        requests.insert(request.name.clone(), entry);
        self.users.insert(request.name.clone(), request.username.clone());
    }

    pub fn remove(&mut self, name: &str) {
        let Some(user) = self.users.remove(name) else { return };
        let Some(requests) = self.requests.get_mut(&user) else { return };
        requests.remove(name);
        if requests.is_empty() {
            self.requests.remove(&user);
        }
    }

    /// The names of the user's other requests, the oldest first. The request that used the token is
    /// omitted, since its agent may not have its certificate yet.
    fn others(&self, request: &Request, used_by: Option<&str>) -> Vec<String> {
        let requests = self.requests.get(&request.username).into_iter().flatten();
        let mut others: Vec<_> = requests
            .filter(|(name, it)| **name != request.name && used_by != Some(&it.mark))
            .collect();
        others.sort_by_key(|(_, it)| it.made);
        others.into_iter().map(|(name, _)| name.clone()).collect()
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use kogge_apiserver::user::CERTIFICATE_URIS;
    use kogge_engine::cache::Object;
    use kogge_model::well_known::CERTIFICATES_GROUP;
    use kogge_protocol::{CLUSTERS, INTRODUCTION, user_of};
    use serde_json::json;

    use super::{
        super::{
            KIND,
            decide::{Effect, decide},
        },
        *,
    };
    use crate::pull::origin;

    const FLEET: usize = 1_000;

    /// Counts the objects that are read.
    #[derive(Default)]
    struct Counted {
        cache: Cache,
        read: Cell<usize>,
    }

    impl Counted {
        fn insert(&self, group: &str, kind: &str, object: &Value) {
            let name = object["metadata"]["name"].as_str().expect("it has a name");
            let bytes = object.to_string().into();
            let object = Object::new(bytes, 1);
            self.cache.update(&ObjectKey::new(group, kind, "", name), Some(object));
        }
    }

    impl Objects for Counted {
        fn value(&self, key: &ObjectKey) -> Option<Value> {
            self.read.update(|it| it + 1);
            self.cache.value(key)
        }

        fn clusters(&self) -> Vec<Arc<Cluster>> {
            let found = self.cache.clusters();
            self.read.update(|it| it + found.len());
            found
        }
    }

    fn renewal(cluster: &str, name: &str) -> Value {
        let introduction = json!({"name": cluster, "id": cluster}).to_string();
        json!({
            "metadata": {"name": name, "annotations": {INTRODUCTION: introduction}},
            "spec": {
                "username": user_of(cluster), "uid": cluster, "groups": [CLUSTERS],
                "extra": {CERTIFICATE_URIS: [origin::certificate_uri("one", cluster)]},
            },
        })
    }

    #[test]
    fn thousand_renewals_read_a_thousand_clusters() {
        let objects = Counted::default();
        let names: Vec<String> = (0..FLEET).map(|it| format!("c{it}")).collect();
        for name in &names {
            let cluster =
                json!({"metadata": {"name": name}, "spec": {"id": name, "syncMode": "Pull"}});
            objects.insert(CLUSTER.group, CLUSTER.name, &cluster);
            objects.insert(CERTIFICATES_GROUP, KIND, &renewal(name, name));
        }
        let mut answered = Answered::default();
        for name in &names {
            let mut request = Request::of(&renewal(name, name));
            let seen = observe(&objects, &answered, "one", Timestamp::UNIX_EPOCH, request.clone());
            assert!(matches!(&decide(&seen)[..], [Effect::Issue(..)]), "{seen:?}");
            request.answered = true;
            answered.insert(&request);
            // The hub checks each request again when its answer is stored.
            observe(&objects, &answered, "one", Timestamp::UNIX_EPOCH, request);
        }
        assert_eq!(objects.read.get(), FLEET);
    }

    #[test]
    fn answered_requests_of_a_user_are_listed_until_they_are_removed() {
        let mut answered = Answered::default();
        let request = |cluster: &str, name: &str, second| {
            let made = Timestamp::from_second(second).ok();
            Request { made, object_uid: name.into(), ..Request::of(&renewal(cluster, name)) }
        };
        for (cluster, name, second) in
            [("eu", "a", 3), ("eu", "b", 1), ("eu", "c", 2), ("us", "d", 0)]
        {
            answered.insert(&request(cluster, name, second));
        }
        let new = request("eu", "new", 4);
        assert_eq!(answered.others(&new, None), ["b", "c", "a"]);
        let used_by = request("eu", "b", 1).mark();
        assert_eq!(answered.others(&new, Some(&used_by)), ["c", "a"]);
        answered.remove("c");
        assert_eq!(answered.others(&new, None), ["b", "a"]);
        for name in ["a", "b", "d"] {
            answered.remove(name);
        }
        assert!(answered.requests.is_empty() && answered.users.is_empty());
    }
}
