//! Builds the artifacts of a generator one after the other, and writes their objects.
//!
//! An ExternalArtifact is created before its files are stored, since the hub removes files that
//! belong to no source. After a failure all artifacts stay as they are.

use std::sync::Arc;

use kogge_api::{
    condition, find_condition,
    flux::{ArtifactGenerator, CopyStrategy, ExternalArtifact, GeneratedArtifact},
    kind::EXTERNAL_ARTIFACT,
    reason,
};
use kogge_client::{Apply, DeleteOptions, Error};
use kogge_engine::events::Event;
use kogge_flux_core::artifacts::external::{self, GENERATOR_LABEL, URL};
use kogge_flux_sources::source::API_VERSION;
use kogge_git::{Access, FetchError, Listing, Quota as _, UNPACKING};
use kogge_model::{ObjectKey, chain, object};
use serde_json::{Value, json};

use super::{
    GeneratorController, blocking,
    copy::{self, Sources},
    decide,
    failure::{Budget, Failure, RECONCILIATION_FAILED},
    inputs::Inputs,
    outputs::{Output, expand},
};

/// The field manager of ExternalArtifacts.
const MANAGER: &str = "kogge-generator";

impl GeneratorController {
    /// Returns the new inventory.
    pub(super) async fn build(
        &self,
        key: &ObjectKey,
        generator: &ArtifactGenerator,
        inputs: &Inputs,
    ) -> Result<Vec<GeneratedArtifact>, Failure> {
        let (sources, mut budget) = self.list(inputs).await?;
        let sources = Arc::new(sources);
        let spec = generator.spec.clone();
        let listed = sources.clone();
        let fault = |why| format!("spec.pathPattern: {why}");
        let outputs =
            blocking(move || expand(&spec, &listed).map_err(fault).map_err(Failure::build)).await?;
        self.link(key, generator, outputs.iter().map(|it| &it.spec.name));
        let mut inventory = Vec::new();
        for output in &outputs {
            let target = EXTERNAL_ARTIFACT.key(&key.namespace, &output.spec.name);
            self.check_owner(key, &target)?;
            let files = files_of(output, &key.namespace, &sources, &mut budget).await?;
            let object = self.apply(&decide::artifact_object(generator, output)).await?;
            let digest = self.publish(&object, output, inputs, files).await?;
            let ObjectKey { name, namespace, .. } = target;
            inventory.push(GeneratedArtifact { name, namespace, digest, filename: String::new() });
        }
        self.prune(key, &inventory).await?;
        Ok(inventory)
    }

    /// Whether all artifacts of the inventory are ready, and the hub has their files.
    pub(super) async fn is_intact(&self, generator: &ArtifactGenerator) -> bool {
        let mut trees = Vec::new();
        for GeneratedArtifact { name, digest, .. } in &generator.status.inventory {
            let key = EXTERNAL_ARTIFACT.key(&generator.metadata.namespace, name);
            let is_current = |ExternalArtifact { metadata, status, .. }| {
                metadata.labels.get(GENERATOR_LABEL) == Some(&generator.metadata.uid)
                    && find_condition(&status.conditions, condition::READY)
                        .is_some_and(kogge_api::Condition::is_true)
                    && status.artifact.is_some_and(|it| it.digest == *digest)
            };
            if !self.hub.cache.read::<ExternalArtifact>(&key).is_some_and(is_current) {
                return false;
            }
            trees.push((key, digest.clone()));
        }
        let git = self.git.clone();
        let has_all =
            move || Ok(trees.iter().all(|(key, digest)| external::is_stored(&git, key, digest)));
        blocking(has_all).await.unwrap_or_default()
    }

    fn check_owner(&self, me: &ObjectKey, artifact: &ObjectKey) -> Result<(), Failure> {
        let owner = self.hub.cache.value(artifact).and_then(|it| external::generator_of(&it));
        let Some(owner) = owner.filter(|it| it != me && self.hub.cache.get(it).is_some()) else {
            return Ok(());
        };
        let message = format!(
            "ExternalArtifact {} belongs to ArtifactGenerator {}; give one of the two artifacts \
             another name",
            artifact.name, owner.name
        );
        Err(Failure::new(RECONCILIATION_FAILED, message))
    }

    async fn apply(&self, artifact: &Value) -> Result<Value, Error> {
        let options = Apply { manager: MANAGER, force: true, dry_run: false };
        let resource = EXTERNAL_ARTIFACT.resource();
        let written = self.hub.client.apply(&resource, artifact, options).await?;
        self.hub.revisions.reached(&written).await;
        Ok(written)
    }

    /// Stores the files of an ExternalArtifact, and writes its status. Returns their digest.
    async fn publish(
        &self,
        object: &Value,
        output: &Output,
        inputs: &Inputs,
        files: Listing,
    ) -> Result<String, Failure> {
        let key = ObjectKey::of(object);
        // A status that cannot be read is replaced.
        let old = kogge_api::read::<ExternalArtifact>(object).unwrap_or_default().status;
        let before = old.artifact.clone().unwrap_or_default();
        let (digest, was_lost) = self.store(&key, files, before.digest.clone()).await?;
        let artifact = decide::artifact(output, &key.namespace, inputs, digest.clone());
        let revision = artifact.revision.clone();
        let status = json!(decide::artifact_status(old, artifact, was_lost, (self.hub.now)()));
        if let Some(written) = self.hub.replace_status(API_VERSION, &key, &status).await? {
            self.hub.revisions.reached(&written).await;
        }
        self.git.keep(&key, &digest);
        if before.revision != revision || before.digest != digest {
            let message = format!("stored artifact for revision '{revision}'");
            let event = Event::about(object, false, reason::NEW_ARTIFACT, message);
            self.hub.events.record(event.with_revision(&revision).with("digest", &digest));
        }
        Ok(digest)
    }

    /// Returns the digest of the files, and whether the hub lacked the tree `in_use`.
    async fn store(
        &self,
        key: &ObjectKey,
        files: Listing,
        in_use: String,
    ) -> Result<(String, bool), Failure> {
        let git = self.git.clone();
        let key = key.clone();
        let is_sandbox = self.is_sandbox();
        // Nobody has reviewed the generators of a plan.
        let access =
            if is_sandbox { Access::Network } else { self.hub.tenants.access(&key.namespace) };
        let account = git.disk.account(&key, self.hub.tenants.storage_for(access));
        blocking(move || {
            let was_lost = !external::is_stored(&git, &key, &in_use);
            let failed = |error: FetchError| chain(&error);
            let write = || {
                let repository = git.own_repository(&key, URL).map_err(failed)?;
                account.charge(repository.space_for(&files).map_err(failed)?)?;
                repository.assemble(&files).map(|it| it.digest()).map_err(failed)
            };
            let written = write();
            if is_sandbox {
                git.hold(account);
            } else {
                git.measure(&account, &key, URL, &in_use);
            }
            let message = |why| format!("artifact {}: {why}", key.name);
            let failure = |why| Failure::new(reason::STORAGE_OPERATION_FAILED, message(why));
            written.map(|digest| (digest, was_lost)).map_err(failure)
        })
        .await
    }

    /// Deletes the other ExternalArtifacts of a generator. Their own fields decide, since the
    /// inventory lacks those of a build that failed.
    async fn prune(&self, me: &ObjectKey, kept: &[GeneratedArtifact]) -> Result<(), Error> {
        let prefix = EXTERNAL_ARTIFACT.key(&me.namespace, "");
        let resource = EXTERNAL_ARTIFACT.resource();
        let others =
            self.hub.cache.with_prefix(&prefix, |name| kept.iter().all(|it| it.name != name));
        for stored in others {
            let own = stored.mentions(&me.name).then(|| stored.value());
            let Some(it) = own.filter(|it| external::generator_of(it).as_ref() == Some(me)) else {
                continue;
            };
            let options =
                DeleteOptions { uid: Some(object::uid(&it).into()), ..Default::default() };
            match self
                .hub
                .client
                .delete(&resource, &me.namespace, object::name(&it), &options)
                .await
            {
                Err(error) if !error.is_not_found() => return Err(error),
                _ => {}
            }
        }
        Ok(())
    }
}

/// Runs the copy operations of an artifact in the namespace `home`.
async fn files_of(
    output: &Output,
    home: &str,
    sources: &Arc<Sources>,
    budget: &mut Budget,
) -> Result<Listing, Failure> {
    let spec = output.spec.clone();
    let home = home.to_owned();
    let sources = sources.clone();
    let mut left = *budget;
    let copied = blocking(move || {
        let mut strategies = spec.copy.iter().filter_map(|it| it.strategy);
        let reads = strategies.any(|it| it != CopyStrategy::Overwrite);
        let _permit = reads.then(|| UNPACKING.acquire(&home));
        let files = copy::run(&spec.copy, &sources, &mut left);
        let files =
            files.map_err(|why| Failure::build(format!("artifact {}: {why}", spec.name)))?;
        Ok((files, left))
    });
    let (files, left) = copied.await?;
    *budget = left;
    Ok(files)
}
