//! The status of a Federation, and events about its changes. Pure.

use std::collections::{BTreeMap, BTreeSet};

use jiff::{SignedDuration, Timestamp};
use kogge_api::{
    Condition, ConditionStatus, Message, condition, find_condition,
    fleet::{Cluster, Federation, FederationStatus, MemberState, MemberStatus},
    reason, set_condition,
};
use kogge_model::{
    command,
    text::{first_lines, list},
};

use super::decide::{
    APPROVE_REMOVAL, About, Effect, Membership, Observed, Remaining, RemovalStep, Sighting,
};

const HANDED_OVER: &str = "HandedOver";
const MEMBERS_READY: &str = "MembersReady";
const MEMBER_ADDED: &str = "MemberAdded";
const MEMBER_NOT_READY: &str = "MemberNotReady";
const MEMBER_PENDING: &str = "MemberPending";
const MEMBER_READY: &str = "MemberReady";
const MEMBER_RELEASED: &str = "MemberReleased";
const UNKNOWN: &str = "Unknown";

/// `lastSeen` of an unchanged member is written this often.
pub(super) const SEEN_INTERVAL: SignedDuration = SignedDuration::from_mins(1);

/// The number of members that a condition names. The status lists all.
const MAX_NAMED: usize = 5;

/// Errors of the API server when a member's Cluster was written, by member.
pub(super) type Refused = BTreeMap<String, String>;

/// Returns the new status if it has changed, and the events about the changes.
pub(super) fn conclude(
    seen: &Observed,
    refused: &Refused,
) -> (Option<FederationStatus>, Vec<Effect>) {
    let Some(federation) = &seen.federation else { return (None, Vec::new()) };
    let mut listed = BTreeSet::new();
    let mut twice = BTreeSet::new();
    let mut members = Vec::new();
    for member in &federation.members {
        if listed.insert(&member.name) {
            members.push(of_listed(seen, &member.name, refused));
        } else {
            twice.insert(member.name.as_str());
        }
    }
    for member in &mut members {
        let before = federation.status.members.iter().find(|it| it.name == member.name);
        set_last_seen(member, before, seen.sightings.get(&member.name));
    }
    let total = members.len();
    let ready = members.iter().filter(|it| it.state == MemberState::Ready).count();
    let departures = seen.departures();
    members.extend(departures.iter().map(|(name, _, it)| of_leaving(name, *it)));
    let number = |it: usize| u32::try_from(it).unwrap_or(u32::MAX);
    let mut conditions = federation.status.conditions.clone();
    let held: Vec<&str> = departures
        .iter()
        .filter(|(_, _, it)| matches!(it, RemovalStep::Held))
        .map(|(name, ..)| *name)
        .collect();
    let generation = federation.metadata.generation;
    let condition = condition(federation, &members, &twice, &held).observed(generation);
    set_condition(&mut conditions, condition, seen.now);
    let status = FederationStatus {
        observed_generation: generation,
        ready: format!("{ready}/{total}"),
        total_members: number(total),
        ready_members: number(ready),
        members,
        conditions,
    };
    let events = events(seen, &federation.status.members, &status.members);
    (Some(status).filter(|it| *it != federation.status), events)
}

/// Sets `lastSeen` and `seenBy`. They are renewed when the member's state changes, or after a
/// minute.
fn set_last_seen(
    member: &mut MemberStatus,
    before: Option<&MemberStatus>,
    sighting: Option<&Sighting>,
) {
    let known = before.filter(|it| it.last_seen.is_some());
    let is_as_before = |it: &&MemberStatus| it.state == member.state && it.reason == member.reason;
    let is_older = |it: &MemberStatus, now: &Sighting| {
        it.last_seen.is_none_or(|at| now.at.duration_since(at) >= SEEN_INTERVAL)
    };
    match (known, sighting) {
        (Some(known), Some(now)) if known.last_seen.is_some_and(|it| now.at < it) => {
            keep_last_seen(member, known);
        }
        (Some(known), Some(now)) if is_as_before(&known) && !is_older(known, now) => {
            keep_last_seen(member, known);
        }
        (_, Some(now)) => {
            member.last_seen = Timestamp::from_second(now.at.as_second()).ok();
            member.seen_by.clone_from(&now.by);
        }
        (Some(known), None) => keep_last_seen(member, known),
        (None, None) => {}
    }
}

fn keep_last_seen(member: &mut MemberStatus, known: &MemberStatus) {
    member.last_seen = known.last_seen;
    member.seen_by.clone_from(&known.seen_by);
}

fn of_listed(seen: &Observed, name: &str, refused: &Refused) -> MemberStatus {
    let pending =
        |reason: &str, message: String| member(name, MemberState::Pending, reason, message);
    if let Some(why) = refused.get(name) {
        return pending("Refused", why.clone());
    }
    match seen.membership(name) {
        Membership::Taken(other) => pending(
            reason::MEMBER_CONFLICT,
            format!("it belongs to Federation {other}; remove it from one of the two lists"),
        ),
        Membership::Missing => connecting(name),
        Membership::Ours(cluster) | Membership::Adopted(cluster) => of_cluster(name, cluster),
    }
}

fn member(name: &str, state: MemberState, reason: &str, message: String) -> MemberStatus {
    MemberStatus {
        name: name.to_owned(),
        state,
        reason: reason.to_owned(),
        message,
        last_seen: None,
        seen_by: Vec::new(),
    }
}

fn connecting(name: &str) -> MemberStatus {
    let message = "waiting for the cluster's first answer".to_owned();
    member(name, MemberState::Pending, reason::CONNECTING, message)
}

fn of_cluster(name: &str, cluster: &Cluster) -> MemberStatus {
    if cluster.metadata.deletion_timestamp.is_some() {
        let message =
            "its Cluster is being deleted, and will be created again afterwards".to_owned();
        return member(name, MemberState::Pending, "Deleting", message);
    }
    let Some(ready) = find_condition(&cluster.status.conditions, condition::READY) else {
        return connecting(name);
    };
    if ready.is_true() {
        return member(name, MemberState::Ready, &ready.reason, ready.message.clone());
    }
    let answered = !cluster.status.kubernetes_version.is_empty();
    let lost = answered && ready.status == ConditionStatus::False;
    let state = if lost { MemberState::NotReady } else { MemberState::Pending };
    let mut it = member(name, state, &ready.reason, ready.message.clone());
    it.last_seen = ready.last_transition_time.filter(|_| lost);
    it
}

fn of_leaving(name: &str, step: RemovalStep<'_>) -> MemberStatus {
    let unjoin =
        format!("to remove it anyway, run: {run}", run = command!("kogge unjoin {}", name));
    let (reason, message) = match step {
        RemovalStep::HandOver(other) => (HANDED_OVER, format!("Federation {other} lists it")),
        RemovalStep::Held => (condition::REMOVAL_HELD, "its removal waits for approval".to_owned()),
        RemovalStep::Begins => {
            (reason::DRAINING, "its workloads move to other clusters".to_owned())
        }
        RemovalStep::Drains(Remaining::Nothing) => {
            (reason::DRAINED, "it has no managed objects left".to_owned())
        }
        RemovalStep::Drains(Remaining::Objects(count)) => {
            (reason::DRAINING, format!("{count} objects are being deleted there"))
        }
        RemovalStep::Drains(Remaining::Placed(templates)) => {
            let some = list(templates.iter().map(String::as_str), MAX_NAMED);
            (
                reason::DRAINING,
                format!(
                    "still placed there: {some}; workloads that no other cluster can run stay; \
                     {unjoin}"
                ),
            )
        }
        RemovalStep::Drains(Remaining::Unknown(why)) => {
            let why = if why.is_empty() { "it was not checked yet" } else { why };
            (UNKNOWN, format!("could not count its remaining objects: {why}; {unjoin} --force"))
        }
    };
    member(name, MemberState::Leaving, reason, message)
}

/// Returns `Ready` with the most serious problem, and the command that helps.
fn condition(
    federation: &Federation,
    members: &[MemberStatus],
    twice: &BTreeSet<&str>,
    held: &[&str],
) -> Condition {
    let not =
        |reason: &str, message: String| Condition::new(condition::READY, false, reason, message);
    if !twice.is_empty() {
        let names = list(twice.iter().copied(), MAX_NAMED);
        return not("DuplicateMember", format!("members lists these more than once: {names}"));
    }
    if !held.is_empty() {
        let names = list(held.iter().copied(), MAX_NAMED);
        let name = &federation.metadata.name;
        let message = Message::from(format!("too many clusters would leave at once: {names}"))
            .to("list the effect", command!("kogge approve federation/{} --dry-run", name))
            .to(
                "approve",
                command!("kubectl annotate federation {} {}=true", name, APPROVE_REMOVAL),
            );
        return Condition::new(condition::READY, false, condition::REMOVAL_HELD, message);
    }
    if federation.members.is_empty() {
        return not("NoMembers", "members is empty".to_owned());
    }
    let listed = || members.iter().filter(|it| it.state != MemberState::Leaving);
    let order = ["Refused", reason::MEMBER_CONFLICT, reason::NO_CREDENTIALS];
    for reason in order {
        if listed().any(|it| it.reason == reason) {
            return not(reason, describe(listed().filter(|it| it.reason == reason)));
        }
    }
    for (state, reason) in
        [(MemberState::NotReady, "MembersNotReady"), (MemberState::Pending, "MembersPending")]
    {
        if listed().any(|it| it.state == state) {
            return not(reason, describe(listed().filter(|it| it.state == state)));
        }
    }
    let leaving = members.iter().filter(|it| it.state == MemberState::Leaving);
    let leaving: Vec<&str> = leaving.map(|it| it.name.as_str()).collect();
    let mut message = format!("all {} members are ready", federation.members.len());
    if !leaving.is_empty() {
        message.push_str(&format!("; leaving: {}", list(leaving.into_iter(), MAX_NAMED)));
    }
    Condition::new(condition::READY, true, MEMBERS_READY, message)
}

fn describe<'a>(members: impl Iterator<Item = &'a MemberStatus>) -> String {
    first_lines(members.map(|it| format!("{}: {}", it.name, it.message)), MAX_NAMED).join("; ")
}

/// Events about members since the last status, one for each change.
fn events(seen: &Observed, before: &[MemberStatus], now: &[MemberStatus]) -> Vec<Effect> {
    let old: BTreeMap<&str, &MemberStatus> =
        before.iter().map(|it| (it.name.as_str(), it)).collect();
    let mut events = Vec::new();
    let mut record = |warning, reason, message| {
        events.push(Effect::RecordEvent { about: About::Federation, warning, reason, message });
    };
    for it in now {
        let known = old.get(it.name.as_str()).map(|it| (it.state, it.reason.as_str()));
        let is_member = !["Refused", reason::MEMBER_CONFLICT].contains(&it.reason.as_str());
        if known.is_none() && is_member && it.state != MemberState::Leaving {
            record(false, MEMBER_ADDED, format!("{} is now a member", it.name));
        }
        if known == Some((it.state, &it.reason)) || it.reason == reason::CONNECTING {
            continue;
        }
        let message = format!("{}: {}", it.name, it.message);
        match it.state {
            MemberState::Ready => record(false, MEMBER_READY, message),
            MemberState::NotReady => record(true, MEMBER_NOT_READY, message),
            MemberState::Pending => record(true, MEMBER_PENDING, message),
            MemberState::Leaving if it.reason == condition::REMOVAL_HELD => {
                record(true, condition::REMOVAL_HELD, message);
            }
            // Each step of a removal records its own events.
            MemberState::Leaving => {}
        }
    }
    for it in before.iter().filter(|it| it.state != MemberState::Leaving) {
        let is_listed = now.iter().any(|now| now.name == it.name);
        if !is_listed && seen.clusters.contains_key(&it.name) {
            let name = &it.name;
            let message = format!(
                "{name} is no longer listed and stays in the fleet, since it was joined by hand; \
                 to remove it, run: {run}",
                run = command!("kogge unjoin {}", name)
            );
            record(false, MEMBER_RELEASED, message);
        }
    }
    events
}
