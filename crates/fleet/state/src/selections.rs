//! The clusters that each policy selects. They are found once for all its templates.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, Mutex, Weak},
};

use kogge_api::policy::Placement;
use kogge_model::{ObjectKey, locks};
use kogge_placement::{Cluster, Policy, changes::may_select};

use super::followers::key_of;

#[derive(Clone, Default)]
pub struct Selections(Arc<Mutex<Known>>);

#[derive(Default)]
struct Known {
    /// The list that the positions refer to. Each change of a cluster makes another one.
    fleet: Weak<Vec<Cluster>>,
    positions: BTreeMap<ObjectKey, (Placement, Vec<usize>)>,
}

impl Selections {
    /// The clusters that a policy may select, and those in `used`. If there are none, it returns the
    /// whole fleet, so that the decision explains why.
    pub fn narrow<'a>(
        &self,
        fleet: Arc<Vec<Cluster>>,
        policy: &Policy,
        used: impl Iterator<Item = &'a str>,
    ) -> Arc<Vec<Cluster>> {
        let selected = self.positions(&fleet, policy);
        if selected.is_empty() || selected.len() == fleet.len() {
            return fleet;
        }
        let used = used.filter_map(|name| fleet.binary_search_by_key(&name, |it| &it.name).ok());
        let all: BTreeSet<usize> = used.chain(selected).collect();
        Arc::new(all.into_iter().map(|at| fleet[at].clone()).collect())
    }

    fn positions(&self, fleet: &Arc<Vec<Cluster>>, policy: &Policy) -> Vec<usize> {
        let mut known = locks::lock(&self.0);
        let placement = &policy.spec.placement;
        if known.fleet.as_ptr() != Arc::as_ptr(fleet) {
            *known = Known { fleet: Arc::downgrade(fleet), positions: BTreeMap::new() };
        }
        let key = key_of(Some(policy));
        if let Some((_, positions)) =
            known.positions.get(&key).filter(|(cached, _)| cached == placement)
        {
            return positions.clone();
        }
        let positions: Vec<_> =
            (0..fleet.len()).filter(|at| may_select(placement, &fleet[*at])).collect();
        known.positions.insert(key, (placement.clone(), positions.clone()));
        positions
    }
}
