//! Limits the bytes that the hub holds of clusters' answers, for each cluster and in total.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex},
};

use kogge_apiserver::status::Failure;
use kogge_model::locks;

/// One cluster can have an eighth of a budget.
const CLUSTER_SHARE: usize = 8;

/// Cheap to clone.
#[derive(Clone)]
pub struct Budget {
    /// The subject of messages.
    name: &'static str,
    limit: usize,
    used: Arc<Mutex<Used>>,
}

#[derive(Default)]
struct Used {
    total: usize,
    by_cluster: BTreeMap<String, usize>,
}

/// The bytes of one holder. They count until this is dropped.
pub struct Lease {
    budget: Budget,
    cluster: String,
    bytes: Mutex<usize>,
}

impl Budget {
    pub fn new(name: &'static str, limit: usize) -> Self {
        Self { name, limit, used: Arc::default() }
    }

    pub fn of_one_cluster(&self) -> usize {
        self.limit / CLUSTER_SHARE
    }

    pub fn lease(&self, cluster: &str) -> Lease {
        Lease { budget: self.clone(), cluster: cluster.to_owned(), bytes: Mutex::new(0) }
    }
}

impl Lease {
    /// Records the bytes that the holder has now. Fails with 507 if they have grown beyond a limit.
    pub fn set(&self, bytes: usize) -> Result<(), Failure> {
        let Budget { name, limit, used } = &self.budget;
        let cluster = &self.cluster;
        let mut used = locks::lock(used);
        let before = std::mem::replace(&mut *locks::lock(&self.bytes), bytes);
        used.total = used.total - before + bytes;
        let own = used.by_cluster.get(cluster).copied().unwrap_or_default() - before + bytes;
        match used.by_cluster.get_mut(cluster) {
            _ if own == 0 => drop(used.by_cluster.remove(cluster)),
            Some(known) => *known = own,
            None => drop(used.by_cluster.insert(cluster.clone(), own)),
        }
        let share = self.budget.of_one_cluster();
        let why = if bytes <= before {
            return Ok(());
        } else if share < own {
            format!("its {name} exceed {} MiB", share >> 20)
        } else if used.total > *limit {
            format!("the {name} of all clusters exceed {} MiB", limit >> 20)
        } else {
            return Ok(());
        };
        Err(Failure::new(507, "InsufficientStorage", format!("cluster {cluster}: {why}")))
    }

    pub fn clear(&self) {
        // Only growth fails.
        let _ = self.set(0);
    }
}

impl Drop for Lease {
    fn drop(&mut self) {
        self.clear();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn leases_of_a_cluster_have_one_share_and_all_have_a_total() {
        let budget = Budget::new("objects", 80);
        let pods = budget.lease("eu");
        let nodes = budget.lease("eu");
        assert!(pods.set(6).is_ok());
        assert!(nodes.set(5).unwrap_err().message.contains("its objects exceed"));
        assert!(pods.set(6).is_ok(), "it has not grown");
        nodes.clear();
        let others = ["a", "b", "c", "d", "e", "f", "g"].map(|it| budget.lease(it));
        assert!(others.iter().all(|it| it.set(10).is_ok()));
        assert!(budget.lease("us").set(5).unwrap_err().message.contains("of all clusters"));
        drop(others);
        assert!(budget.lease("us").set(5).is_ok());
    }
}
