//! The applications, the workloads and the faults of pods on one cluster. A healthy pod takes no memory.

use std::{collections::BTreeMap, sync::Arc};

use jiff::Timestamp;
use kogge_api::flux::LiveHealth;
use kogge_model::{ObjectKey, object};
use kogge_sync::fault::{self, Fault, Sign, excerpt};
use serde_json::Value;

use super::{Application, POD, Tool, workload::Workload};

/// An object of one of the kinds that [`Contents`] has.
pub enum Item {
    Application(Arc<Application>),
    Workload(Arc<Workload>),
    /// `None` for a pod without faults.
    Pod(ObjectKey, Option<Arc<Signs>>),
}

#[derive(Debug, PartialEq)]
pub struct Signs {
    workload: ObjectKey,
    all: Vec<Sign>,
}

impl Item {
    pub fn of(live: &Value) -> Self {
        let key = ObjectKey::of(live);
        if Tool::of(&key).is_some() {
            Self::Application(Application::of(live).into())
        } else if POD.matches(&key) {
            Self::Pod(key, signs(live).map(Arc::new))
        } else {
            Self::Workload(Workload::of(live).into())
        }
    }
}

fn signs(pod: &Value) -> Option<Signs> {
    let (kind, name) = fault::workload(pod)?;
    let mut all = Sign::all(pod, &[]);
    // Only a read of the ConfigMap or the Secret could confirm these causes.
    all.retain(|it| it.cause.unless_exists.is_none());
    let workload =
        ObjectKey::new(object::workload_group(kind)?, kind, object::namespace(pod), name);
    (!all.is_empty()).then_some(Signs { workload, all })
}

#[derive(Clone, Debug, Default)]
pub struct Contents {
    pub applications: BTreeMap<ObjectKey, Arc<Application>>,
    pub(super) workloads: BTreeMap<ObjectKey, Arc<Workload>>,
    pods: BTreeMap<ObjectKey, Arc<Signs>>,
    /// The reason why a kind could not be read, by the kind's name. Its objects may be outdated.
    pub unread: BTreeMap<String, String>,
}

impl Contents {
    /// Returns whether the contents have changed.
    pub fn upsert(&mut self, item: Item) -> bool {
        match item {
            Item::Application(it) => put(&mut self.applications, it.key.clone(), it),
            Item::Workload(it) => put(&mut self.workloads, it.key.clone(), it),
            Item::Pod(key, Some(signs)) => put(&mut self.pods, key, signs),
            healthy @ Item::Pod(_, None) => self.remove(&healthy),
        }
    }

    /// Returns whether the contents have changed.
    pub fn remove(&mut self, item: &Item) -> bool {
        match item {
            Item::Application(it) => self.applications.remove(&it.key).is_some(),
            Item::Workload(it) => self.workloads.remove(&it.key).is_some(),
            Item::Pod(key, _) => self.pods.remove(key).is_some(),
        }
    }

    /// Forgets the objects of a kind, and its failure.
    pub fn clear(&mut self, kind: &str) {
        self.applications.retain(|key, _| key.kind != kind);
        self.workloads.retain(|key, _| key.kind != kind);
        self.pods.retain(|key, _| key.kind != kind);
        self.unread.remove(kind);
    }

    /// Records that a kind could not be read.
    pub fn fail(&mut self, kind: &str, why: &str) {
        self.unread.insert(kind.to_owned(), excerpt(why).trim_end_matches('.').to_owned());
    }

    pub fn workload_keys(&self) -> impl Iterator<Item = &ObjectKey> {
        self.workloads.keys()
    }

    /// Returns the fault of each workload that has one.
    pub(super) fn faults(&self, now: Timestamp) -> BTreeMap<&ObjectKey, Fault> {
        let mut signs = BTreeMap::<_, Vec<&Sign>>::new();
        for pod in self.pods.values() {
            signs.entry(&pod.workload).or_default().extend(&pod.all);
        }
        let fault = |(key, all): (_, Vec<&Sign>)| Some((key, Sign::fault(all.into_iter(), now)?));
        signs.into_iter().filter_map(fault).collect()
    }

    /// Returns the cause for each CronJob whose newest Job with a result has failed. A Job whose pods
    /// cannot start never ends, so their fault is a result too.
    pub(super) fn failed_cron_jobs(
        &self,
        faults: &BTreeMap<&ObjectKey, Fault>,
    ) -> BTreeMap<&ObjectKey, String> {
        let mut jobs: Vec<_> = self.workloads.values().filter(|it| it.cron_job.is_some()).collect();
        jobs.sort_by_key(|it| it.created);
        let mut failed = BTreeMap::new();
        for job in jobs {
            let cron_job = job.cron_job.as_ref().and_then(|it| self.workloads.get(it));
            let Some(cron_job) = cron_job else { continue };
            let rating = job.rate(faults.get(&job.key));
            // A limit of the history may have removed a later Job that has succeeded.
            if rating.health == LiveHealth::Healthy || cron_job.last_success > job.created {
                failed.remove(&cron_job.key);
            } else if rating.health.is_fault() {
                failed.insert(&cron_job.key, format!("Job {}: {}", job.key.name, rating.message));
            }
        }
        failed
    }
}

fn put<T: PartialEq>(all: &mut BTreeMap<ObjectKey, Arc<T>>, key: ObjectKey, new: Arc<T>) -> bool {
    let has_changed = all.get(&key) != Some(&new);
    all.insert(key, new);
    has_changed
}
