//! The labels, annotations and location that a Cluster gets from another tool. Pure.

use kogge_api::{argo::IN_CLUSTER_NAME, kind::CLUSTER};
use kogge_model::{Labels, labels_of, object, well_known::KNOWN_AS};
use kogge_protocol::set_location;
use serde_json::{Value, json};

use super::listed::Listed;

/// The annotation of a Cluster with the object that it follows, as `TOOL/NAMESPACE/NAME`.
pub(super) const JOINED_FROM: &str = "kogge.dev/joined-from";

/// The annotations with the copied keys, separated by commas. Only these keys are ever removed.
const COPIED_LABELS: &str = "kogge.dev/copied-labels";
const COPIED_ANNOTATIONS: &str = "kogge.dev/copied-annotations";

/// Keys of these domains steer kogge, name the owner of a Secret, or hold a copy of its content.
const KEPT_OUT: [&str; 8] = [
    "kogge.dev",
    "karmada.io",
    "argoproj.io",
    "toolkit.fluxcd.io",
    "helm.sh",
    "kubectl.kubernetes.io",
    "kapp.k14s.io",
    "objectset.rio.cattle.io",
];

/// Argo CD and Helm also name the owner of a Secret with these labels.
const OWNER_LABELS: [&str; 2] = ["app.kubernetes.io/instance", "app.kubernetes.io/managed-by"];

/// Whether a Cluster may get a label or an annotation from another tool.
pub fn is_copied(key: &str) -> bool {
    let Some((domain, _)) = key.split_once('/') else { return true };
    !OWNER_LABELS.contains(&key)
        && !KEPT_OUT.iter().any(|it| domain == *it || domain.ends_with(&format!(".{it}")))
}

pub struct Copied {
    pub labels: Labels,
    pub annotations: Labels,
    /// The region, the zone and the provider.
    pub location: [Option<String>; 3],
    origin: String,
    /// The name by which Applications of Argo CD may address the cluster.
    alias: Option<String>,
    /// The keys of the labels to copy. `None` for all.
    only: Option<Vec<String>>,
}

impl Copied {
    /// `location` has the keys of the labels with the region, the zone and the provider.
    pub(super) fn new(
        listed: &Listed,
        only: Option<&[String]>,
        location: &[Option<String>; 3],
    ) -> Self {
        let mut labels = listed.labels.clone();
        labels.retain(|key, _| is_copied(key) && only.is_none_or(|it| it.contains(key)));
        let mut annotations = listed.annotations.clone();
        annotations.retain(|key, _| is_copied(key));
        let location = location.each_ref().map(|key| listed.labels.get(key.as_ref()?).cloned());
        let only = only.map(<[_]>::to_vec);
        let is_addressed = !listed.server.is_empty() && listed.name != IN_CLUSTER_NAME;
        let alias = is_addressed.then(|| listed.name.clone());
        Self { labels, annotations, location, origin: listed.origin.clone(), alias, only }
    }

    /// Returns a Cluster with only the copied fields. It keeps the labels that an earlier command
    /// has copied to `member` and this one does not name, so a forgotten flag removes no add-on.
    pub(super) fn object(&self, name: &str, member: &Value) -> Value {
        let mut labels = labels_of(&member["metadata"]["labels"]);
        labels.retain(|key, _| {
            recorded(member, COPIED_LABELS).any(|copied| copied == key)
                && self.only.as_ref().is_some_and(|named| !named.contains(key))
        });
        labels.extend(self.labels.clone());
        let keys = |map: &Labels| map.keys().cloned().collect::<Vec<_>>().join(",");
        let mut annotations = self.annotations.clone();
        annotations.insert(JOINED_FROM.to_owned(), self.origin.clone());
        if let Some(alias) = self.alias.as_ref().filter(|it| *it != name) {
            // A user may have added further names.
            let known = object::annotation(member, KNOWN_AS).unwrap_or_default().split(',');
            let mut all: Vec<&str> = known.map(str::trim).filter(|it| !it.is_empty()).collect();
            if !all.contains(&alias.as_str()) {
                all.push(alias);
            }
            annotations.insert(KNOWN_AS.to_owned(), all.join(","));
        }
        annotations.insert(COPIED_LABELS.to_owned(), keys(&labels));
        annotations.insert(COPIED_ANNOTATIONS.to_owned(), keys(&self.annotations));
        let mut cluster = json!({"apiVersion": CLUSTER.api_version(), "kind": CLUSTER.name,
            "metadata": {"name": name, "labels": labels, "annotations": annotations}});
        set_location(&mut cluster, self.location.each_ref().map(Option::as_deref));
        cluster
    }
}

fn recorded<'a>(member: &'a Value, record: &str) -> impl Iterator<Item = &'a str> {
    object::annotation(member, record).unwrap_or_default().split(',')
}

/// Returns the merge patch that gives a member the fields of [`Copied::object`].
pub(super) fn patch(member: &Value, wanted: &Value) -> Value {
    let mut patch = wanted.clone();
    for (map, record) in [("labels", COPIED_LABELS), ("annotations", COPIED_ANNOTATIONS)] {
        for key in recorded(member, record).filter(|it| !it.is_empty()) {
            patch["metadata"][map][key] = wanted["metadata"][map][key].clone();
        }
    }
    patch
}

/// Describes the effects of a patch, such as `label env` or `label env removed`.
pub(super) fn changes(member: &Value, patch: &Value) -> Vec<String> {
    let mut found = Vec::new();
    for (path, noun) in
        [("/metadata/labels", "label "), ("/metadata/annotations", "annotation "), ("/spec", "")]
    {
        for (key, value) in object::at(patch, path).as_object().into_iter().flatten() {
            if is_copied(key) && object::at(member, path)[key] != *value {
                let suffix = if value.is_null() { " removed" } else { "" };
                found.push(format!("{noun}{key}{suffix}"));
            }
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    fn wanted(labels: &Value, only: Option<&[String]>, member: &Value) -> Value {
        let entry = json!({"metadata": {"labels": labels}});
        let listed = Listed::new("argocd", &entry, Err(String::new()));
        Copied::new(&listed, only, &[None, None, None]).object("eu", member)
    }

    #[test]
    fn renamed_cluster_keeps_the_name_that_applications_use() {
        let mut listed = Listed::new("argocd", &json!({}), Err(String::new()));
        listed.name = "EU 1".to_owned();
        listed.server = "https://eu.example.com".to_owned();
        let copied = Copied::new(&listed, None, &[None, None, None]);
        let known_as = |name, member: &Value| {
            object::annotation(&copied.object(name, member), KNOWN_AS).map(str::to_owned)
        };
        assert_eq!(known_as("EU 1", &Value::Null), None);
        let member = json!({"metadata": {"annotations": {KNOWN_AS: "prod"}}});
        assert_eq!(known_as("eu-1", &member).as_deref(), Some("prod,EU 1"));
    }

    #[test]
    fn keys_of_kogge_and_of_deploying_tools_stay_out() {
        let labels = json!({"env": "a", "notkogge.dev/a": "b", "kogge.dev/cluster": "c",
            "kustomize.toolkit.fluxcd.io/name": "d", "app.kubernetes.io/instance": "e"});
        let found = wanted(&labels, None, &Value::Null);
        assert_eq!(found["metadata"]["labels"], json!({"env": "a", "notkogge.dev/a": "b"}));
    }

    #[test]
    fn label_goes_only_if_it_was_copied_and_is_still_followed() {
        let mut member = wanted(&json!({"env": "dev", "tier": "gold"}), None, &Value::Null);
        member["metadata"]["labels"]["own"] = "true".into();
        let found = |only: Option<&[String]>| {
            changes(&member, &patch(&member, &wanted(&json!({"env": "prod"}), only, &member)))
        };
        assert_eq!(found(None), ["label env", "label tier removed"]);
        assert_eq!(found(Some(&["env".to_owned()])), ["label env"]);
    }
}
