//! Removes a read-only cluster that the hub dials. The hub cannot delete its account there, so an
//! admin of the cluster does.

use std::io::Write;

use anyhow::{Context as _, ensure};
use kogge_agent::Namespaces;
use kogge_api::{fleet::Cluster, kind::CLUSTER};
use kogge_client::{Client, DeleteOptions};
use kogge_join::{Account, Role};
use kogge_model::{Resource, well_known::SYSTEM_NAMESPACE};
use kogge_protocol::account::removal;

use super::{Args, ignore_missing, release};

/// The cluster, with the rights of its admin.
struct Admin {
    cluster: Client,
    /// The hub has managed the cluster before, or has got the rights for that.
    owns_admin_account: bool,
}

pub async fn run(
    args: &Args,
    hub: &Client,
    stored: &Cluster,
    out: &mut dyn Write,
) -> anyhow::Result<()> {
    let name = &args.name;
    let admin = Admin::connect(args, hub, stored).await?;
    let reader = Account::reader(hub, Role::default()).await?;
    let has_rights = kogge_join::has_admin_token(hub, name).await?;
    let command = removal(if has_rights { kogge_protocol::ACCOUNT } else { &reader.name });
    if args.dry_run {
        let fate = if admin.is_some() { "be deleted" } else { "stay" };
        return Ok(writeln!(
            out,
            "{name} would leave the fleet; the hub's account there would {fate}"
        )?);
    }
    let options = DeleteOptions::default();
    ignore_missing(hub.delete(&CLUSTER.resource(), "", name, &options).await)?;
    let secret = kogge_join::secret_name(name);
    let deleted = hub.delete(&Resource::secrets(), SYSTEM_NAMESPACE, &secret, &options).await;
    match admin {
        Some(admin) => {
            let kept = admin.clean(&reader).await.with_context(|| {
                format!(
                    "{name} left the fleet, but the hub's account may stay, and needs `{command}`"
                )
            })?;
            kept.iter().try_for_each(|it| writeln!(out, "On {name}, {it}"))?;
            writeln!(out, "{name} left the fleet, and the hub's account there is deleted")?;
        }
        None => writeln!(
            out,
            "{name} left the fleet. To delete the hub's account, run this on the cluster:\n  {command}"
        )?,
    }
    ignore_missing(deleted)
        .with_context(|| format!("Secret {SYSTEM_NAMESPACE}/{secret} stays on the hub"))
}

impl Admin {
    /// `None` without a kubeconfig.
    async fn connect(args: &Args, hub: &Client, stored: &Cluster) -> anyhow::Result<Option<Self>> {
        let Some(file) = &args.cluster_kubeconfig else { return Ok(None) };
        let name = &args.name;
        let (cluster, _) = kogge_join::connect(file, args.cluster_context.as_deref()).await?;
        let id = kogge_join::check(&cluster).await?;
        ensure!(id == stored.spec.id, "--cluster-kubeconfig is for another cluster than {name}");
        let owns_admin_account = kogge_join::owns_admin_account(hub, &cluster, name).await?;
        Ok(Some(Self { cluster, owns_admin_account }))
    }

    /// Returns the reason if kogge's namespace stays.
    async fn clean(&self, reader: &Account) -> anyhow::Result<Option<String>> {
        reader.delete(&self.cluster).await?;
        if self.owns_admin_account {
            Account::admin().delete(&self.cluster).await?;
            release(&self.cluster, &Namespaces::default()).await?;
        }
        Ok(kogge_join::delete_empty_namespace(&self.cluster).await?)
    }
}
