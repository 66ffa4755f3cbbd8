//! A *variant* is a copy of a source with the branch and the filters that Git has for it. Pure.
//!
//! It is no instance. So all clusters of one branch share a fetch, it has the address and the
//! credentials of its origin, and a staged rollout pins its commits.

use kogge_api::ObjectMeta;
use kogge_model::{
    ObjectKey,
    json::{entries, is_set},
    object,
};
use kogge_sync::canonical;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

use super::VARIANT;

/// The fields of a source that choose its files.
const CONTENT: [&str; 6] =
    ["ref", "ignore", "recurseSubmodules", "sparseCheckout", "layerSelector", VERIFY];
/// Git can add this check, and cannot replace that of the hub.
const VERIFY: &str = "verify";
const DIGITS: usize = 8;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Variant {
    pub origin: ObjectKey,
    pub fields: Map<String, Value>,
}

impl Variant {
    /// `None` if the spec in Git selects the same files as the hub's source.
    pub fn between(origin: &Value, in_git: &Value) -> Option<Self> {
        let used = CONTENT.into_iter().filter(|it| is_set(&in_git[*it]));
        let fields = used.map(|it| (it.to_owned(), in_git[it].clone())).collect();
        let variant = Self { origin: ObjectKey::of(origin), fields };
        (variant.spec(origin) != origin["spec"]).then_some(variant)
    }

    /// The variant that a source is, or that an instance passes on to its result.
    pub fn of(object: &Value) -> Option<Self> {
        serde_json::from_str(object::annotation(object, VARIANT)?).ok()
    }

    pub fn of_metadata(metadata: &ObjectMeta) -> Option<Self> {
        serde_json::from_str(metadata.annotations.get(VARIANT)?).ok()
    }

    pub fn mark(&self, object: &mut Value) {
        object["metadata"]["annotations"][VARIANT] = json!(self).to_string().into();
    }

    pub fn key(&self) -> ObjectKey {
        let hash = canonical::hash(&canonical::bytes(&json!(self.fields)));
        ObjectKey {
            name: format!("{}-{}", self.origin.name, &hash[..DIGITS]),
            ..self.origin.clone()
        }
    }

    pub fn spec(&self, origin: &Value) -> Value {
        let mut spec = origin["spec"].clone();
        // An earlier release has let users write the annotation.
        for (name, value) in self.fields.iter().filter(|(name, _)| CONTENT.contains(&name.as_str()))
        {
            let own = &origin["spec"][name];
            let stays = match name.as_str() {
                VERIFY => !own.is_null(),
                // An administrator may have pinned the same branch to a commit.
                "ref" => entries(value).all(|(field, it)| own[field] == *it),
                _ => own == value,
            };
            spec[name] = match (own.as_str(), value.as_str()) {
                _ if stays => continue,
                // Only `spec.ignore` is a text, and its later patterns win.
                (Some(own), Some(in_git)) => format!("{in_git}\n{own}").into(),
                _ => value.clone(),
            };
        }
        spec
    }

    /// The fields for a message, such as `spec.ref {"branch":"release"} of the source`.
    pub fn describe(&self) -> String {
        let field = |(name, value): (&String, &Value)| match name.as_str() {
            "ref" => format!("spec.ref {value}"),
            _ => format!("spec.{name}"),
        };
        format!("{} of the source", self.fields.iter().map(field).collect::<Vec<_>>().join(" and "))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn git_chooses_the_files_but_not_the_server_or_the_keys() {
        let origin = json!({"spec": {"url": "hub", "ref": {"branch": "main", "commit": "a"}, "verify": "hub"}});
        let mut in_git = json!({"url": "git", "ref": {"branch": "main"}, "verify": "git"});
        assert_eq!(Variant::between(&origin, &in_git), None);
        in_git["ref"] = json!({"tag": "v1"});
        let spec = Variant::between(&origin, &in_git).unwrap().spec(&origin);
        assert_eq!(spec, json!({"url": "hub", "ref": {"tag": "v1"}, "verify": "hub"}));
    }

    #[test]
    fn forged_annotation_changes_no_other_field() {
        let origin = json!({"spec": {"url": "hub"}});
        let fields = Map::from_iter([("url".to_owned(), json!("forged"))]);
        assert_eq!(
            Variant { origin: ObjectKey::of(&origin), fields }.spec(&origin),
            origin["spec"]
        );
    }
}
