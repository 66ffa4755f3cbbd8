//! Plans the takeover of Flux's clusters.

use std::{collections::BTreeMap, path::Path};

use kogge_api::{
    flux::{INSTANCES, Instance},
    kind::CLUSTER,
};
use kogge_client::command_error::{CommandError, Context as _, Result, require};
use kogge_hub::Sandbox;
use kogge_model::{ObjectKey, names, object};
use kogge_sync::diff::changed_fields;
use serde_json::{Value, json};

use super::{
    combined::Combined,
    installation::Installation,
    instances,
    marks::{self, FLUX, RELEASE},
    start::{self, Start},
    stop, trial,
};
use crate::adopt::{
    Objects, Request, Source,
    cluster::{Cluster, stored_id},
    copy::Item,
    plan::Plan,
    requests::{all, find},
};

/// By the name of the cluster.
type Installations = BTreeMap<String, Installation>;

pub async fn new(request: &Request) -> Result<(Plan, Start)> {
    let reached = all(request.files.iter().map(|(name, file)| async move {
        let reached = reach(request, name, file).await;
        reached.with_context(|| format!("could not use {} for cluster {name}", file.display()))
    }));
    let mut clusters = Vec::new();
    let mut found = BTreeMap::new();
    let mut uids = BTreeMap::new();
    for (cluster, uid, installation) in reached.await? {
        let name = cluster.name.clone();
        let is_new = uids.insert(uid, name.clone()).is_none() && !found.contains_key(&name);
        require(is_new, format!("--cluster-kubeconfig: cluster {name} is given twice"))?;
        found.insert(name, installation);
        clusters.push(cluster);
    }
    let combined = Combined::of(&found);
    let Some(why) = needs_instances(request, &combined, &found).await? else {
        let (mut plan, start) = begin(combined, clusters, &found);
        let mut sandbox = plan.start_sandbox(request).await?;
        let client = sandbox.client();
        sandbox.run(start.apply(&client)).await?;
        plan.risks.extend(apply_git(&mut sandbox).await?);
        let sent = found.into_iter().map(|(name, it)| (name, it.manifests)).collect();
        plan.observe(&sandbox, &sent).await?;
        return Ok((plan, start));
    };
    let (mut plan, start) = Box::pin(with_instances(request, clusters, found)).await?;
    plan.notes.insert(format!("each cluster gets its own instances, since {why}"));
    Ok((plan, start))
}

fn begin(combined: Combined, clusters: Vec<Cluster>, found: &Installations) -> (Plan, Start) {
    let Combined { items, start, notes, risks, .. } = combined;
    let mut plan = Plan::new(&FLUX, clusters, items.into_values().map(|(_, item)| item).collect());
    plan.notes = notes;
    plan.risks = risks;
    for (name, _) in found.iter().filter(|(_, installation)| installation.controllers.is_empty()) {
        plan.risks.insert(format!(
            "{name} has no controller of Flux with its usual labels; stop it yourself"
        ));
    }
    (plan, start)
}

/// Returns the reason why the clusters cannot share templates.
async fn needs_instances(
    request: &Request,
    combined: &Combined,
    found: &Installations,
) -> Result<Option<String>> {
    if matches!(request.source, Source::Flux { has_instances: true }) {
        return Ok(Some("you have set --instances".to_owned()));
    }
    // An interrupted run may have had that flag.
    let on_hub = start::owners(&request.hub).await?;
    let mut instances = on_hub.iter().filter_map(Instance::of);
    let begun = instances.find(|it| found.contains_key(it.cluster));
    let begun = begun.map(|it| format!("{} has some already", it.cluster));
    Ok(combined.conflicts.first().cloned().or(begun))
}

async fn with_instances(
    request: &Request,
    clusters: Vec<Cluster>,
    found: Installations,
) -> Result<(Plan, Start)> {
    let mut combined = instances::combine(&found);
    for (key, (_, item)) in combined.items.iter().filter(|(_, (_, item))| is_for_all_clusters(item))
    {
        let stored = find(&request.hub, &item.object).await?;
        let is_other = |stored: &Value| {
            !has_all(&stored["spec"], &item.object["spec"])
                || object::annotation(stored, INSTANCES)
                    != object::annotation(&item.object, INSTANCES)
        };
        if stored.as_ref().is_some_and(is_other) {
            let why = "the hub has another version; name all clusters in one run, for a new hub";
            combined.conflicts.insert(format!("{key}: {why}"));
        }
    }
    let conflicts = combined.conflicts.iter().cloned().collect::<Vec<_>>().join("\n  ");
    let refusal =
        format!("the clusters cannot get instances, so nothing was changed:\n  {conflicts}");
    require(conflicts.is_empty(), refusal)?;
    let (mut plan, start) = begin(combined, clusters, &found);
    // This sandbox validates the objects, and shows the effect of the hub's own policies.
    let sandbox = plan.start_sandbox(request).await?;
    plan.observe(&sandbox, &BTreeMap::new()).await?;
    for (name, found) in found {
        let Some(cluster) = plan.clusters.iter().find(|it| it.name == name) else { continue };
        let tried = Box::pin(trial::run(request, &name, &cluster.client, found)).await;
        let (steps, risks) =
            tried.with_context(|| format!("could not check the objects on {name}"))?;
        plan.risks.extend(risks.iter().map(|it| format!("on {name}, {it}")));
        plan.add_steps(&name, steps);
    }
    Ok((plan, start))
}

/// Whether an item is a parent, a policy or a shared source. The hub's version of it would stay, and
/// could give a cluster the objects of another one.
fn is_for_all_clusters(item: &Item) -> bool {
    item.is_policy()
        || marks::is_fluxs_group(&item.key.group) && Instance::of(&item.object).is_none()
}

/// Whether a stored value has all fields of another. The hub adds defaults.
fn has_all(stored: &Value, wanted: &Value) -> bool {
    match (stored, wanted) {
        (_, Value::Object(fields)) => fields.iter().all(|(name, it)| has_all(&stored[name], it)),
        (Value::Array(stored), Value::Array(wanted)) => {
            stored.len() == wanted.len()
                && stored.iter().zip(wanted).all(|(stored, wanted)| has_all(stored, wanted))
        }
        _ => stored == wanted,
    }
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
pub async fn apply_git(sandbox: &mut Sandbox) -> Result<Vec<String>> {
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
