//! Names the converted objects, and adds their Namespaces and policies.

use std::collections::{BTreeMap, BTreeSet};

use kogge_api::{
    kind::{GIT_REPOSITORY, HELM_RELEASE, KUSTOMIZATION},
    placing::{owner_selector, policy},
};
use kogge_argo::set::values::merge;
use kogge_gotemplate::normalize;
use kogge_model::{Labels, Selector, object::text};
use serde_json::{Value, json};

use super::{
    app::{App, Clusters, Override, Part, is_clusters_own},
    fields::{is_set, put},
    input::{IN_CLUSTER_NAME, IN_CLUSTER_SERVER, Input, SECRET_TYPE},
    source::Source,
};
use crate::parent::{self, Specs};

/// Helm's limit for the name of a release. It also fits into a label.
const LONGEST_NAME: usize = 53;
/// A Namespace or a role may reach a cluster after the first attempt of an instance.
const RETRY_INTERVAL: &str = "30s";

pub struct Output<'a> {
    input: &'a Input,
    /// The metadata of each Namespace.
    namespaces: BTreeMap<String, Value>,
    /// Applications share equal sources.
    sources: Vec<(Source, String)>,
    /// The kind and the name of each object that is named here.
    names: Vec<(&'static str, String)>,
    /// Roles, policies and rollouts. They precede the objects that they apply to.
    pub rules: Vec<Value>,
    objects: Vec<Value>,
    /// The selector of each object that instances need on their clusters, with these clusters.
    needed: Vec<(Value, Clusters)>,
}

impl<'a> Output<'a> {
    pub fn new(input: &'a Input) -> Self {
        let namespaces = [(input.namespace.clone(), json!({}))].into();
        let (sources, names, rules, objects, needed) = Default::default();
        Self { input, namespaces, sources, names, rules, objects, needed }
    }

    /// Adds the objects of an Application. Returns the selectors of its parents, or else of the
    /// templates that its objects create.
    pub fn add(&mut self, app: &App, account: Option<&str>) -> Vec<Value> {
        let mut selectors = Vec::new();
        let mut overrides = Vec::new();
        for (at, part) in app.parts.iter().enumerate() {
            let name = self.unique(part.kind, &app.name);
            let spec = self.spec(app, part, account);
            let mut object = self.object(part.kind, &name, &spec);
            put(&mut object, "metadata.labels", app.labels.clone());
            self.add_namespace(app, &spec);
            if app.has_instances {
                parent::mark(&mut object);
                if matches!(app.clusters, Clusters::Selected(_)) {
                    object["metadata"]["annotations"][kogge_flux::ALLOW_NO_CLUSTERS] =
                        "true".into();
                }
                selectors.push(parent::selector(&object));
                overrides.extend(self.override_policy(&mut object, app, at, account));
            } else {
                selectors.push(owner_selector(part.kind, &self.input.namespace, &name));
            }
            self.objects.push(object);
        }
        let mut policy = self.policy(&app.name, &selectors, &app.clusters);
        // Without its overrides, an instance would have the wrong values or the wrong namespace.
        let names: Value = overrides.iter().map(|it| text(it, "/metadata/name")).collect();
        put(&mut policy, "spec.dependentOverrides", names);
        self.rules.extend(overrides);
        self.rules.push(policy);
        selectors
    }

    /// An instance acts as the ServiceAccount of its project on each cluster.
    pub fn place_roles(&mut self, rights: &[Value], app: &App) {
        let is_used = |rule: &&Value| {
            let namespace = &rule["metadata"]["namespace"];
            namespace.is_null()
                || app.parts.iter().any(|it| it.spec["targetNamespace"] == *namespace)
        };
        for it in rights
            .iter()
            .filter(|it| kogge_model::object::group(it) == kogge_model::well_known::RBAC_GROUP)
            .filter(is_used)
        {
            self.need(parent::selector(it), &app.clusters);
        }
    }

    fn policy(&mut self, name: &str, selectors: &[Value], clusters: &Clusters) -> Value {
        let name = format!("argocd-{}", self.unique("policy", name));
        let mut affinity = affinity(clusters);
        put(&mut affinity, "exclude", Vec::from_iter(self.excluded(clusters)));
        let mut policy = policy(&name, selectors, &affinity);
        if self.input.overwrites {
            policy["spec"]["conflictResolution"] = "Overwrite".into();
        }
        policy
    }

    /// No selector of Argo CD selects its own cluster while that has no Secret. Returns its name if
    /// the selector would do so in the fleet.
    fn excluded(&self, clusters: &Clusters) -> Option<&str> {
        let Clusters::Selected(selector) = clusters else { return None };
        let is_match =
            Selector::from_value(&fleet_selector(selector)).ok()?.matches(&Labels::new());
        let names = &self.input.clusters;
        let name = names.get(IN_CLUSTER_NAME).or(names.get(IN_CLUSTER_SERVER));
        (is_match && is_set(selector) && self.input.lacks_own_secret())
            .then(|| name.map_or(IN_CLUSTER_NAME, String::as_str))
    }

    fn spec(&mut self, app: &App, part: &Part, account: Option<&str>) -> Value {
        let mut spec = part.spec.clone();
        put(&mut spec, source_field(part), self.reference(&part.source));
        put(&mut spec, "serviceAccountName", account);
        put(&mut spec, "suspend", !part.obstacles.is_empty());
        if app.has_instances && part.kind == HELM_RELEASE.name {
            put(&mut spec, "install.createNamespace", account.is_none());
        } else if app.has_instances && spec["retryInterval"].is_null() {
            spec["retryInterval"] = RETRY_INTERVAL.into();
        }
        spec
    }

    fn override_policy(
        &mut self,
        object: &mut Value,
        app: &App,
        at: usize,
        account: Option<&str>,
    ) -> Option<Value> {
        let name = format!("argocd-{}", self.unique("override", text(object, "/metadata/name")));
        let Clusters::Named(names) = &app.clusters else {
            let part = &app.parts[at];
            let mut rules = Vec::from_iter(parent::move_names(object));
            rules.extend(part.overrides.iter().map(|it| self.override_rule(part, it)));
            return (!rules.is_empty()).then(|| parent::override_policy(object, &name, &rules));
        };
        let mut specs = Specs::new();
        for name in names {
            let part = &app.variants.get(name).unwrap_or(&app.parts)[at];
            specs.insert(name.clone(), self.spec(app, part, account));
        }
        parent::set_spec(object, &name, &specs)
    }

    fn override_rule(&mut self, part: &Part, given: &Override) -> Value {
        let mut changes = given.changes.clone();
        if let Some(source) = &given.source {
            let path = format!("/spec/{}", source_field(part).replace('.', "/"));
            changes.extend(parent::changes(&path, &Value::Null, &self.reference(source)));
        }
        let mut rule = json!({"overriders": {"plaintext": changes}});
        put(&mut rule, "targetCluster", given.target.clone());
        rule
    }

    fn add_namespace(&mut self, app: &App, spec: &Value) {
        let Some(name) = spec["targetNamespace"].as_str().filter(|it| !is_clusters_own(it)) else {
            return;
        };
        if spec["install"]["createNamespace"] == true && !is_set(&app.namespace_metadata) {
            return;
        }
        merge(self.namespaces.entry(name.to_owned()).or_default(), app.namespace_metadata.clone());
        if app.has_instances {
            self.need(
                json!({"apiVersion": "v1", "kind": "Namespace", "name": name}),
                &app.clusters,
            );
        }
    }

    /// For a label selector the object goes to all clusters. Otherwise a changed label would remove
    /// it while the instance still runs.
    fn need(&mut self, selector: Value, clusters: &Clusters) {
        let at =
            self.needed.iter().position(|(known, _)| *known == selector).unwrap_or_else(|| {
                self.needed.push((selector, Clusters::Named(BTreeSet::new())));
                self.needed.len() - 1
            });
        let (_, needed) = &mut self.needed[at];
        match (needed, clusters) {
            (Clusters::Named(all), Clusters::Named(more)) => all.extend(more.iter().cloned()),
            (all, _) => *all = Clusters::Selected(Value::Null),
        }
    }

    /// Adds a source unless the output has it. Returns the reference to it.
    fn reference(&mut self, source: &Source) -> Value {
        let known =
            self.sources.iter().find(|(known, _)| known == source).map(|(_, name)| name.clone());
        let name = known.unwrap_or_else(|| {
            let url = text(&source.spec, "/url").trim_end_matches('/').trim_end_matches(".git");
            let name = self.unique(source.kind, url.rsplit(['/', '@']).next().unwrap_or(url));
            self.objects.push(self.object(source.kind, &name, &source.spec));
            self.sources.push((source.clone(), name.clone()));
            name
        });
        json!({"kind": source.kind, "name": name})
    }

    fn object(&self, kind: &str, name: &str, spec: &Value) -> Value {
        let version = match kind {
            "Kustomization" => KUSTOMIZATION.api_version(),
            "HelmRelease" => HELM_RELEASE.api_version(),
            _ => GIT_REPOSITORY.api_version(),
        };
        json!({"apiVersion": version, "kind": kind, "spec": spec,
            "metadata": {"name": name, "namespace": self.input.namespace}})
    }

    /// Adds a number to a name that is taken.
    fn unique(&mut self, kind: &'static str, wanted: &str) -> String {
        let wanted = normalize(&normalize(wanted).chars().take(LONGEST_NAME).collect::<String>());
        let mut name = wanted.clone();
        let mut number = 1;
        while self.names.contains(&(kind, name.clone())) {
            number += 1;
            name = format!("{wanted}-{number}");
        }
        self.names.push((kind, name.clone()));
        name
    }

    /// Returns all objects in an order in which they can be applied.
    pub fn finish(mut self) -> Vec<Value> {
        let mut needed = std::mem::take(&mut self.needed);
        while let Some((_, clusters)) = needed.first().cloned() {
            let selectors: Vec<Value> = needed
                .extract_if(.., |(_, needing)| *needing == clusters)
                .map(|(selector, _)| selector)
                .collect();
            let policy = self.policy("prerequisites", &selectors, &clusters);
            self.rules.push(policy);
        }
        let namespaces = self.namespaces.into_iter().map(|(name, mut metadata)| {
            metadata["name"] = name.into();
            json!({"apiVersion": "v1", "kind": "Namespace", "metadata": metadata})
        });
        namespaces.chain(self.rules).chain(self.objects).collect()
    }
}

fn source_field(part: &Part) -> &'static str {
    match (part.kind, part.source.kind) {
        ("Kustomization", _) => "sourceRef",
        (_, "OCIRepository") => "chartRef",
        _ => "chart.spec.sourceRef",
    }
}

/// Removes the label that all Secrets of Argo CD's clusters have, and no Cluster.
pub fn fleet_selector(selector: &Value) -> Value {
    let mut selector = selector.clone();
    if let Some(Value::Object(labels)) = selector.get_mut("matchLabels") {
        labels.remove(SECRET_TYPE);
    }
    if let Some(Value::Array(expressions)) = selector.get_mut("matchExpressions") {
        let is_positive = |it: &Value| it["operator"] == "In" || it["operator"] == "Exists";
        expressions.retain(|it| it["key"] != SECRET_TYPE || !is_positive(it));
    }
    selector
}

pub fn affinity(clusters: &Clusters) -> Value {
    let mut affinity = json!({});
    match clusters {
        Clusters::Named(names) => affinity["clusterNames"] = json!(names),
        Clusters::Selected(selector) => {
            put(&mut affinity, "labelSelector", fleet_selector(selector));
        }
    }
    affinity
}
