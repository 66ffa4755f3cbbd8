//! `kogge switch`: hands the objects of a Kustomization or a HelmRelease from templates to instances.

use std::{io::Write, time::Duration};

use anyhow::{Context as _, bail, ensure};
use kogge_api::{condition, reason};
use kogge_client::Client;
use kogge_flux::preview::switch::selector;
use kogge_model::{ObjectKey, Resource, duration, object, well_known::SWITCH_TO_INSTANCES};
use kogge_owners::{
    lineage::has_instances,
    owner::{Owner, is_owner},
};
use kogge_plan::{Plan, Request};
use serde_json::{Value, json};

use super::{
    follow::{await_end, refuse_in_recovery},
    preview::{self, DryRun},
};
use crate::{kinds, kubeconfig::Target};

/// Switch a running Kustomization or HelmRelease from templates to instances
///
/// The instances take the running objects over, so no pod restarts, no hook runs, and generated
/// passwords stay. The command prints its plan first, and stops if an object would change. It adds
/// the Kustomization or the HelmRelease to the policy and the rollout of its objects, unless they
/// come from Git. There is no switch back.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// Object to switch: helmrelease/ledger, kustomization/shop
    #[arg(value_name = "KIND/NAME")]
    object: String,
    /// Name of the object, if the first argument is only its kind
    name: Option<String>,
    /// Namespace of the object [default: the context's namespace, or default]
    #[arg(short, long)]
    namespace: Option<String>,
    /// Also switch if the plan changes objects or runs hooks
    #[arg(long)]
    allow_changes: bool,
    /// Longest wait for the instances
    #[arg(long, value_name = "TIME", default_value = "5m", value_parser = duration::parse_flag)]
    timeout: Duration,
    #[command(flatten)]
    dry_run: DryRun,
    #[command(flatten)]
    target: Target,
}

pub async fn run(args: &Args, out: &mut dyn Write) -> anyhow::Result<()> {
    let access = args.target.access()?;
    let hub = access.client().await?;
    let namespace = args.namespace.as_deref().or(access.namespace.as_deref()).unwrap_or("default");
    let (resource, found) =
        kinds::named_object(&hub, &args.object, args.name.as_deref(), namespace).await?;
    let owner = Owner::of(found);
    let key = &owner.key;
    ensure!(
        is_owner(key),
        "only a Kustomization or a HelmRelease can have instances, and not a {}",
        key.kind
    );
    ensure!(owner.instance().is_none(), "{key} is an instance");
    if has_instances(&owner.stored) {
        return Ok(writeln!(out, "{key} has instances already: {}", state(&owner))?);
    }
    if owner.status.switch.is_none() {
        refuse_in_recovery(&hub).await?;
        let plan = preview::plan(&hub, &Request::Switch(key.clone())).await?;
        out.write_all(kogge_plan::text(&plan).as_bytes())?;
        out.flush()?;
        ensure!(plan.errors.is_empty(), "{key} cannot switch yet, so nothing was changed");
        ensure!(
            args.allow_changes || !plan.does_more_than_take_over(),
            "the instances would differ from the running objects, so nothing was changed; give {key} overrides \
             with the same effect, or pass --allow-changes"
        );
        if !args.dry_run.is_set() {
            request(&hub, &resource, &owner, &plan).await?;
        }
    }
    if args.dry_run.is_set() {
        return Ok(writeln!(out, "This was a dry run. Nothing was changed.")?);
    }
    let read = async || anyhow::Ok(Owner::of(hub.get(&resource, namespace, &key.name).await?));
    let ended = await_end(args.timeout, async || pending(&read().await?)).await;
    ended.with_context(|| format!("the switch of {key} has not ended"))?;
    Ok(writeln!(out, "{key} has instances now: {}", state(&read().await?))?)
}

fn state(parent: &Owner) -> &str {
    parent.condition(condition::READY).map_or("", |it| &it.message)
}

async fn request(
    hub: &Client,
    resource: &Resource,
    owner: &Owner,
    plan: &Plan,
) -> anyhow::Result<()> {
    for ObjectKey { group, kind, namespace, name } in plan.hub.iter().map(|it| &it.object) {
        let value = selector(&owner.stored, namespace.is_empty());
        let patch = json!([{"op": "add", "path": "/spec/resourceSelectors/-", "value": value}]);
        let written = hub
            .json_patch(&hub.resource_of_kind(group, kind).await?, namespace, name, &patch)
            .await;
        written.with_context(|| format!("could not add the selector to {kind} {name}"))?;
    }
    let ObjectKey { namespace, name, .. } = &owner.key;
    let now = hub.get(resource, namespace, name).await?;
    let planned = |it: &Value| (object::uid(it).to_owned(), it["metadata"]["generation"].clone());
    ensure!(
        planned(&now) == planned(&owner.stored),
        "{} has changed since the plan; run this again",
        owner.key
    );
    let patch = json!({"metadata": {"annotations": {SWITCH_TO_INSTANCES: "true"}}});
    let written = hub.merge(resource, namespace, name, None, &patch).await;
    written.map(drop).with_context(|| format!("could not switch {}", owner.key))
}

/// The step that the hub has not finished. An instance that waits for its stage is no such step.
fn pending(owner: &Owner) -> anyhow::Result<Option<String>> {
    let message = |kind| owner.condition(kind).map(|it| it.message.clone());
    if owner.annotation(SWITCH_TO_INSTANCES).is_some() {
        return Ok(Some("the hub has not read the request yet".to_owned()));
    }
    if !has_instances(&owner.stored) {
        let state = message(condition::INSTANCES);
        if owner.status.switch.is_none() {
            bail!(state.unwrap_or_else(|| "no policy makes instances of it".to_owned()));
        }
        return Ok(state);
    }
    let awaits_stage = owner.ready_reason() == reason::WAITING_FOR_STAGE;
    let is_done = awaits_stage || object::is_true(&owner.stored, condition::READY);
    Ok(message(condition::READY).filter(|_| !is_done))
}
