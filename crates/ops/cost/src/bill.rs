//! The exact rates of a fleet, before grouping and rounding.

use std::{collections::BTreeMap, time::Duration};

use kogge_model::terminal::printable;

use kogge_model::Error;

use crate::{
    Sheet,
    allocate::{Allocation, allocate},
    inventory::{Cluster, Fleet, Gap},
    savings::{Advice, advise},
};

/// The cost of a fleet. [`Bill::report`] groups and filters it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Bill {
    pub(crate) clusters: BTreeMap<String, Result<Allocation, String>>,
    pub(crate) gaps: Vec<(String, Gap, String)>,
    pub(crate) advice: Vec<Advice>,
    pub(crate) currency: String,
    pub(crate) source: Option<String>,
    pub(crate) sheet_warnings: Vec<String>,
    pub(crate) sampled: Duration,
}

impl Bill {
    /// Fails if the sheet has no price for a node, a volume or a load balancer.
    pub fn of(fleet: &Fleet, sheet: &Sheet) -> Result<Self, Error> {
        let mut clusters = BTreeMap::new();
        let mut gaps = Vec::new();
        for (name, cluster) in &fleet.clusters {
            let allocation = match cluster {
                Ok(it) => Ok(allocate(name, it, sheet)?),
                Err(reason) => Err(printable(reason)),
            };
            clusters.insert(name.clone(), allocation);
            let own = cluster.iter().flat_map(Cluster::all_gaps);
            gaps.extend(own.map(|(gap, reason)| (name.clone(), gap, printable(&reason))));
        }
        let read = fleet.clusters.iter().zip(clusters.values());
        let read: Vec<_> = read
            .filter_map(|((name, it), cost)| {
                Some((&**name, it.as_ref().ok()?, cost.as_ref().ok()?))
            })
            .collect();
        let lacks_controllers = gaps.iter().any(|(_, gap, _)| *gap == Gap::Controllers);
        let is_partial = fleet.is_selection || read.len() < clusters.len() || lacks_controllers;
        Ok(Self {
            advice: advise(&read, is_partial),
            clusters,
            gaps,
            currency: sheet.currency.clone(),
            source: sheet.source.as_deref().map(printable),
            sheet_warnings: sheet_warnings(fleet, sheet),
            sampled: fleet.sampled,
        })
    }

    /// Returns the names of the bill's clusters, also of those that could not be read.
    pub fn clusters(&self) -> impl Iterator<Item = &str> {
        self.clusters.keys().map(String::as_str)
    }
}

fn sheet_warnings(fleet: &Fleet, sheet: &Sheet) -> Vec<String> {
    let is_unknown = |it: &&String| !fleet.is_selection && !fleet.clusters.contains_key(*it);
    let unknown = sheet.clusters.keys().filter(is_unknown);
    unknown
        .map(|it| format!("The price sheet has clusters.{it}, but the fleet has no such cluster."))
        .chain(sheet.warnings.iter().map(|it| printable(it)))
        .collect()
}
