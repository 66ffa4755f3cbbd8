//! Reads Machines and MachineSets in both versions of the API, and finds those of a group. Pure.

use kogge_api::nodes::InstanceState;
use kogge_model::object;
use kogge_provider::{Error, ErrorKind, messages::classify};
use serde_json::Value;

/// A Machine with this annotation is deleted first when its group shrinks. Any value counts.
pub(crate) const DELETE_ANNOTATION: &str = "cluster.x-k8s.io/delete-machine";

/// kogge's value of [`DELETE_ANNOTATION`].
pub(crate) const OWN_MARK: &str = "kogge";

const REVISION_ANNOTATION: &str = "machinedeployment.clusters.x-k8s.io/revision";

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Mark {
    None,
    Own,
    Foreign,
}

pub(crate) struct Machine {
    pub name: String,
    pub uid: String,
    /// The provider id, or `machine:NAME` until the Machine has one.
    pub id: String,
    pub state: InstanceState,
    pub mark: Mark,
    pub has_failed: bool,
    pub shortage: Option<Error>,
    owner: String,
    is_outdated: bool,
}

pub(crate) struct Set {
    uid: String,
    owner: String,
    revision: u64,
    replicas: i64,
}

/// The Machines of one group.
pub(crate) struct Members<'a> {
    pub machines: Vec<&'a Machine>,
    pub is_updating: bool,
}

impl Machine {
    pub fn read(machine: &Value) -> Self {
        let name = object::name(machine);
        let provider_id = object::text(machine, "/spec/providerID");
        let (id, mut state) = match provider_id {
            "" => (format!("machine:{name}"), InstanceState::Requested),
            id => (id.to_owned(), InstanceState::Running),
        };
        if object::is_deleting(machine) {
            state = InstanceState::Deleting;
        }
        let failure = failure(machine);
        Self {
            name: name.to_owned(),
            uid: object::uid(machine).to_owned(),
            id,
            state,
            mark: match object::annotation(machine, DELETE_ANNOTATION) {
                None => Mark::None,
                Some(OWN_MARK) => Mark::Own,
                Some(_) => Mark::Foreign,
            },
            has_failed: !failure.is_empty(),
            shortage: (state == InstanceState::Requested)
                .then(|| shortage(machine, failure))
                .flatten(),
            owner: owner(machine).to_owned(),
            is_outdated: condition(machine, "UpToDate")["status"] == "False",
        }
    }
}

impl Set {
    pub fn read(set: &Value) -> Self {
        let revision = object::annotation(set, REVISION_ANNOTATION).and_then(|it| it.parse().ok());
        Self {
            uid: object::uid(set).to_owned(),
            owner: owner(set).to_owned(),
            revision: revision.unwrap_or(0),
            replicas: object::count(set, "/spec/replicas"),
        }
    }
}

impl<'a> Members<'a> {
    pub fn of(group: &Value, sets: &[Set], machines: &'a [Machine]) -> Self {
        let is_group = |owner: &str| !owner.is_empty() && owner == object::uid(group);
        let mut sets: Vec<&Set> = sets.iter().filter(|set| is_group(&set.owner)).collect();
        sets.sort_by_key(|set| set.revision);
        let belongs =
            |it: &&Machine| is_group(&it.owner) || sets.iter().any(|set| set.uid == it.owner);
        let machines: Vec<&Machine> = machines.iter().filter(belongs).collect();
        let is_in_use =
            |set: &&Set| set.replicas > 0 || machines.iter().any(|it| it.owner == set.uid);
        let is_updating =
            sets.iter().rev().skip(1).any(is_in_use) || machines.iter().any(|it| it.is_outdated);
        Self { machines, is_updating }
    }

    /// Returns the Machines that are not being deleted.
    pub fn staying(&self) -> impl Iterator<Item = &'a Machine> + use<'a, '_> {
        self.machines.iter().copied().filter(|it| it.state != InstanceState::Deleting)
    }
}

/// Returns a condition, or null. v1beta1 has the conditions of v1beta2 in a field of their own.
pub(crate) fn condition<'a>(of: &'a Value, kind: &str) -> &'a Value {
    let newer = object::condition_in(object::at(of, "/status/v1beta2"), kind);
    newer.or_else(|| object::condition(of, kind)).unwrap_or(&Value::Null)
}

/// Returns the uid of the controller.
fn owner(of: &Value) -> &str {
    let mut owners = object::items(of, "/metadata/ownerReferences").iter();
    owners.find(|it| it["controller"] == true).map_or("", |it| object::text(it, "/uid"))
}

/// Returns the reason and the message of a final failure, or an empty text.
fn failure(machine: &Value) -> String {
    let places = ["/status", "/status/deprecated/v1beta1"].map(|path| object::at(machine, path));
    let fields = |status| ["/failureReason", "/failureMessage"].map(|it| object::text(status, it));
    places.into_iter().flat_map(fields).collect()
}

/// Cluster API has no field for a shortage. Infrastructure providers pass on the errors of their cloud.
/// The message quotes only the known phrase, since a cloud's text has ids of requests.
fn shortage(machine: &Value, mut report: String) -> Option<Error> {
    let infrastructure = condition(machine, "InfrastructureReady");
    if infrastructure["status"] == "False" {
        report.extend(["/reason", "/message"].map(|it| object::text(infrastructure, it)));
    }
    // A message may quote the Machine's name, which may contain one of the words.
    let (kind, phrase) = classify(&report.replace(object::name(machine), " "))?;
    let fix = match kind {
        ErrorKind::OutOfQuota => "raise the quota",
        ErrorKind::OutOfStock => "add a group with another type of machine, or in another zone",
        _ => return None,
    };
    let message = format!("the infrastructure reports {phrase:?} for a new Machine; {fix}");
    Some(Error::new(kind, message))
}
