//! The guard for changed labels: they delete no data and no definitions without an approval.
//!
//! A label reaches an instance in many ways: by its own overrides, by those of its writer, by
//! variables or by a source. So the guard asks only whether the instance has followed the present
//! labels yet. Each instance is stamped with the labels from which it was built, and its status
//! records the stamp after a run that held nothing.

use kogge_api::{ObjectMeta, flux::Instance};
use kogge_model::{ObjectKey, object, well_known::DEFINITION_GROUP};
use kogge_placement::Cluster;
use kogge_sync::{canonical, ownership::is_custom};
use serde_json::{Value, json};

use crate::context::Context;

/// The annotation with the hash of the labels from which an instance was built.
const STAMP: &str = "kogge.dev/cluster-labels";
/// In place of a hash: the writer was built from other labels than the cluster has.
const CHANGING: &str = "changing";
const DIGITS: usize = 16;

fn hash(cluster: &Cluster) -> String {
    canonical::hash(&canonical::bytes(&json!(cluster.labels)))[..DIGITS].to_owned()
}

/// `writer` is the instance whose result has this one.
pub(super) fn stamp(instance: &mut Value, cluster: &Cluster, writer: Option<&ObjectMeta>) {
    let present = hash(cluster);
    let is_behind =
        writer.and_then(|it| it.annotations.get(STAMP)).is_some_and(|it| *it != present);
    instance["metadata"]["annotations"][STAMP] =
        if is_behind { CHANGING.to_owned() } else { present }.into();
}

/// The labels of an instance's cluster, as three hashes.
pub(crate) struct Labels<'a> {
    cluster: &'a str,
    present: String,
    stamped: &'a str,
    observed: &'a str,
}

impl<'a> Labels<'a> {
    /// `None` for an object that no label can change. `observed` is from its status.
    pub fn of(hub: &Context, metadata: &'a ObjectMeta, observed: &'a str) -> Option<Self> {
        let (cluster, stamped) =
            (Instance::of_metadata(metadata)?.cluster, metadata.annotations.get(STAMP)?);
        let present = hash(hub.fleet.clusters().iter().find(|it| it.name == cluster)?);
        Some(Self { cluster, present, stamped, observed })
    }

    pub fn have_changed(&self) -> bool {
        !self.observed.is_empty() && [&*self.present, self.stamped] != [self.observed; 2]
    }

    /// The reason why the deletion of these objects needs an approval.
    pub fn why_held(&self, deleted: impl IntoIterator<Item = ObjectKey>) -> Option<String> {
        let key = deleted.into_iter().find(may_have_data).filter(|_| self.have_changed())?;
        Some(format!("the labels of {} have changed, and that would delete {key}", self.cluster))
    }

    /// The hash for the status after a run that held nothing. A source that has yet to follow the
    /// labels may still bring other files.
    pub fn after_run(&self, source: Option<&Value>) -> String {
        let is_behind = |source: &Value| {
            object::annotation(source, STAMP).is_some_and(|it| it != self.present)
                || object::count(source, "/status/observedGeneration")
                    < object::count(source, "/metadata/generation")
        };
        let has_followed = self.stamped == self.present && !source.is_some_and(is_behind);
        if has_followed || self.observed.is_empty() { self.stamped } else { self.observed }.into()
    }
}

/// Whether an object may hold data or define a kind. Further instances count as such.
pub(super) fn may_have_data(key: &ObjectKey) -> bool {
    match (key.group.as_str(), key.kind.as_str()) {
        ("", kind) => ["Namespace", "PersistentVolume", "PersistentVolumeClaim"].contains(&kind),
        ("apps", kind) => kind == "StatefulSet",
        (group, _) => group == DEFINITION_GROUP || is_custom(group),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn labels([present, stamped, observed]: [&'static str; 3]) -> Labels<'static> {
        Labels { cluster: "eu", present: present.into(), stamped, observed }
    }

    #[test]
    fn data_is_held_until_the_instance_has_followed_the_labels() {
        let holds = |hashes, kind| labels(hashes).why_held([ObjectKey::new("", kind, "", "a")]);
        for changed in [["b", "a", "a"], ["b", "b", "a"], ["a", "b", "a"], ["a", CHANGING, "a"]] {
            assert!(holds(changed, "Namespace").is_some(), "{changed:?}");
            assert_eq!(holds(changed, "ConfigMap"), None);
        }
        assert_eq!(
            [["a", "a", "a"], ["b", "b", ""]].map(|it| holds(it, "Namespace")),
            [None, None]
        );
    }

    #[test]
    fn a_run_follows_the_labels_only_after_its_writer_and_its_source() {
        let source = |stamp: &str, observed: u8| {
            json!({"metadata": {"generation": 2, "annotations": {STAMP: stamp}},
                "status": {"observedGeneration": observed}})
        };
        let after = |hashes, source: Value| labels(hashes).after_run(Some(&source));
        assert_eq!(after(["b", "b", "a"], source("b", 2)), "b");
        assert_eq!(after(["b", "a", "a"], source("b", 2)), "a");
        assert_eq!(after(["b", "b", "a"], source("a", 2)), "a");
        assert_eq!(after(["b", "b", "a"], source("b", 1)), "a");
        assert_eq!(after(["b", "a", ""], source("a", 1)), "a");
    }
}
