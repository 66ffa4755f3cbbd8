//! Lists the effect of an approval before it is given.

use std::io::Write;

use anyhow::{Context as _, anyhow, ensure};
use kogge_client::Client;
use kogge_plan::{PATH, Plan, Request};

#[derive(Debug, clap::Args)]
pub struct DryRun {
    /// Only list the changes on each cluster. Fail if the list is incomplete
    #[arg(long)]
    dry_run: bool,
}

impl DryRun {
    pub fn is_set(&self) -> bool {
        self.dry_run
    }

    /// Prints the effect, and returns whether the command goes on. Without `--dry-run` it always
    /// does, since scripts and emergencies must not depend on the list.
    pub async fn show(
        &self,
        hub: &Client,
        request: &Request,
        out: &mut dyn Write,
    ) -> anyhow::Result<bool> {
        self.list(hub, request, out).await.map(|_| !self.dry_run)
    }

    /// Like [`Self::show`], but returns the plan that it has printed.
    pub async fn list(
        &self,
        hub: &Client,
        request: &Request,
        out: &mut dyn Write,
    ) -> anyhow::Result<Plan> {
        let plan = match plan(hub, request).await {
            Err(error) if !self.dry_run => {
                eprintln!("warning: {error:#}");
                return Ok(Plan::default());
            }
            plan => plan?,
        };
        out.write_all(kogge_plan::text(&plan).as_bytes())?;
        if self.dry_run {
            writeln!(out, "This was a dry run. Nothing was changed.")?;
            ensure!(plan.errors.is_empty() && !plan.incomplete, "the list is incomplete");
        }
        out.flush()?;
        Ok(plan)
    }
}

pub async fn plan(hub: &Client, request: &Request) -> anyhow::Result<Plan> {
    let answer = hub.post_bytes(PATH, serde_json::to_vec(request)?).await.map_err(|error| {
        let is_older = error.is_not_found() || error.fault.to_string().contains("unknown variant");
        if is_older { anyhow!("the hub is of an earlier release") } else { anyhow!(error.fault) }
    });
    let failed = "could not list the changes";
    serde_json::from_str(&answer.context(failed)?).context(failed)
}
