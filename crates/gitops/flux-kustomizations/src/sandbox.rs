//! Runs a Kustomization in a hub in memory, for a plan or for a takeover.

use std::{collections::BTreeSet, sync::Arc};

use kogge_api::{
    condition,
    flux::{Kustomization, STRICT_SUBSTITUTE},
    reason,
};
use kogge_client::Error;
use kogge_engine::cache::{Cache, Object};
use kogge_flux_core::{
    destination::{Destination, Place},
    parents::is_parent,
};
use kogge_flux_instances::children;
use kogge_git::{Decryption, Options};
use kogge_model::{ObjectKey, chain, object, secrets::holds_secrets};
use serde_json::{Value, json};

use super::{
    GROUP, KustomizationController, application, decide::Outcome, masking::mask, omissions,
    source_of, spec,
};

/// The reason why a Kustomization would not apply or prune everything.
#[derive(Clone, PartialEq, Eq)]
pub enum Obstacle {
    Waits(String),
    Fails(String),
}

/// The hub in which a controller runs.
pub(super) enum Setting {
    Hub,
    /// A copy of the hub, with a controller that only reads the hub itself.
    Plan(Box<KustomizationController>),
    /// The empty hub in which a takeover tries the repositories.
    Trial,
}

impl KustomizationController {
    /// Keeps secrets out of all builds. `live` reads the hub of which this controller has a copy.
    #[must_use]
    pub fn without_secrets(self, live: Self) -> Self {
        Self { setting: Setting::Plan(Box::new(live)), ..self }
    }

    /// For a takeover, which reads the deletions of Git from the objects that are gone afterwards.
    #[must_use]
    pub fn for_trial(self) -> Self {
        Self { setting: Setting::Trial, ..self }
    }

    /// Keeps all further builds from using the SSH keys and the local addresses of the hub.
    pub fn restrict_builds(&mut self) {
        self.git.is_untrusted = true;
    }

    /// Each Kustomization with each of its sources.
    pub fn sources(&self) -> Vec<(ObjectKey, ObjectKey)> {
        let with_sources = |key: ObjectKey| {
            let it = self.find(&key.namespace, &key.name);
            let it = it.filter(|it| application::set::no_files(it).is_none())?;
            let sources = [source_of(&it)].into_iter().chain(application::further_sources(&it));
            Some(sources.map(move |source| (key.clone(), source)))
        };
        let all = self.hub.cache.all(GROUP, "Kustomization");
        all.into_iter().filter_map(|(key, _)| with_sources(key)).flatten().collect()
    }

    /// The Kustomizations that read variables or keys from one of these objects.
    pub fn readers(&self, objects: &BTreeSet<&ObjectKey>) -> Vec<ObjectKey> {
        let reads = |key: &ObjectKey| {
            let it = self.find(&key.namespace, &key.name);
            it.is_some_and(|kustomization| {
                spec::inputs(&kustomization).iter().any(|it| objects.contains(it))
            })
        };
        let all = self.hub.cache.all(GROUP, "Kustomization");
        all.into_iter().map(|(key, _)| key).filter(reads).collect()
    }

    /// Renders an instance without its cluster and without secrets. `find` returns its ConfigMaps and
    /// Secrets. Variables from one that it lacks are empty.
    pub async fn preview(
        &self,
        instance: &Kustomization,
        find: &(dyn Fn(&ObjectKey) -> Option<Value> + Sync),
    ) -> Result<Vec<Value>, Obstacle> {
        if !self.may_use_source(instance) {
            return Err(Obstacle::Fails(
                "the hub blocks references to other namespaces".to_owned(),
            ));
        }
        let source = self.planned_files(instance).map_err(|it| Obstacle::Waits(it.to_string()))?;
        let mut instance = instance.clone();
        let decrypts = instance.spec.rest.remove("decryption").is_some();
        let inputs = Cache::default();
        let mut is_whole = !decrypts;
        for key in spec::inputs(&instance) {
            let found = find(&key);
            is_whole &= found.as_ref().is_some_and(|it| !holds_secrets(it));
            let masked = found.map_or(json!({}), |it| mask(it.clone(), &it));
            inputs.update(&key, Some(Object::new(masked.to_string().into(), 0)));
        }
        if !is_whole {
            instance.metadata.annotations.insert(STRICT_SUBSTITUTE.to_owned(), "false".to_owned());
        }
        // The real inputs may give another result.
        let refuse = if is_whole { Obstacle::Fails } else { Obstacle::Waits };
        let options = spec::render_options(&instance, &inputs).map_err(|it| refuse(chain(&it)))?;
        let decryption = if decrypts { Decryption::Keep } else { Decryption::Refuse };
        instance.metadata.annotations.insert(application::PLANNED.to_owned(), String::new());
        let built = self.build_with(&instance, source, Options { decryption, ..options }).await;
        instance.metadata.annotations.remove(application::PLANNED);
        let is_application = application::is_application(&instance);
        let mut objects = built.map_err(|failure| match failure.reason {
            reason::ARTIFACT_FAILED if is_application => Obstacle::Waits(failure.message.text),
            _ => refuse(failure.message.text),
        })?;
        // Flux's own objects stay in the render if the instance has applied them.
        let stored = self.find(&instance.metadata.namespace, &instance.metadata.name);
        instance.status.inventory = stored.and_then(|it| it.status.inventory);
        children::adapt(&self.hub, &instance, &source_of(&instance), &mut objects)
            .map_err(refuse)?;
        omissions::drop_second_flux(&self.hub, &instance, &mut objects);
        omissions::drop_argo_cd(&instance, &mut objects);
        self.drop_finished_jobs(&instance, &mut objects);
        Ok(Arc::unwrap_or_clone(objects).into_iter().map(|it| it.value).collect())
    }

    /// Renders an instance from the artifacts of its stage, and neither decrypts nor replaces variables.
    /// So two results are equal only if all inputs would give equal objects.
    pub async fn build_without_inputs(&self, instance: &Value) -> Option<Vec<Value>> {
        let instance = self.with_settings(instance).await.ok()?;
        let mut instance: Kustomization = serde_json::from_value(instance).ok()?;
        let source = self.files(&instance).ok().filter(|_| self.may_use_source(&instance))?;
        let spec = json!({"settings": instance.spec});
        instance.spec.rest.retain(|field, _| field != "decryption" && field != "postBuild");
        let options = spec::render_options(&instance, &Cache::default()).ok()?;
        let options = Options { decryption: Decryption::Keep, ..options };
        let built = self.build_artifact(&instance, source, options).await.ok()?;
        // A root may have read other settings from another commit.
        Some(built.iter().map(|it| it.value.clone()).chain([spec]).collect())
    }

    /// Applies and prunes once. Nothing runs in the copy, so it waits neither for health nor for
    /// dependencies.
    pub async fn apply_once(&self, key: &ObjectKey) -> Option<Obstacle> {
        let mut it = self.find(&key.namespace, &key.name)?;
        let object = self.hub.cache.value(key)?;
        let failed = |error: Error| Obstacle::Fails(error.chain());
        match Place::of(&object) {
            Place::Hub if !is_parent(&self.hub, &object) => {}
            Place::KubeConfig { .. } => {
                return Some(Obstacle::Waits("not planned: it has spec.kubeConfig".to_owned()));
            }
            _ if it.metadata.deletion_timestamp.is_some() => {
                return self.set_finalizers(key, &object, Vec::clear).await.err().map(failed);
            }
            // `preview` plans parents and instances.
            _ => return None,
        }
        if it.metadata.deletion_timestamp.is_some() {
            return Box::pin(self.finish(key, &it, &object)).await.err().map(failed);
        }
        if it.spec.suspend {
            return Some(Obstacle::Waits("it is suspended, so it applies nothing".to_owned()));
        }
        // Patches are text, so no placeholder can stand for a secret in them.
        if matches!(self.setting, Setting::Plan(_))
            && holds_secrets(&object)
            && !object::items(&object, "/spec/patches").is_empty()
        {
            let message = "skipped: its patches may contain a secret, which a plan must not print";
            return Some(Obstacle::Waits(message.to_owned()));
        }
        skip_waits(&mut it);
        self.record_placeholders(&it, &[]);
        let to = Destination::open(&self.hub, (&it).into()).await.for_request("plan");
        let attempt = Box::pin(self.attempt(key, to, &it, &object)).await;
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

pub(super) fn obstacle(outcome: Outcome) -> Option<Obstacle> {
    match outcome {
        Outcome::Applied { .. } => None,
        Outcome::Waiting(message) => Some(Obstacle::Waits(message)),
        Outcome::Failed { reason: condition::PRUNE_HELD, message }
        | Outcome::Blocked { reason: reason::ARTIFACT_FAILED, message } => {
            Some(Obstacle::Waits(message.text))
        }
        Outcome::Failed { message, .. } | Outcome::Blocked { message, .. } => {
            Some(Obstacle::Fails(message.text))
        }
    }
}
