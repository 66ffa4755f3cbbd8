//! Plans the takeover of Flux's clusters.

use std::{collections::BTreeMap, path::Path};

use kogge_api::kind::CLUSTER;
use kogge_client::command_error::{CommandError, Context as _, Result, require};
use kogge_hub::Sandbox;
use kogge_model::{ObjectKey, names};
use kogge_sync::diff::changed_fields;
use serde_json::json;

use super::{
    combined::Combined,
    installation::Installation,
    marks::{self, FLUX, RELEASE},
    start::{self, Start},
    stop,
};
use crate::adopt::{
    Objects, Request,
    cluster::{Cluster, stored_id},
    plan::Plan,
    requests::{all, find},
};

pub async fn new(request: &Request) -> Result<(Plan, Start)> {
    let reached = all(request.files.iter().map(|(name, file)| async move {
        let reached = reach(request, name, file).await;
        reached.with_context(|| format!("could not use {} for cluster {name}", file.display()))
    }));
    let (mut clusters, mut found, mut uids) = (Vec::new(), BTreeMap::new(), BTreeMap::new());
    for (cluster, uid, installation) in reached.await? {
        let name = cluster.name.clone();
        let is_new = uids.insert(uid, name.clone()).is_none() && !found.contains_key(&name);
        require(is_new, format!("--cluster-kubeconfig: cluster {name} is given twice"))?;
        found.insert(name, installation);
        clusters.push(cluster);
    }
    let Combined { items, start, notes, risks, conflicts, .. } = Combined::of(&found);
    require(
        conflicts.is_empty(),
        format!(
            "a hub stores one object of each name, so nothing was changed:\n  {}\n\
         Start a hub for each environment, and run the command there with only its clusters. \
         Or make these objects equal in Git",
            Vec::from_iter(conflicts).join("\n  ")
        ),
    )?;
    let mut plan = Plan::new(&FLUX, clusters, items.into_values().map(|it| it.1).collect());
    (plan.notes, plan.risks) = (notes, risks);
    for (name, _) in found.iter().filter(|it| it.1.controllers.is_empty()) {
        plan.risks.insert(format!(
            "{name} has no controller of Flux with its usual labels; stop it yourself"
        ));
    }
    let mut sandbox = plan.start_sandbox(request).await?;
    let client = sandbox.client();
    sandbox.run(start.apply(&client)).await?;
    plan.risks.extend(apply_git(&mut sandbox).await?);
    let sent = found.into_iter().map(|(name, it)| (name, it.manifests)).collect();
    plan.observe(&sandbox, &sent).await?;
    Ok((plan, start))
}

/// Returns a cluster with its uid and its Flux.
async fn reach(
    Request { hub, now, .. }: &Request,
    name: &str,
    file: &Path,
) -> Result<(Cluster, String, Installation)> {
    names::cluster_name(name)
        .map_err(|why| CommandError::refused(format!("its name is not valid: {why}")))?;
    let (client, address) = kogge_join::connect(file, None).await?;
    let uid = kogge_join::check(&client).await?;
    let found = Installation::read(&client).await.context("could not read Flux's objects")?;
    require(found.flux.keys().any(marks::is_owner), "it has no Kustomization and no HelmRelease")?;
    let object = json!({"apiVersion": CLUSTER.api_version(), "kind": CLUSTER.name,
        "metadata": {"name": name, "creationTimestamp": now()}});
    let stored = find(hub, &object).await?;
    let id = stored_id(stored.as_ref())?;
    require(id.is_empty() || id == uid, "another cluster is in the fleet under this name")?;
    let cluster = Cluster::new(hub, client, Some(address), &object, stored.as_ref()).await?;
    Ok((Cluster { lockout: stop::describe(&found), ..cluster }, uid, found))
}

/// Applies the present revision of each source to the sandbox. Returns the risks, except for
/// changed templates: their works show those. The sandbox runs no Helm.
async fn apply_git(sandbox: &mut Sandbox) -> Result<Vec<String>> {
    let client = sandbox.client();
    let releases = async || {
        let all = start::owners(&client).await?.into_iter();
        let specs = all.filter(|it| it["kind"] == RELEASE).map(|mut release| {
            // The start removes this field, and Git may set it to false.
            release["spec"]["suspend"] = (release["spec"]["suspend"] == true).into();
            (ObjectKey::of(&release), json!({"spec": release["spec"]}))
        });
        Ok::<_, CommandError>(specs.collect::<Objects>())
    };
    let mut before = releases().await?;
    let failed = sandbox
        .apply_sources()
        .await
        .context("could not apply the Kustomizations in the sandbox")?;
    let mut risks: Vec<String> = failed.iter().map(|(key, why)| format!("{key}: {why}")).collect();
    for (key, after) in releases().await? {
        match before.remove(&key).map(|it| changed_fields(&it, &after).join(", ")) {
            None => risks.push(format!("{key}: Git would create it")),
            Some(fields) if fields.is_empty() => {}
            Some(fields) => risks.push(format!("{key}: Git would change {fields}")),
        }
    }
    risks.extend(before.keys().map(|key| format!("{key}: Git would delete it")));
    Ok(risks)
}
