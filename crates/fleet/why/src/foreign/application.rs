//! One form for Argo CD's Applications and Flux's Kustomizations and HelmReleases.
//!
//! It has no field for Helm values, parameters or variables, since these often hold passwords.

use std::collections::BTreeMap;

use jiff::Timestamp;
use kogge_model::{ObjectKey, object};
use kogge_sync::ownership::is_applied;
use serde::Serialize;
use serde_json::Value;

use super::{APPLICATION, KINDS, WORKLOADS, argocd, flux, workload::Mark};
use crate::State;

/// An application keeps the names of this many objects besides its workloads and children.
const MOST_OTHERS: usize = 60;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum Tool {
    #[serde(rename = "Argo CD")]
    ArgoCd,
    Flux,
}

impl Tool {
    /// `None` unless the key is that of an application.
    pub fn of(key: &ObjectKey) -> Option<Self> {
        let tool = if APPLICATION.matches(key) { Self::ArgoCd } else { Self::Flux };
        KINDS.iter().any(|it| it.matches(key)).then_some(tool)
    }

    pub fn text(self) -> &'static str {
        match self {
            Self::ArgoCd => "Argo CD",
            Self::Flux => "Flux",
        }
    }
}

/// The cluster on which an application runs, as its spec names it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Destination {
    /// The cluster that stores the application.
    #[default]
    Local,
    Name(String),
    Server(String),
    /// The name of the Secret or ConfigMap in Flux's `spec.kubeConfig`. kogge does not read it.
    Kubeconfig(String),
}

impl Destination {
    pub fn text(&self) -> String {
        match self {
            Self::Local => "its own cluster".to_owned(),
            Self::Name(name) | Self::Server(name) => name.clone(),
            Self::Kubeconfig(name) => format!("the cluster of the kubeconfig {name}"),
        }
    }
}

/// The meaning of a tool's status.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub enum Outcome {
    Succeeded,
    InProgress,
    /// It waits for another application.
    Waiting,
    Suspended,
    Deleting,
    /// The cluster differs from the source, and no run is under way.
    OutOfSync,
    Failed,
    /// The controller should have renewed the status long ago.
    Stale,
    #[default]
    Unknown,
}

impl Outcome {
    pub fn state(self) -> State {
        match self {
            Self::Succeeded => State::Healthy,
            Self::InProgress => State::RollingOut,
            Self::Waiting | Self::Suspended => State::Pending,
            Self::Deleting => State::Deleting,
            Self::OutOfSync => State::NotApplied,
            Self::Failed => State::Unhealthy,
            Self::Stale | Self::Unknown => State::Unknown,
        }
    }
}

/// The tool's own verdict.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct ToolStatus {
    pub outcome: Outcome,
    /// In the tool's words, such as `Synced, Healthy`.
    pub text: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub message: String,
    /// The time of the verdict.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub time: Option<Timestamp>,
    /// `None` if the tool does not renew the time of this verdict.
    #[serde(skip)]
    pub stale_at: Option<Timestamp>,
}

impl ToolStatus {
    /// Returns `Synced, Healthy, 2 min ago`.
    pub fn with_age(&self, now: Timestamp) -> String {
        match self.time {
            // The clock of a cluster may be ahead.
            Some(time) => format!("{}, {}", self.text, kogge_model::text::ago(now, time.min(now))),
            None => self.text.clone(),
        }
    }
}

#[derive(Debug, Default, PartialEq)]
pub struct Application {
    pub key: ObjectKey,
    pub destination: Destination,
    /// Each repository with its path or chart, without credentials.
    pub sources: Vec<String>,
    /// The commit or chart version on the cluster, for each source.
    pub revisions: Vec<String>,
    /// The revisions that the tool has last seen or tried. Empty if they equal `revisions`.
    pub newest: Vec<String>,
    pub status: ToolStatus,
    /// The workloads in the status, each with whether it must exist.
    pub workloads: BTreeMap<ObjectKey, bool>,
    /// The applications in the status, each with whether it must exist.
    pub children: BTreeMap<ObjectKey, bool>,
    /// The first of the other objects in the status.
    pub others: Vec<ObjectKey>,
    pub omitted_others: usize,
    /// Without a list of objects, only labels show the workloads.
    pub has_inventory: bool,
    /// The marks with which workloads name this application.
    pub(super) marks: Vec<Mark>,
    /// kogge has placed the object on its cluster.
    pub is_template: bool,
}

impl Application {
    /// Reads any version of the three kinds. A field of the wrong type counts as missing.
    pub(super) fn of(stored: &Value) -> Self {
        let key = ObjectKey::of(stored);
        let mut own =
            if APPLICATION.matches(&key) { argocd::read(stored) } else { flux::read(stored) };
        if object::is_deleting(stored) {
            own.status.outcome = Outcome::Deleting;
        }
        if own.newest == own.revisions {
            own.newest.clear();
        }
        Self { key, is_template: is_applied(stored), ..own }
    }

    pub fn tool(&self) -> Tool {
        Tool::of(&self.key).unwrap_or(Tool::Flux)
    }

    /// Records an object of the status.
    pub(super) fn add(&mut self, key: ObjectKey, must_exist: bool) {
        if WORKLOADS.iter().any(|it| it.matches(&key)) {
            let must_exist = must_exist && !kogge_sync::live::may_vanish(&key);
            self.workloads.insert(key, must_exist);
        } else if Tool::of(&key).is_some() {
            self.children.insert(key, must_exist);
        } else if self.others.len() < MOST_OTHERS {
            self.others.push(key);
        } else {
            self.omitted_others += 1;
        }
    }
}
