//! Fetches a GitRepository: finds the commit, verifies its signatures, and composes its tree.

use std::sync::Arc;

use jiff::Timestamp;
use kogge_api::{
    flux::{
        Artifact, GitObserved, GitRepository, GitRepositorySpec, SourceStatus, Verification,
        VerificationMode,
    },
    reason,
};
use kogge_flux_core::artifacts::{disk::Account, git::Git};
use kogge_git::{
    Composition, Credentials, Reference, Remote, Repository, Revision, SignatureError, TrustedKeys,
};
use kogge_model::ObjectKey;

use super::{
    Fetch,
    decide::Fetched,
    failure::{Failure, INVALID_MODE, SOURCE_VERIFIED, VERIFICATION_ERROR},
    includes::{self, Included},
    inputs::Inputs,
    timeout,
};

const INVALID_COMMIT_SIGNATURE: &str = "InvalidCommitSignature";
const INVALID_GIT_OBJECT: &str = "InvalidGitObject";
const INVALID_PROVIDER_CONFIGURATION: &str = "InvalidProviderConfiguration";
const INVALID_TAG_SIGNATURE: &str = "InvalidTagSignature";

pub(super) struct GitFetch {
    key: ObjectKey,
    pub remote: Remote,
    pub reference: Reference,
    /// The remote from which submodules get their rights, if they are fetched.
    pub submodules: Option<Remote>,
    check: Option<Check>,
    includes: Vec<Included>,
    settings: GitObserved,
    before: SourceStatus<GitObserved>,
    warning: Option<String>,
}

/// The check of `spec.verify`.
struct Check {
    mode: VerificationMode,
    keys: TrustedKeys,
    now: Timestamp,
}

impl Fetch for GitFetch {
    type Spec = GitRepositorySpec;
    type Settings = GitObserved;

    fn prepare(inputs: &Inputs<'_>, repository: &GitRepository) -> Result<Self, Failure> {
        let spec = &repository.spec;
        let remote = remote(inputs, spec)?;
        let includes = includes::resolve(inputs, &spec.include)?;
        Ok(Self {
            key: inputs.key.clone(),
            submodules: spec.recurse_submodules.then(|| remote.clone()),
            remote,
            reference: reference(spec),
            check: spec.verify.as_ref().map(|it| Check::new(inputs, it)).transpose()?,
            settings: GitObserved {
                ignore: spec.ignore.clone(),
                include: spec.include.clone(),
                included_artifacts: includes.iter().map(|it| it.source.artifact.clone()).collect(),
                recurse_submodules: spec.recurse_submodules,
                sparse_checkout: spec.sparse_checkout.clone(),
            },
            includes,
            before: repository.status.clone(),
            warning: inputs.hub.tenants.source_warning(repository),
        })
    }

    fn go_back_to(&mut self, revision: &str) {
        let commit = revision.rsplit(':').next().map(str::to_owned);
        // Some servers give a commit only with the history of its branch.
        let branch = self.reference.branch.take();
        self.reference = Reference { branch, commit, ..Reference::default() };
        self.check = None;
    }

    fn run(mut self, git: &Git, account: &Arc<Account>) -> Result<Fetched<GitObserved>, Failure> {
        self.charge_to(account);
        let repository = git.repository(&self.key, &self.remote.url)?;
        let in_use = self.before.artifact.as_ref().map_or("", |it| it.digest.as_str());
        let was_lost = repository.root(in_use, "").is_none();
        repository.keep(in_use);
        let attempt =
            || self.finish(git, &repository, &repository.fetch(&self.remote, &self.reference)?);
        let mut fetched = attempt();
        // The account can shrink all copies but this one, which is being written.
        if fetched.as_ref().is_err_and(Failure::lacks_space) && repository.shrink() {
            account.measure(repository.directory(), Some(&repository));
            fetched = attempt();
        }
        if fetched.as_ref().is_err_and(|it| it.reason == reason::AUTHENTICATION_FAILED) {
            self.remote.forget_tokens();
        }
        Ok(Fetched { was_lost, ..fetched? })
    }
}

impl GitFetch {
    pub fn charge_to(&mut self, account: &Arc<Account>) {
        for remote in [&mut self.remote].into_iter().chain(&mut self.submodules) {
            remote.quota = Some(account.clone());
        }
    }

    /// Makes the artifact of a fetched revision. Blocks.
    pub fn finish(
        &self,
        git: &Git,
        repository: &Repository,
        revision: &Revision,
    ) -> Result<Fetched<GitObserved>, Failure> {
        let verified = self.check.as_ref().map(|it| it.run(repository, &self.reference, revision));
        let verified = verified.transpose().map_err(|it| it.at(&revision.label))?;
        let has_new_includes =
            self.settings.included_artifacts != self.before.observed.included_artifacts;
        let digest = self.compose(git, repository, revision);
        let digest = digest.map_err(|it| Failure { has_new_includes, ..it.at(&revision.label) })?;
        Ok(Fetched {
            artifact: Artifact { revision: revision.label.clone(), digest, ..Artifact::default() },
            settings: self.settings.clone(),
            verified,
            was_lost: false,
            warning: self.warning.clone(),
        })
    }

    fn compose(
        &self,
        git: &Git,
        repository: &Repository,
        revision: &Revision,
    ) -> Result<String, Failure> {
        let composition = Composition {
            submodules: self.submodules.clone(),
            skips_inactive: false,
            sparse: self.settings.sparse_checkout.clone(),
            includes: self.includes.iter().map(|it| it.open(git)).collect::<Result<_, _>>()?,
            quota: self.remote.quota.clone(),
        };
        Ok(repository.compose(&revision.commit, &composition)?.digest())
    }
}

impl Check {
    fn new(inputs: &Inputs<'_>, spec: &Verification) -> Result<Self, Failure> {
        let secret = inputs.secret(&spec.secret_ref.name);
        let secret = secret.map_err(|it| unverified(VERIFICATION_ERROR, it.message))?;
        Ok(Self {
            mode: spec.mode,
            keys: TrustedKeys::from_secret(&secret),
            now: (inputs.hub.now)(),
        })
    }

    /// Returns the mode, and the message that names the keys.
    fn run(
        &self,
        repository: &Repository,
        reference: &Reference,
        revision: &Revision,
    ) -> Result<(Option<VerificationMode>, String), Failure> {
        let mut verified = Vec::new();
        if self.mode.covers(VerificationMode::Tag) {
            if !reference.is_tag() {
                let message = "spec.verify.mode needs a tag, but the reference selects none";
                return Err(unverified(INVALID_MODE, message.to_owned()));
            }
            let tag = revision.label.rsplit_once('@').map_or("", |(tag, _)| tag);
            let key = repository.verify_tag(revision, &self.keys, self.now).map_err(|error| {
                let is_unsigned = error == SignatureError::Unsigned;
                let reason = if is_unsigned { INVALID_GIT_OBJECT } else { INVALID_TAG_SIGNATURE };
                unverified(reason, format!("could not verify tag '{tag}': {error}"))
            })?;
            verified.push(format!("tag '{tag}' with key '{key}'"));
        }
        if self.mode.covers(VerificationMode::Head) {
            let commit = &revision.commit;
            let key =
                repository.verify_commit(revision, &self.keys, self.now).map_err(|error| {
                    let message = format!("could not verify commit '{commit}': {error}");
                    unverified(INVALID_COMMIT_SIGNATURE, message)
                })?;
            verified.push(format!("commit '{commit}' with key '{key}'"));
        }
        Ok((Some(self.mode), format!("verified signature of {}", verified.join(" and of "))))
    }
}

fn unverified(reason: &'static str, message: String) -> Failure {
    Failure::new(SOURCE_VERIFIED, reason, message)
}

fn remote(inputs: &Inputs<'_>, spec: &GitRepositorySpec) -> Result<Remote, Failure> {
    let credentials = match &spec.secret_ref {
        Some(reference) => Credentials::from_secret(&inputs.secret(&reference.name)?)?,
        None => Credentials {
            azure: inputs.credentials.cloud.as_ref().map(|it| it.identity.clone()),
            ..Credentials::default()
        },
    };
    if credentials.github_app.is_some() {
        check_provider(spec)?;
    }
    Ok(Remote {
        credentials,
        timeout: timeout(spec.timeout.as_deref()),
        access: inputs.access(),
        allowed: inputs.hub.tenants.limits_at(inputs.key).sources(),
        proxy: inputs.proxy(spec.proxy_secret_ref.as_ref())?,
        now: (inputs.hub.now)(),
        ..Remote::new(spec.url.clone())
    })
}

/// Checks a GitRepository whose Secret has a GitHub App. Without an app, `provider: github` uses the
/// Secret's other credentials, as in earlier releases.
fn check_provider(spec: &GitRepositorySpec) -> Result<(), Failure> {
    let message = if spec.provider.as_deref() != Some("github") {
        "the Secret has the keys of a GitHub App; set spec.provider to github"
    } else if !["https://", "http://"].iter().any(|it| spec.url.starts_with(it)) {
        "a GitHub App needs a spec.url with https://"
    } else {
        return Ok(());
    };
    Err(Failure::fetch(INVALID_PROVIDER_CONFIGURATION, message.to_owned()))
}

fn reference(spec: &GitRepositorySpec) -> Reference {
    let given = spec.reference.clone().unwrap_or_default();
    Reference {
        branch: given.branch,
        tag: given.tag,
        semver: given.semver,
        name: given.name,
        commit: given.commit,
    }
}
