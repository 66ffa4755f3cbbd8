//! Returns a template to its policy and its clusters, in a restore from a hub into a hub.
//!
//! The template follows a new ResourceBinding with the policy and the placement of the saved one.
//! The earlier clusters are only an annotation: the hub prefers them if the policy still allows them.

use kogge_api::{
    policy::{ClusterAffinity, Placement, PropagationPolicy, ResourceSelector},
    read, reason,
    work::{ObjectReference, ResourceBinding},
};
use kogge_model::{
    json::text,
    object::{annotation, name, namespace},
    well_known::{
        AFFINITY_NAME, CLUSTER_POLICY_NAME, EARLIER_CLUSTERS, HANDED_OVER, POLICY_NAME,
        POLICY_NAMESPACE,
    },
};
use serde_json::{Map, Value, json};

use super::{Prepared, RestoreRules};
use crate::{
    ObjectRef, Problem,
    resources::{CLUSTER_OVERRIDES, CLUSTER_POLICIES, DECISIONS, OVERRIDES, POLICIES},
};

const POLICY_MISSING: &str = "PolicyMissing";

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
    /// The template in the target.
    template: ObjectReference,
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
        is_missing.then(|| Problem::new(reason::PLACED_AGAIN, message))
    }

    /// Reads the saved binding of a template. `None` if it names no policy.
    pub fn earlier_placement(
        &self,
        saved: &Value,
        template: &Prepared,
    ) -> Option<EarlierPlacement> {
        let old = namespace(saved);
        let new = template.at.namespace.as_str();
        let saved_policy = match annotation(saved, POLICY_NAME) {
            Some(name) => ObjectRef::new(POLICIES, old, name),
            None => ObjectRef::new(CLUSTER_POLICIES, "", annotation(saved, CLUSTER_POLICY_NAME)?),
        };
        let kept = KEPT.iter().filter_map(|it| Some(((*it).into(), annotation(saved, it)?.into())));
        let mut annotations = Value::Object(kept.collect::<Map<_, _>>());
        annotations[HANDED_OVER] = "true".into();
        let earlier = read::<ResourceBinding>(saved).ok();
        let clusters = earlier.as_ref().map_or(&[][..], |it| &it.spec.clusters);
        annotations[EARLIER_CLUSTERS] = json!(clusters).to_string().into();
        let mut policy = saved_policy.clone();
        if policy.resource == POLICIES {
            annotations[POLICY_NAMESPACE] = new.into();
            new.clone_into(&mut policy.namespace);
        }
        let object = &template.object;
        let template = ObjectReference {
            api_version: text(&object["apiVersion"]).to_owned(),
            kind: text(&object["kind"]).to_owned(),
            namespace: new.to_owned(),
            name: name(object).to_owned(),
            ..ObjectReference::default()
        };
        // The placement passes unread, so that an unreadable binding keeps it too.
        let mut binding = json!({"apiVersion": saved["apiVersion"], "kind": saved["kind"],
            "metadata": {"name": name(saved), "namespace": new, "annotations": annotations},
            "spec": {"placement": saved["spec"]["placement"], "resource": template}});
        if let Some(labels) = saved["metadata"].get("labels") {
            binding["metadata"]["labels"] = labels.clone();
        }
        let is_mapped = old != new;
        let is_confined = earlier.as_ref().is_none_or(is_confined);
        Some(EarlierPlacement { binding, saved_policy, policy, template, is_mapped, is_confined })
    }
}

fn is_confined(binding: &ResourceBinding) -> bool {
    let has_affinity = |placement: &Placement| {
        placement.cluster_affinity.as_ref().is_some_and(|it| *it != ClusterAffinity::default())
            || !placement.cluster_affinities.is_empty()
    };
    binding.spec.placement.as_ref().is_some_and(has_affinity)
        && binding.status.conditions.iter().all(|it| it.reason != reason::POLICY_GONE)
}

impl EarlierPlacement {
    /// Checks the target's state of the policy, since a broader one would place the template in its
    /// stead. `is_saved` is true if the backup has the policy. Returns a warning, or the reason not
    /// to restore the template.
    pub fn check(&self, live: Option<&Value>, is_saved: bool) -> Result<Option<Problem>, Problem> {
        let policy = &self.policy;
        let template = &self.template;
        let Some(live) = live else {
            let missing = format!("the hub lacks {policy}, which had placed it");
            if is_saved && (self.is_confined || policy.resource == POLICIES) {
                return Err(Problem::new(POLICY_MISSING, missing + "; restore that policy too"));
            }
            if self.is_confined {
                let advice = " on certain clusters only; create that policy, and restore again";
                return Err(Problem::new(POLICY_MISSING, missing + advice));
            }
            return Ok(Some(Problem::new(
                POLICY_MISSING,
                missing + "; another policy may place it",
            )));
        };
        let new = template.namespace.as_str();
        let covers = |selector: &ResourceSelector| {
            ["", new].contains(&selector.namespace.as_str())
                && ["*", &template.kind].contains(&selector.kind.as_str())
                && ["", &template.name].contains(&selector.name.as_str())
        };
        let selects = |it: PropagationPolicy| it.spec.resource_selectors.iter().any(covers);
        if !self.is_mapped || read(live).is_ok_and(selects) {
            return Ok(None);
        }
        let message = format!(
            "{policy} had placed it, but does not select it in namespace {new}; add that \
             namespace to its resourceSelectors, and restore again"
        );
        Err(Problem::new(POLICY_MISSING, message))
    }
}
