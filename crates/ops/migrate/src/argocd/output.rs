//! Names the converted objects, and adds their Namespaces and policies.

use std::collections::BTreeMap;

use kogge_api::{
    kind::{GIT_REPOSITORY, HELM_RELEASE, KUSTOMIZATION},
    placing::{owner_selector, policy},
};
use kogge_model::object::text;
use serde_json::{Value, json};

use super::{
    app::{App, Clusters, Part, sanitized},
    fields::{merge, put},
    input::Input,
    source::Source,
};

/// Helm's limit for the name of a release. It also fits into a label.
const LONGEST_NAME: usize = 53;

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
}

impl<'a> Output<'a> {
    pub fn new(input: &'a Input) -> Self {
        let namespaces = [(input.namespace.clone(), json!({}))].into();
        let (sources, names, rules, objects) = Default::default();
        Self { input, namespaces, sources, names, rules, objects }
    }

    /// Adds the objects of an Application. Returns the selectors of the objects that these create.
    pub fn add(&mut self, app: &App, account: Option<&str>) -> Vec<Value> {
        let mut selectors = Vec::new();
        for part in &app.parts {
            let name = self.unique(part.kind, &app.name);
            let mut spec = self.with_source(part);
            put(&mut spec, "serviceAccountName", account);
            put(&mut spec, "suspend", !part.obstacles.is_empty());
            if let Some(namespace) = spec["targetNamespace"].as_str() {
                let metadata = self.namespaces.entry(namespace.to_owned()).or_default();
                merge(metadata, app.namespace_metadata.clone());
            }
            selectors.push(owner_selector(part.kind, &self.input.namespace, &name));
            let mut object = self.object(part.kind, &name, &spec);
            put(&mut object, "metadata.labels", app.labels.clone());
            self.objects.push(object);
        }
        let name = format!("argocd-{}", self.unique("policy", &app.name));
        let mut policy = policy(&name, &selectors, &affinity(&app.clusters));
        if self.input.overwrites {
            policy["spec"]["conflictResolution"] = "Overwrite".into();
        }
        self.rules.push(policy);
        selectors
    }

    fn with_source(&mut self, Part { kind, spec, source, .. }: &Part) -> Value {
        let known = self.sources.iter().find(|it| it.0 == *source).map(|it| it.1.clone());
        let name = known.unwrap_or_else(|| {
            let url = text(&source.spec, "/url").trim_end_matches('/').trim_end_matches(".git");
            let name = self.unique(source.kind, url.rsplit(['/', '@']).next().unwrap_or(url));
            self.objects.push(self.object(source.kind, &name, &source.spec));
            self.sources.push((source.clone(), name.clone()));
            name
        });
        let field = match (*kind, source.kind) {
            ("Kustomization", _) => "sourceRef",
            (_, "OCIRepository") => "chartRef",
            _ => "chart.spec.sourceRef",
        };
        let mut spec = spec.clone();
        put(&mut spec, field, json!({"kind": source.kind, "name": name}));
        spec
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
        let wanted = sanitized(&sanitized(wanted).chars().take(LONGEST_NAME).collect::<String>());
        let (mut name, mut number) = ((kind, wanted.clone()), 1);
        while self.names.contains(&name) {
            number += 1;
            name.1 = format!("{wanted}-{number}");
        }
        self.names.push(name.clone());
        name.1
    }

    /// Returns all objects in an order in which they can be applied.
    pub fn finish(self) -> Vec<Value> {
        let namespaces = self.namespaces.into_iter().map(|(name, mut metadata)| {
            metadata["name"] = name.into();
            json!({"apiVersion": "v1", "kind": "Namespace", "metadata": metadata})
        });
        namespaces.chain(self.rules).chain(self.objects).collect()
    }
}

pub fn affinity(clusters: &Clusters) -> Value {
    let mut affinity = json!({});
    match clusters {
        Clusters::Named(names) => affinity["clusterNames"] = json!(names),
        Clusters::Selected(selector) => put(&mut affinity, "labelSelector", selector.clone()),
    }
    affinity
}
