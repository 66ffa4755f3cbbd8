//! Builds the archive of each HelmChart, at its interval and when its source changes.

use std::{fs, io::Write as _};

use kogge_api::{
    Message, condition,
    flux::{Artifact, HelmChartSpec},
    reason,
};
use kogge_charts::{Built, Repository, Request, Settings, Source};
use kogge_client::Error;
use kogge_cosign::{Proof, Signers};
use kogge_engine::{
    cache::Changed,
    runner::{Controller, Requeue},
};
use kogge_fetch::{Access, Options, digest};
use kogge_flux_core::{
    artifacts::{
        chart_commit,
        sources::{SourceFiles, Unavailable, artifact_changed},
    },
    destination::{
        Clients, cloud,
        credentials::{self, Credentials},
    },
    rules::ownership::named,
};
use kogge_model::{ObjectKey, object, well_known::VERSION_FROM};
use kogge_owners::kinds;
use serde_json::{Value, json};

use super::{
    Aged, CHART, Charts, GROUP, REPOSITORY, Stored,
    decide::{NewArtifact, Outcome, current},
    describe::describe,
    failure::{Failure, NO_ARTIFACT, NO_SOURCE},
    repository::StoredRepository,
};
use crate::source::{
    Unsupported, VERIFICATION_ERROR,
    twins::{self, Twin},
};

type StoredChart = Stored<HelmChartSpec>;

/// The chart, unless it is the known one, and the revision of its source.
type Found = (Option<Built>, String);

/// The name and the version of a chart.
type Version = (String, String);

/// The result of a build, as the twins of a HelmChart get it.
#[derive(Clone)]
struct Selected {
    version: Option<Version>,
    /// `None` if the HelmChart has this version already.
    new: Option<NewArtifact>,
    source_revision: String,
}

/// The credentials with which a chart is built.
struct Secrets {
    own: Credentials,
    /// `None` for another kind of source. The chart's signers are checked even after this failure.
    repository: Option<Result<(StoredRepository, Credentials), Failure>>,
}

pub struct ChartController(pub Charts);

impl Controller for ChartController {
    const NAME: &'static str = "helmchart";
    const TAKES_TURNS: bool = true;

    fn affected_keys(&self, change: &Changed) -> Vec<ObjectKey> {
        let key = &change.key;
        let sources = match key.kind.as_str() {
            _ if key.group != GROUP => self.0.repositories_that_use(key),
            CHART if change.changes_more_than_status() => return vec![key.clone()],
            REPOSITORY | "GitRepository" if artifact_changed(change) => vec![key.clone()],
            _ => Vec::new(),
        };
        let of_sources = sources.iter().flat_map(|it| self.0.charts_of(it));
        of_sources.chain(credentials::readers(&self.0.hub.cache, GROUP, CHART, key)).collect()
    }

    async fn reconcile(&self, key: &ObjectKey) -> Result<Requeue, Error> {
        let Some(it) = self.0.stored::<HelmChartSpec>(key) else {
            self.0.forget(key);
            return Ok(None);
        };
        if it.typed.spec.suspend || it.typed.metadata.deletion_timestamp.is_some() {
            self.0.measure(key);
            return Ok(None);
        }
        let source = self.0.hub.cache.value(&source_of(&it)).filter(|it| it["kind"] == REPOSITORY);
        for reader in [&it.value, &source.unwrap_or_default()] {
            if credentials::must_wait(&self.0.hub, reader).await {
                return Ok(Some(Clients::NEXT_TRY));
            }
        }
        let copy = it.clone();
        let outcome = self.0.blocking(move |charts| charts.update_archive(&copy)).await;
        self.0.apply(&it, outcome).await
    }
}

impl Charts {
    /// Reads the `.tgz` of a HelmChart's artifact. If the file is lost, builds it again. That fails
    /// if the source now gives another archive.
    pub async fn archive(&self, key: &ObjectKey, artifact: &Artifact) -> Result<Vec<u8>, Message> {
        let key = key.clone();
        let artifact = artifact.clone();
        let read = self.blocking(move |charts| {
            if let Some(archive) = charts.read_archive(&key, &artifact) {
                return Ok(archive);
            }
            let build = |mut it: StoredChart| {
                if let Some(commit) = chart_commit::read(&artifact, &source_of(&it)) {
                    return charts.package(&it, request(&it), Some(commit));
                }
                // A staged rollout may need a version that is no longer the newest of its range.
                if it.typed.spec.values_files.is_empty() {
                    it.typed.spec.version.clone_from(&artifact.revision);
                }
                let secrets = charts.secrets(&it)?;
                charts.build(&it, &secrets, signers(&it, &secrets.own)?, None)
            };
            let built = charts.stored(&key).map(build).transpose()?;
            let archive = built.and_then(|(chart, _)| chart).map(|it| it.archive);
            let lost =
                format!("the hub has no copy of version {} of {}", artifact.revision, named(&key));
            archive
                .filter(|it| digest(it) == artifact.digest)
                .ok_or(Failure::new(NO_ARTIFACT, lost))
        });
        read.await.map_err(|it| it.to_message())
    }

    /// Builds a HelmChart that is not stored, and checks no signature. With `public`, the chart comes
    /// from this HelmRepository, with the rights of an anonymous tenant.
    pub async fn preview(&self, chart: Value, public: Option<Value>) -> Result<Built, String> {
        let built = self.blocking(move |charts| {
            let unsupported = Unsupported::of(CHART, &chart["spec"]);
            let typed = serde_json::from_value(chart.clone()).unwrap_or_default();
            let mut it: StoredChart =
                Stored { key: ObjectKey::of(&chart), value: chart, typed, unsupported };
            it.value["spec"]["verify"].take();
            let Some(repository) = public else {
                return charts
                    .build(&it, &charts.secrets(&it)?, None, None)
                    .map(|(chart, _)| chart);
            };
            let settings = Settings {
                is_insecure: repository["spec"]["insecure"] == true,
                quota: Some(charts.account(&ObjectKey::of(&repository))),
                ..Settings::new(
                    object::text(&repository, "/spec/url"),
                    Options::new(Access::Network),
                )
            };
            let pulled = Repository::new(settings).and_then(|from| request(&it).pull(&from));
            pulled.map_err(|it| Failure::of_chart(&it))
        });
        let built = built.await.map_err(|it| it.message)?;
        built.ok_or_else(|| "the chart was not built".to_owned())
    }

    /// `None` if the hub lacks the file. Blocks.
    pub fn read_archive(&self, key: &ObjectKey, artifact: &Artifact) -> Option<Vec<u8>> {
        let archive = fs::read(self.storage.path(key, &artifact.digest)).ok();
        archive.filter(|it| digest(it) == artifact.digest)
    }

    fn charts_of(&self, source: &ObjectKey) -> Vec<ObjectKey> {
        let mut all = self.all(CHART, &source.namespace);
        all.retain(|chart| {
            object::text(chart, "/spec/sourceRef/kind") == source.kind
                && object::text(chart, "/spec/sourceRef/name") == source.name
        });
        all.iter().map(ObjectKey::of).collect()
    }

    /// Fails if an unsupported field is set. Blocks.
    fn secrets(&self, chart: &StoredChart) -> Result<Secrets, Failure> {
        chart.check_support()?;
        let read = |object: &Value| self.credentials(object).map_err(|it| Failure::of_chart(&it));
        let source = source_of(chart);
        let repository = (source.kind == REPOSITORY).then(|| {
            let repository = self.usable_repository(&source)?;
            cloud::check_chooser(&self.hub, &repository.value, &chart.value)
                .map_err(|it| Failure::new(reason::ACCESS_DENIED, it))?;
            read(&repository.value).map(|it| (repository, it))
        });
        Ok(Secrets { own: read(&chart.value)?, repository })
    }

    /// Charts are twins if their HelmRepositories are. The generation may be part of the version.
    fn twin(&self, chart: &StoredChart, secrets: &Secrets) -> Option<Twin> {
        let (repository, credentials) = secrets.repository.as_ref()?.as_ref().ok()?;
        let source = twins::identity(&self.hub, &repository.value, credentials)?;
        let index = repository.typed.status.artifact.as_ref().map(|it| &it.digest);
        let mut spec = chart.value["spec"].clone();
        spec["sourceRef"].take();
        let has_values = !chart.typed.spec.values_files.is_empty();
        let generation = has_values.then_some(chart.typed.metadata.generation);
        let identity = json!([CHART, spec, generation, secrets.own.digest()?, source, index]);
        Some(Twin::new(&chart.value, &identity, (self.hub.now)()))
    }

    /// Blocks.
    fn update_archive(&self, chart: &StoredChart) -> Result<Aged, Failure> {
        let Stored { key, typed, .. } = chart;
        let secrets = self.secrets(chart)?;
        let signers = signers(chart, &secrets.own)?;
        let proof = typed.status.artifact.as_ref().and_then(|it| Proof::of(&it.metadata));
        let distrusts_artifact =
            signers.as_ref().is_some_and(|signers| !proof.is_some_and(|it| signers.trust(&it)));
        let known = current(&typed.status, &typed.metadata).filter(|_| !distrusts_artifact);
        let known = known.filter(|it| self.read_archive(key, it).is_some());
        let known = known.map(|it| (typed.status.observed_chart_name.clone(), it.revision.clone()));
        let adopt = |twin: &ObjectKey, it: Selected| {
            if it.version == known {
                return Some(Selected { new: None, ..it });
            }
            self.copy(twin, key, &it.new.as_ref()?.digest).map(|()| it)
        };
        let fetch = || {
            let found = self.build(chart, &secrets, signers, known.clone())?;
            self.store(chart, found, known.clone())
        };
        let (selected, age) = self.twins.fetch(self.twin(chart, &secrets).as_ref(), adopt, fetch);
        let outcome =
            selected.map(|it| Outcome::Stored { new: it.new, source_revision: it.source_revision });
        Ok((outcome.map_err(|it| Failure { distrusts_artifact, ..it }), age))
    }

    /// Blocks.
    fn store(
        &self,
        chart: &StoredChart,
        (built, source_revision): Found,
        known: Option<Version>,
    ) -> Result<Selected, Failure> {
        let Some(built) = built else {
            return Ok(Selected { version: known, new: None, source_revision });
        };
        let key = &chart.key;
        let new = describe(&built, &chart.typed.spec, &source_revision);
        let file =
            self.storage.create(key).and_then(|mut it| it.write_all(&built.archive).map(|()| it));
        self.keep(key, &new.digest, file.map_err(|it| Failure::of_storage(&it))?)?;
        Ok(Selected { version: Some((built.name, built.version)), new: Some(new), source_revision })
    }

    /// Blocks.
    fn build(
        &self,
        chart: &StoredChart,
        secrets: &Secrets,
        signers: Option<Signers>,
        known: Option<Version>,
    ) -> Result<Found, Failure> {
        let request = Request { known, signers, ..request(chart) };
        if let Some(found) = &secrets.repository {
            let (repository, credentials) = found.as_ref().map_err(Clone::clone)?;
            self.pull(repository, credentials, &request)
        } else if request.signers.is_some() {
            Err(needs_registry())
        } else {
            self.package(chart, request, None)
        }
    }

    fn usable_repository(&self, source: &ObjectKey) -> Result<StoredRepository, Failure> {
        if self.hub.is_left_to_clusters(source)
            && let Some(definition) = kinds::definition_of(GROUP, REPOSITORY)
        {
            let message =
                format!("the hub fetches no {REPOSITORY}; {}", kinds::how_to_run(definition));
            return Err(Failure::new(NO_SOURCE, message));
        }
        let missing = || Failure::new(NO_SOURCE, format!("{} does not exist", named(source)));
        let it: StoredRepository = self.stored(source).ok_or_else(missing)?;
        it.check_usable()
            .map_err(|it| Failure::new(it.reason, format!("{}: {}", named(source), it.message)))?;
        Ok(it)
    }

    fn pull(
        &self,
        it: &StoredRepository,
        credentials: &Credentials,
        request: &Request,
    ) -> Result<Found, Failure> {
        let revision = match &it.typed.status.artifact {
            _ if it.typed.spec.is_oci() => String::new(),
            _ if request.signers.is_some() => return Err(needs_registry()),
            Some(artifact) => artifact.revision.clone(),
            None => {
                return Err(Failure::new(
                    NO_ARTIFACT,
                    format!("{} has no index yet", named(&it.key)),
                ));
            }
        };
        let built = self.repository(it, credentials).and_then(|it| request.pull(&it));
        Ok((built.map_err(|it| Failure::of_chart(&it))?, revision))
    }

    /// `earlier` replaces the newest artifact of the chart's source.
    fn package(
        &self,
        chart: &StoredChart,
        request: Request,
        earlier: Option<Artifact>,
    ) -> Result<Found, Failure> {
        let source = &source_of(chart);
        let follows_commits = chart.typed.spec.reconcile_strategy == "Revision";
        let unavailable = |cause| match cause {
            Unavailable::NoSource(message) => Failure::new(NO_SOURCE, message),
            other => Failure::new(NO_ARTIFACT, format!("{}: {other}", named(source))),
        };
        let mut snapshot = SourceFiles::of(&self.hub.cache, source).map_err(unavailable)?;
        snapshot.artifact = earlier.unwrap_or(snapshot.artifact);
        let root = snapshot.tree(&self.git, "").map_err(unavailable)?;
        let revision = snapshot.artifact.revision;
        let commit = revision.rsplit(':').next().filter(|_| follows_commits).map(str::to_owned);
        let files = Source {
            root: &root,
            ignore: snapshot.ignore.as_deref(),
            repository: &|url| self.repository_at(source, url, &|_| true),
        };
        let built =
            if follows_commits && object::annotation(&chart.value, VERSION_FROM) == Some("files") {
                request.package_by_content(&files)
            } else {
                Request { commit, ..request }.package(&files)
            };
        Ok((built.map_err(|it| Failure::of_chart(&it))?, revision))
    }
}

fn request(chart: &StoredChart) -> Request {
    let spec = &chart.typed.spec;
    Request {
        chart: spec.chart.clone(),
        version: spec.version.clone(),
        values_files: spec.values_files.clone(),
        ignores_missing_values_files: spec.ignore_missing_values_files,
        generation: chart.typed.metadata.generation,
        ..Request::default()
    }
}

fn source_of(chart: &StoredChart) -> ObjectKey {
    let source = &chart.typed.spec.source_ref;
    ObjectKey::new(GROUP, &source.kind, &chart.key.namespace, &source.name)
}

/// The signers of `spec.verify`.
fn signers(chart: &StoredChart, credentials: &Credentials) -> Result<Option<Signers>, Failure> {
    let Some(verify) = &chart.typed.spec.verify else { return Ok(None) };
    let signers = Signers::read(verify, &|name| credentials.secret(name));
    signers.map(Some).map_err(|it| Failure::new(VERIFICATION_ERROR, it))
}

fn needs_registry() -> Failure {
    let message = "spec.verify needs a HelmRepository with the type oci";
    Failure::new(condition::UNSUPPORTED, message.to_owned())
}
