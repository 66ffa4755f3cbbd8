//! The last step of a restore and of its dry run: each PVC must have its old volume.

use kogge_backup::{
    Action, CLAIMS, Prepared, Problem, Report, VOLUMES,
    names::REBIND_VOLUMES,
    volumes::{OldData, locate},
};
use serde_json::Value;

use super::{
    options::Restoring,
    plan::{Loaded, Plan, Step},
    rebind::{Fault, Rebind, claim_path, volume_path},
};
use crate::{
    api::{Api, discovery::Discovery},
    error::Error,
};

pub struct VolumeCheck<'a> {
    pub api: &'a Api,
    pub plan: &'a Plan,
    pub discovery: &'a Discovery,
    pub options: &'a Restoring,
    pub is_dry_run: bool,
}

/// A PVC that has its old volume again.
struct Replaced {
    warning: Problem,
    /// The restore has reported the PVC as differing.
    was_left: bool,
}

impl VolumeCheck<'_> {
    pub async fn run(&self, report: &mut Report) -> Result<(), Error> {
        let claims = self.plan.resources.iter().find(|(id, _)| id == CLAIMS);
        let positions = claims.map(|(_, range)| range.clone()).unwrap_or_default();
        for position in positions {
            let loaded = self.plan.load(position, self.discovery)?;
            let Some(Loaded { at, step: Step::Ready(_, prepared), .. }) = loaded else { continue };
            let Some(volume) = prepared.volume.as_ref().filter(|_| self.plan.candidates[position])
            else {
                continue;
            };
            match self.check(&prepared, volume).await {
                Ok(None) => {}
                Ok(Some(Replaced { warning, was_left })) => {
                    report.warn(Some(&at), warning);
                    if was_left {
                        report.record_replacement(&at);
                    }
                }
                Err(Fault::Problem(problem)) => report.fail(Some(&at), problem),
                Err(Fault::Transfer(error)) => return Err(error),
            }
        }
        Ok(())
    }

    async fn check(&self, prepared: &Prepared, volume: &str) -> Result<Option<Replaced>, Fault> {
        let live = self.api.find(&claim_path(&prepared.at)).await??;
        let mut old = self.api.find(&volume_path(volume)).await??;
        if self.is_dry_run {
            old = self.after_restore(volume, old)?;
        }
        let claim = live.as_ref().unwrap_or(&prepared.object);
        let rebinds = self.options.restore.annotation(REBIND_VOLUMES) == Some("true");
        let found = locate(claim, old.as_ref());
        // The interrupted run has deleted the PVC, and its checkpoint counts that object as done.
        let is_half_done =
            self.options.resume.is_some() && live.is_none() && found == OldData::InPlace;
        match old {
            Some(old) if rebinds && (found == OldData::Detached || is_half_done) => {
                let rebind = Rebind { api: self.api, prepared, claim, old: &old };
                let warning =
                    if self.is_dry_run { rebind.preview().await? } else { rebind.run().await? };
                let was_left = is_half_done
                    || matches!(self.plan.rules.decide(prepared, live.as_ref()), Action::Leave(_));
                Ok(Some(Replaced { warning, was_left }))
            }
            _ => found.problem(volume).map_or(Ok(None), |it| Err(Fault::Problem(it))),
        }
    }

    /// The restore creates a missing volume, and frees a released one.
    fn after_restore(&self, name: &str, live: Option<Value>) -> Result<Option<Value>, Error> {
        let Some(prepared) = self.plan.prepared(VOLUMES, name, self.discovery)? else {
            return Ok(live);
        };
        Ok(match self.plan.rules.decide(&prepared, live.as_ref()) {
            Action::Create | Action::Update { .. } => Some(prepared.object),
            _ => live,
        })
    }
}
