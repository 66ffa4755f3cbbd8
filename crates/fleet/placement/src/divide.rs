//! Divides replicas over the chosen clusters.

use std::collections::BTreeMap;

use crate::spread::Candidate;
use crate::webster::{Party, Tie, divide as webster};

/// How an earlier division affects the new one.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Mode {
    /// Replicas stay on their clusters as far as possible.
    #[default]
    Steady,
    /// The placement rules have not changed since. A division that still fits stays as it is, even
    /// if clusters have joined or changed their labels.
    SameRules,
    /// A rebalance was requested. The earlier division is ignored.
    Fresh,
}

/// The clusters have too little capacity for the replicas, so none is placed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TooLittleCapacity {
    pub wanted: u64,
    pub free: u64,
}

pub(crate) type Assignment = BTreeMap<String, u64>;

/// Divides by fixed weights and ignores free capacity. Clusters without a weight get no replicas.
/// If no cluster has one, all count alike.
pub(crate) fn by_weight(replicas: u64, weights: &[(&str, u64)], tie: Tie) -> Assignment {
    let is_unweighted = weights.iter().all(|(_, weight)| *weight == 0);
    let parties: Vec<Party<'_>> = weights
        .iter()
        .filter(|(_, weight)| is_unweighted || *weight > 0)
        .map(|(name, weight)| Party { name, votes: if is_unweighted { 1 } else { *weight } })
        .collect();
    seats(replicas, &parties, tie)
}

/// Fills the tiers of overflow affinities in order, and divides by capacity inside each.
pub(crate) fn by_tier(
    replicas: u64,
    candidates: &[Candidate<'_>],
    aggregated: bool,
    mode: Mode,
    tie: Tie,
) -> Result<Assignment, TooLittleCapacity> {
    let free = |all: &[Candidate<'_>]| all.iter().map(capacity).sum::<u64>();
    // If the replicas do not fit, the error counts the capacity of all tiers.
    if candidates.iter().all(|it| it.tier == 0) || free(candidates) < replicas {
        return by_capacity(replicas, candidates, aggregated, mode, tie);
    }
    let mut sorted = candidates.to_vec();
    sorted.sort_by_key(|it| it.tier);
    let mut all = Assignment::new();
    let mut left = replicas;
    for tier in sorted.chunk_by(|a, b| a.tier == b.tier) {
        let share = left.min(free(tier));
        if share > 0 {
            all.extend(by_capacity(share, tier, aggregated, mode, tie)?);
            left -= share;
        }
    }
    Ok(all)
}

/// Divides in proportion to free capacity or, if `aggregated`, over as few clusters as possible.
/// Candidates are in order of preference.
fn by_capacity(
    replicas: u64,
    candidates: &[Candidate<'_>],
    aggregated: bool,
    mode: Mode,
    tie: Tie,
) -> Result<Assignment, TooLittleCapacity> {
    let previous = |it: &Candidate<'_>| it.previous_replicas.unwrap_or(0);
    let assigned: u64 = candidates.iter().map(previous).sum();
    let kept: Assignment = candidates
        .iter()
        .filter(|it| previous(it) > 0)
        .map(|it| (it.name.to_owned(), previous(it)))
        .collect();
    let votes_by = |votes: fn(&Candidate<'_>) -> u64| -> Vec<(Party<'_>, bool)> {
        candidates
            .iter()
            .map(|it| {
                (Party { name: it.name, votes: votes(it) }, mode != Mode::Fresh && previous(it) > 0)
            })
            .collect()
    };
    let (target, parties, base) = match mode {
        Mode::Fresh => (replicas, votes_by(capacity), Assignment::new()),
        _ if assigned == replicas => return Ok(kept),
        _ if replicas < assigned => {
            let mut parties = votes_by(|it| it.previous_replicas.unwrap_or(0));
            // Among equal shares, Karmada keeps the first in the binding. Ours is sorted by name.
            parties.sort_by_key(|(party, _)| party.name);
            (replicas, parties, Assignment::new())
        }
        _ => (replicas - assigned, votes_by(|it| it.free), kept),
    };
    let free: u64 = parties.iter().map(|(party, _)| party.votes).sum();
    if free < target {
        return Err(TooLittleCapacity { wanted: target, free });
    }
    let votes = parties.into_iter().map(|(party, runs)| (party.name, party.votes, runs));
    let mut all = by_votes(target, votes, aggregated, tie);
    for (name, had) in base {
        *all.entry(name).or_default() += had;
    }
    Ok(all)
}

/// Divides replicas in proportion to votes, and gives no cluster more than its votes. Each cluster
/// comes with its votes, and with whether it is in use.
pub(crate) fn by_votes<'a>(
    replicas: u64,
    clusters: impl Iterator<Item = (&'a str, u64, bool)>,
    on_fewest: bool,
    tie: Tie,
) -> Assignment {
    let parties: Vec<_> =
        clusters.map(|(name, votes, runs)| (Party { name, votes }, runs)).collect();
    let replicas = replicas.min(parties.iter().map(|(party, _)| party.votes).sum());
    let parties = if on_fewest { fewest(replicas, parties) } else { parties };
    seats(replicas, &parties.into_iter().map(|(party, _)| party).collect::<Vec<_>>(), tie)
}

/// Returns the fewest clusters with enough capacity. Clusters that already have replicas come
/// first, except in a rebalance. Then come the largest.
fn fewest(target: u64, mut parties: Vec<(Party<'_>, bool)>) -> Vec<(Party<'_>, bool)> {
    parties.sort_by_key(|(party, is_running)| (!is_running, std::cmp::Reverse(party.votes)));
    let mut sum = 0;
    let enough = parties.iter().position(|(party, _)| {
        sum += party.votes;
        target <= sum
    });
    parties.truncate(enough.map_or(parties.len(), |it| it + 1));
    parties
}

fn seats(replicas: u64, parties: &[Party<'_>], tie: Tie) -> Assignment {
    let given = webster(replicas, parties, tie);
    let named = parties.iter().zip(given).filter(|(_, count)| *count > 0);
    named.map(|(party, n)| (party.name.to_owned(), n)).collect()
}

fn capacity(candidate: &Candidate<'_>) -> u64 {
    candidate.capacity()
}
