//! The chart of a HelmRelease: its own HelmChart, another one, an OCIRepository or an
//! ExternalArtifact.

use kogge_api::{
    Awaited, Condition, Message, condition, find_condition,
    flux::{Artifact, ChartTemplate, HelmChart, HelmRelease, Instance},
    hub_annotations,
    placing::origin,
    reason,
};
use kogge_charts::Chart;
use kogge_client::{Apply, DeleteOptions, Error};
use kogge_flux_core::{
    artifacts::{
        chart_commit,
        git::Git,
        sources::{SourceFiles, is_verified, pinned},
    },
    destination::cloud,
};
use kogge_flux_sources::{charts::Charts, source};
use kogge_model::{ObjectKey, chain, object};
use kogge_owners::tenancy::Cause;
use kogge_release::{ChartVersion, Obstacle, origin_labels};
use kogge_sync::canonical;
use serde_json::{Value, json};

use super::{ReleaseController, Stop, key_of};

const CHART_MUTATE_ERROR: &str = "ChartMutateError";

const HELM_CHART: &str = "HelmChart";
/// The field manager of the HelmCharts that the hub creates.
const MANAGER: &str = "kogge-release";

/// The place of a chart's files.
#[derive(Clone)]
pub(super) enum Origin {
    HelmChart(Charts, ObjectKey, Artifact),
    /// The chart gets this version.
    Artifact(Git, SourceFiles, String),
}

impl Origin {
    /// The revision of the source's artifact.
    pub fn revision(&self) -> &str {
        match self {
            Self::HelmChart(_, _, artifact) => &artifact.revision,
            Self::Artifact(_, files, _) => &files.artifact.revision,
        }
    }

    /// The digest of the files of a chart that gets a new version with each commit.
    pub fn files(&self) -> Option<&str> {
        match self {
            Self::HelmChart(_, _, artifact) => chart_commit::files(artifact),
            Self::Artifact(..) => None,
        }
    }

    /// The packed chart.
    pub async fn archive(self) -> Result<Vec<u8>, Message> {
        match self {
            Self::HelmChart(charts, key, artifact) => charts.archive(&key, &artifact).await,
            Self::Artifact(git, snapshot, version) => {
                let packed = move |mut chart: Chart| {
                    chart.set_version(&version);
                    chart.to_archive()
                };
                with_chart(git, snapshot, packed).await
            }
        }
    }
}

async fn with_chart<T: Send + 'static>(
    git: Git,
    snapshot: SourceFiles,
    read: impl FnOnce(Chart) -> T + Send + 'static,
) -> Result<T, Message> {
    let task = tokio::task::spawn_blocking(move || {
        let archive = snapshot.archive(&git).map_err(|it| it.message())?;
        Chart::from_archive(archive.as_slice()).map(read).map_err(|it| chain(&it).into())
    });
    task.await.map_err(|it| it.to_string())?
}

/// The source with the chart. Instances with the same chart share one HelmChart.
pub fn source_of(release: &HelmRelease) -> Option<ObjectKey> {
    let home = &release.metadata.namespace;
    let name = &release.metadata.name;
    if let Some(template) = &release.spec.chart {
        let namespace = template.spec.source_ref.namespace.as_ref().unwrap_or(home);
        let name = match Instance::of_metadata(&release.metadata) {
            Some(instance) => {
                let content = json!([template.metadata, chart_spec(release, template)]);
                format!(
                    "{home}-{}-{}",
                    instance.name,
                    &canonical::hash(&canonical::bytes(&content))[..10]
                )
            }
            None => format!("{home}-{name}"),
        };
        return Some(ObjectKey::new(source::GROUP, HELM_CHART, namespace, &name));
    }
    let reference = release.spec.chart_ref.as_ref()?;
    let namespace = reference.namespace.as_ref().unwrap_or(home);
    Some(ObjectKey::new(source::GROUP, &reference.kind, namespace, &reference.name))
}

/// An ExternalArtifact may have the revision of a HelmChart, which has no digest.
fn version_of(chart: &Chart, revision: &str) -> Result<ChartVersion, String> {
    if revision.contains(':') {
        return ChartVersion::of_artifact(chart.name(), chart.version(), revision);
    }
    let name = chart.name().to_owned();
    let version = chart.version().to_owned();
    Ok(ChartVersion { name, version, oci_digest: String::new() })
}

fn path(key: &ObjectKey) -> String {
    format!("{}/{}", key.namespace, key.name)
}

fn failed(message: impl Into<Message>) -> Obstacle {
    Obstacle::new(reason::ARTIFACT_FAILED, message)
}

fn unloadable(why: Message) -> Obstacle {
    failed(why.after("Could not load chart: "))
}

fn no_source() -> Obstacle {
    failed("spec.chart or spec.chartRef must be set")
}

/// Returns why the status of a source has no chart for its present spec.
fn not_ready(source: &Value) -> Option<Message> {
    let conditions = serde_json::from_value(source["status"]["conditions"].clone());
    let conditions: Vec<_> = conditions.unwrap_or_default();
    let failure =
        find_condition(&conditions, condition::READY).filter(|it| it.status == false.into());
    let is_current = source["metadata"]["generation"] == source["status"]["observedGeneration"];
    let is_stalled =
        find_condition(&conditions, condition::STALLED).is_some_and(Condition::is_true);
    (!is_current || is_stalled || source["status"]["artifact"].is_null()).then(|| {
        failure.map_or_else(
            || "latest generation of object has not been reconciled".into(),
            Condition::to_message,
        )
    })
}

impl ReleaseController {
    /// Creates or updates the HelmChart of `spec.chart`, and deletes an earlier one.
    pub(super) async fn apply_chart(&self, release: &mut HelmRelease) -> Result<(), Stop> {
        let key = source_of(release).ok_or_else(no_source)?;
        let home = &release.metadata.namespace;
        if !self.hub.tenants.allows_reference(home, &key.namespace) {
            let message = format!(
                "the chart's source in namespace {} cannot be used from namespace {home}: the hub \
                 blocks references to other namespaces; use a source in namespace {home}, or \
                 ask an administrator for one",
                key.namespace
            );
            return Err(Obstacle::new(reason::ACCESS_DENIED, message).into());
        }
        if self.hub.is_left_to_clusters(&key) {
            return Err(failed(format!(
                "the hub leaves each {} to Flux on its clusters",
                key.kind
            ))
            .into());
        }
        if release.spec.chart.is_none() || release.status.helm_chart != path(&key) {
            self.delete_chart(release).await?;
            release.status.helm_chart.clear();
        }
        let Some(chart) = helm_chart(release, &key) else { return Ok(()) };
        if let Err(refusal) = self.check_repository(release, &key) {
            // The HelmChart may be older than its source, and would pull for any `chartRef`.
            self.delete_chart(release).await?;
            return Err(refusal.into());
        }
        self.check_owner(release, &key)?;
        let resource = self.hub.resource(source::API_VERSION, HELM_CHART).await?;
        let options = Apply { manager: MANAGER, force: true, dry_run: false };
        let cause = Cause::new(key_of(&release.metadata.namespace, &release.metadata.name));
        let written = self.hub.tenants.client_for(cause).apply(&resource, &chart, options).await;
        let written = written.map_err(|it| failed(it.chain()))?;
        self.hub.revisions.reached(&written).await;
        release.status.helm_chart = path(&key);
        Ok(())
    }

    /// The HelmChart of `spec.chart` stands beside its source, and so has the trust of that
    /// namespace. But the release has chosen the chart.
    fn check_repository(&self, release: &HelmRelease, chart: &ObjectKey) -> Result<(), Obstacle> {
        let Some(template) = &release.spec.chart else { return Ok(()) };
        let named = &template.spec.source_ref;
        let source = ObjectKey::new(source::GROUP, &named.kind, &chart.namespace, &named.name);
        let source = self.hub.cache.value(&source).unwrap_or_default();
        let chooser = json!({"apiVersion": release.api_version, "kind": release.kind,
            "metadata": release.metadata});
        cloud::check_chooser(&self.hub, &source, &chooser)
            .map_err(|it| Obstacle::new(reason::ACCESS_DENIED, it))
    }

    /// Deletes the HelmChart that the hub has created. Users may be able to write the status that
    /// names it, so its labels decide.
    pub(super) async fn delete_chart(&self, release: &HelmRelease) -> Result<(), Error> {
        let Some((namespace, name)) = release.status.helm_chart.split_once('/') else {
            return Ok(());
        };
        let key = ObjectKey::new(source::GROUP, HELM_CHART, namespace, name);
        let live = self.hub.cache.value(&key).filter(|it| origin(it) == Some(label_names(release)));
        let Some(live) = live.filter(|_| !self.is_used_by_sibling(release, &key)) else {
            return Ok(());
        };
        let resource = self.hub.resource(source::API_VERSION, HELM_CHART).await?;
        let options = DeleteOptions { uid: Some(object::uid(&live).into()), ..Default::default() };
        match self.hub.client.delete(&resource, namespace, name, &options).await {
            Err(error) if error.is_not_found() => Ok(()),
            other => other,
        }
    }

    /// Whether another instance of the same name has this HelmChart.
    fn is_used_by_sibling(&self, release: &HelmRelease, chart: &ObjectKey) -> bool {
        let Some(instance) = Instance::of_metadata(&release.metadata) else { return false };
        let prefix = key_of(&release.metadata.namespace, &Instance::name_on_hub(instance.name, ""));
        let siblings = self.hub.cache.with_prefix(&prefix, |it| it != release.metadata.name);
        let mut siblings =
            siblings.iter().filter_map(kogge_engine::cache::Object::read::<HelmRelease>);
        siblings.any(|it| {
            it.metadata.deletion_timestamp.is_none() && source_of(&it).as_ref() == Some(chart)
        })
    }

    pub(super) async fn chart(
        &self,
        release: &HelmRelease,
    ) -> Result<(ChartVersion, Origin), Obstacle> {
        let key = source_of(release).ok_or_else(no_source)?;
        let name = format!("{} '{}'", key.kind, path(&key));
        let missing = || failed(format!("could not get Source object: {name} does not exist"));
        let source = self.hub.cache.value(&key).ok_or_else(missing)?;
        let waits = |why: Message| {
            Obstacle::new(reason::SOURCE_NOT_READY, why.after(&format!("{name} is not ready: ")))
        };
        // An ExternalArtifact has no observedGeneration, and is ready with its artifact.
        if let Some(why) = not_ready(&source).filter(|_| key.kind != "ExternalArtifact") {
            return Err(waits(why));
        }
        if !is_verified(&key.kind, &source) {
            let why = Message::from("it has no artifact with a verified signature");
            return Err(waits(why.awaiting(Awaited::Artifact)));
        }
        if key.kind == HELM_CHART {
            let status = serde_json::from_value::<HelmChart>(source).unwrap_or_default().status;
            let artifact = pinned(&key, &release.metadata).or(status.artifact).unwrap_or_default();
            let latest = release.status.history.first();
            // A repository's index may differ from Chart.yaml, which Helm stores. With the index's
            // name, the hub would uninstall and install without end.
            let (name, version) = if latest.is_some_and(|it| {
                it.chart_name == status.observed_chart_name && it.chart_version == artifact.revision
            }) {
                (status.observed_chart_name, artifact.revision.clone())
            } else {
                self.read_name(&key, &artifact).await.map_err(unloadable)?
            };
            let chart = ChartVersion { name, version, oci_digest: String::new() };
            return Ok((chart, Origin::HelmChart(self.charts.clone(), key, artifact)));
        }
        let snapshot = SourceFiles::for_reader(&self.hub.cache, &key, &release.metadata);
        let snapshot = snapshot.map_err(|it| waits(it.message()))?;
        let revision = snapshot.artifact.revision.clone();
        let version = move |it: Chart| version_of(&it, &revision);
        let chart = with_chart(self.git.clone(), snapshot.clone(), version).await;
        let chart = chart.map_err(unloadable)?;
        let chart = chart.map_err(|why| Obstacle::new(CHART_MUTATE_ERROR, why))?;
        let origin = Origin::Artifact(self.git.clone(), snapshot, chart.version.clone());
        Ok((chart, origin))
    }

    /// The name and the version in the Chart.yaml of a HelmChart's archive.
    async fn read_name(
        &self,
        key: &ObjectKey,
        artifact: &Artifact,
    ) -> Result<(String, String), Message> {
        let archive = self.charts.archive(key, artifact).await?;
        let read = tokio::task::spawn_blocking(move || Chart::from_archive(archive.as_slice()));
        let chart = read.await.map_err(|it| it.to_string())?.map_err(|it| chain(&it))?;
        Ok((chart.name().to_owned(), chart.version().to_owned()))
    }

    /// The names `a/b-c` and `a-b/c` give the same HelmChart. Neither may choose the other's chart.
    fn check_owner(&self, release: &HelmRelease, key: &ObjectKey) -> Result<(), Obstacle> {
        let live = self.hub.cache.value(key).unwrap_or_default();
        let is_other = |&(namespace, name): &(&str, &str)| {
            (namespace, name) != label_names(release)
                && self.hub.cache.get(&key_of(namespace, name)).is_some()
        };
        let Some((namespace, name)) = origin(&live).filter(is_other) else { return Ok(()) };
        Err(failed(format!(
            "HelmChart '{}' belongs to HelmRelease {namespace}/{name}; rename this HelmRelease",
            path(key)
        )))
    }
}

/// The namespace and the name in the labels of a release's HelmChart.
pub(super) fn label_names(release: &HelmRelease) -> (&str, &str) {
    (&release.metadata.namespace, Instance::plain_name(&release.metadata))
}

/// The HelmChart of `spec.chart`.
pub fn helm_chart(release: &HelmRelease, key: &ObjectKey) -> Option<Value> {
    let template = release.spec.chart.as_ref()?;
    let mut metadata = template.metadata.clone();
    metadata.labels.extend(origin_labels(release));
    metadata.annotations.retain(|name, _| hub_annotations::may_copy(name));
    Some(
        json!({"apiVersion": source::API_VERSION, "kind": HELM_CHART, "spec": chart_spec(release, template),
        "metadata": {"name": key.name, "namespace": key.namespace,
            "labels": metadata.labels, "annotations": metadata.annotations}}),
    )
}

fn chart_spec(release: &HelmRelease, template: &ChartTemplate) -> Value {
    let mut spec = template.spec.rest.clone();
    let source = &template.spec.source_ref;
    spec.insert("sourceRef".into(), json!({"kind": source.kind, "name": source.name}));
    spec.entry("interval").or_insert_with(|| release.spec.interval.clone().into());
    spec.into()
}
