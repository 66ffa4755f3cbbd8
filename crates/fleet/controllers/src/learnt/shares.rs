//! The share of each cluster in the learnt kinds, and the kinds that the hub has refused. Pure.

use std::collections::BTreeMap;

const LARGEST: usize = 2 << 20;
/// Each kind costs memory for its schema, also if nobody uses it.
const OF_CLUSTER: Size = Size { kinds: 500, bytes: 64 << 20 };
const OF_FLEET: Size = Size { kinds: 2_000, bytes: 256 << 20 };

#[derive(Clone, Copy)]
struct Size {
    kinds: usize,
    bytes: usize,
}

struct Learnt {
    cluster: String,
    bytes: usize,
}

struct Refusal {
    cluster: String,
    why: String,
}

/// All by the name of the definition.
#[derive(Default)]
pub(super) struct Shares {
    learnt: BTreeMap<String, Learnt>,
    refused: BTreeMap<String, Refusal>,
}

impl Shares {
    pub fn insert(&mut self, name: &str, cluster: &str, bytes: usize) {
        self.learnt.insert(name.to_owned(), Learnt { cluster: cluster.to_owned(), bytes });
    }

    pub fn remove(&mut self, name: &str) {
        self.learnt.remove(name);
    }

    /// Counts a definition if it fits. One that is counted already may stay, unless it grows.
    pub fn take(&mut self, name: &str, cluster: &str, bytes: usize) -> Result<(), String> {
        if self.learnt.get(name).is_some_and(|it| it.cluster == cluster && bytes <= it.bytes) {
            return Ok(());
        }
        if bytes > LARGEST {
            return Err(format!("it is larger than {} MiB", LARGEST >> 20));
        }
        for (limit, only, scope) in
            [(OF_CLUSTER, Some(cluster), "from one cluster"), (OF_FLEET, None, "in all")]
        {
            let others = self
                .learnt
                .iter()
                .filter(|(other, it)| *other != name && only.is_none_or(|own| own == it.cluster));
            let sizes: Vec<_> = others.map(|(_, it)| it.bytes).collect();
            if sizes.len() >= limit.kinds {
                return Err(format!("the hub learns at most {} kinds {scope}", limit.kinds));
            }
            if sizes.iter().sum::<usize>() + bytes > limit.bytes {
                return Err(format!("the hub learns at most {} MiB {scope}", limit.bytes >> 20));
            }
        }
        self.insert(name, cluster, bytes);
        Ok(())
    }

    /// Replaces the refusal of a kind, as a cluster and a reason. Returns the clusters of both.
    pub fn set_refusal(&mut self, name: &str, new: Option<(String, String)>) -> Vec<String> {
        let old = self.refused.remove(name).map(|it| it.cluster);
        let Some((cluster, why)) = new else { return Vec::from_iter(old) };
        self.refused.insert(name.to_owned(), Refusal { cluster: cluster.clone(), why });
        old.into_iter().chain([cluster]).collect()
    }

    /// The message about the kinds of a cluster that the hub lacks.
    pub fn lacking(&self, cluster: &str) -> Option<String> {
        let mut all = self.refused.iter().filter(|(_, it)| it.cluster == cluster);
        let (name, first) = all.next()?;
        let others = if all.next().is_some() { ", and other kinds" } else { "" };
        Some(format!(
            "the hub did not learn {name}{others}: {}; apply the CRDs that you need to the hub",
            first.why
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn large_definitions_fill_the_share_of_their_cluster_and_then_the_fleet() {
        let mut shares = Shares::default();
        let mut fill = |cluster: &str| {
            let mut names = (0..).map(|number| format!("{cluster}{number}"));
            names.find_map(|name| shares.take(&name, cluster, LARGEST).err())
        };
        let refusals = ["a", "b", "c", "d", "e"].map(|it| fill(it).unwrap());
        assert_eq!(refusals[3], "the hub learns at most 64 MiB from one cluster");
        assert_eq!(refusals[4], "the hub learns at most 256 MiB in all");
        assert_eq!(shares.take("a0", "a", LARGEST), Ok(()));
    }
}
