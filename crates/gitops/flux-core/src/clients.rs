//! The clients of clusters, and the limits that keep a slow cluster from using all workers.
//!
//! A client remembers the kinds of its cluster, so it is kept between attempts.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex},
    time::Duration,
};

use kogge_model::locks;
use kogge_owners::place::Place;
use tokio::{
    sync::{OwnedSemaphorePermit, Semaphore},
    time::Instant,
};

use crate::reader::Reader;

/// The attempts that one cluster may have at the same time.
const IN_CLUSTER: usize = 4;
/// The time for which an unused client is kept.
const KEPT: Duration = Duration::from_mins(15);

/// A place, a user, and the digest of the kubeconfig.
type Id = (Place, Option<String>, String);

pub struct Clients {
    pub started: Instant,
    all: Mutex<BTreeMap<Id, (Reader, Instant)>>,
    limits: Mutex<BTreeMap<Place, Arc<Semaphore>>>,
}

impl Default for Clients {
    fn default() -> Self {
        Self { started: Instant::now(), all: Mutex::default(), limits: Mutex::default() }
    }
}

impl Clients {
    /// The wait of an owner that has got no turn.
    pub const NEXT_TURN: Duration = Duration::from_millis(250);
    /// The wait of an owner whose cluster is unavailable.
    pub const NEXT_TRY: Duration = Duration::from_secs(5);

    /// Allows an attempt until it is dropped. `None` if the cluster has enough of them.
    pub fn turn(&self, place: &Place) -> Option<OwnedSemaphorePermit> {
        let mut all = locks::lock(&self.limits);
        all.retain(|_, it| Arc::strong_count(it) > 1);
        let size = if *place == Place::Hub { Semaphore::MAX_PERMITS } else { IN_CLUSTER };
        let limit = all.entry(place.clone()).or_insert_with(|| Arc::new(Semaphore::new(size)));
        limit.clone().try_acquire_owned().ok()
    }

    pub fn find(&self, id: &Id) -> Option<Reader> {
        let mut all = locks::lock(&self.all);
        let (client, used) = all.get_mut(id)?;
        *used = Instant::now();
        Some(client.clone())
    }

    pub fn keep(&self, id: Id, client: Reader) -> Reader {
        let mut all = locks::lock(&self.all);
        all.retain(|_, (_, since)| since.elapsed() < KEPT);
        all.insert(id, (client.clone(), Instant::now()));
        client
    }
}
