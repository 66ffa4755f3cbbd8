//! The checks before a join: the cluster's version, the user's rights, and other owners.

use kogge_api::{fleet::Cluster, read};
use kogge_client::{
    Access, Client,
    command_error::{CommandError, Context as _, Result, refuse},
};
use kogge_model::{Resource, command, well_known::KUBE_SYSTEM};
use kogge_protocol::IDENTITY_PATH;
use serde_json::Value;

use super::clusters;

/// The oldest minor version of Kubernetes that kogge was tested with.
pub const OLDEST_MINOR: u32 = 29;

/// Checks the cluster's version and the user's rights. Returns the uid of namespace kube-system,
/// which identifies a cluster.
pub async fn check(cluster: &Client) -> Result<String> {
    check_version(cluster).await?;
    let allowed = has_every_right(cluster).await;
    if !allowed.context("could not check the rights of the kubeconfig's user")? {
        return refuse("the kubeconfig's user needs the rights of cluster-admin on the cluster");
    }
    cluster_id(cluster).await
}

pub async fn check_version(cluster: &Client) -> Result<()> {
    let version = cluster.raw("/version").await.context("the cluster does not answer")?;
    let version: Value = serde_json::from_str(&version).context("/version is not JSON")?;
    let minor: String =
        version["minor"].as_str().unwrap_or("").chars().take_while(char::is_ascii_digit).collect();
    if minor.parse::<u32>().is_ok_and(|it| it < OLDEST_MINOR) {
        return refuse(format!(
            "the cluster runs Kubernetes 1.{minor}; 1.{OLDEST_MINOR} or newer is needed"
        ));
    }
    Ok(())
}

/// Returns the uid of namespace kube-system.
pub async fn cluster_id(cluster: &Client) -> Result<String> {
    let namespaces = Resource::namespaces();
    let system = cluster
        .get(&namespaces, "", KUBE_SYSTEM)
        .await
        .context("could not read namespace kube-system, whose uid identifies the cluster")?;
    Ok(kogge_model::object::uid(&system).to_owned())
}

pub async fn has_every_right(cluster: &Client) -> Result<bool, kogge_client::Error> {
    cluster.can_i(Access { verb: "*", group: "*", resource: "*", ..Access::default() }).await
}

/// Refuses a cluster that is a member already, and a name that another cluster has unless that one is
/// being replaced.
pub(super) async fn refuse_duplicate(
    hub: &Client,
    name: &str,
    uid: &str,
    replaces: bool,
) -> Result<()> {
    let clusters = clusters(hub).await?;
    for member in
        hub.list(&clusters, "", "").await.context("could not list the fleet's clusters")?
    {
        let member: Cluster = read(&member).map_err(CommandError::refused)?;
        let other = member.metadata.name;
        let id = member.spec.id;
        if other != name && id == uid {
            return refuse(format!(
                "this cluster is already a member, as {other}; to rename it, first run: {run}",
                run = command!("kogge unjoin {}", other)
            ));
        }
        if other == name && !id.is_empty() && id != uid && !replaces {
            return refuse(format!(
                "another cluster is already a member as {name}; choose another name, or run: {run}",
                run = command!("kogge unjoin {}", name)
            ));
        }
    }
    Ok(())
}

/// Refuses a cluster that belongs to another hub, since that hub owns the objects there.
pub(super) async fn refuse_foreign(hub: &Client, cluster: &Client, name: &str) -> Result<()> {
    let owner = kogge_agent::owner(cluster).await;
    let Some(owner) = owner.context("could not find out which hub owns the cluster")? else {
        return Ok(());
    };
    let ours = match hub.raw(IDENTITY_PATH).await {
        Ok(ours) => ours,
        // An older release lacks this path. It reports OwnedByAnotherHub in the Cluster's status.
        Err(error) if error.is_not_found() => return Ok(()),
        Err(error) => return Err(error).context("could not read the hub's identity"),
    };
    if owner != ours {
        return refuse(format!(
            "the cluster belongs to another hub, {owner}, and was not joined. Remove it from that \
             fleet with kogge unjoin. If that hub no longer exists, run {run} with --take-over",
            run = command!("kogge join {}", name)
        ));
    }
    Ok(())
}
