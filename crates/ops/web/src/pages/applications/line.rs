//! A row of the list of applications: one of the hub's, or one that another tool runs on clusters.

use jiff::Timestamp;
use kogge_model::ObjectKey;
use kogge_why::{
    OnCluster,
    foreign::{Outcome, Run, Tool},
};

use crate::{
    link,
    rows::{Application, Status, Tone, foreign},
};

pub(super) struct Line {
    pub key: ObjectKey,
    /// `None` for an application of the hub.
    pub tool: Option<Tool>,
    pub status: Status,
    /// The state of a change, or the worst verdict of the tool.
    pub remark: Option<Status>,
    pub is_changing: bool,
    pub cells: Vec<(OnCluster, Status)>,
}

impl Line {
    pub fn of(application: &Application) -> Self {
        let cells = application.clusters.iter().map(|it| (it.clone(), application.status_on(it)));
        Self {
            key: application.key.clone(),
            tool: None,
            status: application.status.clone(),
            remark: application.change.clone(),
            is_changing: application.change.is_some(),
            cells: cells.collect(),
        }
    }

    pub fn of_runs(key: &ObjectKey, runs: &[&Run], now: Timestamp) -> Self {
        let cell = |run: &&Run| {
            let revision = foreign::short_revisions(&run.application.revisions);
            (OnCluster { revision, ..run.overall.clone() }, foreign::status(run))
        };
        // Among equal verdicts, the oldest is the worst.
        let order = |run: &&&Run| {
            (foreign::tone_of(run.status.outcome), std::cmp::Reverse(run.status.time))
        };
        let remark = runs.iter().max_by_key(order).map(|run| {
            let text = format!("{}: {}", run.application.tool().text(), run.status.with_age(now));
            Status::new(foreign::tone_of(run.status.outcome), text)
        });
        let changes = [Outcome::InProgress, Outcome::Waiting, Outcome::OutOfSync];
        Self {
            key: key.clone(),
            tool: Tool::of(key),
            status: foreign::summary(runs),
            remark,
            is_changing: runs.iter().any(|it| changes.contains(&it.status.outcome)),
            cells: runs.iter().map(cell).collect(),
        }
    }

    pub fn link(&self) -> String {
        if self.tool.is_some() { link::foreign(&self.key) } else { link::application(&self.key) }
    }

    pub fn tone(&self) -> Tone {
        self.remark.iter().map(|it| it.tone).fold(self.status.tone, Tone::max)
    }
}
