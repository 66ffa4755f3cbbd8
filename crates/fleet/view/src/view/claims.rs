//! `kubectl describe pvc data.eu` finds the users of a claim by its name in their volumes.
//!
//! Only that command gets the names of the fleet there. Programs such as `kogge check` compare the
//! field with the cluster's own claims, and the claim of a template has its plain name on the hub.

use std::collections::{BTreeMap, BTreeSet};

use kogge_apiserver::{Reading, Source, ViewRequest};
use kogge_model::{ObjectKey, object, well_known::CLUSTER_LABEL};
use serde_json::Value;

use super::{FleetView, instances};

const CLAIM: &str = "PersistentVolumeClaim";

impl FleetView {
    /// Adds the cluster to the claims of instances in a list of pods. Other readings stay.
    pub(super) fn with_claims_of_instances(
        &self,
        request: &ViewRequest<'_>,
        reading: Reading,
    ) -> Reading {
        let info = request.info;
        let is_wanted = info.command == "kubectl describe"
            && info.verb == "list"
            && request.resource.kind == "Pod";
        let (Source::Mirror(mirror), Some(namespace)) =
            (&reading.source, request.namespace().filter(|_| is_wanted))
        else {
            return reading;
        };
        let unlisted = instances::clusters_with_unlisted(&self.cache, CLAIM, Some(namespace));
        let clusters_with = |name: &str| -> BTreeSet<String> {
            let key = ObjectKey::new("", CLAIM, namespace, name);
            let listed = instances::owners(&self.cache, &key).into_iter().map(|(it, _)| it);
            let is_template = self.has_claim_template(namespace, name);
            listed.chain(unlisted.iter().filter(|_| !is_template).cloned()).collect()
        };
        let mut known = BTreeMap::new();
        let mut is_changed = false;
        let mut pods = mirror.in_namespace(namespace);
        for pod in &mut pods {
            let cluster = object::label(pod, CLUSTER_LABEL).unwrap_or_default().to_owned();
            for name in claim_names(pod) {
                if known
                    .entry(name.clone())
                    .or_insert_with(|| clusters_with(name))
                    .contains(&cluster)
                {
                    name.extend([".", &cluster]);
                    is_changed = true;
                }
            }
        }
        if is_changed { Reading { source: Source::Computed(pods), ..reading } } else { reading }
    }

    fn has_claim_template(&self, namespace: &str, name: &str) -> bool {
        let claims = self.registry.find("", "v1", "persistentvolumeclaims");
        claims.is_some_and(|it| self.store.get(&it.key(Some(namespace), name)).is_some())
    }
}

fn claim_names(pod: &mut Value) -> impl Iterator<Item = &mut String> {
    let volumes = pod.pointer_mut("/spec/volumes").and_then(Value::as_array_mut);
    volumes.into_iter().flatten().filter_map(|volume| {
        match volume.pointer_mut("/persistentVolumeClaim/claimName")? {
            Value::String(name) => Some(name),
            _ => None,
        }
    })
}
