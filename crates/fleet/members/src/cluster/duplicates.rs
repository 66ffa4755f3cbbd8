//! Finds Clusters that are the same cluster, since they have the same `spec.id`. No IO.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use kogge_api::fleet::Cluster;

/// Creation time and name of each Cluster. The first is the original, the others are its
/// duplicates.
type SameId = BTreeSet<(Option<Timestamp>, String)>;

#[derive(Debug, Default)]
pub(super) struct Duplicates {
    by_id: BTreeMap<String, SameId>,
    /// The id and creation time that each name is stored under.
    by_name: BTreeMap<String, (String, Option<Timestamp>)>,
}

impl Duplicates {
    /// Updates a Cluster, or removes it if it is `None`. Returns the other Clusters that this
    /// affects.
    pub fn update(&mut self, name: &str, cluster: Option<&Cluster>) -> BTreeSet<String> {
        let now = cluster
            .filter(|it| !it.spec.id.is_empty())
            .map(|it| (it.spec.id.clone(), it.metadata.creation_timestamp));
        if self.by_name.get(name) == now.as_ref() {
            return BTreeSet::new();
        }
        let mut affected = BTreeSet::new();
        if let Some((id, made)) = self.by_name.remove(name) {
            let same_id = self.by_id.entry(id.clone()).or_default();
            same_id.remove(&(made, name.to_owned()));
            affected.extend(same_id.iter().map(|(_, other)| other.clone()));
            if same_id.is_empty() {
                self.by_id.remove(&id);
            }
        }
        if let Some((id, made)) = now {
            let same_id = self.by_id.entry(id.clone()).or_default();
            affected.extend(same_id.iter().map(|(_, other)| other.clone()));
            same_id.insert((made, name.to_owned()));
            self.by_name.insert(name.to_owned(), (id, made));
        }
        affected
    }

    /// Returns the original, if this Cluster is a duplicate.
    pub fn original_of(&self, name: &str) -> Option<String> {
        let (id, _) = self.by_name.get(name)?;
        let (_, first) = self.by_id.get(id)?.first()?;
        (first != name).then(|| first.clone())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn cluster(id: &str, made: i64) -> Cluster {
        let mut cluster = Cluster::default();
        cluster.spec.id = id.to_owned();
        cluster.metadata.creation_timestamp = Timestamp::from_second(made).ok();
        cluster
    }

    #[test]
    fn oldest_cluster_is_the_original() {
        let mut duplicates = Duplicates::default();
        assert_eq!(duplicates.update("a", Some(&cluster("1", 20))), BTreeSet::new());
        assert_eq!(
            duplicates.update("b", Some(&cluster("1", 10))),
            BTreeSet::from(["a".to_owned()])
        );
        duplicates.update("c", Some(&cluster("", 5)));
        duplicates.update("d", Some(&cluster("2", 5)));
        assert_eq!(duplicates.original_of("a").as_deref(), Some("b"));
        assert_eq!(["b", "c", "d"].map(|it| duplicates.original_of(it)), [None, None, None]);
        assert_eq!(
            duplicates.update("b", Some(&cluster("1", 10))),
            BTreeSet::new(),
            "nothing changed"
        );
        assert_eq!(duplicates.update("b", None), BTreeSet::from(["a".to_owned()]));
        assert_eq!(duplicates.original_of("a"), None);
    }
}
