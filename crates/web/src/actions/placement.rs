//! Scale and move. The hub's own placement computes their effect on each cluster.

use std::collections::{BTreeMap, BTreeSet};

use kogge_client::{
    ObjectKey,
    object::{self, condition, items, text},
};
use maud::{Markup, html};
use serde_json::{Value, json};

use super::plan::{Plan, Request, Write};
use crate::{
    data::{Row as _, api},
    kinds,
    problem::{Optional as _, Result},
    rows::{Binding, Cluster, Tone, omission, workload},
    text::{arguments, count, name_some, natural, quote, shorten},
    ui::parts,
};

/// The fields that a new policy takes from the present one, or from the binding.
const INHERITED: [&str; 6] = [
    "placement",
    "propagateDeps",
    "conflictResolution",
    "failover",
    "suspension",
    "preserveResourcesOnDeletion",
];

pub(super) async fn scale(request: &Request<'_>) -> Result<Plan> {
    let Request { visit, key, object, .. } = request;
    let present = object::number(object, "/spec/replicas").unwrap_or(1).to_string();
    let wanted = Some(visit.param("replicas")).filter(|it| !it.is_empty()).unwrap_or(&present);
    let fields = html! { label { "Replicas" input type="number" name="replicas" min="0" value=(wanted) autofocus; } };
    let Some(replicas) = wanted.parse::<i32>().ok().filter(|it| 0 <= *it) else {
        return Ok(Plan::nothing(fields, "Replicas must be a whole number from 0 to 2147483647."));
    };
    let command = format!("kubectl scale {} --replicas={replicas}", arguments(key));
    if replicas.to_string() == present {
        return Ok(Plan {
            command,
            ..Plan::nothing(fields, "Enter another number to see its effect.")
        });
    }
    let mut template = object.clone();
    template["spec"]["replicas"] = replicas.into();
    let (binding, decision) =
        (binding(request).await?, decide(request, json!({"template": template})).await.optional()?);
    Ok(Plan {
        fields,
        summary: format!("The replicas change from {present} to {replicas}."),
        warnings: request
            .git_warning("replicas")
            .into_iter()
            .chain(decision.as_ref().and_then(failure))
            .collect(),
        effects: decision.map(|it| effects(&binding, &it)).unwrap_or_default(),
        writes: vec![Write::scale(key, replicas)],
        command,
    })
}

pub(super) async fn relocate(request: &Request<'_>) -> Result<Plan> {
    let (visit, binding) = (request.visit, binding(request).await?);
    let present: BTreeSet<&str> =
        items(&binding, "/spec/clusters").iter().map(|it| text(it, "/name")).collect();
    let chosen = BTreeSet::from_iter(visit.params.all("to"));
    let chosen = if chosen.is_empty() && visit.param("edited").is_empty() {
        present.clone()
    } else {
        chosen
    };
    let fields = choices(request, &binding, &present, &chosen).await?;
    if chosen == present || chosen.is_empty() {
        let command = format!("kubectl get resourcebindings -n {}", quote(&request.key.namespace));
        return Ok(Plan {
            command,
            ..Plan::nothing(fields, "Choose other clusters to see the effect.")
        });
    }
    let old = match Binding::of(&binding).policy {
        Some(key) => visit.get(&key).await.optional()?,
        None => None,
    };
    let old = old.as_ref().unwrap_or(&binding);
    let is_own = is_own_policy(old, request.key);
    let mut policy = if is_own { old.clone() } else { new_policy(&request.object, old) };
    pin(&mut policy["spec"]["placement"], &chosen, &present);
    let decision = decide(request, json!({"template": request.object, "policy": policy})).await?;
    if let Some(reason) = failure(&decision) {
        return Ok(Plan::nothing(fields, reason));
    }
    let mut warnings = move_warnings(&request.object);
    let omitted = |message| {
        str::lines(message).filter_map(omission).filter(|it| chosen.contains(it.0)).take(3)
    };
    for (cluster, reason) in omitted(reasons(&binding)) {
        warnings.push(format!("The present policy leaves out {cluster}: {reason}."));
    }
    for (cluster, reason) in omitted(text(&decision, "/message")) {
        warnings.push(format!("It will not run on {cluster}: {reason}."));
    }
    Ok(Plan {
        fields,
        warnings,
        effects: effects(&binding, &decision),
        ..write_policy(policy, is_own)
    })
}

/// Users who may not list clusters get those that the binding names.
async fn choices(
    request: &Request<'_>,
    binding: &Value,
    present: &BTreeSet<&str>,
    chosen: &BTreeSet<&str>,
) -> Result<Markup> {
    let clusters = Cluster::all(request.visit).await.optional()?.unwrap_or_default();
    let omitted = reasons(binding).lines().filter_map(omission).map(|it| it.0);
    let names =
        clusters.iter().map(|it| it.name.as_str()).chain(omitted).chain(present.iter().copied());
    Ok(html! {
        input type="hidden" name="edited" value="1";
        fieldset.tiles {
            legend { "Clusters" }
            @for (.., name) in names.map(natural).collect::<BTreeSet<_>>() {
                label { input type="checkbox" name="to" value=(name) checked[chosen.contains(name)]; (name) }
            }
        }
    })
}

fn reasons(binding: &Value) -> &str {
    condition(binding, "Scheduled").map_or("", |it| text(it, "/message"))
}

/// Whether a change of the policy affects only this workload, and Git does not revert it.
fn is_own_policy(policy: &Value, workload: &ObjectKey) -> bool {
    let is_only = matches!(items(policy, "/spec/resourceSelectors"),
        [it] if it["kind"] == workload.kind && it["name"] == workload.name);
    is_only && policy["kind"] == "PropagationPolicy" && workload::source(policy).is_none()
}

/// Returns a policy that takes only this workload over from `old`.
fn new_policy(workload: &Value, old: &Value) -> Value {
    let key = ObjectKey::of(workload);
    let mut spec = json!({
        "resourceSelectors": [{"apiVersion": workload["apiVersion"], "kind": key.kind, "name": key.name}],
        "preemption": "Always",
        "priority": object::number(old, "/spec/priority").unwrap_or(0) + 1,
    });
    for field in INHERITED {
        if let Some(value) = old["spec"].get(field) {
            spec[field] = value.clone();
        }
    }
    let name = format!("{}-{}-moved", key.name, key.kind.to_lowercase());
    json!({"apiVersion": kinds::policies().api_version(), "kind": "PropagationPolicy",
        "metadata": {"name": name, "namespace": key.namespace}, "spec": spec})
}

/// Limits a placement to the chosen clusters. The division of replicas stays.
fn pin(placement: &mut Value, chosen: &BTreeSet<&str>, present: &BTreeSet<&str>) {
    placement["clusterAffinity"] = json!({"clusterNames": chosen});
    if let Some(fields) = placement.as_object_mut() {
        fields.remove("clusterAffinities");
        fields.remove("spreadConstraints");
    }
    // A cluster without a weight would get no replicas. Of several weights the largest counts.
    let added: Vec<_> = chosen.difference(present).collect();
    let rule = json!({"targetCluster": {"clusterNames": added}, "weight": 1});
    if let Some(Value::Array(weights)) =
        placement.pointer_mut("/replicaScheduling/weightPreference/staticWeightList")
        && !added.is_empty()
        && !weights.is_empty()
        && !weights.contains(&rule)
    {
        weights.push(rule);
    }
}

fn write_policy(policy: Value, exists: bool) -> Plan {
    let key = ObjectKey::of(&policy);
    let (summary, command, write) = if exists {
        let steps =
            json!([{"op": "add", "path": "/spec/placement", "value": policy["spec"]["placement"]}]);
        let command = format!(
            "kubectl patch {} --type=json -p {}",
            arguments(&key),
            quote(&steps.to_string())
        );
        (
            "The workload's policy names these clusters from now on.",
            command,
            Write::json_patch(&key, steps),
        )
    } else {
        let command = format!("echo {} | kubectl create -f -", quote(&policy.to_string()));
        (
            "A new policy places only this workload. Delete that policy to undo the move.",
            command,
            Write::create(policy),
        )
    };
    Plan { summary: summary.to_owned(), command, writes: vec![write], ..Plan::default() }
}

fn move_warnings(workload: &Value) -> Vec<String> {
    let has_volumes = !kogge_why::volume_claims(workload).is_empty()
        || !items(workload, "/spec/volumeClaimTemplates").is_empty();
    let general = "Old copies are deleted without waiting for the new ones. A failover uses only the \
        chosen clusters. Services keep their own placement.";
    let volumes = "The data of its volumes does not move. A cluster that loses the workload may \
        delete the volume claims with their data.";
    [general].into_iter().chain(has_volumes.then_some(volumes)).map(str::to_owned).collect()
}

/// Null if there is none, or the user may not read it.
async fn binding(request: &Request<'_>) -> Result<Value> {
    match Binding::find(request.visit, request.key).await.optional()?.flatten() {
        Some(it) => Ok(request.visit.get(&it.key).await.optional()?.unwrap_or_default()),
        None => Ok(Value::Null),
    }
}

async fn decide(request: &Request<'_>, input: Value) -> Result<Value> {
    api::post(request.visit.client(), "/kogge/v1/placement", &input).await
}

fn failure(decision: &Value) -> Option<String> {
    (decision["scheduled"] != true).then(|| shorten(text(decision, "/message"), 600))
}

/// A table of the replicas before and after. Clusters with the same change share a row.
fn effects(binding: &Value, decision: &Value) -> Markup {
    let mut clusters = BTreeMap::<_, [Option<String>; 2]>::new();
    for (side, targets) in
        [items(binding, "/spec/clusters"), items(decision, "/clusters")].into_iter().enumerate()
    {
        for it in targets {
            let replicas = it["replicas"].as_u64().and_then(|it| usize::try_from(it).ok());
            clusters.entry(natural(text(it, "/name"))).or_default()[side] =
                Some(replicas.map_or("placed".into(), |it| count(it, "replica")));
        }
    }
    let mut changes = BTreeMap::<_, Vec<&str>>::new();
    for ((.., name), sides) in clusters {
        changes.entry(sides).or_default().push(name);
    }
    let rows = html! {
        @for (sides, names) in &changes {
            @let (tone, verb) = match sides {
                [None, _] => (Tone::Good, "created"),
                [_, None] => (Tone::Bad, "deleted"),
                [before, after] if before == after => (Tone::Idle, "unchanged"),
                _ => (Tone::Busy, "scaled"),
            };
            tr {
                td { span.verb.(tone.class()) { (verb) } }
                td.message title=(names.join(", ")) { (name_some(names, 8)) }
                @for it in sides { td { (it.as_deref().unwrap_or("–")) } }
            }
        }
    };
    html! { @if !changes.is_empty() { (parts::table(["Change", "Clusters", "Now", "After"], rows)) } }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shared_policy_is_not_changed() {
        let web = ObjectKey::new("apps", "Deployment", "shop", "web");
        let policy = |selector| json!({"kind": "PropagationPolicy", "spec": {"resourceSelectors": [selector]}});
        assert!(is_own_policy(&policy(json!({"kind": "Deployment", "name": "web"})), &web));
        assert!(!is_own_policy(&policy(json!({"kind": "Deployment"})), &web));
    }

    #[test]
    fn new_cluster_gets_a_weight() {
        let weight =
            |name, weight| json!({"targetCluster": {"clusterNames": [name]}, "weight": weight});
        let division =
            |weights: &[Value]| json!({"weightPreference": {"staticWeightList": weights}});
        let mut placement =
            json!({"spreadConstraints": [], "replicaScheduling": division(&[weight("a", 3)])});
        pin(&mut placement, &["a", "b"].into(), &["a"].into());
        let want = json!({"clusterAffinity": {"clusterNames": ["a", "b"]},
            "replicaScheduling": division(&[weight("a", 3), weight("b", 1)])});
        assert_eq!(placement, want);
    }
}
