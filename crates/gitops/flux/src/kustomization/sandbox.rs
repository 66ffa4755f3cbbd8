//! Runs a Kustomization in a hub in memory, for a plan or for a takeover.

use std::collections::BTreeSet;

use kogge_api::{
    condition,
    flux::{Kustomization, has_secrets},
    reason,
};
use kogge_client::Error;
use kogge_model::{ObjectKey, object};

use super::{GROUP, KustomizationController, decide::Outcome, source_of};
use crate::{
    destination::{Destination, Place},
    instances::is_parent,
};

/// The reason why a Kustomization would not apply or prune everything.
pub enum Obstacle {
    Waits(String),
    Fails(String),
}

impl KustomizationController {
    /// Keeps secrets out of all builds. `live` reads the hub of which this controller has a copy.
    #[must_use]
    pub fn without_secrets(self, live: Self) -> Self {
        Self { live: Some(Box::new(live)), ..self }
    }

    /// Keeps all further builds from using the SSH keys and the local addresses of the hub.
    pub fn restrict_builds(&mut self) {
        self.git.is_untrusted = true;
    }

    /// Each Kustomization with its source.
    pub fn sources(&self) -> Vec<(ObjectKey, ObjectKey)> {
        let with_source = |key: ObjectKey| {
            let source = source_of(&self.find(&key.namespace, &key.name)?);
            Some((key, source))
        };
        let all = self.hub.cache.all(GROUP, "Kustomization");
        all.into_iter().filter_map(|it| with_source(it.0)).collect()
    }

    /// The Kustomizations that read variables or keys from one of these objects.
    pub fn readers(&self, objects: &BTreeSet<&ObjectKey>) -> Vec<ObjectKey> {
        let reads = |key: &ObjectKey| {
            let it = self.find(&key.namespace, &key.name);
            it.is_some_and(|kustomization| {
                super::spec::inputs(&kustomization).iter().any(|it| objects.contains(it))
            })
        };
        let all = self.hub.cache.all(GROUP, "Kustomization");
        all.into_iter().map(|it| it.0).filter(reads).collect()
    }

    /// Applies and prunes once. Nothing runs in the copy, so it waits neither for health nor for
    /// dependencies.
    pub async fn apply_once(&self, key: &ObjectKey) -> Option<Obstacle> {
        let (mut it, object) = (self.find(&key.namespace, &key.name)?, self.hub.cache.value(key)?);
        let failed = |error: Error| Obstacle::Fails(error.chain());
        if Place::of(&object) != Place::Hub || is_parent(&self.hub, &object) {
            let message = "not planned: it applies its objects to clusters, and makes no templates";
            return Some(Obstacle::Waits(message.to_owned()));
        }
        if it.metadata.deletion_timestamp.is_some() {
            return self.finish(key, &it, &object).await.err().map(failed);
        }
        if it.spec.suspend {
            return Some(Obstacle::Waits("it is suspended, so it applies nothing".to_owned()));
        }
        // Patches are text, so no placeholder can stand for a secret in them.
        if self.live.is_some()
            && has_secrets(&object)
            && !object::items(&object, "/spec/patches").is_empty()
        {
            let message = "skipped: its patches may contain a secret, which a plan must not print";
            return Some(Obstacle::Waits(message.to_owned()));
        }
        skip_waits(&mut it);
        self.record_placeholders(&it, &[]);
        let to = Destination::open(&self.hub, (&it).into()).await.for_request("plan");
        let attempt = self.attempt((key, to), &it, &object).await;
        match attempt.map_or_else(|error| Some(failed(error)), |it| obstacle(it.outcome))? {
            Obstacle::Fails(why) if self.has_placeholders(&it) => Some(Obstacle::Waits(format!(
                "not planned, possibly since placeholders stand for its secrets: {why}"
            ))),
            other => Some(other),
        }
    }
}

fn skip_waits(kustomization: &mut Kustomization) {
    kustomization.spec.depends_on.clear();
    kustomization.spec.wait = false;
    kustomization.spec.rest.remove("healthChecks");
}

fn obstacle(outcome: Outcome) -> Option<Obstacle> {
    match outcome {
        Outcome::Applied { .. } => None,
        Outcome::Waiting(message)
        | Outcome::Failed { reason: condition::PRUNE_HELD, message }
        | Outcome::Blocked { reason: reason::ARTIFACT_FAILED, message } => {
            Some(Obstacle::Waits(message))
        }
        Outcome::Failed { message, .. } | Outcome::Blocked { message, .. } => {
            Some(Obstacle::Fails(message))
        }
    }
}
