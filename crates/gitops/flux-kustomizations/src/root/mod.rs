//! Runs a root only with the settings that Git has for it. See [`kogge_flux_core::bootstrap`].
//!
//! Reading order: this file, `search` with `directory` and `prerequisites`, `report`.

mod directory;
mod prerequisites;
mod report;
mod search;

use std::time::Duration;

use kogge_api::{condition, flux::Kustomization, kind::KUSTOMIZATION, reason};
use kogge_client::Error;
use kogge_flux_core::{
    bootstrap::{self, FOUND, Settings, Taken},
    destination::Destination,
};
use kogge_git::RenderedObject;
use kogge_model::{ObjectKey, locks};
use serde_json::{Value, json};
use tokio::time::Instant;

use self::search::{ACCOUNT, Search, Stop};
use super::{
    KustomizationController, Obstacle,
    decide::{Attempt, Outcome},
    source_of,
};

/// The time until a root looks again for the first fetch of its branch, or for its new spec.
pub(super) const NEXT_LOOK: Duration = Duration::from_secs(1);

/// Ends the attempt that finds a root. No status gets this reason.
const SETTINGS_UNREAD: &str = "SettingsUnread";

const BOOTSTRAP_FAILED: &str = "BootstrapFailed";
/// The longest time in which a waiting root keeps its last status.
const PATIENCE: Duration = Duration::from_secs(20);

impl KustomizationController {
    /// The end of an attempt whose directory has settings that its instance has not read.
    pub(super) async fn unread_settings(
        &self,
        kustomization: &Kustomization,
        object: &Value,
        rendered: &[RenderedObject],
    ) -> Option<Attempt> {
        if !bootstrap::may_be_root(object) || Taken::of(object).is_some() {
            return None;
        }
        let source = source_of(kustomization);
        if bootstrap::own_keys(&self.hub.cache, rendered, kustomization, &source).is_empty() {
            directory::of_flux(
                &self.git,
                &self.files(kustomization).ok()?,
                &kustomization.spec.path,
            )
            .await?;
        }
        Some(Attempt::failed("", SETTINGS_UNREAD, String::new()))
    }

    /// Returns `None` while a root waits for its settings. Its status stays as it is meanwhile.
    pub(super) async fn attempt_with_settings(
        &self,
        me: &ObjectKey,
        to: Destination,
        kustomization: &Kustomization,
        object: &Value,
    ) -> Result<Option<Attempt>, Error> {
        let attempt = || Box::pin(self.attempt(me, to.clone(), kustomization, object));
        if !bootstrap::may_be_root(object)
            || to.unavailable.is_some()
            || !self.may_use_source(kustomization)
        {
            return attempt().await.map(Some);
        }
        let taken = Taken::of(object).map(|it| it.settings);
        // Most instances are no roots, and their one render shows that. A root may lack its key for SOPS.
        let mut failed_build = None;
        if taken.is_none() {
            let mut first = attempt().await?;
            first.caveats.insert(condition::BOOTSTRAP, None);
            match first.outcome {
                Outcome::Failed { reason: SETTINGS_UNREAD, .. } => {}
                Outcome::Failed { reason: reason::BUILD_FAILED, .. } => failed_build = Some(first),
                _ => return Ok(Some(first)),
            }
        }
        let found = match Box::pin(Search::new(self, object, false).run()).await {
            Ok(found) if found.condition.is_none() && failed_build.is_some() => {
                return Ok(failed_build);
            }
            Ok(found) => found,
            Err(Stop::Unfetched(fields)) => {
                return Ok(self.wait_for(me, &format!("a fetch with {fields}")));
            }
            Err(Stop::Unreadable(attempt)) => return Ok(failed_build.or(Some(*attempt))),
            Err(Stop::Refused(attempt)) => return Ok(Some(*attempt)),
        };
        self.record_settings(me, object, &found.settings).await?;
        let [present, wanted] = [taken, Some(found.settings)].map(|it| merged(object, it));
        if present["spec"] != wanted["spec"] {
            return Ok(self
                .wait_for(me, "its parent to write the settings of Git; see the parent's status"));
        }
        locks::lock(&self.roots_since).remove(me);
        let mut last = Box::pin(self.attempt(me, to, kustomization, &wanted)).await?;
        last.caveats.insert(condition::BOOTSTRAP, found.condition);
        Ok(Some(last))
    }

    async fn record_settings(
        &self,
        me: &ObjectKey,
        object: &Value,
        settings: &Settings,
    ) -> Result<(), Error> {
        if Settings::recorded(object).as_ref() != Some(settings) {
            let patch = json!({"metadata": {"annotations": {FOUND: json!(settings).to_string()}}});
            let resource = KUSTOMIZATION.resource();
            let written =
                self.hub.client.merge(&resource, &me.namespace, &me.name, None, &patch).await?;
            self.hub.revisions.reached(&written).await;
            locks::lock(&self.roots_since).remove(me);
        }
        Ok(())
    }

    /// A wait that lasts becomes a failure.
    fn wait_for(&self, me: &ObjectKey, subject: &str) -> Option<Attempt> {
        let since = *locks::lock(&self.roots_since).entry(me.clone()).or_insert_with(Instant::now);
        let message = format!("the root waits for {subject}");
        (since.elapsed() > PATIENCE).then(|| Attempt::failed("", BOOTSTRAP_FAILED, message))
    }

    /// The manifest of an instance in a plan, with the settings of the planned revision.
    pub async fn with_settings(&self, manifest: &Value) -> Result<Value, Obstacle> {
        if !bootstrap::may_be_root(manifest) {
            return Ok(manifest.clone());
        }
        match Box::pin(Search::new(self, manifest, true).run()).await {
            Ok(found) => Ok(merged(manifest, Some(found.settings))),
            // The render of the instance fails in the same way.
            Err(Stop::Unreadable(_)) => Ok(manifest.clone()),
            Err(Stop::Unfetched(subject)) => Err(Obstacle::Waits(format!(
                "not planned: the root's settings in Git need {subject}, which a plan does not read"
            ))),
            Err(Stop::Refused(attempt)) => {
                super::sandbox::obstacle(attempt.outcome).map_or_else(|| Ok(manifest.clone()), Err)
            }
        }
    }
}

/// A root ends with the rights that have created its ServiceAccount. That account would delete its own
/// binding, and then nothing more.
pub(super) fn for_removal(mut deleted: Kustomization, object: &Value) -> Kustomization {
    if bootstrap::may_be_root(object) {
        let written = bootstrap::as_written(object);
        deleted.spec.service_account_name = written["spec"][ACCOUNT].as_str().map(str::to_owned);
    }
    deleted
}

/// A root with other settings than it has.
fn merged(root: &Value, settings: Option<Settings>) -> Value {
    let mut changed = bootstrap::as_written(root);
    if let Some(settings) = settings {
        settings.merge_into(&mut changed);
    }
    changed
}
