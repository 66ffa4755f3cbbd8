//! The steps that carry a plan out. Each of them can be repeated.

use std::io::Write;

use anyhow::{bail, ensure};
use kogge_client::Client;

use super::{copy, handover, plan::Plan, report};

pub const INCOMPLETE: &str = "the takeover is incomplete; run the command again to finish it";

#[derive(Debug, clap::Args)]
pub struct Consent {
    /// Carry the plan out
    #[arg(long)]
    yes: bool,
    /// Accept the risks that the plan lists. Pods may restart
    #[arg(long)]
    force: bool,
}

impl Consent {
    /// Prints the plan. Returns whether the command carries it out.
    pub fn accepts(&self, plan: &Plan, out: &mut dyn Write) -> anyhow::Result<bool> {
        write!(out, "{}", report::text(plan))?;
        ensure!(
            self.force || plan.risks.is_empty(),
            "the plan has risks, so nothing was changed; resolve them, or accept them with --force"
        );
        if !self.yes {
            writeln!(out, "Nothing was changed. To carry this plan out, add --yes")?;
        }
        Ok(self.yes)
    }
}

pub async fn join(plan: &Plan, hub: &Client, out: &mut dyn Write) -> anyhow::Result<()> {
    for cluster in &plan.clusters {
        cluster.join(hub).await?;
    }
    Ok(writeln!(out, "The clusters are ready in the fleet")?)
}

/// Moves the objects to kogge. `plan` is from the time after the lockout of the tool.
pub async fn hand_over(
    plan: &Plan,
    printed: &Plan,
    hub: &Client,
    out: &mut dyn Write,
) -> anyhow::Result<()> {
    if let Some(risk) = plan.risks.difference(&printed.risks).next() {
        bail!("the estate has changed since the plan: {risk}");
    }
    let is_new = |name: &&String| !printed.steps.contains_key(*name);
    if let Some(name) = plan.steps.keys().find(is_new) {
        bail!("the estate has changed since the plan: cluster {name} is new");
    }
    // The agents find no conflict if the objects are theirs before the hub has the templates.
    for cluster in &plan.clusters {
        handover::apply(plan.tool, &cluster.client, &plan.steps[&cluster.name]).await?;
    }
    if let Some((key, why)) = copy::write(hub, &plan.items, false).await?.first_key_value() {
        bail!("the hub refuses {key}: {why}");
    }
    writeln!(out, "The hub has the policies and templates")?;
    for cluster in &plan.clusters {
        handover::wait_for_agent(cluster, &plan.steps[&cluster.name]).await?;
    }
    Ok(())
}
