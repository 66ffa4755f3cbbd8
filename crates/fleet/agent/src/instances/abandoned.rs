//! Deletes a Namespace or a definition that an instance has given up, once it is empty. See
//! [`kogge_sync::abandoned`].

use kogge_client::{Client, DeleteOptions, Error};
use kogge_model::{Resource, object, well_known::SYSTEM_NAMESPACE};
use kogge_sync::{abandoned::Abandoned, gate::Pass};

use crate::effects::present;

/// Checks the record in one Secret, and deletes that Secret when nothing is left to do.
pub(super) async fn check(agent: &Client, name: &str, _: &Pass) -> Result<(), Error> {
    let secrets = Resource::secrets();
    let Some(secret) = present(agent.get(&secrets, SYSTEM_NAMESPACE, name).await)? else {
        return Ok(());
    };
    if let Some(record) = Abandoned::of_secret(&secret)
        && !finish(agent, &record).await?
    {
        return Ok(());
    }
    agent.delete(&secrets, SYSTEM_NAMESPACE, name, &unchanged(&secret)).await
}

/// Returns `false` while the object has content.
async fn finish(agent: &Client, record: &Abandoned) -> Result<bool, Error> {
    let Abandoned { key, user, .. } = record;
    let resource = agent.resource_of_kind(&key.group, &key.kind).await?;
    let live = present(agent.get(&resource, "", &key.name).await)?;
    let client = user.as_ref().map_or(Some(agent.clone()), |it| agent.impersonating(it));
    let Some((live, client)) = live.filter(|it| record.is_for(it)).zip(client) else {
        return Ok(true);
    };
    if kogge_content::reason_to_keep(agent, key, &|_| false).await?.is_some() {
        return Ok(false);
    }
    match client.delete(&resource, "", &key.name, &unchanged(&live)).await {
        // The instance could not have deleted it either.
        Err(error) if error.is_forbidden() => Ok(true),
        deleted => deleted.map(|()| true),
    }
}

fn unchanged(live: &serde_json::Value) -> DeleteOptions {
    let resource_version = Some(object::resource_version(live).to_owned());
    DeleteOptions { resource_version, ..DeleteOptions::default() }
}
