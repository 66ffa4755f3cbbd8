//! Changes a group with the protocol's differences.
//!
//! A difference starts from the driver's size, which includes the earlier writes. A size that is read
//! again may lack them.
//!
//! A server may create its machines within the call, and raise the size only then. A call that is
//! given up before would be repeated, and buy twice. So a write goes on after the driver's time limit,
//! and lists show its outcome until the server's own lists do.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex},
    time::Duration,
};

use kogge_api::nodes::InstanceState;
use kogge_model::locks::lock;
use kogge_provider::{Error, ErrorKind, Group};
use prost::Message as _;
use tokio::{sync::oneshot, time::sleep};

use crate::{config::Config, connection::Connection, errors::INCREASE, wire};

/// The time limit of a call that writes.
const WRITE_TIME: Duration = Duration::from_mins(10);

/// cluster-autoscaler marks the stand-in for a missing Node with this annotation.
const NO_NODE_ANNOTATION: &str = "k8s.io/cluster-autoscaler/fake-node-reason";

/// A method with its encoded request.
type Call = (&'static str, Vec<u8>);

pub(crate) struct Write {
    group: String,
    calls: Vec<Call>,
    outcome: Outcome,
}

/// The state of a group after a write.
#[derive(Clone)]
pub(crate) struct Outcome {
    size: u32,
    removed: Option<String>,
}

pub(crate) struct Writes {
    /// The outcome of each group's running write.
    running: Arc<Mutex<BTreeMap<String, Outcome>>>,
    lag: Duration,
}

impl Write {
    pub fn set_size(group: &Group, size: u32) -> Self {
        // The driver keeps sizes far below the limit of the type.
        let delta = size.cast_signed() - group.size.cast_signed();
        let calls = (delta != 0).then(|| resize(group, delta)).into_iter().collect();
        Self { group: group.id.clone(), calls, outcome: Outcome { size, removed: None } }
    }

    /// A replacement takes two calls. If only the first succeeds, the driver's next round has a group
    /// that lacks a request, or has an instance to remove, and completes the change.
    pub fn remove(group: &Group, instance: &str, size: u32) -> Result<Self, Error> {
        let delete = delete(group, instance);
        // Some servers start a machine for each increase, even for a group that has too many.
        let calls = if size < group.size || group.size < group.staying() {
            vec![delete]
        } else if group.min < size {
            vec![delete, resize(group, 1)]
        } else if size < group.max {
            vec![resize(group, 1), delete]
        } else {
            let message = "the gRPC protocol cannot replace a machine of a group whose minimum is \
                           its maximum; raise the maximum, or replace the machine yourself";
            return Err(Error::new(ErrorKind::Refused, message));
        };
        let outcome = Outcome { size, removed: Some(instance.to_owned()) };
        Ok(Self { group: group.id.clone(), calls, outcome })
    }
}

fn resize(group: &Group, delta: i32) -> Call {
    let method = if delta > 0 { INCREASE } else { "NodeGroupDecreaseTargetSize" };
    (method, wire::ResizeRequest { delta, id: group.id.clone() }.encode_to_vec())
}

/// Servers find a machine by the provider id, the name, a label or an annotation of its Node.
fn delete(group: &Group, instance: &str) -> Call {
    let mut node = wire::NodeReference { provider_id: instance.to_owned(), ..Default::default() };
    if let Some(known) = group.leaving.get(instance).cloned() {
        node.name = known.name;
        node.labels = known.labels;
        node.annotations = known.annotations;
    } else {
        let has_failed = group.instances.get(instance) == Some(&InstanceState::Requested);
        let reason = if has_failed { "create-error" } else { "unregistered" };
        instance.clone_into(&mut node.name);
        node.annotations.insert(NO_NODE_ANNOTATION.to_owned(), reason.to_owned());
    }
    let request = wire::DeleteRequest { nodes: vec![node], id: group.id.clone() };
    ("NodeGroupDeleteNodes", request.encode_to_vec())
}

impl Outcome {
    pub fn apply(&self, group: &mut Group) {
        group.size = self.size;
        if let Some(state) = self.removed.as_ref().and_then(|id| group.instances.get_mut(id)) {
            *state = InstanceState::Deleting;
        }
    }
}

impl Writes {
    pub fn new(lag: Duration) -> Self {
        Self { running: Arc::default(), lag }
    }

    pub fn running(&self) -> BTreeMap<String, Outcome> {
        lock(&self.running).clone()
    }

    pub async fn run(&self, config: &Config, write: Write) -> Result<(), Error> {
        let Write { group, calls, outcome } = write;
        let unavailable = |message: &str| Err(Error::new(ErrorKind::Unavailable, message));
        if lock(&self.running).contains_key(&group) {
            return unavailable("the gRPC server is busy with an earlier change; kogge retries");
        }
        lock(&self.running).insert(group.clone(), outcome);
        let running = self.running.clone();
        let lag = self.lag;
        let config = config.clone();
        let (sender, receiver) = oneshot::channel();
        tokio::spawn(async move {
            let result = send(&config, calls).await;
            // The driver counts the lag from the time at which it has given the call up.
            if sender.is_closed() {
                sleep(lag).await;
            }
            lock(&running).remove(&group);
            if let Err(Err(error)) = sender.send(result) {
                tracing::warn!(group, %error, "could not change a node group");
            }
        });
        receiver.await.unwrap_or_else(|_| unavailable("the agent is stopping"))
    }
}

async fn send(config: &Config, calls: Vec<Call>) -> Result<(), Error> {
    let server = Connection::open(config).await?;
    for (at, (method, request)) in calls.into_iter().enumerate() {
        match server.call(method, request, WRITE_TIME).await {
            Ok(_) => {}
            Err(failure) if at == 0 => return Err(failure.error),
            // After a lasting error the driver would leave the replacement half done.
            Err(failure) => {
                return Err(Error::new(ErrorKind::Unavailable, failure.error.to_string()));
            }
        }
    }
    Ok(())
}
