//! Gathers the chart, the values and the capabilities for a render of a HelmRelease, without any secret.

use kogge_api::{
    flux::{Artifact, HelmRelease, InstanceStage},
    kind::{CLUSTER, HELM_CHART},
};
use kogge_flux_core::{
    artifacts::sources::{SourceFiles, pinned},
    destination::cloud,
    programs,
};
use kogge_flux_releases::{helm_chart, source_of};
use kogge_flux_sources::source;
use kogge_model::{ObjectKey, object, secrets::holds_secrets};
use kogge_release::{helm::Template, values};
use kogge_sync::canonical;
use serde::Deserialize as _;
use serde_json::{Value, json};

use super::side::{Expanded, HiddenInput, Side};

/// The fields of a HelmRelease that change its objects, beside its chart and its values.
const RENDERED: [&str; 5] =
    ["commonMetadata", "postRenderers", "releaseName", "targetNamespace", "upgrade"];

/// All that a render depends on.
pub(super) struct Input {
    /// It has no chart yet.
    pub template: Template,
    /// The HelmChart, if the chart has one.
    chart: Option<Value>,
    /// The version of that HelmChart that a staged rollout has chosen.
    pinned: Option<(ObjectKey, Artifact)>,
    pub source: ObjectKey,
    /// The source as Git or the hub has it. Null if it is missing.
    pub source_object: Value,
    /// No value from a Secret or from a cluster is missing.
    pub is_whole: bool,
    /// The objects in `valuesFrom` whose values the template lacks, such as Secrets.
    pub secrets: Vec<HiddenInput>,
    pub hash: String,
}

impl Input {
    /// The chart of an OCIRepository has its name at the end of the URL.
    pub fn starts_flux(&self) -> bool {
        let url = object::text(&self.source_object, "/spec/url");
        let path = self.chart.as_ref().map_or(url, |it| object::text(it, "/spec/chart"));
        let name = path.rsplit('/').next().unwrap_or_default();
        programs::chart_starts_flux(name, &self.template.values)
    }
}

/// The name of an instance's HelmChart depends on the defaults that the API adds.
pub(super) fn with_defaults(manifest: &Value) -> Result<HelmRelease, String> {
    let mut release = HelmRelease::deserialize(manifest).map_err(|it| it.to_string())?;
    if let Some(chart) = &mut release.spec.chart {
        for (field, default) in [("version", "*"), ("reconcileStrategy", "ChartVersion")] {
            chart.spec.rest.entry(field.to_owned()).or_insert(default.into());
        }
    }
    Ok(release)
}

pub(super) fn input(
    side: &Side,
    manifest: &Value,
    expanded: &Expanded,
    cluster: &str,
) -> Result<Input, String> {
    let hub = &side.hub;
    let mut is_whole = true;
    let mut release = with_defaults(manifest)?;
    let home = release.metadata.namespace.clone();
    let named = source_of(&release);
    let named = named.ok_or("spec.chart or spec.chartRef must be set")?;
    if !hub.tenants.allows_reference(&home, &named.namespace) {
        return Err("the hub blocks references to other namespaces".to_owned());
    }
    let find = |key: &ObjectKey| expanded.get(key).cloned().or_else(|| hub.cache.value(key));
    let chart = helm_chart(&release, &named)
        .or_else(|| find(&named).filter(|_| HELM_CHART.matches(&named)));
    let source = chart.as_ref().map_or(named.clone(), |chart| {
        let [kind, name] =
            ["/spec/sourceRef/kind", "/spec/sourceRef/name"].map(|it| object::text(chart, it));
        ObjectKey::new(source::GROUP, kind, &named.namespace, name)
    });
    let readable = |kind: &str, name: &str| {
        let found = side.input(manifest, &ObjectKey::new("", kind, &home, name), expanded);
        found.filter(|it| kind == "ConfigMap" && !holds_secrets(it))
    };
    for from in &mut release.spec.values_from {
        let is_missing = readable(&from.kind, &from.name).is_none();
        is_whole = is_whole && !is_missing;
        from.optional = from.optional || is_missing;
    }
    let values = values::compose(&release, |it| readable(&it.kind, &it.name))?.values;
    let secrets = side.hidden_inputs(manifest, expanded);
    let hidden: Vec<&String> = secrets.iter().map(|it| &it.hash).collect();
    let source_object = find(&source).unwrap_or_default();
    if release.spec.chart.is_some() {
        cloud::check_chooser(hub, &source_object, manifest)?;
    }
    let (version, apis) = capabilities(side, cluster);
    let files = SourceFiles::for_reader(&hub.cache, &source, &release.metadata).ok();
    let files = files.filter(|_| source.kind != "HelmRepository");
    let pinned = pinned(&named, &release.metadata).filter(|_| HELM_CHART.matches(&named));
    let digest = pinned.clone().or(files.map(|it| it.artifact)).map(|it| it.digest);
    let mut wanted = chart.as_ref().map(|it| it["spec"].clone()).unwrap_or_default();
    // Clusters share a render although each has its own instance of the source.
    wanted.as_object_mut().map(|it| [it.remove("sourceRef"), it.remove("interval")]);
    let hash = json!([
        [object::namespace(manifest), kogge_api::flux::Instance::plain_name(&release.metadata)],
        RENDERED.map(|it| &manifest["spec"][it]),
        [wanted, json!(values), json!(hidden), source_object["spec"].clone()],
        (digest, &version, &apis),
        InstanceStage::kept_release(&release.metadata),
    ]);
    let hash = canonical::hash(&canonical::bytes(&hash));
    let template = Template { release, chart: Vec::new(), values, version, apis };
    let pinned = pinned.map(|it| (named, it));
    Ok(Input { template, chart, pinned, source, source_object, is_whole, secrets, hash })
}

/// The version of Kubernetes and the APIs that a cluster has reported.
fn capabilities(side: &Side, cluster: &str) -> (String, Vec<String>) {
    let stored = side.hub.cache.value(&CLUSTER.key("", cluster)).unwrap_or_default();
    let clusters = side.hub.fleet.clusters();
    let mut apis = Vec::new();
    let served =
        clusters.iter().filter(|it| it.name == cluster).filter_map(|it| it.apis.as_deref());
    for (version, kinds) in served.flatten() {
        apis.push(version.clone());
        apis.extend(kinds.iter().map(|it| format!("{version}/{it}")));
    }
    (object::text(&stored, "/status/kubernetesVersion").to_owned(), apis)
}

pub(super) struct Archive {
    pub used: Vec<u8>,
    /// The chart as its source has it, if the hub keeps other files under the same version.
    pub ignored: Option<Vec<u8>>,
}

impl From<Vec<u8>> for Archive {
    fn from(used: Vec<u8>) -> Self {
        Self { used, ignored: None }
    }
}

/// `is_public`: the HelmRepository is new or changed, so it gets no credentials.
pub(super) async fn archive(
    side: &Side,
    input: &Input,
    is_public: bool,
) -> Result<Archive, String> {
    if let Some((chart, artifact)) = input.pinned.as_ref().filter(|_| !is_public) {
        return Ok(side.stored_charts.archive(chart, artifact).await?.into());
    }
    if let Some(chart) = &input.chart {
        let public = is_public.then(|| input.source_object.clone());
        let built = side.charts.preview(chart.clone(), public).await?;
        let kept = if is_public { None } else { kept_archive(side, chart, &built.version).await };
        return Ok(match kept.filter(|it| *it != built.archive) {
            Some(used) => Archive { used, ignored: Some(built.archive) },
            None => built.archive.into(),
        });
    }
    let reader = &input.template.release.metadata;
    let files = SourceFiles::for_reader(&side.hub.cache, &input.source, reader);
    let files = files.map_err(|it| it.to_string())?;
    let git = side.git.clone();
    let packed = tokio::task::spawn_blocking(move || files.archive(&git)).await;
    packed.map_err(|it| it.to_string())?.map(Archive::from).map_err(|it| it.to_string())
}

/// The hub builds a chart again only for another version, however its templates change in Git.
async fn kept_archive(side: &Side, chart: &Value, version: &str) -> Option<Vec<u8>> {
    let key = ObjectKey::of(chart);
    let stored = side.hub.cache.value(&key)?;
    let artifact = Artifact::deserialize(&stored["status"]["artifact"]).ok()?;
    let is_same = |field: &&str| stored["spec"][field] == chart["spec"][field];
    if artifact.revision != version || !["chart", "sourceRef"].iter().all(is_same) {
        return None;
    }
    side.stored_charts.archive(&key, &artifact).await.ok()
}
