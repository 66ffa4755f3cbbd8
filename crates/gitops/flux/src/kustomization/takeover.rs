//! Git takes over the fields that users set with kubectl, as in Flux. The next apply then removes
//! those that Git does not have.
//!
//! Fields that control a rollout, kogge or Flux stay with kubectl: [`KEPT_PREFIXES`].

use kogge_apiserver::fields::{
    managed::{Operation, Owned, Owner, Owners},
    path::{Scalar, Step},
    set::Set,
};
use kogge_model::{
    object,
    well_known::{LAST_APPLIED, RESTARTED_AT},
};
use kogge_sync::fields::show;
use serde_json::{Value, json};

use super::apply::MANAGER;

/// Prefixes of the annotations and labels that stay: approvals, requests, protection from pruning,
/// and the time of `kubectl rollout restart`, without which all pods would start again.
const KEPT_PREFIXES: [&str; 4] =
    ["kogge.dev/", "kustomize.toolkit.fluxcd.io/", "reconcile.fluxcd.io/", RESTARTED_AT];

#[derive(Debug, PartialEq)]
pub(super) struct Takeover {
    /// The JSON patch that gives the fields to Git.
    pub patch: Value,
    /// Each manager that loses fields, with these fields.
    from: Vec<(String, Set)>,
}

/// `None` if the object has no fields of kubectl.
pub(super) fn take_over(live: &Value) -> Option<Takeover> {
    let mut owners = Owners::of(live);
    let mut taken = Set::default();
    let mut from = Vec::new();
    for owner in owners.0.keys().filter(|it| is_taken_over(it)).cloned().collect::<Vec<_>>() {
        let owned = owners.0.get_mut(&owner)?;
        let kept = kept(&owned.set);
        let lost = owned.set.difference(&kept);
        if !lost.is_empty() {
            taken = taken.union(&lost);
            from.push((owner.name, lost));
            owned.set = kept;
        }
    }
    let git = Owner {
        operation: Operation::Apply,
        name: MANAGER.to_owned(),
        subresource: String::new(),
        version: String::new(),
    };
    taken = taken.union(&owners.0.get(&git).map(secret_data).unwrap_or_default());
    if taken.is_empty() {
        return None;
    }
    let api_version = object::text(live, "/apiVersion").to_owned();
    let new = || Owned { api_version, time: None, set: Set::default() };
    let owned = owners.0.entry(git).or_insert_with(new);
    owned.set = owned.set.union(&taken);
    owners.drop_empty();
    let mut object = json!({"metadata": {}});
    owners.write_to(&mut object);
    let version = object::resource_version(live);
    let patch = json!([
        // The API server refuses the patch if the object has changed meanwhile.
        {"op": "replace", "path": "/metadata/resourceVersion", "value": version},
        {"op": "replace", "path": "/metadata/managedFields", "value": object["metadata"]["managedFields"]},
    ]);
    Some(Takeover { patch, from })
}

/// Whether a field manager is a tool that people run.
pub(super) fn is_by_hand(manager: &str) -> bool {
    manager.starts_with("kubectl") || manager == "kogge-apply"
}

fn is_taken_over(owner: &Owner) -> bool {
    let by_hand = is_by_hand(&owner.name);
    let once_updated = ["before-first-apply", MANAGER].contains(&owner.name.as_str());
    owner.subresource.is_empty()
        && (by_hand || once_updated && owner.operation == Operation::Update)
}

fn kept(set: &Set) -> Set {
    let is_kept = |step: &Step| match step {
        Step::Field(name) => KEPT_PREFIXES.iter().any(|it| name.starts_with(it)),
        _ => false,
    };
    let mut kept = Set::default();
    for path in set.paths().iter().filter(|it| it.iter().any(is_kept)) {
        kept.insert(path);
    }
    kept
}

/// Keys of a Secret that Git applied as `stringData` are stored, and so owned, in `data`.
fn secret_data(owned: &Owned) -> Set {
    let mut data = Set::default();
    if let Some(node) = owned.set.get(&Step::field("stringData")) {
        data.add(Step::field("data"), node.clone());
    }
    data
}

impl Takeover {
    /// Names the fields that the apply after the takeover removed, by manager. Empty if it removed
    /// none.
    pub fn removed(&self, before: &Value, after: &Value) -> String {
        let annotations = [Step::field("metadata"), Step::field("annotations")];
        let mut removed = Vec::new();
        for (manager, fields) in &self.from {
            let gone: Vec<Vec<Step>> = fields
                .paths()
                .into_iter()
                .filter(|path| find(path, before).is_some() && find(path, after).is_none())
                // Each annotation is named, but for the one that kubectl writes for itself.
                .filter(|path| path.last() != Some(&Step::field(LAST_APPLIED)))
                .filter(|path| path[..] != annotations)
                .collect();
            let below = |path: &Vec<Step>| {
                gone.iter().any(|it| it.len() < path.len() && path.starts_with(it))
            };
            let names: Vec<String> =
                gone.iter().filter(|it| !below(it)).map(|it| name(it)).collect();
            if !names.is_empty() {
                removed.push(format!("{} of {manager}", names.join(", ")));
            }
        }
        removed.join("; ")
    }
}

fn find<'a>(path: &[Step], object: &'a Value) -> Option<&'a Value> {
    path.iter().try_fold(object, |at, step| match step {
        Step::Field(name) => at.get(&**name),
        Step::Index(index) => at.get(usize::try_from(*index).ok()?),
        Step::Value(value) => at.as_array()?.iter().find(|it| Scalar::from(*it) == *value),
        Step::Key(pairs) => at
            .as_array()?
            .iter()
            .find(|item| pairs.iter().all(|(name, value)| Scalar::from(&item[&**name]) == *value)),
    })
}

/// `spec.containers[name=web].image`
fn name(path: &[Step]) -> String {
    let steps: Vec<String> = path.iter().map(Step::to_text).collect();
    show(&steps.iter().map(String::as_str).collect::<Vec<_>>())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn entry(manager: &str, operation: &str, fields: &Value) -> Value {
        json!({"manager": manager, "operation": operation, "apiVersion": "apps/v1",
            "fieldsType": "FieldsV1", "fieldsV1": fields})
    }

    fn live(entries: &[Value]) -> Value {
        json!({"apiVersion": "apps/v1", "metadata": {"resourceVersion": "7", "managedFields": entries}})
    }

    /// The managers after the takeover, with their fields.
    fn after(entries: &[Value]) -> Vec<(String, Value)> {
        let patch = take_over(&live(entries)).expect("fields to take over").patch;
        assert_eq!(patch[0]["value"], "7");
        let entries = patch[1]["value"].as_array().expect("managers").iter();
        entries.map(|it| (it["manager"].as_str().unwrap().into(), it["fieldsV1"].clone())).collect()
    }

    #[test]
    fn git_takes_over_fields_of_kubectl() {
        let variable =
            json!({"f:spec": {"f:env": {"k:{\"name\":\"EXTRA\"}": {".": {}, "f:value": {}}}}});
        let entries = [
            entry(MANAGER, "Apply", &json!({"f:spec": {"f:replicas": {}}})),
            entry("kubectl-set", "Update", &variable),
            entry("kubectl", "Apply", &json!({"f:spec": {"f:paused": {}}})),
            entry(
                "flux-client-side-apply",
                "Update",
                &json!({"f:spec": {"f:minReadySeconds": {}}}),
            ),
        ];
        let mut all = variable;
        all["f:spec"]["f:replicas"] = json!({});
        all["f:spec"]["f:paused"] = json!({});
        assert_eq!(
            after(&entries),
            [
                (MANAGER.to_owned(), all),
                ("flux-client-side-apply".to_owned(), json!({"f:spec": {"f:minReadySeconds": {}}})),
            ]
        );
    }

    #[test]
    fn fields_set_through_scale_or_by_controllers_stay_theirs() {
        let replicas = json!({"f:spec": {"f:replicas": {}}});
        let mut scaled = entry("kubectl", "Update", &replicas);
        scaled["subresource"] = "scale".into();
        let entries = [scaled, entry("my-operator", "Update", &replicas)];
        assert_eq!(take_over(&live(&entries)), None);
    }

    #[test]
    fn approvals_protection_and_restarts_stay_with_kubectl() {
        let annotations = |names: &[&str]| {
            let fields: Value = names.iter().map(|it| (format!("f:{it}"), json!({}))).collect();
            json!({"f:metadata": {"f:annotations": fields}})
        };
        let kept = annotations(&[
            "kogge.dev/approve-deletions",
            "kustomize.toolkit.fluxcd.io/prune",
            "kubectl.kubernetes.io/restartedAt",
        ]);
        assert_eq!(take_over(&live(&[entry("kubectl-annotate", "Update", &kept)])), None);
        let mut mixed = kept.clone();
        mixed["f:metadata"]["f:annotations"]["f:note"] = json!({});
        assert_eq!(
            after(&[entry("kubectl-annotate", "Update", &mixed)]),
            [(MANAGER.to_owned(), annotations(&["note"])), ("kubectl-annotate".to_owned(), kept)]
        );
    }

    #[test]
    fn secret_applied_as_string_data_owns_its_keys() {
        let entries = [entry(MANAGER, "Apply", &json!({"f:stringData": {"f:user": {}}}))];
        let both = json!({"f:data": {"f:user": {}}, "f:stringData": {"f:user": {}}});
        assert_eq!(after(&entries), [(MANAGER.to_owned(), both)]);
    }

    #[test]
    fn removed_fields_are_named_once() {
        let fields = json!({
            "f:metadata": {"f:annotations": {".": {}, "f:note": {}, (format!("f:{LAST_APPLIED}")): {}}},
            "f:spec": {"f:paused": {}, "f:env": {
                "k:{\"name\":\"EXTRA\"}": {".": {}, "f:name": {}, "f:value": {}}}}});
        let taken = take_over(&live(&[entry("kubectl-set", "Update", &fields)])).unwrap();
        let annotations = json!({"note": "a", (LAST_APPLIED): "{}"});
        let before = json!({"metadata": {"annotations": annotations},
            "spec": {"paused": false, "env": [{"name": "EXTRA", "value": "1"}]}});
        let after = json!({"metadata": {},
            "spec": {"paused": false, "env": [{"name": "OTHER", "value": "1"}]}});
        assert_eq!(
            taken.removed(&before, &after),
            "metadata.annotations.note, spec.env[name=EXTRA] of kubectl-set"
        );
        assert_eq!(taken.removed(&before, &before), "");
    }
}
