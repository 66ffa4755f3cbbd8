//! Runs the rounds and waves of a restore, and saves its checkpoints.

use std::ops::Range;

use futures::{StreamExt as _, TryFutureExt as _, stream};
use kogge_backup::{Action, Cause, Outcome, Problem, Report, Section};
use kogge_client::Client;
use tokio::time::{Instant, sleep};

use super::{
    checkpoint::{Checkpoint, RefusedPolicy, Retry},
    failure::Failure,
    namespaces::Namespaces,
    options::{Contents, Restoring},
    placement::Bindings,
    plan::{Loaded, Plan, Step},
    read_back::{Live, ReadBack},
    restored::{ResourceList, Restored},
    round::{Attempt, Hangs, Round},
    volumes::VolumeCheck,
    write::earlier_write,
};
use crate::{
    api::{Api, defines_kinds, discovery::Discovery},
    error::Error,
    thread::off_runtime,
};

const MISSING: &str = "Missing";

/// Writes the objects that a Restore selects to the target.
///
/// Objects that the target refuses make the restore PartiallyFailed. After a transient error, or
/// if the future was dropped, a call with the last checkpoint goes on from there.
pub async fn restore(
    client: &Client,
    backup: &Contents,
    options: &Restoring,
) -> Result<Restored, Error> {
    let api = Api::new(client, options.limits);
    let backup = backup.clone();
    let options = options.clone();
    off_runtime(async move {
        let discovery = Discovery::read(&api).await?;
        let plan = Plan::new(&api, &backup, &options, &discovery).await?;
        let mut run = Run::new(&api, &plan, &options);
        run.rounds(discovery.clone()).await?;
        run.check_rights()?;
        let volumes = VolumeCheck {
            api: &api,
            plan: &plan,
            discovery: &discovery,
            options: &options,
            is_dry_run: false,
        };
        volumes.run(&mut run.report).await?;
        run.report.fail_if_empty();
        run.list_earlier_runs().await?;
        Ok(Restored::new(&options, &run.checkpoint, run.report, run.list))
    })
    .await
}

struct Run<'a> {
    api: &'a Api,
    plan: &'a Plan,
    options: &'a Restoring,
    checkpoint: Checkpoint,
    saved_at: Instant,
    /// The report of the checkpoint, with the differences that this run has found.
    report: Report,
    list: ResourceList,
    /// For each position, whether an earlier run has settled it.
    earlier: Vec<bool>,
}

impl<'a> Run<'a> {
    /// With a checkpoint of another plan the restore starts again. It recognises its objects then.
    fn new(api: &'a Api, plan: &'a Plan, options: &'a Restoring) -> Self {
        let fingerprint = plan.fingerprint();
        let objects = plan.candidates.len();
        let resumed = options.resume.clone().filter(|it| it.fits(&fingerprint, objects));
        let checkpoint = resumed.unwrap_or_else(|| {
            Checkpoint::new(fingerprint, objects, plan.first_report(), (options.now)())
        });
        let mut earlier = plan.candidates.clone();
        checkpoint.open().for_each(|it| earlier[it] = false);
        let saved_at = Instant::now();
        let list = ResourceList::default();
        let report = checkpoint.report.clone();
        Self { api, plan, options, checkpoint, saved_at, report, list, earlier }
    }

    async fn rounds(&mut self, mut discovery: Discovery) -> Result<(), Error> {
        let api = self.api;
        let plan = self.plan;
        let bindings = &if self.options.is_drill {
            Bindings::default()
        } else {
            Bindings::of(&plan.objects, &plan.rules)?
        };
        self.save().await?;
        loop {
            let is_repeated = self.options.resume.is_some() || self.checkpoint.round > 0;
            let namespaces = Namespaces::default();
            // The first and the last round try each object, since a webhook may select only some.
            let hangs =
                (1..api.limits.rounds).contains(&self.checkpoint.round).then(Hangs::default);
            let mut round = Round {
                api,
                plan,
                bindings,
                discovery,
                blocked: None,
                namespaces,
                is_repeated,
                hangs,
            };
            for wave in plan.waves.iter().filter(|it| !it.is_empty()) {
                round.blocked = self.checkpoint.refused_policy.as_ref().map(Failure::without);
                self.wave(&round, wave).await?;
                if defines_kinds(plan.entry(wave.start).0) {
                    round.discovery = Discovery::read(api).await?;
                }
            }
            let pause = api.limits.backoff(self.checkpoint.round);
            let has_next = self.checkpoint.next_round();
            self.save().await?;
            if !has_next {
                return Ok(());
            }
            sleep(pause).await;
            discovery = Discovery::read(api).await?;
        }
    }

    /// The attempts run concurrently, but end in order. So one position describes the progress.
    async fn wave(&mut self, round: &Round<'_>, wave: &Range<usize>) -> Result<(), Error> {
        let is_due = |it: &usize| wave.contains(it) && self.plan.candidates[*it];
        let positions: Vec<usize> = self.checkpoint.pending.iter().filter(is_due).collect();
        let attempt = |position: usize| round.attempt(position).map_ok(move |it| (position, it));
        let mut attempts =
            stream::iter(positions).map(attempt).buffered(self.api.limits.concurrency);
        while let Some(ended) = attempts.next().await {
            let (position, attempt) = ended?;
            self.record(position, attempt);
            if self.saved_at.elapsed() >= self.api.limits.checkpoint_interval {
                self.save().await?;
            }
        }
        Ok(())
    }

    fn record(&mut self, position: usize, attempt: Option<Attempt>) {
        let failure = attempt.as_ref().and_then(|it| it.written.as_ref().err());
        let retry = failure.map_or(Retry::Never, |it| it.retry);
        let is_deferred = self.checkpoint.defer(position, retry, self.api.limits.rounds);
        if let Some(Attempt { at, written: Err(_) | Ok(Outcome::Failed(_)), .. }) = &attempt
            && self.plan.rules.is_policy(&at.resource)
            && self
                .checkpoint
                .refused_policy
                .as_ref()
                .is_none_or(|it| it.is_deferred && !is_deferred)
        {
            self.checkpoint.refused_policy = Some(RefusedPolicy { at: at.clone(), is_deferred });
        }
        if is_deferred {
            return;
        }
        self.checkpoint.denied += usize::from(failure.is_some_and(|it| it.is_denied));
        let Some(Attempt { kind, at, written, warnings }) = attempt else { return };
        let outcome = written.unwrap_or_else(|it| Outcome::Failed(it.problem));
        self.list.add(kind, &at, &outcome);
        self.checkpoint.report.record(&at, without_differences(&outcome));
        self.report.record(&at, outcome);
        for warning in warnings {
            self.checkpoint.report.warn(Some(&at), warning.clone());
            self.report.warn(Some(&at), warning);
        }
    }

    async fn save(&mut self) -> Result<(), Error> {
        let open = self.checkpoint.open().filter(|it| self.plan.candidates[*it]).count();
        self.checkpoint.total = self.checkpoint.report.counts.total() + open as u64;
        (self.options.save)(self.checkpoint.clone()).await.map_err(Error::Checkpoint)?;
        self.saved_at = Instant::now();
        Ok(())
    }

    /// Fails if RBAC denied objects, and the restore could neither write nor read any.
    fn check_rights(&self) -> Result<(), Error> {
        let Checkpoint { report, denied, .. } = &self.checkpoint;
        let counts = &report.counts;
        if *denied == 0 || counts.failed + counts.skipped < counts.total() {
            return Ok(());
        }
        let denial = report.causes(Section::Errors).iter().find(|it| it.reason == "Forbidden");
        Err(Error::Denied { reason: denial.map(Cause::text).unwrap_or_default() })
    }

    /// Completes the resource list. A checkpoint has no space for the outcome of each object, so
    /// those of earlier runs are derived from the target.
    async fn list_earlier_runs(&mut self) -> Result<(), Error> {
        if !self.earlier.contains(&true) {
            return Ok(());
        }
        let api = self.api;
        let plan = self.plan;
        let list = &mut self.list;
        let discovery = &Discovery::read(api).await?;
        let visit = &mut |loaded: Loaded, live: Live| {
            let Loaded { kind, at, step } = loaded;
            list.add(kind, &at, &earlier_outcome(plan, step, live));
        };
        ReadBack { api, plan, discovery, visit }.run(&self.earlier).await
    }
}

/// A user who may read a checkpoint may not have the right to read the objects.
fn without_differences(outcome: &Outcome) -> Outcome {
    match outcome {
        Outcome::Updated(_) => Outcome::Updated(Vec::new()),
        Outcome::Differs(_) => Outcome::Differs(Vec::new()),
        other => other.clone(),
    }
}

fn earlier_outcome(plan: &Plan, step: Step, live: Live) -> Outcome {
    let failed = || Outcome::Failed(Problem::new(MISSING, "it was not restored"));
    match (step, live) {
        (Step::Settled(outcome), _) => outcome,
        (Step::Ready(_, prepared), Ok(Some(live))) => earlier_write(&plan.rules, &prepared, &live)
            .unwrap_or_else(|| match plan.rules.decide(&prepared, Some(&live)) {
                Action::Update { .. } => failed(),
                action => action.into(),
            }),
        _ => failed(),
    }
}
