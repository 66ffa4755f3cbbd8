//! Adds nodes: for waiting pods, for `minAvailable`, for `minPods`, and for the fleet's headroom.
//!
//! Reading order: `queue` (the waiting pods), `offers`, `serve` with `promise` (nodes for pods), `refusal` (the
//! reasons for no node), `minimum`.

mod minimum;
mod offers;
mod promise;
mod queue;
mod refusal;
mod serve;

use kogge_api::reason;

use self::queue::{Queue, demand_of};
pub(crate) use self::{
    minimum::{average_pod, pod_capacity},
    offers::offers,
};
use crate::{
    pack::fit,
    plan::Effect,
    round::{Round, Stage},
};

/// Runs the scale-up of all autoscalers. A pod that one has served needs nothing from the next.
pub(crate) fn scale_up(round: &mut Round<'_>) {
    let (mut waiting, mut others) = queue::sort(round);
    reclaim(round, &waiting);
    for owner in 0..round.autoscalers.len() {
        if round.autoscalers[owner].halt.is_none() {
            serve::serve(round, owner, &mut waiting);
            minimum::reach(round, owner);
            minimum::keep_headroom(round, owner);
        }
        refusal::explain(round, owner, &mut waiting);
    }
    waiting.retain(|it| !it.pods.is_empty());
    refusal::record(round, &waiting);
    others.extend(waiting.into_iter().filter(|it| it.is_plannable));
    reserve(round, &others);
}

/// Uncordons the draining nodes that waiting pods need, before any node is requested.
fn reclaim(round: &mut Round<'_>, waiting: &[Queue]) {
    let demand = demand_of(waiting.iter().filter(|it| it.is_plannable));
    let is_drained =
        |at: &usize| round.machines[*at].is_draining && round.machines[*at].stage == Stage::Ready;
    let draining: Vec<usize> = (0..round.machines.len()).filter(is_drained).collect();
    if demand.is_empty() || draining.is_empty() {
        return;
    }
    let left = |round: &mut Round<'_>| {
        let open = serve::open_nodes(round);
        fit(&mut round.snapshot, &demand, &open).left.iter().sum::<i64>()
    };
    let mut before = left(round);
    for at in draining {
        let node = round.machines[at].node;
        let mark = round.snapshot.mark();
        let effect = Effect::uncordon(node);
        let Some(owner) = round.machines[at].owner.filter(|_| before > 0) else { continue };
        if matches!(effect, Effect::Uncordon { stays_cordoned: true, .. }) {
            continue;
        }
        round.snapshot.set_cordoned(at, false);
        round.machines[at].is_draining = false;
        let after = left(round);
        if after < before {
            before = after;
            round.machines[at].is_awaited = true;
            round.effects.push(effect);
            round.report(
                owner,
                reason::SCALE_DOWN_CANCELLED,
                format!("{} is needed again", node.name),
            );
        } else {
            round.snapshot.revert(mark);
            round.machines[at].is_draining = true;
        }
    }
}

/// Keeps the space of pods that ask for no node, but that the scheduler may be about to place.
fn reserve(round: &mut Round<'_>, queues: &[Queue]) {
    let mut open = serve::open_nodes(round);
    open.retain(|at| round.machines.get(*at).is_some_and(|it| it.stage == Stage::Ready));
    let demand = demand_of(queues.iter());
    for step in fit(&mut round.snapshot, &demand, &open).steps {
        round.snapshot.bind(step.node, demand[step.demand].class, step.pods);
        round.machines[step.node].is_awaited = true;
    }
}
