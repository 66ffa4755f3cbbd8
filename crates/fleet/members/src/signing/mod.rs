//! Issues certificates to agents and users, and admits clusters that present a valid token.
//!
//! Reading order: [`decide`] holds the rules for agents, and `observe` reads their input. `facts`
//! holds the rules for labels, `users` those for users, and `clean` those for old requests. This
//! file writes.

mod clean;
mod decide;
mod facts;
mod observe;
#[cfg(test)]
mod tests;
pub mod users;

use std::{sync::Mutex, time::Duration};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use kogge_api::kind::CLUSTER;
use kogge_apiserver::{User, authn::revocation::issue_time, pki::CertificateSubject};
use kogge_client::{Client, Error};
use kogge_engine::{
    cache::{Changed, Object},
    events::Event,
    runner::{Controller, Requeue},
};
use kogge_model::{
    ObjectKey, Resource, locks, object,
    well_known::{self, CERTIFICATES_GROUP},
};
use kogge_protocol::{APPROVED_WITH_WARNING, SIGNER, TOKEN_TYPE, USED_BY};
use kogge_state::{context::Shared, kinds::cluster_key};
use serde_json::{Value, json};

use self::{
    clean::is_outdated,
    decide::{Effect, Request, decide},
    observe::{Answered, observe},
};
use crate::pull::{ADMITTER, AgentCertificates, Bootstrap, credentials::revoke};

const LABELS_OF_AGENT: &str = "LabelsOfAgent";
const OF_THE_FLEET: &str = "OfTheFleet";

pub const KIND: &str = "CertificateSigningRequest";

/// The time between two checks for old requests and tokens.
const CLEANUP_INTERVAL: Duration = Duration::from_mins(10);

pub struct SigningController {
    hub: Shared,
    agents: AgentCertificates,
    answered: Mutex<Answered>,
}

impl SigningController {
    pub fn new(hub: Shared, agents: AgentCertificates) -> Self {
        Self { hub, agents, answered: Mutex::default() }
    }

    async fn apply(&self, key: &ObjectKey, request: &Value, effect: Effect) -> Result<(), Error> {
        match effect {
            Effect::Revoke(revoked) => revoke(&self.hub, &revoked).await.map(drop),
            Effect::UseToken(token, by) => {
                let mark = json!({"metadata": {
                    // If two requests use one token, the write of the second fails.
                    "resourceVersion": token.resource_version,
                    "annotations": {USED_BY: by},
                }});
                let client = &self.hub.client;
                let secrets = Resource::secrets();
                let at = Bootstrap::key(&token.id);
                self.write(client.merge(&secrets, &at.namespace, &at.name, None, &mark)).await
            }
            Effect::CreateCluster(cluster) => {
                let clusters = CLUSTER.resource();
                self.write(self.admitter().create(&clusters, &cluster)).await
            }
            Effect::AdoptCluster(patch) => {
                let name = Request::of(request).introduction.name;
                self.write(self.admitter().merge(&CLUSTER.resource(), "", &name, None, &patch))
                    .await
            }
            Effect::Issue(subject, warning) => self.issue(key, request, &subject, warning).await,
            Effect::Deny(message) => self.answer(key, "Denied", "Refused", &message, None).await,
            Effect::Remove(name) => self.remove(&name).await,
        }
    }

    fn admitter(&self) -> Client {
        kogge_client::from_service(self.hub.server.local(User::system(ADMITTER)))
    }

    /// Returns after the hub's cache has received the write, since the next decision reads it.
    async fn write(
        &self,
        written: impl Future<Output = Result<Value, Error>>,
    ) -> Result<(), Error> {
        self.hub.revisions.reached(&written.await?).await;
        Ok(())
    }

    async fn remove(&self, request: &str) -> Result<(), Error> {
        self.hub.delete(&requests(), "", request).await
    }

    async fn issue(
        &self,
        key: &ObjectKey,
        request: &Value,
        subject: &CertificateSubject,
        warning: Option<String>,
    ) -> Result<(), Error> {
        let encoded = STANDARD.decode(object::text(request, "/spec/request")).unwrap_or_default();
        let pem = String::from_utf8_lossy(&encoded);
        let now =
            issue_time(&**self.hub.server.store(), &subject.user, &subject.uid, (self.hub.now)());
        let AgentCertificates { authority, life } = &self.agents;
        let name = &subject.dns_name;
        match authority.get().certify(&pem, subject, now, *life) {
            Ok(certificate) => {
                let (reason, message) = match warning {
                    Some(warning) => (APPROVED_WITH_WARNING, self.warn(name, warning)),
                    None => (OF_THE_FLEET, format!("cluster {name} is a member of this fleet")),
                };
                self.answer(key, "Approved", reason, &message, Some(&certificate)).await
            }
            Err(error) => {
                let message = format!("could not sign spec.request: {error}");
                self.answer(key, "Failed", "BadRequest", &message, None).await
            }
        }
    }

    /// Logs a warning, records it on the Cluster, and returns it.
    fn warn(&self, cluster: &str, warning: String) -> String {
        tracing::warn!(target: "kogge_hub::controllers::signing", cluster, "{warning}");
        if let Some(object) = self.hub.cache.value(&cluster_key(cluster)) {
            self.hub.events.record(Event::about(&object, true, LABELS_OF_AGENT, warning.clone()));
        }
        warning
    }

    async fn answer(
        &self,
        key: &ObjectKey,
        kind: &str,
        reason: &str,
        message: &str,
        certificate: Option<&str>,
    ) -> Result<(), Error> {
        let now = (self.hub.now)();
        let condition = json!({"type": kind, "status": "True", "reason": reason,
            "message": message, "lastUpdateTime": format!("{now:.0}"),
            "lastTransitionTime": format!("{now:.0}")});
        let mut status = json!({"conditions": [condition]});
        if let Some(pem) = certificate {
            status["certificate"] = STANDARD.encode(pem).into();
        }
        let patch = json!({ "status": status });
        // No other decision depends on the answer, so there is no wait for the cache. After an
        // outage that would take minutes, since thousands of changes of Clusters come first.
        let client = &self.hub.client;
        client.merge(&requests(), "", &key.name, Some("status"), &patch).await.map(|_| ())
    }

    /// Deletes a token that has expired. Returns the time until the next check.
    async fn clean(&self, key: &ObjectKey) -> Result<Requeue, Error> {
        let secret = self.hub.cache.value(key);
        let Some(token) = secret.as_ref().and_then(Bootstrap::of) else { return Ok(None) };
        let now = (self.hub.now)();
        if let (false, Some(expires)) = (token.is_expired(now), token.expires) {
            let remaining = expires.duration_since(now).unsigned_abs();
            return Ok(Some(remaining.min(CLEANUP_INTERVAL)));
        }
        if token.expires.is_none() {
            return Ok(None);
        }
        self.hub.delete(&Resource::secrets(), &key.namespace, &key.name).await.map(|()| None)
    }
}

impl Controller for SigningController {
    const NAME: &'static str = "signing";
    // Requests are handled one by one, so that no cluster is admitted twice.
    const CONCURRENCY: usize = 1;

    fn affected_keys(&self, change: &Changed) -> Vec<ObjectKey> {
        let key = &change.key;
        let is_request = key.group == CERTIFICATES_GROUP && key.kind == KIND;
        let is_secret = key.group.is_empty()
            && key.kind == "Secret"
            && key.namespace == well_known::SYSTEM_NAMESPACE;
        let is_token = || {
            let object = change.object.as_ref().map(Object::value);
            object.is_some_and(|it| object::text(&it, "/type") == TOKEN_TYPE)
        };
        if is_request || (is_secret && is_token()) { vec![key.clone()] } else { Vec::new() }
    }

    async fn reconcile(&self, key: &ObjectKey) -> Result<Requeue, Error> {
        if key.kind == "Secret" {
            return self.clean(key).await;
        }
        let Some(object) = self.hub.cache.value(key) else {
            locks::lock(&self.answered).remove(&key.name);
            return Ok(None);
        };
        if object::text(&object, "/spec/signerName") != SIGNER {
            let now = (self.hub.now)();
            let store = self.hub.server.store();
            let issued = |user: &str| issue_time(&**store, user, "", now);
            if is_outdated(&object, now) {
                self.remove(&key.name).await?;
            } else if let Some(patch) = users::decide(&object, &self.agents.authority.get(), issued)
            {
                self.hub.client.merge(&requests(), "", &key.name, Some("status"), &patch).await?;
            }
            return Ok(Some(CLEANUP_INTERVAL));
        }
        let request = Request::of(&object);
        let store = self.hub.works.store_id();
        let now = (self.hub.now)();
        let seen = observe(&self.hub.cache, &locks::lock(&self.answered), store, now, request);
        for effect in decide(&seen) {
            self.apply(key, &object, effect).await?;
        }
        locks::lock(&self.answered).insert(&seen.request);
        Ok(Some(CLEANUP_INTERVAL))
    }
}

fn requests() -> Resource {
    Resource::new(CERTIFICATES_GROUP, "v1", KIND, "certificatesigningrequests", false)
}
