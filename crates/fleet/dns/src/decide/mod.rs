//! Gives a name to one claim, and turns its clusters into writes.

#[cfg(test)]
mod tests;

use std::{collections::BTreeSet, sync::Arc};

use jiff::{SignedDuration, Timestamp};
use kogge_api::{
    Condition, ConditionStatus,
    condition::READY,
    dns::{DnsName, ENDPOINT, KIND},
    fleet::{Cluster, has_property},
    reason, set_condition,
};
use kogge_model::{ObjectKey, object, text::list, well_known::RESTORE_NAME_LABEL};
use serde_json::Value;

use crate::{
    claim::Claim,
    delivery::{Delivery, expire_caches},
    listing::{self, RETURN_TIME},
    records,
};

pub(crate) const DEFINITION_MISSING: &str = "DefinitionMissing";
const NAME_TAKEN: &str = "NameTaken";
const NAME_RELEASED: &str = "NameReleased";
const NO_CLUSTER_SERVES: &str = "NoClusterServes";
const NOT_READ: &str = "NotRead";
const PUBLISHED: &str = "Published";
pub(crate) const REFUSED: &str = "RefusedByProvider";

/// A name outlives its claim by this time, so that an object that is created again keeps it.
const RELEASE_TIME: SignedDuration = SignedDuration::from_secs(60);
/// A refusal follows the read within this time as a rule, and its Event wakes no controller.
const PROVIDER_TIME: SignedDuration = SignedDuration::from_secs(5);
const MOST_NAMED: usize = 5;

/// All that the hub has about one name.
#[derive(Clone, Debug, Default)]
pub struct Observed {
    pub now: Timestamp,
    pub name: String,
    pub claims: Vec<Claim>,
    pub clusters: Vec<Arc<Cluster>>,
    /// The hub serves the kind DNSEndpoint.
    pub has_definition: bool,
    pub endpoint: Option<Value>,
    /// external-dns reports that the provider refuses a change of the DNSEndpoint.
    pub is_refused: bool,
    /// A user's own DNSEndpoint with addresses for the name.
    pub foreign: Option<ObjectKey>,
    /// The published addresses at which a cluster may still have the object.
    pub still_served: BTreeSet<String>,
}

impl Observed {
    fn last_owner(&self) -> Option<&str> {
        self.endpoint.as_ref().and_then(records::last_owner)
    }

    fn is_of_last_owner(&self, claim: &Claim) -> bool {
        claim.lead().is_some_and(|it| claim.is_of(it, self.last_owner()))
    }

    fn is_free_for(&self, claim: &Claim) -> bool {
        let has_object =
            self.endpoint.as_ref().is_some_and(|it| records::leads_to(it, &claim.object));
        self.is_of_last_owner(claim)
            || !self.is_restored() && (self.still_served.is_empty() || has_object)
    }

    fn delivery(&self, wanted: Option<&Value>) -> Delivery {
        let pair = self.endpoint.as_ref().zip(wanted);
        if !self.has_definition {
            Delivery::Read
        } else if self.is_refused {
            Delivery::Refused
        } else if pair.is_some_and(|(old, new)| old["spec"] == new["spec"] && records::is_read(old))
        {
            Delivery::Read
        } else {
            Delivery::Unread
        }
    }

    fn is_restored(&self) -> bool {
        self.endpoint.as_ref().is_some_and(|it| object::label(it, RESTORE_NAME_LABEL).is_some())
    }
}

#[derive(Clone, Debug, PartialEq)]
pub enum Effect {
    DeleteName(ObjectKey),
    WriteName(Box<DnsName>),
    WriteEndpoint(Value),
    DeleteEndpoint(ObjectKey),
}

#[derive(Debug, Default)]
pub struct Plan {
    /// An owner goes before the next one is written, and a DNSName has each cluster before the
    /// DNSEndpoint does. Rivals come last, so that their failed writes delay no failover.
    pub effects: Vec<Effect>,
    pub next_check: Option<Timestamp>,
}

pub fn decide(seen: &Observed) -> Plan {
    let mut plan = Plan::default();
    let all: Vec<Claim> = seen.claims.iter().map(|it| it.narrowed_to(seen.last_owner())).collect();
    let last_owner_serves =
        all.iter().any(|it| seen.is_of_last_owner(it) && it.serves() && refusal(it).is_none());
    let (claims, ended): (Vec<&Claim>, Vec<&Claim>) = all
        .iter()
        .partition(|it| lasts(it, seen.now) && (it.lead().is_some() || !last_owner_serves));
    let ended = ended.into_iter().filter(|it| it.stored.is_some());
    plan.effects.extend(ended.map(|it| Effect::DeleteName(it.key.clone())));
    let owner = owner(seen, &claims);
    let mut endpoint = None;
    let mut of_rivals = Vec::new();
    for claim in claims {
        let mut next = draft(seen, claim);
        let ready = if owner.is_some_and(|it| it.key == claim.key) {
            list_clusters(seen, claim, &mut next);
            endpoint = records::endpoint(&next);
            let delivery = seen.delivery(endpoint.as_ref());
            expire_caches(&mut next, delivery, seen.now);
            of_owner(seen, claim, &next, delivery)
        } else {
            let record = seen.foreign.clone().unwrap_or_else(|| records::endpoint_key(&seen.name));
            of_rival(claim, owner.map_or(&record, |it| &it.object))
        };
        set_condition(&mut next.status.conditions, ready, seen.now);
        if next.status.is_owner {
            plan.next_check = next_check(&next, seen.now);
        }
        if claim.stored.as_ref() != Some(&next) {
            let effects = if next.status.is_owner { &mut plan.effects } else { &mut of_rivals };
            effects.push(Effect::WriteName(Box::new(next)));
        }
    }
    plan.effects.extend(publish(seen, endpoint).filter(|_| seen.has_definition));
    plan.effects.append(&mut of_rivals);
    plan
}

/// Whether `kogge.dev/dns-prefer` selects a cluster.
pub fn is_preferred(name: &DnsName, clusters: &[Arc<Cluster>], cluster: &str) -> bool {
    name.spec
        .prefer
        .iter()
        .any(|term| clusters.iter().any(|it| it.metadata.name == cluster && has_property(it, term)))
}

fn lasts(claim: &Claim, now: Timestamp) -> bool {
    let is_recent =
        |held: &DnsName| held.status.released_at.is_none_or(|it| now < it + RELEASE_TIME);
    !claim.is_doomed && (claim.lead().is_some() || claim.held().is_some_and(is_recent))
}

/// The holder keeps the name, so that an old object cannot take it by a new annotation. After it come
/// the other objects of its application, and only those get a name from a backup.
fn owner<'a>(seen: &Observed, claims: &[&'a Claim]) -> Option<&'a Claim> {
    let allowed = claims.iter().filter(|it| seen.foreign.is_none() && refusal(it).is_none());
    let allowed = allowed.filter(|it| seen.is_free_for(it));
    let oldest = allowed
        .min_by_key(|claim| (!seen.is_of_last_owner(claim), claim.lead().map(|it| it.created)));
    claims.iter().find(|it| it.held().is_some()).or(oldest).copied()
}

fn refusal(claim: &Claim) -> Option<&String> {
    claim.lead()?.refusal.as_ref()
}

fn draft(seen: &Observed, claim: &Claim) -> DnsName {
    let mut next = claim.stored.clone().unwrap_or_default();
    next.api_version = KIND.api_version();
    next.kind.clone_from(&claim.key.kind);
    next.metadata.name.clone_from(&claim.key.name);
    next.metadata.namespace.clone_from(&claim.key.namespace);
    next.status.is_owner = false;
    if let Some(lead) = claim.lead() {
        next.spec = claim.spec(&seen.name, lead);
        next.status.needs.clone_from(&claim.needs);
    }
    next
}

fn list_clusters(seen: &Observed, claim: &Claim, next: &mut DnsName) {
    next.status.is_owner = true;
    let Some(lead) = claim.lead() else {
        next.status.released_at.get_or_insert(seen.now);
        return;
    };
    next.status.released_at = None;
    next.status.clusters = listing::decide(listing::Observed {
        now: seen.now,
        stored: &next.status.clusters,
        sights: claim.sights(lead),
        is_preferred: &|it| is_preferred(next, &seen.clusters, it),
    });
    claim.record_environments(lead, &mut next.status.clusters);
    let listed: Vec<&str> = next.status.listed().map(|it| it.name.as_str()).collect();
    next.status.points_to = listed.join(",");
}

fn next_check(DnsName { status, .. }: &DnsName, now: Timestamp) -> Option<Timestamp> {
    let unlisted = status.clusters.iter().filter(|it| !it.state.is_listed());
    let times =
        unlisted.flat_map(|row| [row.cached_until, row.ready_since.map(|it| it + RETURN_TIME)]);
    let release = status.released_at.map(|it| it + RELEASE_TIME);
    let published = status.conditions.iter().find(|it| it.reason == PUBLISHED);
    let answer = published.and_then(|it| it.last_transition_time).map(|it| it + PROVIDER_TIME);
    times.chain([release, answer]).flatten().filter(|it| *it > now).min()
}

fn of_owner(seen: &Observed, claim: &Claim, next: &DnsName, delivery: Delivery) -> Condition {
    let listed = list(next.status.listed().map(|it| &it.name), MOST_NAMED);
    let failed = |reason: &str, message: String| Condition::new(READY, false, reason, message);
    if !seen.has_definition {
        let definition = ENDPOINT.qualified_plural();
        let message = format!("is not published; apply external-dns's CRD {definition} to the hub");
        failed(DEFINITION_MISSING, message)
    } else if let Some(end) = next.status.released_at.map(|it| it + RELEASE_TIME) {
        failed(NAME_RELEASED, format!("is no longer claimed, and ends at {end:.0}"))
    } else if next.status.points_to.is_empty() {
        failed(NO_CLUSTER_SERVES, "is not published, since no cluster serves it".to_owned())
    } else if delivery == Delivery::Refused {
        let message = format!(
            "should point to {listed}, but the provider refuses that; see external-dns's log"
        );
        failed(REFUSED, message)
    } else if next.status.listed().all(|it| it.ready_since.is_none()) {
        failed(NO_CLUSTER_SERVES, format!("still points to {listed}, since no cluster serves it"))
    } else if let Some(why) = refusal(claim) {
        failed(reason::OUTSIDE_TENANT_POLICY, format!("points to {listed}, but {why}"))
    } else if delivery == Delivery::Read {
        Condition::new(READY, true, PUBLISHED, format!("points to {listed}"))
    } else {
        let message = format!("points to {listed} once external-dns has read its DNSEndpoint");
        Condition::new(READY, ConditionStatus::Unknown, NOT_READ, message)
    }
}

fn of_rival(claim: &Claim, holder: &ObjectKey) -> Condition {
    if let Some(why) = refusal(claim) {
        let message = format!("is not published, since {why}");
        return Condition::new(READY, false, reason::OUTSIDE_TENANT_POLICY, message);
    }
    let message = format!("belongs to {holder}, which had it first");
    Condition::new(READY, false, NAME_TAKEN, message)
}

/// A DNSEndpoint from a backup stays until a cluster serves, since the clusters may join much later.
fn publish(seen: &Observed, wanted: Option<Value>) -> Option<Effect> {
    let own = seen.endpoint.as_ref().filter(|it| records::is_own(it) && !seen.is_restored());
    let Some(mut wanted) = wanted.or_else(|| records::narrowed(own?, &seen.still_served)) else {
        return own.map(|it| Effect::DeleteEndpoint(ObjectKey::of(it)));
    };
    if let Some(stored) = &seen.endpoint {
        wanted["metadata"]["resourceVersion"] = object::resource_version(stored).into();
    }
    own.is_none_or(|it| records::differ(it, &wanted)).then_some(Effect::WriteEndpoint(wanted))
}
