//! The options of a rendering, from the Kustomization and its GitRepository.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::PathBuf,
    sync::Arc,
    time::Duration,
};

use kogge_model::ObjectKey;
use serde_json::{Value, json};

use super::{Decryption, DecryptionKeys, Variables};
use crate::{remote::Access, space::Quota};

/// The default time limit of kustomize.
const TIMEOUT: Duration = Duration::from_mins(1);

/// The fields of a Flux Kustomization under their own names, and the limits of a build.
#[derive(Debug, Clone, PartialEq)]
pub struct Options {
    pub target_namespace: Option<String>,
    pub name_prefix: Option<String>,
    pub name_suffix: Option<String>,
    /// `commonMetadata.labels`
    pub labels: BTreeMap<String, String>,
    /// `commonMetadata.annotations`
    pub annotations: BTreeMap<String, String>,
    pub images: Vec<Value>,
    pub patches: Vec<Value>,
    /// Paths relative to `path`, as in Flux.
    pub components: Vec<String>,
    /// Skips components that do not exist.
    pub ignore_missing_components: bool,
    pub build_metadata: Vec<String>,
    /// `postBuild`. With `None`, expressions stay as they are.
    pub variables: Option<Variables>,
    /// The objects that get no variables, since the caller leaves them out.
    pub left_out: BTreeSet<ObjectKey>,
    pub decryption: Decryption,
    /// Annotates objects that are not Secrets but contain secrets: `flux::HAS_SECRETS`.
    pub marks_secrets: bool,
    /// `spec.ignore` of the GitRepository.
    pub ignore: Option<String>,
    /// The program for builds. The default is `kustomize` or else `kubectl` from PATH.
    pub kustomize: Option<PathBuf>,
    /// The time limit of one run of that program.
    pub timeout: Duration,
    /// The parts of this machine that remote bases may use.
    pub access: Access,
    /// Whether a build may have bases and files from other hosts.
    pub remote_bases: bool,
    /// The URLs of those. It has an effect only with [`Access::Network`].
    pub allowed: kogge_model::sources::AllowedSources,
    /// The namespace that the build counts for, in the queue and in the cache.
    pub owner: String,
    /// Gets the bytes of a tenant's remote bases.
    pub quota: Option<Arc<dyn Quota>>,
}

impl Default for Options {
    fn default() -> Self {
        Self {
            target_namespace: None,
            name_prefix: None,
            name_suffix: None,
            labels: BTreeMap::new(),
            annotations: BTreeMap::new(),
            images: Vec::new(),
            patches: Vec::new(),
            components: Vec::new(),
            ignore_missing_components: false,
            build_metadata: Vec::new(),
            variables: None,
            left_out: BTreeSet::new(),
            decryption: Decryption::Refuse,
            marks_secrets: false,
            ignore: None,
            kustomize: None,
            timeout: TIMEOUT,
            access: Access::Machine,
            remote_bases: true,
            allowed: kogge_model::sources::AllowedSources::default(),
            owner: String::new(),
            quota: None,
        }
    }
}

impl Options {
    /// Whether an option is set that only kustomize supports.
    pub(super) fn needs_kustomize(&self) -> bool {
        let named = |name: &Option<String>| name.as_ref().is_some_and(|it| !it.is_empty());
        named(&self.name_prefix)
            || named(&self.name_suffix)
            || !self.build_metadata.is_empty()
            || !(self.images.is_empty() && self.patches.is_empty() && self.components.is_empty())
    }

    /// Identifies the options that affect a build, for the cache. A build with decrypted files is
    /// shared only by holders of the same keys.
    pub(super) fn key(&self) -> String {
        let names = json!([self.target_namespace, self.name_prefix, self.name_suffix]);
        let components = json!([self.components, self.ignore_missing_components]);
        let fields = json!([names, self.images, self.patches, components, self.build_metadata]);
        let is_masked = matches!(self.decryption, Decryption::Masked(_));
        let keys = (self.decryption.keys().map(DecryptionKeys::id), is_masked);
        json!([fields, keys, self.ignore, self.kustomize, self.access == Access::Machine])
            .to_string()
    }
}
