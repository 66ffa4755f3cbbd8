//! Follows the requested instances that have no node, and cancels those that will not get one.
//!
//! Invariant: the size of a group that lists its instances falls only with the names of as many.

use std::collections::{BTreeMap, BTreeSet};

use kogge_api::{nodes::InstanceState, reason};
use kogge_model::duration;

use crate::{
    input::Group,
    memory::Pause,
    round::{Round, Stage},
};

/// An instance without a node. The state is `None` if the provider does not list it.
struct Missing {
    id: String,
    state: Option<InstanceState>,
}

pub(super) fn follow(round: &mut Round<'_>, at: usize, members: &[usize]) {
    let now = round.now;
    let group = round.supplies[at].group;
    let machines = || members.iter().map(|number| &round.machines[*number]);
    let registered: BTreeSet<&str> = machines().map(|it| it.node.provider_id.as_str()).collect();
    let is_unlisted = |id: &str| group.instances.is_some() && group.state_of(id).is_none();
    // An unready node that is not listed has lost its machine, and waits only for its deletion.
    let is_gone =
        |stage, id| stage == Stage::Leaving || (stage == Stage::Unready && is_unlisted(id));
    let present: Vec<_> =
        machines().filter(|it| !is_gone(it.stage, &it.node.provider_id)).collect();
    let missing = missing(group, &registered, present.len());
    // A listed machine without a node may belong to a node whose id is absent, or spelt differently.
    let may_match =
        |id: &str| id.is_empty() || missing.iter().any(|it| it.id.eq_ignore_ascii_case(id));
    let mut ungrouped =
        round.machines.iter().filter(|it| it.supply.is_none() && !it.node.control_plane);
    let has_strangers = present.iter().any(|it| is_unlisted(&it.node.provider_id))
        || (!missing.is_empty() && ungrouped.any(|it| may_match(&it.node.provider_id)));
    let listed = |id: &str| group.instances.as_ref().is_some_and(|all| all.contains_key(id));
    let supply = &mut round.supplies[at];
    let remains = |id: &&String| listed(id) || registered.contains(id.as_str());
    supply.removing = group.removing.iter().filter(remains).cloned().collect();
    let is_deleting = |(id, state): &(&String, &InstanceState)| {
        **state != InstanceState::Requested
            && group.state_of(id) == Some(InstanceState::Deleting)
            && !registered.contains(id.as_str())
    };
    supply.deleting = group.instances.iter().flatten().filter(is_deleting).count();
    let before = std::mem::take(&mut supply.memory.missing);
    let Some(owner) = supply.owner else { return };
    let since = |it: &Missing| (it.id.clone(), before.get(&it.id).copied().unwrap_or(now));
    let since: BTreeMap<_, _> = missing.iter().map(since).collect();
    let limit = round.autoscalers[owner].spec.provision_time;
    let is_short = |instance: &Missing| {
        group.shortage.is_some()
            && (group.instances.is_none() || instance.state == Some(InstanceState::Requested))
    };
    let (failed, coming): (Vec<_>, Vec<_>) = missing
        .into_iter()
        .partition(|it| is_short(it) || now.duration_since(since[&it.id]) >= limit);
    supply.coming = coming.len();
    supply.stalled = failed.len();
    supply.memory.missing = since;
    if !failed.is_empty() {
        let late =
            format!("did not deliver a node in {}", duration::format_go(limit.unsigned_abs()));
        let cause =
            group.shortage.filter(|_| failed.iter().any(is_short)).map_or(late, str::to_owned);
        Pause::begin(&mut supply.memory.pause, now, cause);
        if round.autoscalers[owner].halt.is_none() && group.fault.is_none() {
            cancel(round, at, failed, has_strangers);
        }
    }
    let pause = round.supplies[at].memory.pause.as_ref();
    if let Some((cause, end)) = Pause::cause(pause, now).zip(pause.map(Pause::end)) {
        let message =
            format!("node group {} {cause}, and gets no requests until {end:.0}", group.name);
        round.report(owner, reason::FAILED_SCALE_UP, message);
    }
}

fn missing(group: &Group, registered: &BTreeSet<&str>, present: usize) -> Vec<Missing> {
    let listed = group.instances.iter().flatten().map(|(id, _)| id);
    let listed = listed.filter(|id| !registered.contains(id.as_str()));
    let mut missing: Vec<Missing> = listed
        .map(|id| Missing { id: id.clone(), state: group.state_of(id) })
        .filter(|it| it.state != Some(InstanceState::Deleting))
        .take(group.target.saturating_sub(present))
        .collect();
    // The place in the group stands for the id, so the oldest request ends with the next node.
    let unlisted = present + missing.len()..group.target.min(group.max);
    missing.extend(unlisted.map(|place| Missing { id: format!("#{place}"), state: None }));
    missing
}

fn cancel(round: &mut Round<'_>, at: usize, failed: Vec<Missing>, has_strangers: bool) {
    let supply = &mut round.supplies[at];
    let spare = supply.target.saturating_sub(supply.group.min);
    let mut ids = Vec::new();
    let mut by = 0;
    for Missing { id, state } in failed {
        let is_cancelled = match state {
            // At the minimum size the provider starts another machine for it.
            Some(InstanceState::Running) => !has_strangers,
            Some(_) => by < spare,
            None => by < spare && supply.group.instances.is_none(),
        };
        if is_cancelled {
            supply.deleting += usize::from(state == Some(InstanceState::Running));
            ids.extend(state.map(|_| id));
            by = spare.min(by + 1);
        }
    }
    supply.stalled -= by;
    if by > 0 || !ids.is_empty() {
        if let Some(owner) = supply.owner {
            round.autoscalers[owner].memory.promise = None;
        }
        round.effects.push(supply.shrink(by, ids, None));
    }
}
