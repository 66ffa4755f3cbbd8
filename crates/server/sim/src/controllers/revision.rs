//! ControllerRevisions: the numbered history of the templates of a StatefulSet or DaemonSet.

use std::collections::BTreeSet;

use kogge_model::{object, well_known::CHANGE_CAUSE};
use serde_json::{Value, json};

use super::{
    Effect,
    cache::Cache,
    kind::{Key, Kind},
    pods::{controller_ref, hash},
};

/// Label of pods and revisions: the hash of their template.
pub(super) const LABEL: &str = "controller-revision-hash";

pub(super) struct Revisions<'a> {
    /// The hash of the current template.
    pub hash: String,
    /// The name of the current template's revision.
    pub name: String,
    /// Creates or renumbers that revision.
    pub effects: Vec<Effect>,
    known: Vec<&'a Value>,
}

/// Returns the revisions of `set`, with the effects that make its current template the newest one.
pub(super) fn of<'a>(cache: &'a Cache, set: &'a Value) -> Revisions<'a> {
    let mut known: Vec<&Value> = cache.owned(Kind::ControllerRevision, set).collect();
    known.sort_by_key(|it| object::count(it, "/revision"));
    let data = data(set);
    let next = known.last().map_or(0, |it| object::count(it, "/revision")) + 1;
    let same = known.iter().rposition(|it| is_same(&it["data"], &data)).map(|at| known[at]);
    if let Some(it) = same {
        let newest = object::count(it, "/revision") + 1 == next;
        let renumber = || Effect::Patch {
            key: Key::of(Kind::ControllerRevision, it),
            subresource: None,
            patch: json!({"revision": next}),
        };
        let effects = (!newest).then(renumber).into_iter().collect();
        let hash = object::label(it, LABEL).unwrap_or_default().to_owned();
        return Revisions { hash, name: object::name(it).to_owned(), effects, known };
    }
    let hash = hash(&data);
    let name = format!("{}-{hash}", object::name(set));
    let mut labels = set["spec"]["template"]["metadata"]["labels"].clone();
    labels[LABEL] = hash.clone().into();
    let object = json!({
        "apiVersion": "apps/v1", "kind": "ControllerRevision",
        "metadata": {"name": name, "namespace": object::namespace(set), "labels": labels,
            "annotations": set["metadata"]["annotations"][CHANGE_CAUSE].as_str()
                .map(|it| json!({CHANGE_CAUSE: it})),
            "ownerReferences": [controller_ref(set)]},
        "data": data, "revision": next,
    });
    let effects = vec![Effect::Create { kind: Kind::ControllerRevision, object }];
    Revisions { hash, name, effects, known }
}

/// Returns the revision's data: a patch that replaces the whole template. `kubectl rollout undo`
/// applies it.
fn data(set: &Value) -> Value {
    let mut template = set["spec"]["template"].clone();
    template["$patch"] = "replace".into();
    json!({"spec": {"template": template}})
}

/// A restored revision has Go's `null` and `{}` for fields that are not set.
fn is_same(a: &Value, b: &Value) -> bool {
    match (a, b) {
        _ if a == b => true,
        (Value::Object(_) | Value::Null, Value::Object(_) | Value::Null) => {
            let mut fields = [a, b].into_iter().filter_map(Value::as_object).flatten();
            fields.all(|(name, _)| is_same(&a[name], &b[name]))
        }
        (Value::Array(a), Value::Array(b)) => {
            a.len() == b.len() && a.iter().zip(b).all(|(a, b)| is_same(a, b))
        }
        _ => false,
    }
}

impl Revisions<'_> {
    /// Returns the template of the revision with this name.
    pub fn template(&self, name: &str) -> Option<Value> {
        let found = self.known.iter().find(|it| object::name(it) == name)?;
        let mut template = found["data"]["spec"]["template"].clone();
        template.as_object_mut()?.remove("$patch");
        Some(template)
    }

    /// Deletes the oldest unused revisions beyond `revisionHistoryLimit`. `live` contains the names
    /// or hashes of the revisions in use.
    pub fn trim(&self, set: &Value, live: &BTreeSet<String>) -> Vec<Effect> {
        let limit = set["spec"]["revisionHistoryLimit"].as_u64().unwrap_or(10);
        let is_live = |revision: &Value| {
            let hash = object::label(revision, LABEL).unwrap_or_default();
            [hash, object::name(revision)].iter().any(|it| live.contains(*it))
        };
        let unused: Vec<&&Value> = self
            .known
            .iter()
            .filter(|it| object::name(it) != self.name && !is_live(it) && !object::is_deleting(it))
            .collect();
        let surplus = unused.len().saturating_sub(usize::try_from(limit).unwrap_or(usize::MAX));
        let oldest = unused.into_iter().take(surplus);
        oldest.map(|it| Effect::Delete(Key::of(Kind::ControllerRevision, it))).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn set(image: &str) -> Value {
        json!({"apiVersion": "apps/v1", "kind": "DaemonSet",
            "metadata": {"name": "d", "namespace": "shop", "uid": "d"},
            "spec": {"revisionHistoryLimit": 1, "template": {"metadata": {"labels": {"app": "d"}},
                "spec": {"containers": [{"image": image}]}}}})
    }

    /// Applies effects that create, renumber and delete revisions.
    fn apply(cache: &mut Cache, effects: Vec<Effect>, version: u64) {
        for effect in effects {
            match effect {
                Effect::Create { kind, object: mut it } => {
                    it["metadata"]["uid"] = it["metadata"]["name"].clone();
                    it["metadata"]["resourceVersion"] = version.to_string().into();
                    cache.upsert(kind, it);
                }
                Effect::Patch { key, patch, .. } => {
                    let mut it = cache.get(&key).unwrap().clone();
                    it["revision"] = patch["revision"].clone();
                    it["metadata"]["resourceVersion"] = version.to_string().into();
                    cache.upsert(key.kind, it);
                }
                Effect::RecordWarning { message, .. } => panic!("{message}"),
                Effect::ConfirmOwner => {}
                Effect::Delete(key) | Effect::DeleteNow(key) => {
                    let it = cache.get(&key).unwrap().clone();
                    cache.remove(key.kind, &it);
                }
            }
        }
    }

    #[test]
    fn a_restored_template_renumbers_its_old_revision() {
        let mut cache = Cache::default();
        for (version, image) in ["a", "b", "a"].into_iter().enumerate() {
            let set = set(image);
            let effects = of(&cache, &set).effects;
            apply(&mut cache, effects, version as u64 + 1);
            assert_eq!(of(&cache, &set).effects, [], "nothing to do after {image}");
        }
        let set = set("a");
        let revisions = of(&cache, &set);
        assert_eq!(cache.all(Kind::ControllerRevision).count(), 2);
        let template = revisions.template(&revisions.name);
        assert_eq!(template, Some(set["spec"]["template"].clone()));
        assert_eq!(object::count(revisions.known[1], "/revision"), 3);
    }

    #[test]
    fn trimming_keeps_revisions_in_use() {
        let mut cache = Cache::default();
        let mut first = String::new();
        for (version, image) in ["a", "b", "c", "d"].into_iter().enumerate() {
            let set = set(image);
            let revisions = of(&cache, &set);
            if first.is_empty() {
                first.clone_from(&revisions.hash);
            }
            let effects = revisions.effects;
            apply(&mut cache, effects, version as u64 + 1);
        }
        let set = set("d");
        let trimmed = |live: &BTreeSet<String>| of(&cache, &set).trim(&set, live).len();
        assert_eq!(trimmed(&BTreeSet::new()), 2);
        assert_eq!(trimmed(&BTreeSet::from([first])), 1);
    }
}
