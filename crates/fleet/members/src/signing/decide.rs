//! Decides about one request for an agent's certificate. Pure.

use jiff::{SignedDuration, Timestamp};
use kogge_api::fleet::{Cluster, SyncMode};
use kogge_apiserver::{
    authn::revocation::Revoked, pki::CertificateSubject, user::CERTIFICATE_URIS,
};
use kogge_model::{command, object};
use kogge_protocol::{BOOTSTRAPPERS, CLUSTERS, INTRODUCTION, Introduction, user_of};
use serde_json::{Value, json};

use super::facts;
use crate::pull::{Bootstrap, origin};

/// Answered requests are kept this long, as in Kubernetes.
const ANSWERED_TTL: SignedDuration = SignedDuration::from_hours(1);

/// The largest number of answered requests that are kept for one user.
const MAX_ANSWERED_PER_USER: usize = 5;

/// A request for an agent's certificate, as the API server stored it.
#[derive(Clone, Debug, Default)]
pub(super) struct Request {
    pub name: String,
    /// The uid of the object. A client can choose a name again, but no uid.
    pub object_uid: String,
    /// The user of the request, as the API server recorded it.
    pub username: String,
    pub groups: Vec<String>,
    /// The uid in the user's client certificate, if there was one.
    pub uid: String,
    /// The hub that issued that certificate, as the certificate names it.
    pub origin: Option<String>,
    /// Provided by the agent itself, and not verified.
    pub introduction: Introduction,
    pub made: Option<Timestamp>,
    pub answered: bool,
}

impl Request {
    pub fn of(object: &Value) -> Self {
        let text = |path: &str| object::text(object, path).to_owned();
        let introduction = object.pointer("/metadata/annotations");
        let introduction = introduction.and_then(|it| it.get(INTRODUCTION)?.as_str());
        let introduction = introduction.and_then(|it| serde_json::from_str(it).ok());
        let uris = object.pointer("/spec/extra").and_then(|it| it.get(CERTIFICATE_URIS));
        let groups = object::items(object, "/spec/groups").iter().filter_map(Value::as_str);
        let conditions = object.pointer("/status/conditions").and_then(Value::as_array);
        Self {
            name: object::name(object).to_owned(),
            object_uid: object::uid(object).to_owned(),
            username: text("/spec/username"),
            groups: groups.map(str::to_owned).collect(),
            uid: text("/spec/uid"),
            origin: uris.and_then(|it| it.get(0)?.as_str()).map(str::to_owned),
            introduction: introduction.unwrap_or_default(),
            made: text("/metadata/creationTimestamp").parse().ok(),
            answered: conditions.is_some_and(|it| !it.is_empty())
                || !text("/status/certificate").is_empty(),
        }
    }

    /// The text that marks a token as used: this request, and the cluster that it admits.
    pub fn mark(&self) -> String {
        let Introduction { name, id, .. } = &self.introduction;
        format!("{} {name} {id}", self.object_uid)
    }

    pub fn is_in(&self, group: &str) -> bool {
        self.groups.iter().any(|it| it == group)
    }
}

#[derive(Clone, Debug)]
pub(super) struct Observed {
    pub now: Timestamp,
    /// The identity of the hub's store.
    pub hub: String,
    pub request: Request,
    /// The bootstrap token that the agent presented.
    pub token: Option<Bootstrap>,
    /// The Cluster with the requested name.
    pub cluster: Option<Cluster>,
    /// The name of another Cluster that is the same cluster. Read only for a new cluster.
    pub duplicate: Option<String>,
    /// The user's other answered requests, the oldest first. Read only for a new request.
    pub answered: Vec<String>,
}

#[derive(Clone, Debug, PartialEq)]
pub(super) enum Effect {
    Revoke(Revoked),
    /// Marks the token as used by a request.
    UseToken(Bootstrap, String),
    CreateCluster(Value),
    /// Patches a Cluster that a Federation lists and that has not joined yet.
    AdoptCluster(Value),
    /// Issues a certificate, with a warning for the agent and on its Cluster.
    Issue(CertificateSubject, Option<String>),
    Deny(String),
    /// Removes a request that was answered.
    Remove(String),
}

/// Returns the effects in order. The next run continues an interrupted one.
pub(super) fn decide(seen: &Observed) -> Vec<Effect> {
    let request = &seen.request;
    if request.answered {
        let is_old = request.made.is_some_and(|it| seen.now.duration_since(it) > ANSWERED_TTL);
        let is_kept = !is_old || may_be_fetched(seen);
        return if is_kept { Vec::new() } else { vec![Effect::Remove(request.name.clone())] };
    }
    let decided = if request.is_in(BOOTSTRAPPERS) {
        newcomer(seen)
    } else if request.is_in(CLUSTERS) {
        renewal(seen)
    } else {
        Err("the request needs a bootstrap token or the certificate of a cluster".to_owned())
    };
    let mut effects = match decided {
        Ok(mut effects) => {
            let token = seen.token.as_ref().filter(|_| seen.cluster.is_none());
            let warning = token.and_then(|it| facts::warning(it, &request.introduction));
            effects.push(Effect::Issue(subject(seen), warning));
            effects
        }
        Err(why) => vec![Effect::Deny(why)],
    };
    let too_many = (seen.answered.len() + 1).saturating_sub(MAX_ANSWERED_PER_USER);
    effects.extend(seen.answered.iter().take(too_many).cloned().map(Effect::Remove));
    effects
}

/// Whether the agent may still fetch its certificate. An agent that was killed before it got it
/// asks again with the token.
fn may_be_fetched(seen: &Observed) -> bool {
    let token = seen.token.as_ref().filter(|it| !it.is_expired(seen.now));
    token.is_some_and(|it| it.used_by.as_ref() == Some(&seen.request.mark()))
}

fn newcomer(seen: &Observed) -> Result<Vec<Effect>, String> {
    const NEW_TOKEN: &str = "create a new one on the hub with";
    let Introduction { name, id, .. } = &seen.request.introduction;
    let Some(token) = seen.token.as_ref().filter(|it| !it.is_expired(seen.now)) else {
        return Err(format!(
            "the token has expired or was deleted; {NEW_TOKEN}: kogge token create"
        ));
    };
    let used = token.used_by.as_ref();
    let mark = seen.request.mark();
    if used.is_some_and(|it| *it != mark) {
        // A member needs a token for its own name.
        let is_member = |it: &&Cluster| it.spec.id == *id && it.metadata.name == *name;
        let own = seen.cluster.as_ref().filter(is_member).map(|_| command!(" {}", name));
        let create = command!("kogge token create{}", own.unwrap_or_default());
        return Err(format!(
            "token {} was already used, and is valid only once; {NEW_TOKEN}: {create}",
            token.id
        ));
    }
    kogge_model::names::cluster_name(name)
        .map_err(|why| format!("{name:?} cannot be a cluster's name: {why}"))?;
    if id.is_empty() {
        return Err("the request does not contain the cluster's id".to_owned());
    }
    if let Some(bound) = token.cluster.as_ref().filter(|it| *it != name) {
        return Err(format!("token {} is for cluster {bound}; use --name {bound}", token.id));
    }
    if let Some(duplicate) = &seen.duplicate {
        return Err(format!(
            "this cluster is already a member, as {duplicate}; to rename it, run first: {run}",
            run = command!("kogge unjoin {}", duplicate)
        ));
    }
    let mut effects = Vec::new();
    if used.is_none() {
        // The cluster may have had an agent before, also if this hub has no record of it. The agent
        // of another cluster with this name must still be able to read its dismissal.
        let earlier = Revoked::Holder { user: user_of(name), uid: id.clone() };
        effects.extend([Effect::Revoke(earlier), Effect::UseToken(token.clone(), mark)]);
    }
    effects.extend(registration(seen, token)?);
    Ok(effects)
}

/// The write of the Cluster for a valid token, if it needs one.
fn registration(seen: &Observed, token: &Bootstrap) -> Result<Option<Effect>, String> {
    let agent @ Introduction { name, id, .. } = &seen.request.introduction;
    match &seen.cluster {
        None => Ok(Some(Effect::CreateCluster(facts::new_cluster(token, agent)))),
        Some(it) if it.metadata.deletion_timestamp.is_some() => {
            Err(format!("cluster {name} is leaving the fleet; try again when it has left"))
        }
        // A Federation lists the cluster, but the hub has no credentials for it. Its agent dials
        // instead.
        Some(it) if it.spec.id.is_empty() && it.spec.secret_ref.is_none() => {
            if facts::needs_named_token(token, it) {
                return Err(format!(
                    "cluster {name} is listed with labels or a location, so it needs a token for \
                     its name; run on the hub: {run}",
                    run = command!("kogge token create {}", name)
                ));
            }
            let version = &it.metadata.resource_version;
            Ok(Some(Effect::AdoptCluster(json!({
                "metadata": {"resourceVersion": version}, "spec": facts::spec(token, agent),
            }))))
        }
        Some(it) if it.spec.id != *id => Err(format!(
            "another cluster is already a member as {name}; choose another name with --name, or \
             run: {run}",
            run = command!("kogge unjoin {}", name)
        )),
        Some(it) if it.spec.sync_mode == SyncMode::Push => Err(format!(
            "the hub dials cluster {name} itself; to let its agent dial instead, run first: {run}",
            run = command!("kogge unjoin {}", name)
        )),
        // The id is not secret, so only a token for this very cluster proves its identity.
        Some(_) if token.used_by.is_none() && token.cluster.as_ref() != Some(name) => Err(format!(
            "cluster {name} is already a member; to admit its agent again, run on the hub: {run}",
            run = command!("kogge token create {}", name)
        )),
        Some(it) if token.is_read_only && !agent.is_read_only && !it.spec.is_read_only() => {
            Err(format!(
                "the token is for a read-only cluster, but the hub manages {name}; start the agent \
                 with --read-only"
            ))
        }
        Some(_) => Ok(None),
    }
}

fn renewal(seen: &Observed) -> Result<Vec<Effect>, String> {
    let Introduction { name, id, .. } = &seen.request.introduction;
    if seen.request.username != user_of(name) || seen.request.uid != *id {
        return Err(format!("{} may not request the certificate of {name}", seen.request.username));
    }
    if let Some(why) = origin::foreign_issuer(&seen.hub, name, seen.request.origin.as_deref()) {
        return Err(why);
    }
    let is_member = |cluster: &&Cluster| {
        cluster.spec.sync_mode == SyncMode::Pull
            && cluster.spec.id == *id
            && cluster.metadata.deletion_timestamp.is_none()
    };
    match seen.cluster.as_ref().filter(is_member) {
        Some(_) => Ok(Vec::new()),
        None => Err(format!("cluster {name} is not a member of this fleet, or no longer")),
    }
}

fn subject(seen: &Observed) -> CertificateSubject {
    let Introduction { name, id, .. } = &seen.request.introduction;
    CertificateSubject {
        user: user_of(name),
        group: CLUSTERS.to_owned(),
        uid: id.clone(),
        dns_name: name.clone(),
        uri: origin::certificate_uri(&seen.hub, name),
    }
}
