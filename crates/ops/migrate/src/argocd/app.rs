//! Converts one Application to sources, Kustomizations and HelmReleases without names.

use std::collections::{BTreeMap, BTreeSet};

use kogge_argo::set::values::flatten;
use kogge_gotemplate::normalize;
use kogge_model::{ObjectKey, object};
use serde_json::{Value, json};

use super::{
    charts::Search,
    fields::{Fields, is_set, put},
    findings::{self, Check},
    helm,
    input::{IN_CLUSTER_NAME, Input},
    manifests, project,
    source::{INTERVAL, Origin, Source},
    sync::SyncPolicy,
};

/// An Application, given or generated.
pub struct Application {
    pub object: Value,
    /// The label selector of a clusters generator. The Application stands for all its clusters.
    pub selector: Option<Value>,
    pub is_staged: bool,
}

/// The clusters of an Application.
#[derive(Clone, Debug, PartialEq)]
pub enum Clusters {
    Named(BTreeSet<String>),
    Selected(Value),
}

/// A Kustomization or a HelmRelease, with its source.
#[derive(Clone, Debug, PartialEq)]
pub struct Part {
    pub kind: &'static str,
    pub spec: Value,
    pub source: Source,
    /// The reasons why it is suspended.
    pub obstacles: BTreeSet<&'static str>,
    pub overrides: Vec<Override>,
    /// The search for system objects in a chart of a checkout. `None` for other parts.
    pub search: Option<Search>,
}

impl Part {
    pub fn new(kind: &'static str, source: Source) -> Self {
        let spec = json!({"interval": INTERVAL});
        Self { kind, spec, source, obstacles: BTreeSet::new(), overrides: Vec::new(), search: None }
    }
}

/// A change of a part on some of the clusters of a selector.
#[derive(Clone, Debug, PartialEq)]
pub struct Override {
    /// The `targetCluster` of an override rule.
    pub target: Value,
    /// Its `plaintext` overriders.
    pub changes: Vec<Value>,
    pub source: Option<Source>,
}

impl Override {
    pub fn is_empty(&self) -> bool {
        self.changes.is_empty() && self.source.is_none()
    }
}

#[derive(Clone)]
pub struct App {
    pub name: String,
    pub project: String,
    pub labels: Value,
    pub clusters: Clusters,
    /// The labels and annotations of the destination's Namespace.
    pub namespace_metadata: Value,
    pub parts: Vec<Part>,
    /// Whether its parts get an instance for each cluster, and make no templates.
    pub has_instances: bool,
    /// By cluster: the parts that replace `parts` there.
    pub variants: BTreeMap<String, Vec<Part>>,
}

/// The settings that all sources of an Application share.
pub struct Context<'a> {
    pub input: &'a Input,
    /// The Application as it is written.
    pub object: &'a Value,
    pub name: String,
    pub namespace: String,
    pub is_for_any_cluster: bool,
    pub sync: SyncPolicy,
    /// The sources with a `ref`, by that name.
    pub references: BTreeMap<String, Origin<'a>>,
}

/// Returns the Application and the notes about it, or the reason why it is left out.
pub fn convert(
    application: &Application,
    input: &Input,
) -> Result<(App, BTreeSet<String>), String> {
    let mut spec = Fields::new("spec", application.object["spec"].clone());
    let name = normalize(object::name(&application.object));
    if name.is_empty() {
        return Err("metadata.name: it is empty".to_owned());
    }
    let project = spec.text("project");
    let cluster = destination(&mut spec, input);
    let cluster = if application.selector.is_some() { None } else { Some(cluster?) };
    let clusters = match &cluster {
        Some((server, name)) => {
            Clusters::Named([fleet_name(server, name, &mut spec, input)?].into())
        }
        None => Clusters::Selected(application.selector.clone().unwrap_or_default()),
    };
    let context = Context {
        input,
        object: &application.object,
        name: name.clone(),
        namespace: namespace(&mut spec),
        is_for_any_cluster: application.selector.is_some(),
        sync: SyncPolicy::take(&mut spec, &application.object, application.is_staged),
        references: references(&application.object, input),
    };
    let mut parts = parts(&mut spec, &context)?;
    // A source may replace the destination's namespace. The project gets roles in each of them.
    let used = parts.iter().map(|it| object::text(&it.spec, "/targetNamespace"));
    let mut has_instances =
        input.has_chart_instances && parts.iter().any(|it| it.kind == "HelmRelease");
    for namespace in used.chain([context.namespace.as_str()]) {
        if namespace.contains(['{', '<']) {
            let why = format!("{namespace} is no namespace; its generator lacks a parameter");
            return Err(spec.about("destination", &why));
        }
        project::check(input, &application.object, cluster.as_ref(), namespace)?;
        if is_clusters_own(namespace) {
            has_instances = true;
        } else if !kogge_engine::bindings::may_be_template(&ObjectKey::new(
            "", "Pod", namespace, &name,
        )) {
            return Err(spec.about("destination", &format!("kogge places nothing in {namespace}")));
        }
    }
    for part in parts.iter_mut().filter(|_| project::is_missing(input, &project)) {
        part.obstacles.insert("its AppProject is not in the input, so it would have no limits");
    }
    let mut namespace_metadata = json!({});
    for map in ["labels", "annotations"] {
        let field = format!("syncPolicy.managedNamespaceMetadata.{map}");
        put(&mut namespace_metadata, map, spec.take(&field));
    }
    let labels = application.object["metadata"]["labels"].clone();
    let mut notes = spec.finish();
    notes.extend(annotation_notes(&application.object));
    let variants = BTreeMap::new();
    let app =
        App { name, project, labels, clusters, namespace_metadata, parts, has_instances, variants };
    Ok((app, notes))
}

/// Users write `*` for manifests that name their own namespaces.
fn namespace(spec: &mut Fields) -> String {
    Some(spec.text("destination.namespace")).filter(|it| it != "*").unwrap_or_default()
}

/// Whether a namespace belongs to the components of each cluster.
pub fn is_clusters_own(namespace: &str) -> bool {
    namespace.starts_with("kube-")
}

/// Returns the server and the name of the destination. One of them may be empty.
fn destination(spec: &mut Fields, input: &Input) -> Result<(String, String), String> {
    let server = spec.text("destination.server");
    let name = spec.text("destination.name");
    if server.is_empty() && name.is_empty() {
        return Err(spec.about("destination", "it has neither a server nor a name"));
    }
    let is_it = |(own_server, own_name): &(String, String)| {
        if name.is_empty() { *own_server == server } else { *own_name == name }
    };
    Ok(input.known_clusters().find(is_it).unwrap_or((server, name)))
}

pub fn fleet_name(
    server: &str,
    name: &str,
    spec: &mut Fields,
    input: &Input,
) -> Result<String, String> {
    if let Some(given) = input.clusters.get(name).or(input.clusters.get(server)) {
        return Ok(given.clone());
    }
    if name.is_empty() {
        let hint = format!("the cluster's name is unknown; add --cluster {server}=NAME");
        return Err(spec.about("destination.server", &hint));
    }
    let new = normalize(name).replace('.', "-");
    if new != name || name == IN_CLUSTER_NAME {
        spec.note("destination", &format!("is the cluster {new}; see --cluster {name}=NAME"));
    }
    Ok(new)
}

fn references<'a>(app: &Value, input: &'a Input) -> BTreeMap<String, Origin<'a>> {
    let sources = object::items(app, "/spec/sources").iter();
    let named = sources.filter_map(|it| Some((it["ref"].as_str()?.to_owned(), it.clone())));
    named.map(|(name, it)| (name, Origin::take(&mut Fields::new("", it), input))).collect()
}

fn parts(spec: &mut Fields, context: &Context<'_>) -> Result<Vec<Part>, String> {
    // Argo CD ignores `source` beside `sources`.
    let mut found = spec.each("sources", |it| part(it, context));
    if found.is_empty() {
        let source = spec.take("source");
        found.push(spec.nested("source", source, |it| part(it, context)));
    }
    let found: Vec<_> = found.into_iter().collect::<Result<_, _>>()?;
    let mut parts: Vec<Part> = found.into_iter().flatten().collect();
    if parts.iter().any(|it| it.kind == "HelmRelease") {
        context.sync.check_release(spec);
    }
    for part in parts.iter_mut().filter(|_| !context.sync.is_automated) {
        part.obstacles.insert("Argo CD syncs it only by hand");
    }
    if parts.is_empty() {
        Err(spec.about("sources", "none has a path or a chart"))
    } else {
        Ok(parts)
    }
}

/// Returns `None` for a source that only provides value files.
fn part(source: &mut Fields, context: &Context<'_>) -> Result<Option<Part>, String> {
    let written = source.rest().clone();
    let has_content = is_set(source.get("path")) || is_set(source.get("chart"));
    let origin = Origin::take(source, context.input);
    source.take("name");
    if origin.url.is_empty() {
        return Err(source.about("repoURL", "it is missing"));
    }
    if source.get("plugin").is_object() {
        return Err(source.about("plugin", "kogge runs no plugins"));
    }
    if !source.text("ref").is_empty() && !has_content {
        return Ok(None);
    }
    let is_chart = is_set(source.get("chart"))
        || source.get("helm").is_object()
        || (origin.has("Chart.yaml") && !source.get("kustomize").is_object());
    let mut part = if is_chart {
        helm::convert(source, &origin, context)?
    } else {
        manifests::convert(source, &origin, context)
    };
    let rendered = findings::render(&written, context);
    Check { source, part: &mut part }.run(&rendered, &origin, &context.namespace);
    Ok(Some(part))
}

/// Annotations configure Argo CD's notifications, its image updater and the order of syncs.
pub fn annotation_notes(object: &Value) -> impl Iterator<Item = String> {
    let names = flatten(&object["metadata"]["annotations"], false).into_iter().map(|it| it.0);
    let names = names.filter(|it| it.contains("argoproj.io/") && !it.ends_with("/tracking-id"));
    names.map(|it| format!("metadata.annotations.{it}: not carried over"))
}
