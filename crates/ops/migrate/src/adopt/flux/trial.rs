//! Predicts the first run of one cluster's instances.
//!
//! A sandbox reaches no cluster, so it runs this cluster's Flux for an empty fleet. Its templates are
//! then the manifests that the instances will apply. Each gets a dry run on the cluster.

use std::collections::{BTreeMap, BTreeSet};

use kogge_client::{
    Apply, Client, Error,
    command_error::{CommandError, Result},
};
use kogge_hub::Hub;
use kogge_model::{ObjectKey, chain, object, secrets::without_values};
use kogge_sync::{diff::changed_fields, strip::strip};
use serde_json::{Value, json};

use super::{
    combined::Combined,
    installation::{self, Installation},
    manifest,
    marks::{self, KUSTOMIZATION},
    plan::apply_git,
    rights,
};
use crate::adopt::{
    Objects, Request, copy,
    decide::{Action, Step, describe},
    requests::{all, find, resource_of},
    tool::{is_kogges, without},
};

/// Returns the steps, and the risks that belong to none of them.
pub async fn run(
    request: &Request,
    name: &str,
    cluster: &Client,
    found: Installation,
) -> Result<(Vec<Step>, Vec<String>)> {
    let sent = found.manifests.clone();
    let (wanted, risks) = Box::pin(render(request, name, found)).await?;
    let keys: BTreeSet<&ObjectKey> = sent.keys().chain(wanted.keys()).collect();
    let steps = all(keys.into_iter().map(|it| step(cluster, sent.get(it), wanted.get(it)))).await?;
    Ok((steps, risks))
}

/// Returns the manifests that Git has for the cluster's Kustomizations, and the risks.
async fn render(
    request: &Request,
    name: &str,
    found: Installation,
) -> Result<(Objects, Vec<String>)> {
    let accounts = rights::for_trial(&found);
    let mut combined = Combined::of(&BTreeMap::from([(name.to_owned(), found)]));
    for it in &accounts {
        combined.add_new(it);
    }
    let sandbox = Hub::empty_sandbox(request.now).await;
    let mut sandbox = sandbox.map_err(|it| CommandError::refused(chain(&it)))?;
    let items = combined.items.into_values().map(|(_, item)| item).filter(|it| !it.is_policy());
    let refused = copy::write_to_sandbox(&mut sandbox, items.collect()).await?;
    let client = sandbox.client();
    sandbox.run(combined.start.apply(&client)).await?;
    let mut risks = apply_git(&mut sandbox).await?;
    risks.extend(refused.iter().map(|(key, why)| format!("the plan cannot check {key}: {why}")));
    let applied = sandbox.run(installation::applied_by_kustomizations(&client)).await?;
    Ok((applied.iter().map(|it| (ObjectKey::of(it), manifest::of(it))).collect(), risks))
}

/// `sent` is the manifest of Flux, and `wanted` that of a Kustomization on the hub.
async fn step(
    cluster: &Client,
    sent: Option<&Value>,
    wanted: Option<&Value>,
) -> Result<Step, Error> {
    let known = wanted.or(sent).unwrap_or(&Value::Null);
    let key = ObjectKey::of(known);
    let name = json!({"apiVersion": known["apiVersion"], "kind": key.kind,
        "metadata": {"namespace": key.namespace, "name": key.name}});
    let live = find(cluster, &name).await?;
    let is_from_git = marks::owner(known).is_some_and(|it| it.kind == KUSTOMIZATION);
    let (action, risk) = match (&live, wanted) {
        (None, _) => (Action::Create, Some("kogge would create it".to_owned())),
        (Some(live), Some(wanted)) => (Action::Succeed, dry_run(cluster, live, wanted).await?),
        (Some(_), None) => (Action::Succeed, is_from_git.then(|| "Git would delete it".to_owned())),
    };
    let replicas = live.and_then(|it| object::number(&it, "/spec/replicas"));
    Ok(Step { key, name, action, risk, is_awaited: false, replicas })
}

/// Applies as the present manager, so the result also lacks the fields that have left Git.
async fn dry_run(cluster: &Client, live: &Value, wanted: &Value) -> Result<Option<String>, Error> {
    let present = manifest::entries(live).first().and_then(|it| it["manager"].as_str());
    let manager = present.unwrap_or(marks::manager(KUSTOMIZATION));
    let options = Apply { manager, force: true, dry_run: true };
    match cluster.apply(&resource_of(cluster, live).await?, wanted, options).await {
        Ok(result) => {
            let fields = changed_fields(&content(live.clone()), &content(result));
            Ok(describe(fields.into_iter().collect()))
        }
        Err(error) if error.is_unreachable() => Err(error),
        Err(error) => {
            let why = without_values(&ObjectKey::of(live), error.chain());
            Ok(Some(format!("kogge cannot apply it: {why}")))
        }
    }
}

fn content(object: Value) -> Value {
    strip(without(object, |it| is_kogges(it) || marks::is_owner_label(it)))
}
