//! The flags for the hub's rights on a cluster, and the manifests for a review of these rights.

use std::io::Write;

use kogge_client::Client;
use kogge_join::{Grant, Join, Options, Role};
use kogge_model::yaml;

#[derive(Debug, clap::Args)]
#[group(id = "rights")]
pub struct Flags {
    /// Give the hub a role that can only read, in place of cluster-admin. kogge then changes nothing
    /// on the cluster
    #[arg(long)]
    read_only: bool,
    /// Add all Secrets to that role, for the checks of certificates and Helm releases
    #[arg(long, requires = "read_only")]
    read_secrets: bool,
    /// Add the logs of pods to that role
    #[arg(long, requires = "read_only")]
    read_logs: bool,
    /// Give the hub the rights of cluster-admin on a read-only cluster, and show the plan. kogge
    /// changes nothing before `kogge approve cluster/NAME`
    #[arg(long, conflicts_with_all = ["read_only", "read_secrets", "read_logs", "from"])]
    allow_writes: bool,
}

impl Flags {
    pub fn grant(&self) -> Grant {
        if self.read_only {
            Grant::ReadOnly(Role { reads_secrets: self.read_secrets, reads_logs: self.read_logs })
        } else if self.allow_writes {
            Grant::AllowWrites
        } else {
            Grant::Admin
        }
    }
}

/// Names the optional parts of a role.
pub fn extent(role: Role) -> &'static str {
    match (role.reads_secrets, role.reads_logs) {
        (false, false) => "without Secrets and logs",
        (false, true) => "with logs and without Secrets",
        (true, false) => "with Secrets and without logs",
        (true, true) => "with Secrets and logs",
    }
}

pub async fn print(grant: Grant, hub: &Client, out: &mut dyn Write) -> anyhow::Result<()> {
    for manifest in grant.account(hub).await?.manifests() {
        write!(out, "---\n{}", yaml::to_string(&manifest))?;
    }
    Ok(out.flush()?)
}

/// Writes only YAML to `out`, so that a reviewer can pass it to other tools.
pub async fn preview(
    join: &Join,
    hub: &Client,
    options: Options,
    out: &mut dyn Write,
) -> anyhow::Result<()> {
    print(join.grant, hub, out).await?;
    if let Some(account) = join.replaced_account(hub, options.report).await? {
        eprintln!("The join would delete the hub's earlier account {}.", account.name);
    }
    if !join.grant.is_read_only() {
        eprintln!(
            "If the cluster issues only short tokens, the join adds a Secret with a lasting one."
        );
    }
    eprintln!("{} would join the fleet. This was a dry run, and nothing was changed.", join.name);
    Ok(())
}
