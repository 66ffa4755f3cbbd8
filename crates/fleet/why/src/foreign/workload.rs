//! The fields of a workload that its health and its owner depend on.

use jiff::Timestamp;
use kogge_api::flux::{LiveHealth, LiveObject};
use kogge_model::{ObjectKey, Part, json, object};
use kogge_sync::{
    fault::{self, Fault},
    fields,
    health::{self, Health},
    live::{self, owner_labels},
    ownership::{KUSTOMIZATION_MANAGER, is_applied},
};
use serde_json::Value;

use super::{CRON_JOB, JOB, KINDS, messages::short};

const TRACKING_ID: &str = "argocd.argoproj.io/tracking-id";
const INSTANCE_LABEL: &str = "app.kubernetes.io/instance";

/// The fields that [`live::rate`] reads.
const RATED: Part = Part::Only(&[
    ("apiVersion", Part::Whole),
    ("kind", Part::Whole),
    ("spec", Part::Only(&[("replicas", Part::Whole)])),
    ("status", Part::Except(&[("conditions", CONDITION)])),
]);
const CONDITION: Part = Part::Only(&[("type", Part::Whole), ("status", Part::Whole)]);

const MOST_IMAGES: usize = 10;

/// A label or annotation with which a workload names its application.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Mark {
    /// Charts set this label too, so it counts only for a workload in the Application's status.
    Instance(String),
    TrackingId(String),
    Flux(ObjectKey),
}

#[derive(Debug, PartialEq)]
pub struct Workload {
    pub(super) key: ObjectKey,
    pub(super) marks: Vec<Mark>,
    /// A Job of a CronJob or of an operator. Such Jobs come and go.
    pub(super) is_transient: bool,
    /// kogge has applied the workload.
    pub(super) is_own: bool,
    /// The CronJob that has created this Job.
    pub(super) cron_job: Option<ObjectKey>,
    pub(super) created: Option<Timestamp>,
    /// The end of a CronJob's last Job that has succeeded.
    pub(super) last_success: Option<Timestamp>,
    found: Health,
    /// The rating without a fault of the pods.
    rating: LiveObject,
    /// [`RATED`] as JSON, which takes a tenth of the memory of a [`Value`].
    rated: String,
}

impl Workload {
    pub(super) fn of(live: &Value) -> Self {
        let key = ObjectKey::of(live);
        // The time only matters for a Pod.
        let mut found = health::health(live, Timestamp::UNIX_EPOCH);
        found.message = short(&found.message);
        let (health, message) = live::rate(found.clone(), live, None);
        let pods = fault::pods(live);
        let rating = LiveObject {
            id: String::new(),
            health,
            message,
            ready: pods.map(|(ready, _)| ready),
            replicas: pods.map(|(_, desired)| desired),
            images: live::images(live).iter().take(MOST_IMAGES).map(|it| short(it)).collect(),
        };
        let controller = fault::workload(live);
        let has_controller = controller.is_some();
        let cron_job = controller.filter(|(kind, _)| *kind == CRON_JOB.name && JOB.matches(&key));
        let by_instance = fields::entries(live).any(|it| it.manager == KUSTOMIZATION_MANAGER);
        Self {
            marks: marks(live, &key, has_controller),
            is_transient: has_controller && JOB.matches(&key),
            is_own: is_applied(live) || by_instance,
            cron_job: cron_job.map(|(_, name)| CRON_JOB.key(&key.namespace, name)),
            created: json::time(&live["metadata"]["creationTimestamp"]),
            last_success: json::time(&live["status"]["lastSuccessfulTime"]),
            key,
            found,
            rating,
            rated: RATED.copy(live).to_string(),
        }
    }

    pub(super) fn rate(&self, fault: Option<&Fault>) -> LiveObject {
        if fault.is_none() {
            return self.rating.clone();
        }
        let live = serde_json::from_str(&self.rated).unwrap_or_default();
        let (health, message) = live::rate(self.found.clone(), &live, fault);
        LiveObject { health, message, ..self.rating.clone() }
    }
}

/// The rating of a workload that kogge could not find or read.
pub(super) fn unrated(health: LiveHealth, message: &str) -> LiveObject {
    LiveObject { health, message: message.to_owned(), ..LiveObject::default() }
}

/// Operators copy the labels and annotations of their resources to the workloads that they create.
fn marks(live: &Value, key: &ObjectKey, has_controller: bool) -> Vec<Mark> {
    let ObjectKey { group, kind, namespace, name } = key;
    let own_id = format!(":{group}/{kind}:{namespace}/{name}");
    let tracking = object::annotation(live, TRACKING_ID).and_then(|it| it.strip_suffix(&own_id));
    let mut all = Vec::from_iter(tracking.map(|it| Mark::TrackingId(short(it))));
    all.extend(object::label(live, INSTANCE_LABEL).map(|it| Mark::Instance(short(it))));
    let [_, of_flux @ ..] = KINDS;
    for owner in of_flux.iter().filter(|_| !has_controller) {
        let labels = owner_labels(owner.name).map(|it| object::label(live, it));
        if let [Some(name), Some(namespace)] = labels {
            all.push(Mark::Flux(owner.key(namespace, name)));
        }
    }
    all
}
