//! The objects that an instance has applied to its cluster, and the rules for their repair.
//!
//! The hub stores them in a Secret on that cluster, so the agent has them without the hub. The hub
//! deletes the Secret before it changes any of the objects, and the agent reads it before each
//! repair. So the agent never reverts a change of the hub.

use std::io::{Read as _, Write as _};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use flate2::{Compression, read::GzDecoder, write::GzEncoder};
use kogge_model::{ObjectKey, object, text::list, well_known::SYSTEM_NAMESPACE};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::{
    canonical,
    cluster_fields::{Ownership, Scaler, is_interactive, is_scaled_by_program},
    diff::changed_fields,
    fields::{Entry, entries},
    ownership, pod, pointer, steered,
    strip::strip,
    write::{self, Terms},
};

/// The label of the Secrets.
pub const LABEL: &str = "kogge.dev/applied-objects";
/// The annotation with [`AppliedSet::digest`].
pub const DIGEST: &str = "kogge.dev/applied-digest";

const KEY: &str = "objects.json.gz";
/// A Secret holds at most 1 MiB.
const MAX_STORED: usize = 1000 << 10;
const MAX_UNPACKED: u64 = 32 << 20;
const MOST_NAMED: usize = 5;

/// Later releases must be able to read this form.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct AppliedSet {
    /// The instance, with its name on the hub.
    pub owner: ObjectKey,
    pub manager: String,
    /// The user that repairs impersonate. `None` stands for the agent's own rights.
    pub user: Option<String>,
    /// Labels or annotations with their values. A live object with one of them is left alone.
    pub exemptions: Vec<(String, String)>,
    /// Whether a change stays if a controller has made it, and no person.
    pub spares_programs: bool,
    pub objects: Vec<AppliedObject>,
    /// The namespace that a run creates, although it is none of the objects.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub namespace: Option<String>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct AppliedObject {
    pub manifest: Value,
    /// JSON pointers to the fields that keep their live values.
    pub ignored: Vec<String>,
    /// The field managers whose fields keep their live values too.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub managers: Vec<String>,
}

/// The name of an instance's Secret in `kogge-system`.
pub fn secret_name(owner: &ObjectKey) -> String {
    let hash = canonical::hash(owner.to_string().as_bytes());
    format!(
        "applied-{}.{}",
        &hash[..16],
        &owner.name[..owner.name.len().min(200)].trim_end_matches(['.', '-'])
    )
}

impl AppliedSet {
    /// Adds an object, unless it runs only once or is exempt.
    pub fn add(&mut self, manifest: Value, ignored: Vec<String>) {
        self.add_object(AppliedObject { manifest, ignored, managers: Vec::new() });
    }

    /// Like [`Self::add`], for an object that may leave fields to other managers.
    pub fn add_object(&mut self, object: AppliedObject) {
        let AppliedObject { manifest, ignored, .. } = &object;
        let runs_once = pod::runs_once(&ObjectKey::of(manifest));
        if !runs_once && !self.is_exempt(manifest) && !ignored.iter().any(String::is_empty) {
            self.objects.push(object);
        }
    }

    /// It lacks the namespace, so that the Secrets of older releases stay until their next change.
    pub fn digest(&self) -> String {
        let mut content = json!(self);
        content.as_object_mut().map(|it| it.remove("namespace"));
        canonical::hash(&canonical::bytes(&content))
    }

    /// `None` if the objects do not fit into a Secret.
    pub fn to_secret(&self) -> Option<Value> {
        let plain = json!(self).to_string();
        let mut packer = GzEncoder::new(Vec::new(), Compression::default());
        packer.write_all(plain.as_bytes()).ok()?;
        let fits = |it: &Vec<u8>| it.len() <= MAX_STORED && plain.len() as u64 <= MAX_UNPACKED;
        let packed = packer.finish().ok().filter(fits)?;
        Some(json!({"apiVersion": "v1", "kind": "Secret", "type": LABEL, "immutable": true,
            "metadata": {"name": secret_name(&self.owner), "namespace": SYSTEM_NAMESPACE,
                "labels": {LABEL: "true"}, "annotations": {DIGEST: self.digest()}},
            "data": {KEY: STANDARD.encode(packed)}}))
    }

    pub fn of_secret(secret: &Value) -> Option<Self> {
        let packed = object::secret_data(secret, KEY)?;
        let mut plain = Vec::new();
        GzDecoder::new(packed.as_slice()).take(MAX_UNPACKED).read_to_end(&mut plain).ok()?;
        serde_json::from_slice(&plain).ok()
    }

    /// The label with the owner's name, which all its objects have.
    pub fn label(&self) -> &'static str {
        crate::live::owner_labels(&self.owner.kind)[0]
    }

    fn is_exempt(&self, object: &Value) -> bool {
        self.exemptions.iter().any(|(name, value)| {
            let found = [object::label(object, name), object::annotation(object, name)];
            found.into_iter().flatten().any(|it| it.eq_ignore_ascii_case(value))
        })
    }

    /// The manifest that restores a live object, unless that object is left alone. Its apply fails
    /// if the object changes before.
    pub fn payload(&self, applied: &AppliedObject, live: &Value) -> Option<Value> {
        let owner = object::label(live, self.label());
        let is_taken = owner.is_some() && owner != object::label(&applied.manifest, self.label());
        if is_taken
            || self.is_exempt(live)
            || object::is_deleting(live)
            || ownership::is_applied(live)
        {
            return None;
        }
        let is_scaler = |it: Entry<'_>| it.subresource == "scale" && !is_interactive(it.manager);
        let has_autoscaler = entries(live).any(is_scaler) && !is_scaled_by_program(live);
        let scaler = Scaler::of(live, has_autoscaler);
        let mut payload = self.prepared(applied, Some(live), scaler);
        // A record that only the repair adds would look like drift.
        if object::annotation(live, steered::RECORD).is_none() {
            let record = ["metadata", "annotations", steered::RECORD].map(str::to_owned);
            pointer::remove(&mut payload, &record);
        }
        payload["metadata"]["resourceVersion"] = object::resource_version(live).into();
        Some(payload)
    }

    /// The manifest that creates a deleted object again.
    pub fn creation(&self, applied: &AppliedObject) -> Value {
        self.prepared(applied, None, Scaler::None)
    }

    fn prepared(&self, applied: &AppliedObject, live: Option<&Value>, scaler: Scaler) -> Value {
        let ownership = Ownership { ours: &self.manager, initial: &[], scaler };
        let mut ignored = applied.ignored.clone();
        ignored.extend(live.into_iter().flat_map(|it| pointer::owned_by(it, &applied.managers)));
        let terms = Terms { ownership, ignored: &ignored, is_repair: true };
        let mut payload = applied.manifest.clone();
        live.inspect(|it| self.keep_own_ignored(&mut payload, it, &applied.ignored));
        write::prepare_for_one_request(&mut payload, live, &terms);
        payload
    }

    /// The hub's apply repeats the live value of an ignored field, and may then be its only owner. That value
    /// is no drift, although the manifest has another one.
    fn keep_own_ignored(&self, payload: &mut Value, live: &Value, ignored: &[String]) {
        let own = entries(live).find(|it| it.manager == self.manager && it.operation == "Apply");
        let Some(own) = own.filter(|_| !ignored.is_empty()) else { return };
        let content = strip(live.clone());
        for path in ignored {
            let tokens = pointer::tokens(path);
            let is_own = pointer::field_keys(own.fields, live, &tokens).is_some();
            if let Some(value) = content.pointer(path).filter(|_| is_own) {
                pointer::set(payload, &tokens, value.clone(), &content);
            }
        }
    }

    /// Describes the drift that an apply would revert, from the result of its dry run. `None` if
    /// there is none, or if it stays.
    pub fn drift(&self, live: &Value, after: &Value) -> Option<String> {
        let fields = changed_fields(&strip(live.clone()), &strip(after.clone()));
        let loses_fields = |old: &Entry<'_>| {
            let is_kept = |it: Entry<'_>| it.manager == old.manager && it.fields == old.fields;
            old.manager != self.manager && !entries(after).any(is_kept)
        };
        let authors: Vec<&str> = entries(live).filter(loses_fields).map(|it| it.manager).collect();
        let stays = self.spares_programs && authors.iter().any(|it| !is_interactive(it));
        let by =
            if authors.is_empty() { String::new() } else { format!(" by {}", authors.join(", ")) };
        (!fields.is_empty() && !stays).then(|| format!("{} changed{by}", list(&fields, MOST_NAMED)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use kogge_model::well_known::HELM_RELEASE_NAME;

    fn deployment(replicas: u32) -> Value {
        json!({"apiVersion": "apps/v1", "kind": "Deployment", "spec": {"replicas": replicas},
            "metadata": {"name": "dns", "namespace": "a", "labels": {HELM_RELEASE_NAME: "dns"}}})
    }

    fn set() -> AppliedSet {
        let mut set = AppliedSet {
            namespace: None,
            owner: ObjectKey::new("helm.toolkit.fluxcd.io", "HelmRelease", "a", "dns.eu"),
            manager: "helm".into(),
            user: None,
            exemptions: vec![("repair".into(), "disabled".into())],
            spares_programs: true,
            objects: Vec::new(),
        };
        set.add(deployment(2), Vec::new());
        set
    }

    fn scaled_by(manager: &str, subresource: &str) -> Value {
        let mut live = deployment(5);
        live["metadata"]["managedFields"] = json!([{"manager": manager, "operation": "Update",
            "subresource": subresource, "fieldsV1": {"f:spec": {"f:replicas": {}}}}]);
        live
    }

    #[test]
    fn secret_has_the_objects_but_no_jobs() {
        let mut all = set();
        all.add(json!({"apiVersion": "batch/v1", "kind": "Job"}), Vec::new());
        all.add(deployment(1), vec![String::new()]);
        assert_eq!(AppliedSet::of_secret(&all.to_secret().unwrap()), Some(set()));
    }

    #[test]
    fn replicas_of_an_autoscaler_stay() {
        let set = set();
        let replicas =
            |by| set.payload(&set.objects[0], &scaled_by(by, "scale")).unwrap()["spec"].take();
        assert_eq!(replicas("kube-controller-manager"), json!({}), "the field has its owner");
        assert_eq!(replicas("kubectl"), json!({"replicas": 2}));
    }

    #[test]
    fn ignored_field_stays_also_if_the_hub_owns_it() {
        let mut set = set();
        let mut live = scaled_by("helm", "");
        live["metadata"]["managedFields"][0]["operation"] = "Apply".into();
        let replicas =
            |set: &AppliedSet| set.payload(&set.objects[0], &live).unwrap()["spec"].take();
        assert_eq!(replicas(&set), json!({"replicas": 2}));
        set.objects[0].ignored.push("/spec/replicas".into());
        assert_eq!(replicas(&set), json!({"replicas": 5}));
    }

    #[test]
    fn exempt_object_and_that_of_another_owner_are_left_alone() {
        let set = set();
        for (label, value) in [("repair", "Disabled"), (HELM_RELEASE_NAME, "other")] {
            let mut live = deployment(5);
            live["metadata"]["labels"][label] = value.into();
            assert_eq!(set.payload(&set.objects[0], &live), None, "{label}");
        }
    }

    #[test]
    fn change_of_a_program_stays_only_if_the_set_spares_programs() {
        let drift = |set: AppliedSet, by| set.drift(&scaled_by(by, ""), &deployment(2));
        assert_eq!(drift(set(), "istiod"), None);
        assert_eq!(drift(set(), "kubectl-edit").unwrap(), "spec.replicas changed by kubectl-edit");
        assert!(drift(AppliedSet { spares_programs: false, ..set() }, "istiod").is_some());
    }
}
