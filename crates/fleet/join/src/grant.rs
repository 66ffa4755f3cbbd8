//! The rights that a join gives the hub, and the steps between read-only and managed.
//!
//! Each mode has an account of its own. So a join that changes the mode creates the new account,
//! and deletes the old one only after the cluster is Ready.

use std::time::Duration;

use kogge_api::{
    fleet::{Cluster, ClusterAccess, is_read_only_token},
    read,
};
use kogge_client::{
    Client,
    command_error::{CommandError, Context as _, Result, refuse},
};
use kogge_model::{Resource, command, well_known::SYSTEM_NAMESPACE};
use kogge_protocol::{IDENTITY_PATH, account::removal};
use serde_json::json;
use tokio::time::{Instant, sleep};

use super::{Join, account::Account, clusters, role::Role, secret_name};

/// The time for the hub to notice that a cluster has its earlier credentials again.
const NOTICE: Duration = Duration::from_secs(15);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Grant {
    /// The rights of cluster-admin. A read-only member is refused, so that a forgotten flag does not
    /// widen its rights.
    Admin,
    /// The rights of cluster-admin, also on a read-only member. That stays read-only until an
    /// approval, and so does a cluster that is no member yet.
    AllowWrites,
    ReadOnly(Role),
}

impl Grant {
    pub fn is_read_only(self) -> bool {
        matches!(self, Self::ReadOnly(_))
    }

    pub async fn account(self, hub: &Client) -> Result<Account> {
        match self {
            Self::ReadOnly(role) => Account::reader(hub, role).await,
            Self::Admin | Self::AllowWrites => Ok(Account::admin()),
        }
    }
}

/// Returns a member's Cluster.
pub(super) async fn member(hub: &Client, name: &str) -> Result<Option<Cluster>> {
    match hub.get(&clusters(hub).await?, "", name).await {
        Err(error) if error.is_not_found() => Ok(None),
        found => {
            let found = found.context("could not read the cluster's state on the hub")?;
            read(&found).map(Some).map_err(CommandError::refused)
        }
    }
}

/// Whether the hub's credentials for a member are those of the account with cluster-admin.
pub async fn has_admin_token(hub: &Client, name: &str) -> Result<bool> {
    match hub.get(&Resource::secrets(), SYSTEM_NAMESPACE, &secret_name(name)).await {
        Err(error) if error.is_not_found() => Ok(false),
        found => {
            let secret = found.context("could not read the cluster's Secret on the hub")?;
            Ok(!is_read_only_token(&secret))
        }
    }
}

/// Whether the account with cluster-admin on a cluster is this hub's. All hubs use the same name.
pub async fn owns_admin_account(hub: &Client, cluster: &Client, name: &str) -> Result<bool> {
    let owner = kogge_agent::owner(cluster).await;
    match owner.context("could not find out which hub owns the cluster")? {
        Some(owner) => {
            Ok(owner
                == hub.raw(IDENTITY_PATH).await.context("could not read the hub's identity")?)
        }
        None => has_admin_token(hub, name).await,
    }
}

impl Join {
    /// Returns `spec.access` for the Cluster. Without it, the stored value stays.
    pub(super) async fn access(&self, hub: &Client) -> Result<Option<ClusterAccess>> {
        let name = &self.name;
        let member = member(hub, name).await?;
        let was_read_only = member.as_ref().is_some_and(|it| it.spec.is_read_only());
        if was_read_only && self.grant == Grant::Admin {
            let join = command!("kogge join {} --cluster-kubeconfig FILE", name);
            return refuse(format!(
                "{name} is read-only, and this join would give the hub the rights of cluster-admin; \
                 to keep it read-only, add --read-only; to give those rights, run: {join} \
                 --allow-writes"
            ));
        }
        // A Federation lists a Cluster before it has an id.
        let is_new = member.is_none_or(|it| it.spec.id.is_empty() && it.spec.secret_ref.is_none());
        let needs_approval = was_read_only || is_new && self.grant == Grant::AllowWrites;
        Ok((needs_approval || self.grant.is_read_only()).then_some(ClusterAccess::ReadOnly))
    }

    /// Returns the hub's account of the other mode, which this join deletes.
    pub async fn replaced_account(
        &self,
        hub: &Client,
        report: fn(&str),
    ) -> Result<Option<Account>> {
        let other = match self.grant {
            Grant::Admin => return Ok(None),
            Grant::AllowWrites => Account::reader(hub, Role::default()).await?,
            Grant::ReadOnly(_) => Account::admin(),
        };
        if !other.exists(&self.cluster).await.context("could not read the cluster's bindings")? {
            return Ok(None);
        }
        if self.grant.is_read_only() && !owns_admin_account(hub, &self.cluster, &self.name).await? {
            report(&format!(
                "The account {} on the cluster has the rights of cluster-admin. It is not this \
                 hub's, so it stays. If no other hub uses it, run there: {}",
                other.name,
                removal(&other.name)
            ));
            return Ok(None);
        }
        Ok(Some(other))
    }

    /// Ends the undo of a join that has made a managed member read-only. The hub refuses this write
    /// until it has read the earlier credentials.
    pub(super) async fn restore_managed(&self, hub: &Client) -> Result<()> {
        let clusters = clusters(hub).await?;
        let patch = json!({"spec": {"access": ClusterAccess::Managed}});
        let start = Instant::now();
        while member(hub, &self.name).await?.is_some_and(|it| it.spec.is_read_only()) {
            match hub.merge(&clusters, "", &self.name, None, &patch).await {
                Err(error) if start.elapsed() >= NOTICE => {
                    return Err(error).context("the cluster stays read-only");
                }
                _ => sleep(Duration::from_millis(200)).await,
            }
        }
        Ok(())
    }
}
