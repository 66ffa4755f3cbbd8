//! Finds the sources of a generator, and lists their files.

use std::collections::{BTreeMap, BTreeSet};

use kogge_api::{
    Message, ObjectMeta,
    flux::ArtifactGenerator,
    kind::{ARTIFACT_GENERATOR, EXTERNAL_ARTIFACT, HELM_CHART},
    reason,
};
use kogge_engine::cache::Cache;
use kogge_flux_core::{
    artifacts::{
        external,
        sources::{SourceFiles, Unavailable},
    },
    rules::ownership::named,
};
use kogge_flux_sources::source;
use kogge_git::{Listing, UNPACKING};
use kogge_model::{ObjectKey, chain};
use serde_json::json;

use super::{
    GeneratorController, blocking,
    copy::{Sources, unpack},
    failure::{Budget, Failure, SOURCE_FETCH_FAILED},
};

/// The steps for a listed file, which stays in memory during the build.
const LISTING_STEPS: usize = 20;

/// The sources by their alias.
pub(super) type Inputs = BTreeMap<String, SourceFiles>;

/// The keys of the sources, in the order of the spec.
pub(super) fn source_keys(generator: &ArtifactGenerator) -> Vec<ObjectKey> {
    let sources = generator.spec.sources.iter();
    let keys = sources.map(|named| {
        let namespace = named.namespace.as_ref().unwrap_or(&generator.metadata.namespace);
        ObjectKey::new(source::GROUP, &named.kind, namespace, &named.name)
    });
    keys.collect()
}

/// These sources, and all generators and sources that they are made from.
pub(super) fn ancestors(cache: &Cache, mut to_visit: Vec<ObjectKey>) -> BTreeSet<ObjectKey> {
    let mut seen = BTreeSet::new();
    while let Some(key) = to_visit.pop() {
        if !seen.insert(key.clone()) {
            continue;
        }
        if EXTERNAL_ARTIFACT.matches(&key) {
            to_visit.extend(cache.value(&key).and_then(|it| external::generator_of(&it)));
        } else if ARTIFACT_GENERATOR.matches(&key) {
            to_visit.extend(cache.read::<ArtifactGenerator>(&key).iter().flat_map(source_keys));
        }
    }
    seen
}

/// Changes with the files, the revision and the origin of each source.
pub(super) fn digest(inputs: &Inputs) -> String {
    let all = inputs.iter().map(|(alias, SourceFiles { artifact, ignore, .. })| {
        json!([alias, artifact.revision, artifact.digest, artifact.metadata, ignore])
    });
    kogge_fetch::digest(json!(all.collect::<Vec<_>>()).to_string().as_bytes())
}

pub(super) fn unavailable(key: &ObjectKey, why: impl Into<Message>) -> Failure {
    Failure::new(SOURCE_FETCH_FAILED, why.into().after(&format!("{}: ", named(key))))
}

impl GeneratorController {
    pub(super) fn inputs(
        &self,
        key: &ObjectKey,
        generator: &ArtifactGenerator,
    ) -> Result<Inputs, Failure> {
        let keys = source_keys(generator);
        let home = &key.namespace;
        let is_denied = |it: &ObjectKey| !self.hub.tenants.allows_reference(home, &it.namespace);
        if let Some(index) = keys.iter().position(is_denied) {
            let message = format!(
                "spec.sources[{index}]: the hub blocks references to other namespaces; use a source in \
                 namespace {home}, or ask an administrator for one"
            );
            return Err(Failure::new(reason::ACCESS_DENIED, message));
        }
        // Such an artifact could grow with each build.
        if ancestors(&self.hub.cache, keys.clone()).contains(key) {
            let message = "spec.sources leads in a circle to an artifact of this generator";
            return Err(Failure::invalid(message.to_owned()));
        }
        // A plan shows the state after all stages.
        let reader = if self.is_sandbox() { &ObjectMeta::default() } else { &generator.metadata };
        let found = generator.spec.sources.iter().zip(&keys).map(|(source, key)| {
            match SourceFiles::for_reader(&self.hub.cache, key, reader) {
                Ok(files) => Ok((source.alias.clone(), files)),
                Err(Unavailable::NoSource(why)) => Err(Failure::new(SOURCE_FETCH_FAILED, why)),
                Err(other) => Err(unavailable(key, other.message())),
            }
        });
        found.collect()
    }

    pub(super) async fn list(&self, inputs: &Inputs) -> Result<(Sources, Budget), Failure> {
        let mut sources = Sources::new();
        let mut budget = Budget::default();
        for (alias, source) in inputs {
            let files = if HELM_CHART.matches(&source.key) {
                self.chart_files(source, &mut budget).await?
            } else {
                self.tree_files(source.clone()).await?
            };
            budget.spend_steps(files.len() * LISTING_STEPS).map_err(Failure::build)?;
            sources.insert(alias.clone(), files);
        }
        Ok((sources, budget))
    }

    async fn tree_files(&self, source: SourceFiles) -> Result<Listing, Failure> {
        let git = self.git.clone();
        blocking(move || {
            let tree =
                source.tree(&git, "").map_err(|why| unavailable(&source.key, why.message()))?;
            let files = tree.listing(source.ignore.as_deref());
            files.map_err(|it| unavailable(&source.key, chain(&it)))
        })
        .await
    }

    async fn chart_files(
        &self,
        source: &SourceFiles,
        budget: &mut Budget,
    ) -> Result<Listing, Failure> {
        let key = source.key.clone();
        let charts = self.charts.as_ref();
        let charts = charts.ok_or_else(|| unavailable(&key, "a plan reads no HelmChart"))?;
        let packed = charts.archive(&key, &source.artifact).await;
        let packed = packed.map_err(|it| unavailable(&key, it))?;
        let mut left = *budget;
        let unpacked = blocking(move || {
            let _permit = UNPACKING.acquire(&key.namespace);
            let files = unpack(&packed, &mut left).map_err(|it| unavailable(&key, it))?;
            Ok((files, left))
        });
        let (files, left) = unpacked.await?;
        *budget = left;
        Ok(files)
    }
}
