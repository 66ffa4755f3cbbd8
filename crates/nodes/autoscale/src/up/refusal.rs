//! Explains why waiting pods get no node, and lists all waiting pods by their controller.
//!
//! A text has no number that changes in each round, so a lasting reason is one Event.

use std::{collections::BTreeMap, sync::Arc};

use kogge_api::{nodes::PodDecision, reason};
use kogge_model::text;
use kogge_scheduling::{ClassId, Reason};

use super::{
    minimum::without_groups,
    queue::{Queue, Refusal, describe, workload},
};
use crate::{plan::Verdict, round::Round};

/// The number of workloads without nodes that an autoscaler has Events for.
const MAX_REPORTED: usize = 5;

/// The number of workloads in the decisions of an autoscaler.
const MAX_LISTED: usize = 200;

/// Records why this autoscaler has left pods over, unless an earlier one came closer.
pub(super) fn explain(round: &mut Round<'_>, owner: usize, queues: &mut [Queue]) {
    list(round, owner);
    let spec = round.autoscalers[owner].spec;
    let allowance = round.allowance(owner);
    let max_pods = spec.max_pods.unwrap_or(0);
    if queues.iter().any(|it| it.past_limit > 0) && round.autoscalers[owner].halt.is_none() {
        let message =
            format!("the cluster has reached maxPods {max_pods}, so further pods get no nodes");
        round.report(owner, reason::MAX_PODS_REACHED, message);
    }
    let is_needed = queues.iter().any(|it| !it.pods.is_empty());
    let obstacles: Vec<Option<String>> =
        round.supplies.iter().filter(|_| is_needed).map(|it| it.obstacle(round.now)).collect();
    for queue in queues.iter_mut().filter(|it| !it.pods.is_empty()) {
        if queue.refusal.as_ref().is_some_and(|it| it.is_close) {
            continue;
        }
        let mut patterns =
            round.supplies_of(owner).filter_map(|(_, supply)| supply.pattern.as_ref());
        let is_close = patterns.any(|it| round.snapshot.may_take(queue.class, it));
        drop(patterns);
        if !is_close && queue.refusal.is_some() {
            continue;
        }
        let cause = match (&round.autoscalers[owner].halt, spec.max_available) {
            (Some(halt), _) => halt.clone(),
            _ if queue.past_limit == queue.pods.len() => {
                format!("the cluster has reached maxPods {max_pods}")
            }
            (_, Some(most)) if is_close && allowance == 0 => {
                format!("the cluster has reached maxAvailable {most}")
            }
            _ => match round.budget_obstacle(owner).filter(|_| is_close) {
                Some(cause) => cause.to_owned(),
                None => by_group(round, owner, queue.class, &obstacles),
            },
        };
        queue.refusal = Some(Refusal { owner, is_close, cause });
    }
}

/// Names the obstacle of each group. Groups with the same obstacle share a clause.
fn by_group(
    round: &mut Round<'_>,
    owner: usize,
    class: ClassId,
    obstacles: &[Option<String>],
) -> String {
    let mut clauses: BTreeMap<Result<Option<&str>, Reason>, Vec<usize>> = BTreeMap::new();
    for (at, supply) in round.supplies_of(owner) {
        let Some(pattern) = &supply.pattern else { continue };
        let suits = round.snapshot.suits(class, pattern);
        let limit = suits.map(|()| obstacles[at].as_deref());
        clauses.entry(limit).or_default().push(at);
    }
    if clauses.is_empty() {
        return without_groups(round).to_owned();
    }
    let clause = |(limit, groups): (Result<Option<&str>, Reason>, Vec<usize>)| {
        let first = &round.supplies[groups[0]];
        let others = text::count(groups.len() - 1, "other");
        let others = if groups.len() == 1 { String::new() } else { format!(" (like {others})") };
        let name = format!("node group {}{others}", first.group.name);
        if let Ok(Some(limit)) = limit {
            return format!("{name} {limit}");
        }
        let mark = round.snapshot.mark();
        let copy = first.pattern.as_ref().map(|pattern| round.snapshot.add_copy(pattern));
        let reasons = copy.map(|at| round.snapshot.explain(class, at)).unwrap_or_default();
        round.snapshot.revert(mark);
        if reasons.is_empty() {
            return format!("{name} would fit, but not together with the other waiting pods");
        }
        format!("{name} does not fit: {}", reasons.join(", "))
    };
    clauses.into_iter().take(4).map(clause).collect::<Vec<_>>().join("; ")
}

/// Gives the pods that no autoscaler has served their verdicts.
pub(super) fn record(round: &mut Round<'_>, queues: &[Queue]) {
    let mut reported = vec![0; round.autoscalers.len()];
    for queue in queues {
        let Some(Refusal { owner, cause, .. }) =
            queue.refusal.as_ref().filter(|_| !reported.is_empty())
        else {
            continue;
        };
        let event =
            Some((reason::NOT_TRIGGER_SCALE_UP, Arc::from(format!("no node is added: {cause}"))));
        round.verdicts.push(Verdict { pods: queue.pods.clone(), target: None, event });
        list(round, *owner);
        let pods = describe(round.pod(queue.pods[queue.pods.len() - 1]), None);
        let reason =
            (reason::NOT_TRIGGER_SCALE_UP, format!("no node is added for {pods}: {cause}"));
        let reasons = &mut round.autoscalers[*owner].outcome.reasons;
        if reported[*owner] < MAX_REPORTED
            && queue.past_limit < queue.pods.len()
            && !reasons.contains(&reason)
        {
            reported[*owner] += 1;
            reasons.push(reason);
        }
    }
}

/// Adds the verdicts since the last call to the decisions of an autoscaler.
fn list(round: &mut Round<'_>, owner: usize) {
    let listed = &mut round.autoscalers[owner].outcome.decisions.pods;
    for verdict in &round.verdicts[round.listed_verdicts..] {
        let Some((reason, message)) = &verdict.event else { continue };
        let pod = &round.observed.pods[verdict.pods[verdict.pods.len() - 1]];
        let (kind, name) = workload(pod);
        let count = u32::try_from(verdict.pods.len()).unwrap_or(u32::MAX);
        let is_same = |known: &&mut PodDecision| {
            known.name == name
                && known.reason == *reason
                && known.namespace == pod.namespace
                && known.kind == kind
        };
        if let Some(known) = listed.iter_mut().rev().find(is_same) {
            known.count += count;
        } else if listed.len() < MAX_LISTED {
            listed.push(PodDecision {
                namespace: pod.namespace.clone(),
                kind: kind.to_owned(),
                name: name.to_owned(),
                count,
                reason: (*reason).to_owned(),
                message: message.to_string(),
            });
        }
    }
    round.listed_verdicts = round.verdicts.len();
}
