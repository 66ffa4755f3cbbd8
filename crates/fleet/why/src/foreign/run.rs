//! An application on its cluster, with the tool's verdict and kogge's.

use std::sync::Arc;

use jiff::Timestamp;
use kogge_model::text::count;

use super::{Application, OUTSIDE, Outcome, ToolStatus};
use crate::{OnCluster, State};

#[derive(Debug)]
pub struct Run {
    pub application: Arc<Application>,
    pub stored_on: String,
    /// `None` outside the fleet.
    pub runs_on: Option<String>,
    /// The tool's verdict, which may have become stale.
    pub status: ToolStatus,
    /// kogge's verdict on the workloads, and on the applications that this one deploys.
    pub live: OnCluster,
    /// Whether `live` is the verdict on such an application, which has a run of its own.
    pub is_inherited: bool,
    /// The worse of the two verdicts.
    pub overall: OnCluster,
    /// Positions in [`Judged::workloads`](super::Judged::workloads).
    pub workloads: Vec<usize>,
}

impl Run {
    /// Has no verdict of kogge yet.
    pub(super) fn new(
        application: Arc<Application>,
        stored_on: &str,
        runs_on: Option<&str>,
        status: ToolStatus,
    ) -> Self {
        let unjudged = OnCluster {
            state: State::Unknown,
            applied: true,
            message: format!("it runs on {}", application.destination.text()),
            revision: application.revisions.join(", "),
            ..OnCluster::unreported(runs_on.unwrap_or(OUTSIDE))
        };
        Self {
            application,
            stored_on: stored_on.to_owned(),
            runs_on: runs_on.map(str::to_owned),
            status,
            overall: unjudged.clone(),
            live: unjudged,
            is_inherited: false,
            workloads: Vec::new(),
        }
    }

    pub(super) fn worse_verdict(&self, now: Timestamp) -> OnCluster {
        let state = self.status.outcome.state();
        if badness(state) <= badness(self.live.state) {
            return self.live.clone();
        }
        OnCluster { state, message: self.report(now), ..self.live.clone() }
    }

    /// Returns `Flux reports Ready, 2 min ago`, and then the tool's message.
    pub fn report(&self, now: Timestamp) -> String {
        let tool = self.application.tool().text();
        let report = format!("{tool} reports {}", self.status.with_age(now));
        match self.status.message.as_str() {
            "" => report,
            message => format!("{report}: {message}"),
        }
    }

    /// Whether the application is suspended, and its workloads are no worse than that.
    pub fn is_suspended(&self) -> bool {
        self.status.outcome == Outcome::Suspended && self.overall.state == State::Pending
    }

    /// Whether kogge has no workload to judge or cannot see them, and the tool reports no failure.
    pub fn is_unjudged(&self) -> bool {
        self.overall.state == State::Applied
            || self.runs_on.is_none() && self.overall.state == State::Unknown
    }

    /// The overall state in a word or two.
    pub fn word(&self) -> &'static str {
        match self.overall.state {
            _ if self.is_suspended() => "suspended",
            _ if self.is_unjudged() => "not judged",
            State::NotApplied => "out of sync",
            State::Unknown
                if self.status.outcome == Outcome::Stale && self.live.state != State::Unknown =>
            {
                "stale"
            }
            state => state.text(),
        }
    }
}

/// Takes the state and the word of each cluster. Returns the worst state, and a text such as
/// `unhealthy on 1 of 3 clusters`.
pub fn summary(all: &[(State, &str)]) -> (State, String) {
    let Some(worst) = all.iter().max_by_key(|(state, _)| badness(*state)) else {
        return (State::Nowhere, State::Nowhere.text().to_owned());
    };
    let alike = all.iter().filter(|it| *it == worst).count();
    let (state, word) = worst;
    (*state, format!("{word} on {alike} of {}", count(all.len(), "cluster")))
}

/// Marks a verdict that is stale. `gap` is the reason why it could not be read again.
pub(super) fn current(status: &ToolStatus, gap: Option<&str>, now: Timestamp) -> ToolStatus {
    let is_stale = status.outcome != Outcome::Failed && status.stale_at.is_some_and(|it| it <= now);
    let (outcome, message) = match gap {
        Some(why) => (Outcome::Unknown, format!("this may be outdated: {why}")),
        None if is_stale => (Outcome::Stale, "its controller may have stopped".to_owned()),
        None => return status.clone(),
    };
    ToolStatus { outcome, message, ..status.clone() }
}

/// A known failure is worse than an unknown state.
pub(super) fn badness(state: State) -> (bool, State) {
    (state == State::Unhealthy, state)
}
