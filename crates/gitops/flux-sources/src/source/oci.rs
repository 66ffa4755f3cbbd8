//! Pulls an OCIRepository: selects the tag, verifies its signature, and stores the files of a layer
//! as a tree.

use std::{
    io::{self, Seek as _},
    sync::Arc,
};

use kogge_api::{
    flux::{
        Artifact, LayerSelector, OciObserved, OciRef, OciRepository, OciRepositorySpec,
        SourceStatus,
    },
    reason,
};
use kogge_cosign::{Proof, Signers};
use kogge_fetch::{
    Client, Error, Location, Login, Manifest, Options, Registry, Retry, Tls, archive,
};
use kogge_flux_core::artifacts::{disk::Account, git::Git};
use kogge_git::{
    Charged, Quota as _, Range, Repository, UNPACKING, lacks_space, on_disk, version_of,
};
use kogge_model::{ObjectKey, chain};
use regex::bytes::RegexBuilder;
use serde_json::Value;

use super::{
    Fetch,
    decide::Fetched,
    failure::{Failure, SOURCE_VERIFIED, VERIFICATION_ERROR},
    inputs::Inputs,
    timeout,
};

/// The largest layer, and the most that it may unpack to. Its files are held in memory.
const MAX_BYTES: u64 = 100 << 20;

/// The layer of a Helm chart. Its tag has `_` for the `+` of its version.
const CHART: &str = "application/vnd.cncf.helm.chart.content.v1.tar+gzip";

const READ_FAILED: &str = "ReadOperationFailed";
const PULL_FAILED: &str = "OCIArtifactPullFailed";
const LAYER_FAILED: &str = "OCIArtifactLayerOperationFailed";

pub(super) struct OciFetch {
    key: ObjectKey,
    url: String,
    registry: Registry,
    reference: OciRef,
    layer: LayerSelector,
    /// The signers of `spec.verify`.
    signers: Option<Signers>,
    settings: OciObserved,
    before: SourceStatus<OciObserved>,
}

impl Fetch for OciFetch {
    type Spec = OciRepositorySpec;
    type Settings = OciObserved;

    fn prepare(inputs: &Inputs<'_>, repository: &OciRepository) -> Result<Self, Failure> {
        let ignore = repository.spec.ignore.clone();
        let layer_selector = repository.spec.layer_selector.clone();
        Ok(Self {
            key: inputs.key.clone(),
            url: repository.spec.url.clone(),
            registry: registry(inputs, &repository.spec)?,
            reference: repository.spec.reference.clone().unwrap_or_default(),
            layer: layer_selector.clone().unwrap_or_default(),
            signers: repository.spec.verify.as_ref().map(|it| signers(inputs, it)).transpose()?,
            settings: OciObserved { ignore, layer_selector },
            before: repository.status.clone(),
        })
    }

    fn go_back_to(&mut self, revision: &str) {
        let digest = revision.rsplit('@').next().unwrap_or_default().to_owned();
        self.reference = OciRef { digest, ..OciRef::default() };
        self.signers = None;
    }

    fn run(self, git: &Git, account: &Arc<Account>) -> Result<Fetched<OciObserved>, Failure> {
        let repository = git.repository(&self.key, &self.url)?;
        let known = self.before.artifact.clone().unwrap_or_default();
        let was_lost = repository.root(&known.digest, "").is_none();
        repository.keep(&known.digest);
        let is_same_layer = self.settings.layer_selector == self.before.observed.layer_selector;
        let name = self.select()?;
        let is_stored = is_same_layer && !was_lost;
        let last = known.revision.rsplit('@').next().unwrap_or_default();
        let proof = Proof::of(&known.metadata).filter(|it| it.digest == last);
        let proof =
            proof.filter(|it| self.signers.as_ref().is_some_and(|signers| signers.trust(it)));
        let is_current = is_stored
            && proof.is_some() == self.signers.is_some()
            && revision_of(&name, last) == known.revision
            && self.registry.still_names(&name, last).map_err(|it| failure(PULL_FAILED, &it))?;
        let (mut artifact, proof) = if is_current {
            (Artifact { last_update_time: None, ..known }, proof)
        } else {
            let manifest = self.registry.manifest(&name).map_err(|it| failure(PULL_FAILED, &it))?;
            let revision = revision_of(&name, &manifest.digest);
            let proof = match proof.filter(|it| it.digest == manifest.digest) {
                None => self.verify(&manifest.digest).map_err(|it| it.at(&revision))?,
                earlier => earlier,
            };
            let digest = if is_stored && revision == known.revision {
                known.digest
            } else {
                let pulled = self.pull(&manifest, &repository, account);
                pulled.map_err(|it| after_pull(it).at(&revision))?
            };
            let metadata = manifest.annotations;
            (Artifact { revision, digest, metadata, ..Artifact::default() }, proof)
        };
        // This also removes an annotation that poses as a proof.
        Proof::record(proof.as_ref(), &mut artifact.metadata);
        let verified =
            proof.map(|_| (None, format!("verified signature of revision {}", artifact.revision)));
        Ok(Fetched { artifact, settings: self.settings, verified, was_lost, warning: None })
    }
}

impl OciFetch {
    /// Returns the tag or the digest that `spec.ref` selects.
    fn select(&self) -> Result<String, Failure> {
        let OciRef { digest, semver, tag, .. } = &self.reference;
        Ok(if !digest.is_empty() {
            digest.clone()
        } else if !semver.is_empty() {
            let tags = self.registry.tags().map_err(|it| failure(READ_FAILED, &it))?;
            let highest = highest(&tags, &self.reference, self.layer.media_type == CHART);
            highest.map_err(|it| Failure::fetch(READ_FAILED, it))?.to_owned()
        } else if !tag.is_empty() {
            tag.clone()
        } else {
            "latest".to_owned()
        })
    }

    /// `None` without `spec.verify`.
    fn verify(&self, digest: &str) -> Result<Option<Proof>, Failure> {
        let verified =
            self.signers.as_ref().map(|it| kogge_cosign::verify(&self.registry, digest, it));
        verified
            .transpose()
            .map_err(|error| after_pull(unverified(chain(&error)).retrying(error.retry())))
    }

    /// Stores the files of the layer, and returns the digest of their tree.
    fn pull(
        &self,
        manifest: &Manifest,
        repository: &Repository,
        account: &Account,
    ) -> Result<String, Failure> {
        let wanted = &self.layer.media_type;
        let layer = manifest.layers.iter().find(|it| wanted.is_empty() || it.media_type == *wanted);
        let layer =
            layer.ok_or_else(|| Failure::fetch(LAYER_FAILED, no_layer(manifest, wanted)))?;
        let no_file = |error: io::Error| {
            Failure::new(
                reason::STORAGE_OPERATION_FAILED,
                LAYER_FAILED,
                format!("could not store the layer: {error}"),
            )
        };
        let mut packed = tempfile::tempfile().map_err(no_file)?;
        self.registry
            .blob(layer, &mut Charged { writer: &mut packed, quota: Some(account) }, MAX_BYTES)
            .map_err(|it| failure(PULL_FAILED, &it))?;
        packed.rewind().map_err(no_file)?;
        let _permit = UNPACKING.acquire(&self.key.namespace);
        let mut files = archive::read(packed, MAX_BYTES).map_err(|error| {
            let message = format!("could not unpack the layer {}: {error}", layer.media_type);
            Failure::fetch(LAYER_FAILED, message)
        })?;
        if self.layer.operation == "copy" {
            // A copy has all files, so no pattern may apply.
            files.retain(|path, _| path.rsplit('/').next() != Some(".sourceignore"));
        }
        let bytes = files.values().map(|it| on_disk(it.len() as u64)).sum();
        account.charge(bytes).map_err(Failure::no_space)?;
        Ok(repository.import(&files, "")?.digest())
    }
}

fn signers(inputs: &Inputs<'_>, verify: &Value) -> Result<Signers, Failure> {
    Signers::read(verify, &|name| inputs.secret(name).map_err(|it| it.message)).map_err(unverified)
}

fn unverified(message: String) -> Failure {
    Failure::new(SOURCE_VERIFIED, VERIFICATION_ERROR, message)
}

/// The revision of a tag or a digest, whose manifest has `digest`.
fn revision_of(name: &str, digest: &str) -> String {
    if name.contains(':') { name.to_owned() } else { format!("{name}@{digest}") }
}

/// A registry counts each attempt that reads the manifest as a pull.
fn after_pull(failure: Failure) -> Failure {
    if failure.retry == Retry::Soon { failure.retrying(Retry::Late) } else { failure }
}

fn no_layer(manifest: &Manifest, wanted: &str) -> String {
    let types: Vec<&str> = manifest.layers.iter().map(|it| it.media_type.as_str()).collect();
    if types.is_empty() {
        return "the artifact has no layers".to_owned();
    }
    format!("the artifact has no layer of the type {wanted}; it has {}", types.join(", "))
}

/// The tag with the highest version that `semver` and `semverFilter` allow.
fn highest<'a>(tags: &'a [String], reference: &OciRef, is_chart: bool) -> Result<&'a str, String> {
    let range = Range::parse(&reference.semver).map_err(|it| format!("spec.ref.{it}"))?;
    // Tags are ASCII, and the hub has no tables for the case of other letters.
    let filter = RegexBuilder::new(&reference.semver_filter).unicode(false).build();
    let filter = filter.map_err(|_| "spec.ref.semverFilter is not a regular expression")?;
    let version = |tag: &'a String| {
        let version = version_of(&if is_chart { tag.replace('_', "+") } else { tag.clone() })?;
        (filter.is_match(tag.as_bytes()) && range.matches(&version))
            .then_some((version, tag.as_str()))
    };
    let filtered =
        if reference.semver_filter.is_empty() { "" } else { " that semverFilter allows" };
    let none =
        || format!("the repository has no tag in the range {:?}{filtered}", reference.semver);
    tags.iter().filter_map(version).max().map(|(_, tag)| tag).ok_or_else(none)
}

fn registry(inputs: &Inputs<'_>, spec: &OciRepositorySpec) -> Result<Registry, Failure> {
    let location = Location::parse(&spec.url).map_err(|it| failure(reason::URL_INVALID, &it))?;
    let invalid =
        |it: Error| Failure::authentication(format!("spec.certSecretRef: {}", it.reason()));
    let tls = match &spec.cert_secret_ref {
        Some(reference) => Tls::from_secret(&inputs.secret(&reference.name)?).map_err(invalid)?,
        None => Tls::default(),
    };
    let options = Options {
        timeout: timeout(spec.timeout.as_deref()),
        tls,
        proxy: inputs.proxy(spec.proxy_secret_ref.as_ref())?,
        ..Options::new(inputs.access())
    };
    let mut client = Client::new(&options).map_err(invalid)?;
    if spec.insecure && spec.cert_secret_ref.is_none() {
        client = client.without_verification();
    }
    let login = login(inputs, spec, &location)?;
    let identity = inputs.credentials.cloud.as_ref().filter(|_| login.is_none());
    let logins = identity.map(|it| it.logins(&location, &options, spec.insecure)).transpose();
    let logins =
        logins.map_err(|it| Failure::authentication(format!("spec.provider: {}", it.reason())))?;
    Ok(Registry::new(client, location, login, spec.insecure).with_login_source(logins))
}

/// The first login for the registry: of `secretRef`, or of the ServiceAccount's `imagePullSecrets`.
fn login(
    inputs: &Inputs<'_>,
    spec: &OciRepositorySpec,
    location: &Location,
) -> Result<Option<Login>, Failure> {
    let mut secrets: Vec<String> = spec.secret_ref.iter().map(|it| it.name.clone()).collect();
    // With a provider, the ServiceAccount is the identity at the cloud.
    let account =
        spec.service_account_name.as_deref().filter(|_| inputs.credentials.cloud.is_none());
    if let Some(name) = account.filter(|it| !it.is_empty()) {
        let account = inputs.object("ServiceAccount", name)?;
        let listed = account["imagePullSecrets"].as_array().into_iter().flatten();
        secrets.extend(listed.filter_map(|it| it["name"].as_str()).map(str::to_owned));
    }
    for name in secrets {
        let invalid =
            |it: Error| Failure::authentication(format!("Secret {name}: {}", it.reason()));
        if let Some(login) =
            Login::for_registry(&inputs.secret(&name)?, location).map_err(invalid)?
        {
            return Ok(Some(login));
        }
    }
    Ok(None)
}

fn failure(reason: &'static str, error: &Error) -> Failure {
    if lacks_space(error) {
        return Failure::no_space(chain(error));
    } else if error.is_about_credentials() {
        return Failure::authentication(chain(error)).retrying(error.retry());
    }
    Failure::fetch(reason, chain(error)).retrying(error.retry())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn check(semver: &str, filter: &str, is_chart: bool, want: Result<&str, &str>) {
        let tags = ["latest", "1.9.0", "v1.10.0", "1.11.0_7", "2.0.0-rc.1", "2.0.0-test.1", "3.1"];
        let reference =
            OciRef { semver: semver.into(), semver_filter: filter.into(), ..OciRef::default() };
        let tags = tags.map(str::to_owned);
        assert_eq!(highest(&tags, &reference, is_chart), want.map_err(str::to_owned));
    }

    #[test]
    fn highest_version_among_the_filtered_tags_is_selected() {
        check("*", "", false, Ok("v1.10.0"));
        check("1.x", "", true, Ok("1.11.0_7"));
        check(">=1.0.0-0", "", false, Ok("2.0.0-test.1"));
        check(">=1.0.0-0", "(?i).*-RC", false, Ok("2.0.0-rc.1"));
        check("4.x", "", false, Err("the repository has no tag in the range \"4.x\""));
        check("*", "(", false, Err("spec.ref.semverFilter is not a regular expression"));
    }
}
