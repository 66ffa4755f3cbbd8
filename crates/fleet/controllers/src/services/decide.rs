//! Decides which slices each importer of one service gets. Pure.
//!
//! A slice is deleted only if its exporter lacks it, is dead or drained, or no longer exports.
//! While the hub cannot read an exporter, each importer keeps its slices from there.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use jiff::Timestamp;
use kogge_agent::link::{Mode, Work};
use kogge_model::object;
use kogge_state::{
    services::is_headless,
    works::{
        endpoints::{ImportedSlices, Sources},
        render::{self, Variant},
    },
};
use serde_json::Value;

use super::slices;

#[derive(Clone, Debug)]
pub(super) struct Observed {
    pub export: Option<Value>,
    pub import: Option<Value>,
    pub exporters: BTreeMap<String, Exporter>,
    /// The clusters that should get no more requests.
    pub drained: BTreeSet<String>,
    pub importers: BTreeMap<String, Importer>,
    pub now: Timestamp,
}

#[derive(Clone, Debug, PartialEq)]
pub(super) enum Exporter {
    /// The current slices. Kubernetes gives a Service without pods an empty one.
    Live(Vec<Value>),
    /// The watch has just started, or has just failed.
    Connecting,
    /// The watch keeps failing, for this reason.
    Silent(String),
    /// The slices exceed this limit.
    Oversized(String),
    /// A slice has an address that Kubernetes refuses.
    Invalid,
    Dead,
}

impl Exporter {
    /// `local` are the slices of a cluster that answers.
    pub fn of(local: &[&str]) -> Self {
        match slices::parse(local) {
            Ok(all) if all.iter().all(slices::has_valid_addresses) => Self::Live(all),
            Ok(_) => Self::Invalid,
            Err(limit) => Self::Oversized(limit),
        }
    }

    pub fn slices(&self) -> &[Value] {
        if let Self::Live(slices) = self { slices } else { &[] }
    }

    fn serves(&self) -> bool {
        let mut endpoints = self.slices().iter().flat_map(|it| object::items(it, "/endpoints"));
        endpoints.any(|it| it["conditions"]["ready"] != false)
    }

    fn is_unknown(&self) -> bool {
        matches!(self, Self::Connecting | Self::Silent(_) | Self::Oversized(_) | Self::Invalid)
    }
}

#[derive(Clone, Debug, Default)]
pub(super) struct Importer {
    pub mode: Mode,
    /// False if the agent is too old. `None` while the cluster is not ready.
    pub accepts_slices: Option<bool>,
    pub is_suspended: bool,
    /// The slices of the last plan.
    pub desired: Sources,
    /// The cluster's set of works is complete, so it has no other slices than `desired`.
    pub is_complete: bool,
    /// The slices that a watch has found on the cluster.
    pub listed: Option<Sources>,
}

#[derive(Debug, Default, PartialEq)]
pub(super) struct Plan {
    pub slices: BTreeMap<String, ImportedSlices>,
    /// The clusters whose slices the hub has to read.
    pub watched: BTreeSet<String>,
}

pub(super) fn decide(seen: &Observed) -> Plan {
    let current = current_slices(seen);
    let mut plan = Plan { watched: seen.exporters.keys().cloned().collect(), ..Plan::default() };
    for (name, importer) in &seen.importers {
        if importer.accepts_slices != Some(true) && importer.desired.is_empty() {
            let is_partial = importer.accepts_slices.is_none();
            plan.slices.insert(name.clone(), ImportedSlices { works: Vec::new(), is_partial });
            continue;
        }
        // The slices of a deleted import stay as long as its Service does.
        let keeps_all = importer.is_suspended || seen.import.is_none();
        let keeps_some = keeps_all || seen.exporters.values().any(Exporter::is_unknown);
        let needs_list = keeps_some && !importer.is_complete;
        let mut kept = importer.desired.clone();
        if needs_list {
            plan.watched.insert(name.clone());
            kept.extend(importer.listed.clone().unwrap_or_default());
        }
        kept.retain(|_, it| keeps_all || seen.exporters.get(it).is_some_and(Exporter::is_unknown));
        let kept = kept
            .into_iter()
            .map(|(key, exporter)| (render::held(&key, slices::API_VERSION), exporter));
        let sent = current.iter().filter(|_| !keeps_all).map(|(work, source)| {
            (Arc::new(Work { mode: importer.mode, ..Work::clone(work) }), source.clone())
        });
        let works = kept.chain(sent).collect();
        let is_partial = needs_list && importer.listed.is_none();
        plan.slices.insert(name.clone(), ImportedSlices { works, is_partial });
    }
    plan
}

/// The works for the slices of all live exporters, each with its exporter.
fn current_slices(seen: &Observed) -> Vec<(Arc<Work>, String)> {
    let Some(import) = &seen.import else { return Vec::new() };
    let mut works = Vec::new();
    let mut others = seen.exporters.iter().filter(|(name, _)| !seen.drained.contains(*name));
    // The members of a headless Service need each other, also on a drained cluster.
    let can_withdraw = !is_headless(import) && others.any(|(_, exporter)| exporter.serves());
    for (name, exporter) in
        seen.exporters.iter().filter(|(name, _)| !can_withdraw || !seen.drained.contains(*name))
    {
        for slice in exporter.slices() {
            let copy = slices::imported(import, name, slice);
            works.push((render::render(&copy, Mode::Abort, &Variant::default()), name.clone()));
        }
    }
    works
}
