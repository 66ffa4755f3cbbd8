//! Writes the sources that Applications read, with their credentials, and deletes unused ones.

use std::{sync::Mutex, time::Duration};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use kogge_api::{
    argo::{APPLICATION, Definition, PROJECT, SECRET_TYPE, SetDefinition, Source},
    hub_annotations::DERIVED_FROM,
    kind::{GIT_REPOSITORY, HELM_CHART, KUSTOMIZATION},
};
use kogge_argo::{
    credentials::{AUTHORITIES, GITHUB_APP, KNOWN_HOSTS, Settings},
    project, set,
    sources::{self, PREFIX, SourceObject},
};
use kogge_client::Error;
use kogge_engine::{
    cache::Changed,
    links::Links,
    runner::{Controller, Requeue},
};
use kogge_flux_core::{applications::project_of, context::Shared};
use kogge_model::{ObjectKey, locks, object};
use serde_json::{Map, Value, json};

use super::{RETRY, is_derived_from, is_younger, remove, write};

/// The time for which a new source stays without a reader, and between two searches for one.
const UNUSED: Duration = Duration::from_mins(10);

pub struct SourcesController {
    hub: Shared,
    /// From each Kustomization to the sources of its Application.
    readers: Mutex<Links>,
}

impl SourcesController {
    pub fn new(hub: Shared) -> Self {
        Self { hub, readers: Mutex::default() }
    }

    /// The source with its project, if some reader may use it. The hub fetches no other URL.
    fn wanted(&self, key: &ObjectKey, readers: &[ObjectKey]) -> Option<(SourceObject, String)> {
        let cache = &self.hub.cache;
        readers.iter().find_map(|reader| {
            let reader = cache.unmanaged(reader)?;
            let (mut all, project) = sources_of(&reader)?;
            if let Some(definition) = Definition::of(&reader) {
                let limits = project_of(cache, &key.namespace, &definition).ok()?;
                all.retain(|it| limits.allows_source(it));
            }
            let mut objects = all.iter().flat_map(|it| sources::objects(it, &project));
            Some((objects.find(|it| it.name == key.name)?, project::named(&project).to_owned()))
        })
    }

    fn settings(&self, namespace: &str) -> Settings {
        let cache = &self.hub.cache;
        let secrets = cache.select("", "Secret", |own, _| own == namespace).into_iter();
        let secrets = secrets.filter(|(_, it)| it.mentions(SECRET_TYPE)).map(|(_, it)| it.value());
        let config_map = |name| {
            cache.value(&ObjectKey::new("", "ConfigMap", namespace, name)).unwrap_or_default()
        };
        Settings {
            secrets: secrets.collect(),
            known_hosts: config_map(KNOWN_HOSTS),
            authorities: config_map(AUTHORITIES),
        }
    }

    /// The Secret with the credentials of a source, if it has any, and then the source.
    fn manifests(&self, key: &ObjectKey, source: SourceObject, project: &str) -> Vec<Value> {
        let SourceObject { kind, mut spec, url, .. } = source;
        let metadata = json!({"name": key.name, "namespace": key.namespace,
            "annotations": {DERIVED_FROM: APPLICATION.name}});
        let mut all = Vec::new();
        let data = self.settings(&key.namespace).data(&url, project);
        if kind != HELM_CHART && !data.is_empty() {
            let own = json!({"name": key.name});
            if kind != GIT_REPOSITORY
                && ["ca.crt", "tls.crt"].iter().any(|it| data.contains_key(it))
            {
                spec["certSecretRef"] = own.clone();
            }
            if kind == GIT_REPOSITORY && data.contains_key(GITHUB_APP) {
                spec["provider"] = "github".into();
            }
            if kind == GIT_REPOSITORY || data.contains_key("password") {
                spec["secretRef"] = own;
            }
            let encoded =
                data.into_iter().map(|(key, it)| (key.to_owned(), STANDARD.encode(it).into()));
            let data: Map<_, _> = encoded.collect();
            all.push(
                json!({"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "data": data}),
            );
        }
        all.push(json!({"apiVersion": kind.api_version(), "kind": kind.name,
            "metadata": metadata, "spec": spec}));
        all
    }

    /// Deletes an object that this controller has written.
    async fn remove_own(&self, key: &ObjectKey) -> Result<(), Error> {
        match self.hub.cache.value(key).filter(|it| is_derived_from(it, APPLICATION)) {
            Some(stored) => remove(&self.hub, &stored).await,
            None => Ok(()),
        }
    }

    /// An undo of a rollout may return to a source that no Application names now.
    fn is_kept(&self, key: &ObjectKey) -> bool {
        let hub = &self.hub;
        let mut charts = hub.cache.all(HELM_CHART.group, HELM_CHART.name).into_iter();
        hub.cache.value(key).is_some_and(|it| is_younger(hub, &it, UNUSED))
            || !hub.fleet.staged_artifacts(key).is_empty()
            || charts.any(|(chart, stored)| chart != *key && stored.mentions(&key.name))
    }

    fn all_in(&self, namespace: &str) -> Vec<ObjectKey> {
        let all = self
            .hub
            .cache
            .select(KUSTOMIZATION.group, KUSTOMIZATION.name, |own, _| own == namespace);
        let links = locks::lock(&self.readers);
        all.iter().flat_map(|(key, _)| links.targets(key)).cloned().collect()
    }
}

/// The sources of an Application or of a set's generators, with their project.
fn sources_of(kustomization: &Value) -> Option<(Vec<Source>, String)> {
    if let Some(SetDefinition { spec, .. }) = SetDefinition::of(kustomization) {
        return Some((set::sources(&spec), set::convert::project(&spec).to_owned()));
    }
    let Definition { spec, .. } = Definition::of(kustomization)?;
    Some((spec.all_sources().to_vec(), spec.project))
}

/// The sources of a Kustomization, if it names those that follow from its Application.
pub(super) fn keys_of(kustomization: &Value) -> Vec<ObjectKey> {
    let is_derived = object::text(kustomization, "/spec/sourceRef/name").starts_with(PREFIX);
    let Some((all, project)) = sources_of(kustomization).filter(|_| is_derived) else {
        return Vec::new();
    };
    let all = all.iter().flat_map(|it| sources::objects(it, &project));
    all.map(|it| it.kind.key(object::namespace(kustomization), &it.name)).collect()
}

impl Controller for SourcesController {
    const NAME: &'static str = "application-sources";

    fn index(&self, change: &Changed) -> Vec<ObjectKey> {
        let has_source = change.object.iter().chain(&change.previous).any(|it| it.mentions(PREFIX));
        if !KUSTOMIZATION.matches(&change.key) || !has_source || change.is_status_only() {
            return Vec::new();
        }
        let now = change.value().map(keys_of).unwrap_or_default();
        let mut links = locks::lock(&self.readers);
        let affected = [links.targets(&change.key), &now].concat();
        links.set(&change.key, now);
        affected
    }

    fn affected_keys(&self, change: &Changed) -> Vec<ObjectKey> {
        let key = &change.key;
        let mut versions = change.object.iter().chain(&change.previous);
        let is_setting = match (key.group.as_str(), key.kind.as_str()) {
            ("", "Secret") => {
                key.name.starts_with(PREFIX) || versions.any(|it| it.mentions(SECRET_TYPE))
            }
            ("", "ConfigMap") => [KNOWN_HOSTS, AUTHORITIES].contains(&key.name.as_str()),
            _ => PROJECT.matches(key),
        };
        if is_setting {
            return self.all_in(&key.namespace);
        }
        let is_own = key.group == GIT_REPOSITORY.group && key.name.starts_with(PREFIX);
        Vec::from_iter((is_own && !change.is_status_only()).then(|| key.clone()))
    }

    async fn reconcile(&self, key: &ObjectKey) -> Result<Requeue, Error> {
        let secret = ObjectKey::new("", "Secret", &key.namespace, &key.name);
        let readers: Vec<_> = locks::lock(&self.readers).referrers(key).cloned().collect();
        let Some((source, project)) = self.wanted(key, &readers) else {
            if !readers.is_empty() || self.hub.recovery.is_active() || self.is_kept(key) {
                return Ok(Some(UNUSED));
            }
            self.remove_own(&secret).await?;
            return self.remove_own(key).await.map(|()| None);
        };
        let manifests = self.manifests(key, source, &project);
        let has_secret = manifests.len() > 1;
        for manifest in manifests {
            if let Err(error) = write(&self.hub, manifest).await? {
                tracing::warn!(object = %key, error, "could not write the source of an Application");
                return Ok(Some(RETRY));
            }
        }
        if !has_secret {
            self.remove_own(&secret).await?;
        }
        Ok(None)
    }
}
