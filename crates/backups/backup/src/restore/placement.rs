//! Returns a template to its policy and its clusters, in a restore from a hub into a hub.
//!
//! The template follows a new ResourceBinding with the policy and the placement of the saved one.
//! The earlier clusters are only an annotation: the hub prefers them if the policy still allows them.

use kogge_api::reason;
use kogge_model::{
    json::{items, text},
    object::{annotation, name, namespace},
    well_known::{AFFINITY_NAME, CLUSTER_POLICY_NAME, POLICY_NAME, POLICY_NAMESPACE},
};
use serde_json::{Map, Value, json};

use super::{Prepared, RestoreRules};
use crate::{
    ObjectRef, Problem,
    names::{EARLIER_CLUSTERS, HANDED_OVER},
    resources::{CLUSTER_OVERRIDES, CLUSTER_POLICIES, DECISIONS, OVERRIDES, POLICIES},
};

/// The annotations of a binding that the next decision reads.
const KEPT: [&str; 3] = [POLICY_NAME, CLUSTER_POLICY_NAME, AFFINITY_NAME];

/// The placement of one template at the time of its backup.
#[derive(Debug, Clone, PartialEq)]
pub struct EarlierPlacement {
    /// The binding to create before the template.
    pub binding: Value,
    /// The place of its policy in the backup.
    pub saved_policy: ObjectRef,
    /// The place of its policy in the target.
    pub policy: ObjectRef,
    /// Whether the template gets another namespace.
    is_mapped: bool,
    /// Whether the policy existed, and allowed only some clusters.
    is_confined: bool,
}

impl RestoreRules {
    /// Whether the target is a hub, and the resource one of its policies.
    pub fn is_policy(&self, resource: &str) -> bool {
        self.is_into_hub
            && [CLUSTER_OVERRIDES, CLUSTER_POLICIES, OVERRIDES, POLICIES].contains(&resource)
    }

    /// The resources whose objects [`Self::earlier_placement`] reads.
    pub fn binding_resources(&self) -> &'static [&'static str] {
        if self.is_from_hub && self.is_into_hub { &DECISIONS } else { &[] }
    }

    /// Returns the warning about a backup whose filters have left out all bindings. Only an earlier
    /// release takes such a backup of placed objects.
    pub fn missing_bindings(&self, has: impl Fn(&str) -> bool) -> Option<Problem> {
        let message = "the filtered backup has no record of policies, so the hub places its objects \
                       as new ones; their policies must exist before the restore";
        let all = self.binding_resources();
        let is_missing = self.is_filtered && !all.is_empty() && !all.iter().any(|it| has(it));
        is_missing.then(|| Problem::new("PlacedAgain", message))
    }

    /// Reads the saved binding of a template. `None` if it names no policy.
    pub fn earlier_placement(
        &self,
        saved: &Value,
        template: &Prepared,
    ) -> Option<EarlierPlacement> {
        let (old, new) = (namespace(saved), template.at.namespace.as_str());
        let saved_policy = match annotation(saved, POLICY_NAME) {
            Some(name) => ObjectRef::new(POLICIES, old, name),
            None => ObjectRef::new(CLUSTER_POLICIES, "", annotation(saved, CLUSTER_POLICY_NAME)?),
        };
        let kept = KEPT.iter().filter_map(|it| Some(((*it).into(), annotation(saved, it)?.into())));
        let mut annotations = Value::Object(kept.collect::<Map<_, _>>());
        annotations[HANDED_OVER] = "true".into();
        annotations[EARLIER_CLUSTERS] = json!(items(&saved["spec"]["clusters"])).to_string().into();
        let mut policy = saved_policy.clone();
        if policy.resource == POLICIES {
            annotations[POLICY_NAMESPACE] = new.into();
            new.clone_into(&mut policy.namespace);
        }
        let object = &template.object;
        let binding = json!({"apiVersion": saved["apiVersion"], "kind": saved["kind"],
            "metadata": {"name": name(saved), "namespace": new, "annotations": annotations},
            "spec": {"placement": saved["spec"]["placement"], "resource": {
                "apiVersion": object["apiVersion"], "kind": object["kind"],
                "namespace": new, "name": name(object)}}});
        let (is_mapped, is_confined) = (old != new, is_confined(saved));
        Some(EarlierPlacement { binding, saved_policy, policy, is_mapped, is_confined })
    }
}

fn is_confined(binding: &Value) -> bool {
    let placement = &binding["spec"]["placement"];
    let has_affinity = placement["clusterAffinity"].as_object().is_some_and(|it| !it.is_empty())
        || !items(&placement["clusterAffinities"]).is_empty();
    let conditions = items(&binding["status"]["conditions"]);
    has_affinity && conditions.iter().all(|it| it["reason"] != reason::POLICY_GONE)
}

impl EarlierPlacement {
    /// Checks the target's state of the policy, since a broader one would place the template in its
    /// stead. `is_saved` is true if the backup has the policy. Returns a warning, or the reason not
    /// to restore the template.
    pub fn check(&self, live: Option<&Value>, is_saved: bool) -> Result<Option<Problem>, Problem> {
        let (policy, template) = (&self.policy, &self.binding["spec"]["resource"]);
        let Some(live) = live else {
            let missing = format!("the hub lacks {policy}, which had placed it");
            if is_saved && (self.is_confined || policy.resource == POLICIES) {
                return Err(Problem::new("PolicyMissing", missing + "; restore that policy too"));
            }
            if self.is_confined {
                let advice = " on certain clusters only; create that policy, and restore again";
                return Err(Problem::new("PolicyMissing", missing + advice));
            }
            return Ok(Some(Problem::new(
                "PolicyMissing",
                missing + "; another policy may place it",
            )));
        };
        let new = text(&template["namespace"]);
        let covers = |selector: &Value| {
            ["", new].contains(&text(&selector["namespace"]))
                && ["*", text(&template["kind"])].contains(&text(&selector["kind"]))
                && ["", text(&template["name"])].contains(&text(&selector["name"]))
        };
        if !self.is_mapped || items(&live["spec"]["resourceSelectors"]).iter().any(covers) {
            return Ok(None);
        }
        let message = format!(
            "{policy} had placed it, but does not select it in namespace {new}; add that \
             namespace to its resourceSelectors, and restore again"
        );
        Err(Problem::new("PolicyMissing", message))
    }
}
