//! Decides the import of one name for each cluster of a cluster set. Pure.
//!
//! The hub stores no exports. For an exporter that has not reported since the hub's start, each
//! importer's last import stands in. So a restart changes nothing, also if that exporter is dead.

use std::collections::{BTreeMap, BTreeSet};

use kogge_model::text::list;
use kogge_sync::services::{Conflict, Found, Import, Offer, drop_blocking_ports, merge};

const IMPORT_CONFLICT: &str = "ImportConflict";
const MOST_NAMED: usize = 3;

pub(super) type Members = BTreeMap<String, Member>;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Reporting {
    #[default]
    Current,
    /// The hub has no report yet.
    Awaited,
    /// The agent cannot read the exports or the imports, or its report has no space for this one.
    Failing,
    /// The agent is too old.
    Never,
}

/// The effect of a hand-written import's policy on a cluster.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Selection {
    #[default]
    Open,
    /// The hand-written import may be about to arrive.
    Pending,
    Excluded,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Member {
    pub set: String,
    pub reporting: Reporting,
    /// `None` if the cluster lacks the namespace.
    pub found: Option<Found>,
    /// The import of the last plan. A report may be older.
    pub last: Option<Import>,
    /// The reason why the namespace may not use this cluster.
    pub refusal: Option<String>,
    /// In spite of a refusal, the clusters that already import from it go on. That holds for a namespace
    /// that the whole fleet reserves, where running workloads stay too.
    pub keeps_importers: bool,
    pub selection: Selection,
    /// The hub has placed an export there, beside a Service. Its copy may still be on its way.
    pub is_placed: bool,
    /// The cluster is dead, or has never had an agent.
    pub is_dead: bool,
    /// The cluster is frozen, or outside its windows.
    pub is_closed: bool,
}

/// The result for one cluster.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct Share {
    pub import: Option<Import>,
    /// The clusters whose endpoints it gets, each with the ports to omit.
    pub sources: BTreeMap<String, BTreeSet<String>>,
    /// The clusters that may export. Their slices stay as they are.
    pub awaited: BTreeSet<String>,
    pub conflicts: Vec<Conflict>,
    /// A change of the import waits.
    pub is_held: bool,
    /// The agent is too old to take part.
    pub is_outdated: bool,
}

impl Member {
    pub fn offer(&self) -> Option<&Offer> {
        self.found.as_ref().filter(|_| self.reporting == Reporting::Current)?.offer.as_ref()
    }

    fn expects_offer(&self) -> bool {
        self.is_placed
            && self.offer().is_none()
            && self.reporting != Reporting::Never
            && !self.found.as_ref().is_some_and(|it| it.is_invalid)
    }

    fn present(&self) -> Option<&Import> {
        self.last.as_ref().or_else(|| self.found.as_ref()?.import.as_ref())
    }

    fn is_unknown(&self) -> bool {
        matches!(self.reporting, Reporting::Awaited | Reporting::Failing)
    }

    fn is_foreign(&self) -> bool {
        self.found.as_ref().is_some_and(|it| it.is_foreign)
    }

    fn can_import(&self) -> bool {
        self.is_unknown() || self.found.is_some() && !self.is_foreign()
    }

    fn is_selected(&self) -> bool {
        match self.selection {
            Selection::Excluded => false,
            Selection::Open if self.refusal.is_none() && !self.is_unknown() => true,
            Selection::Open | Selection::Pending => self.present().is_some(),
        }
    }
}

pub(super) fn decide(members: &Members) -> BTreeMap<String, Share> {
    members.iter().map(|(name, member)| (name.clone(), share(member, members))).collect()
}

fn share(member: &Member, all: &Members) -> Share {
    let counts = |name: &String, peer: &Member| {
        let is_imported = || member.present().is_some_and(|it| it.sources.contains_key(name));
        peer.refusal.is_none() || peer.keeps_importers && is_imported()
    };
    let peers = || all.iter().filter(|(name, it)| it.set == member.set && counts(name, it));
    let names = |holds: fn(&Member) -> bool| -> BTreeSet<String> {
        peers().filter(|(_, it)| holds(it)).map(|(name, _)| name.clone()).collect()
    };
    let offers = peers().filter_map(|(name, peer)| {
        let offer = if peer.is_unknown() { recalled(member, name) } else { peer.offer().cloned() };
        Some((name.clone(), offer?))
    });
    let mut offers = offers.collect();
    drop_blocking_ports(&mut offers, &names(|it| it.is_dead));
    let merged = merge(&offers);
    let arriving = names(Member::expects_offer);
    let awaited = names(|it| it.reporting == Reporting::Awaited && !it.is_dead);
    let is_settled = arriving.is_empty() && awaited.is_empty();

    let is_outdated = member.reporting == Reporting::Never;
    let mut share = Share { awaited, is_outdated, ..Share::default() };
    if member.can_import() {
        share.set_import(member, merged.as_ref().map(|it| &it.import), is_settled);
    }
    let exporters = merged.iter().flat_map(|it| it.import.sources.keys());
    share.sources = exporters.chain(&arriving).map(|it| (it.clone(), BTreeSet::new())).collect();
    if let Some(merged) = merged {
        share.sources.extend(merged.lost_ports);
        share.conflicts = merged.conflicts;
    }
    share.conflicts.extend(foreign_imports(&names(Member::is_foreign)));
    share
}

fn recalled(importer: &Member, exporter: &str) -> Option<Offer> {
    let Import { spec, sources } = importer.present()?;
    Some(Offer { created: *sources.get(exporter)?, spec: spec.clone() })
}

fn foreign_imports(clusters: &BTreeSet<String>) -> Option<Conflict> {
    let named = list(clusters, MOST_NAMED);
    let message = format!(
        "kogge imports nothing on {named}, where the ServiceImport or its Service has another owner"
    );
    (!clusters.is_empty()).then_some(Conflict { reason: IMPORT_CONFLICT, message })
}

impl Share {
    /// A closed cluster gets new imports, since the clients that a failover brings need them. It also
    /// gets renamed ports, since kube-proxy matches endpoints by these names.
    fn set_import(&mut self, member: &Member, merged: Option<&Import>, is_settled: bool) {
        let wanted = merged.filter(|_| member.is_selected());
        self.import = wanted.cloned();
        let wanted = wanted.map(|it| &it.spec);
        let Some(present) = member.present().map(|it| &it.spec) else { return };
        let keeps_address = wanted.is_some_and(|spec| {
            spec.is_headless == present.is_headless && spec.ip_families == present.ip_families
        });
        self.is_held =
            wanted != Some(present) && (member.is_closed || !is_settled && !keeps_address);
        if self.is_held {
            let sources = merged.map(|it| it.sources.clone()).unwrap_or_default();
            let mut spec = present.clone();
            if let Some(merged) = merged {
                spec.take_port_names(&merged.spec);
            }
            self.import = Some(Import { spec, sources });
        }
    }
}

#[cfg(test)]
mod tests {
    use jiff::Timestamp;
    use kogge_sync::services::Spec;
    use proptest::prelude::*;

    use super::*;

    fn exporter(second: i64, is_headless: bool) -> Member {
        let spec = Spec { is_headless, ..Spec::default() };
        let offer = Some(Offer { created: Timestamp::from_second(second).unwrap(), spec });
        Member { found: Some(Found { offer, ..Found::default() }), ..Member::default() }
    }

    fn idle() -> Member {
        Member { found: Some(Found::default()), ..Member::default() }
    }

    fn awaited(is_dead: bool) -> Member {
        Member { reporting: Reporting::Awaited, is_dead, ..Member::default() }
    }

    /// Returns the import of the first cluster.
    fn import(all: [Member; 3]) -> Option<Import> {
        let names = ["asia", "eu", "us"].map(str::to_owned);
        decide(&names.into_iter().zip(all).collect()).remove("asia").unwrap().import
    }

    #[track_caller]
    fn check(all: [Member; 3], is_headless: Option<bool>) {
        assert_eq!(import(all).map(|it| it.spec.is_headless), is_headless);
    }

    /// Has the import of a Service with an address, from `eu`.
    fn importer() -> Member {
        Member { last: import([idle(), exporter(1, false), idle()]), ..idle() }
    }

    #[test]
    fn address_stays_until_all_living_clusters_have_reported() {
        check([importer(), idle(), idle()], None);
        check([importer(), idle(), awaited(true)], None);
        check([importer(), idle(), awaited(false)], Some(false));
        check([importer(), idle(), Member { is_placed: true, ..idle() }], Some(false));
        check([importer(), exporter(2, true), idle()], Some(true));
        check([importer(), exporter(2, true), awaited(false)], Some(false));
        check([importer(), awaited(true), exporter(2, true)], Some(false));
    }

    #[test]
    fn old_agent_takes_no_part_and_delays_nothing() {
        let old = || Member { reporting: Reporting::Never, ..Member::default() };
        check([old(), exporter(1, false), idle()], None);
        check([importer(), idle(), Member { is_placed: true, ..old() }], None);
    }

    #[test]
    fn invalid_export_is_not_awaited() {
        let found = Some(Found { is_invalid: true, ..Found::default() });
        check([importer(), idle(), Member { is_placed: true, found, ..idle() }], None);
    }

    #[test]
    fn namespace_that_the_fleet_reserves_keeps_its_imports_and_gets_no_new_ones() {
        let refusal = Some("reserved".to_owned());
        let reserved =
            |member| Member { refusal: refusal.clone(), keeps_importers: true, ..member };
        check([idle(), exporter(1, false), idle()].map(reserved), None);
        check([importer(), exporter(1, false), idle()].map(reserved), Some(false));
        check([importer(), idle(), exporter(1, false)].map(reserved), None);
    }

    #[test]
    fn closed_cluster_gets_only_new_imports() {
        let closed = |member| Member { is_closed: true, ..member };
        check([closed(idle()), exporter(1, true), idle()], Some(true));
        check([closed(importer()), exporter(1, true), idle()], Some(false));
        check([closed(importer()), idle(), idle()], Some(false));
    }

    fn member() -> impl Strategy<Value = Member> {
        let all = [idle(), exporter(1, true), exporter(2, false), awaited(true), awaited(false)];
        prop::sample::select(all.to_vec())
    }

    proptest! {
        #[test]
        fn plan_settles_in_one_round(eu in member(), us in member(), is_closed: bool) {
            let last = import([Member { is_closed, ..importer() }, eu.clone(), us.clone()]);
            let next = import([Member { is_closed, last: last.clone(), ..idle() }, eu, us]);
            prop_assert_eq!(next, last);
        }

        #[test]
        fn restart_changes_no_import(eu in member(), us in member(), lost: [Option<bool>; 2]) {
            let before = import([idle(), eu.clone(), us.clone()]);
            let found = Some(Found { import: before.clone(), ..Found::default() });
            let asia = Member { found, ..idle() };
            let after = import([asia, lost[0].map_or(eu, awaited), lost[1].map_or(us, awaited)]);
            prop_assert_eq!(after, before);
        }
    }
}
