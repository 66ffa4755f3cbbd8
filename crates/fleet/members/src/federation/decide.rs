//! The rules of membership in a Federation. Pure.
//!
//! A Cluster belongs to the Federation that its label names. A Cluster without the label was joined
//! by hand. A Federation that lists it counts it and does nothing else about it.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
pub(super) use kogge_api::approval::APPROVE_REMOVAL;
use kogge_api::fleet::{Cluster, Federation, FederationMember, Taint};
use kogge_model::command;
use kogge_state::kinds::LEAVING;
use kogge_view::CLUSTER_API_VERSION;
use serde_json::{Value, json};

/// The label of a Cluster that names the Federation that created it.
pub(super) const LABEL: &str = "kogge.dev/federation";

/// One Federation and its fleet, at one instant.
#[derive(Clone, Debug)]
pub(super) struct Observed {
    pub now: Timestamp,
    pub name: String,
    /// `None` if the Federation was deleted or is being deleted.
    pub federation: Option<Federation>,
    /// The other Federations, without those that are being deleted.
    pub others: Vec<Federation>,
    /// Every cluster of the fleet, by name.
    pub clusters: BTreeMap<String, Cluster>,
    /// The remaining objects of leaving clusters, by name.
    pub remaining: BTreeMap<String, Remaining>,
    /// Clusters whose agents wait for approval of a large deletion.
    pub held: BTreeSet<String>,
    /// The last contact with each cluster, by name.
    pub sightings: BTreeMap<String, Sighting>,
}

/// A contact with a cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Sighting {
    pub at: Timestamp,
    /// `hub`, and the names of members.
    pub by: Vec<String>,
}

/// The managed objects that a leaving cluster still has.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Remaining {
    Nothing,
    /// Templates that are still placed there.
    Placed(Vec<String>),
    /// The number of objects that are still being deleted.
    Objects(usize),
    /// The reason why the objects could not be counted.
    Unknown(String),
}

#[derive(Clone, Debug, PartialEq)]
pub(super) enum Effect {
    Create(Value),
    /// A merge patch of a Cluster.
    Patch {
        cluster: String,
        patch: Value,
    },
    /// Approves held deletions on a cluster. Its removal from the list was a user's approval.
    ApproveDeletions(String),
    /// Unjoins a cluster that has no managed objects left.
    Unjoin(String),
    /// Removes the approval, which was for the removals of this plan.
    RemoveApproval,
    RecordEvent {
        about: About,
        warning: bool,
        reason: &'static str,
        message: String,
    },
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum About {
    Federation,
    Cluster(String),
}

/// The relation of a listed member to the Federation.
#[derive(Clone, Copy, Debug)]
pub(super) enum Membership<'a> {
    Missing,
    Ours(&'a Cluster),
    /// Joined by hand.
    Adopted(&'a Cluster),
    /// The cluster belongs to another Federation.
    Taken(&'a str),
}

/// The progress of a cluster that was removed from the list.
#[derive(Clone, Copy, Debug)]
pub(super) enum RemovalStep<'a> {
    /// Another Federation lists it.
    HandOver(&'a str),
    /// Too many clusters would leave at once.
    Held,
    Begins,
    Drains(&'a Remaining),
}

impl Observed {
    pub fn listed(&self) -> &[FederationMember] {
        self.federation.as_ref().map_or(&[], |it| &it.members)
    }

    pub fn membership(&self, member: &str) -> Membership<'_> {
        let cluster = self.clusters.get(member);
        let label = cluster.and_then(|it| it.metadata.labels.get(LABEL));
        if let Some(owner) = label.and_then(|it| self.other(it)) {
            return Membership::Taken(owner);
        }
        match cluster {
            Some(it) if label == Some(&self.name) => Membership::Ours(it),
            found => match (self.elder(member), found) {
                (Some(elder), _) => Membership::Taken(elder),
                (None, Some(it)) => Membership::Adopted(it),
                (None, None) => Membership::Missing,
            },
        }
    }

    fn other(&self, name: &str) -> Option<&str> {
        self.others.iter().map(|it| it.metadata.name.as_str()).find(|it| *it == name)
    }

    /// Returns the oldest Federation that lists the member, if that is another one. The member
    /// belongs to it.
    fn elder(&self, member: &str) -> Option<&str> {
        let age = |it: &Federation| (it.metadata.creation_timestamp, it.metadata.name.clone());
        let own = self.federation.as_ref().map(age)?;
        let elders = self.listing(member).filter(|it| age(it) < own);
        elders.min_by_key(|it| age(it)).map(|it| it.metadata.name.as_str())
    }

    fn listing(&self, member: &str) -> impl Iterator<Item = &Federation> {
        self.others.iter().filter(move |it| it.members.iter().any(|listed| listed.name == member))
    }

    /// The clusters that belong to this Federation and are not on its list.
    fn unlisted(&self) -> impl Iterator<Item = (&String, &Cluster)> {
        let listed = |name: &String| self.listed().iter().any(|it| it.name == *name);
        let ours = |it: &Cluster| it.metadata.labels.get(LABEL) == Some(&self.name);
        self.clusters.iter().filter(move |(name, it)| ours(it) && !listed(name))
    }

    /// The leaving clusters, whose remaining objects must be counted.
    pub fn draining(&self) -> Vec<String> {
        self.unlisted().filter(|(_, it)| is_leaving(it)).map(|(name, _)| name.clone()).collect()
    }

    /// The clusters that are no longer listed, and the progress of each.
    pub fn departures(&self) -> Vec<(&str, &Cluster, RemovalStep<'_>)> {
        let held = self.is_too_much() && !self.is_approved();
        let step = |name: &String, cluster: &Cluster| {
            let to = self.listing(name).next().map(|it| it.metadata.name.as_str());
            match (to, self.remaining.get(name)) {
                (Some(other), _) => RemovalStep::HandOver(other),
                (None, remaining) if is_leaving(cluster) => {
                    RemovalStep::Drains(remaining.unwrap_or(&UNSEEN))
                }
                (None, _) if held => RemovalStep::Held,
                (None, _) => RemovalStep::Begins,
            }
        };
        // When the Federation is deleted, only clusters that are already leaving continue to leave.
        let should_leave = |it: &Cluster| self.federation.is_some() || is_leaving(it);
        self.unlisted()
            .filter(|(_, it)| should_leave(it))
            .map(|(name, cluster)| (name.as_str(), cluster, step(name, cluster)))
            .collect()
    }

    /// Whether at least half of the clusters leave (of two clusters, both). A cluster that never
    /// answered runs nothing and does not count, so a mistyped name is removed without approval.
    fn is_too_much(&self) -> bool {
        let answered = |it: &Cluster| !it.status.kubernetes_version.is_empty();
        let gone = |name: &String| {
            self.remaining.get(name) == Some(&Remaining::Nothing)
                || self.listing(name).next().is_some()
        };
        let leaving = self.unlisted().filter(|(name, it)| answered(it) && !gone(name)).count();
        let staying = self
            .listed()
            .iter()
            .filter(|it| self.clusters.get(&it.name).is_some_and(answered))
            .count();
        staying < leaving || (staying == leaving && leaving > 1)
    }

    fn is_approved(&self) -> bool {
        let annotations = self.federation.as_ref().map(|it| &it.metadata.annotations);
        annotations.and_then(|it| it.get(APPROVE_REMOVAL)).is_some_and(|it| it == "true")
    }
}

static UNSEEN: Remaining = Remaining::Unknown(String::new());

fn is_leaving(cluster: &Cluster) -> bool {
    cluster.spec.taints.iter().any(|it| it.key == LEAVING)
}

pub(super) fn decide(seen: &Observed) -> Vec<Effect> {
    let mut effects = Vec::new();
    for member in seen.listed() {
        keep_member(seen, member, &mut effects);
    }
    for (name, cluster, step) in seen.departures() {
        remove_member(seen, name, cluster, step, &mut effects);
    }
    if seen.federation.is_none() {
        release(seen, &mut effects);
    } else if seen.is_approved() {
        effects.push(Effect::RemoveApproval);
    }
    effects
}

fn keep_member(seen: &Observed, member: &FederationMember, effects: &mut Vec<Effect>) {
    match seen.membership(&member.name) {
        Membership::Missing => effects.push(Effect::Create(cluster(&seen.name, member))),
        Membership::Ours(cluster) if cluster.metadata.deletion_timestamp.is_none() => {
            if let Some(patch) = difference(cluster, member) {
                effects.push(Effect::Patch { cluster: member.name.clone(), patch });
            }
            if is_leaving(cluster) {
                let message = format!("{} is listed again and stays in the fleet", member.name);
                record_event(effects, About::Federation, "MemberStays", message);
            }
        }
        Membership::Ours(_) | Membership::Adopted(_) | Membership::Taken(_) => {}
    }
}

fn remove_member(
    seen: &Observed,
    name: &str,
    cluster: &Cluster,
    step: RemovalStep<'_>,
    effects: &mut Vec<Effect>,
) {
    let patch = |patch: Value| Effect::Patch { cluster: name.to_owned(), patch };
    match step {
        RemovalStep::HandOver(other) => {
            let mut change = versioned_patch(cluster);
            change["metadata"]["labels"] = json!({LABEL: other});
            change["spec"] = json!({"taints": lasting_taints(cluster)});
            effects.push(patch(change));
            let message = format!("{name} now belongs to Federation {other}");
            record_event(effects, About::Federation, "MemberHandedOver", message);
        }
        RemovalStep::Begins => {
            let mut taints = cluster.spec.taints.clone();
            taints.push(Taint {
                key: LEAVING.to_owned(),
                effect: "NoExecute".to_owned(),
                time_added: Timestamp::from_second(seen.now.as_second()).ok(),
                ..Taint::default()
            });
            let mut change = versioned_patch(cluster);
            change["spec"] = json!({"taints": taints});
            effects.push(patch(change));
            let message =
                format!("{name} is no longer listed; its workloads move to other clusters");
            record_event(effects, About::Federation, "MemberLeaving", message);
        }
        RemovalStep::Drains(Remaining::Nothing) => {
            effects.push(Effect::Unjoin(name.to_owned()));
            let message =
                format!("{name} has no managed objects left and was removed from the fleet");
            record_event(effects, About::Federation, "MemberLeft", message);
        }
        RemovalStep::Drains(Remaining::Objects(_)) if seen.held.contains(name) => {
            effects.push(Effect::ApproveDeletions(name.to_owned()));
        }
        RemovalStep::Held | RemovalStep::Drains(_) => {}
    }
}

/// Releases the Clusters of a deleted Federation. Deleting one object must not remove a fleet.
fn release(seen: &Observed, effects: &mut Vec<Effect>) {
    for (name, cluster) in seen.unlisted().filter(|(_, it)| !is_leaving(it)) {
        let mut patch = versioned_patch(cluster);
        patch["metadata"]["labels"] = json!({LABEL: null});
        effects.push(Effect::Patch { cluster: name.clone(), patch });
        let message = format!(
            "Federation {} was deleted; {name} stays in the fleet; to remove it, run: {run}",
            seen.name,
            run = command!("kogge unjoin {}", name)
        );
        record_event(effects, About::Cluster(name.clone()), "FederationDeleted", message);
    }
}

fn record_event(effects: &mut Vec<Effect>, about: About, reason: &'static str, message: String) {
    effects.push(Effect::RecordEvent { about, warning: false, reason, message });
}

/// Starts a patch that fails if the Cluster has changed meanwhile: a user may be joining it.
fn versioned_patch(cluster: &Cluster) -> Value {
    json!({"metadata": {"resourceVersion": cluster.metadata.resource_version}})
}

fn lasting_taints(cluster: &Cluster) -> Vec<&Taint> {
    cluster.spec.taints.iter().filter(|it| it.key != LEAVING).collect()
}

/// Builds the Cluster of a new member.
fn cluster(federation: &str, member: &FederationMember) -> Value {
    let mut labels = member.labels.clone();
    labels.insert(LABEL.to_owned(), federation.to_owned());
    let mut spec: serde_json::Map<String, Value> = wanted(member).into_iter().collect();
    spec.insert("syncMode".to_owned(), "Push".into());
    spec.insert("apiEndpoint".to_owned(), member.url.clone().into());
    json!({
        "apiVersion": CLUSTER_API_VERSION, "kind": "Cluster",
        "metadata": {"name": member.name, "labels": labels},
        "spec": spec,
    })
}

/// The fields of a Cluster's spec that the member's entry sets. Other fields stay as they are.
fn wanted(member: &FederationMember) -> BTreeMap<String, Value> {
    let zones = member.zone.as_ref().map(|it| json!([it]));
    let insecure = Some(json!(true)).filter(|_| member.insecure_skip_tls_verification);
    let given = [
        ("secretRef", member.secret_ref.as_ref().map(|it| json!(it))),
        ("region", member.region.as_ref().map(|it| json!(it))),
        ("zones", zones),
        ("provider", member.provider.as_ref().map(|it| json!(it))),
        ("insecureSkipTLSVerification", insecure),
    ];
    given.into_iter().filter_map(|(field, it)| Some((field.to_owned(), it?))).collect()
}

/// Returns the patch that makes a Cluster match its member's entry.
fn difference(cluster: &Cluster, member: &FederationMember) -> Option<Value> {
    let is = json!(cluster.spec);
    let mut wanted = wanted(member);
    // The hub has reached this cluster with its certificate. Without the check, it would hold back
    // the cluster's credentials.
    if !cluster.status.kubernetes_version.is_empty() {
        wanted.remove("insecureSkipTLSVerification");
    }
    // Credentials from `kogge join` come with their own address.
    if cluster.spec.secret_ref.is_none() || member.secret_ref.is_some() {
        wanted.insert("apiEndpoint".to_owned(), member.url.clone().into());
    }
    if is_leaving(cluster) {
        wanted.insert("taints".to_owned(), json!(lasting_taints(cluster)));
    }
    wanted.retain(|field, it| is.get(field) != Some(it));
    if let Some(reference) = wanted.get_mut("secretRef").and_then(Value::as_object_mut) {
        // A merge patch would keep the previous namespace.
        reference.entry("namespace").or_insert(Value::Null);
    }
    let mut labels = member.labels.clone();
    labels.retain(|key, it| key != LABEL && cluster.metadata.labels.get(key) != Some(it));
    if wanted.is_empty() && labels.is_empty() {
        return None;
    }
    let mut patch = versioned_patch(cluster);
    if !labels.is_empty() {
        patch["metadata"]["labels"] = json!(labels);
    }
    if !wanted.is_empty() {
        patch["spec"] = json!(wanted);
    }
    Some(patch)
}
