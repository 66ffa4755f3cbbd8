//! The objects of a backup in the order of their restore. Each has a position in that order.

use std::{
    hash::{DefaultHasher, Hash as _, Hasher as _},
    ops::Range,
    sync::Arc,
};

use kogge_api::reason;
use kogge_backup::{
    FieldError, ObjectRef, Outcome, Preparation, Prepared, Problem, Report, RestoreRules,
    StorageClasses, waves,
};
use kogge_bucket::{Entry, Objects};
use kogge_model::well_known::{SYSTEM_NAMESPACE, TRUSTED_NAMESPACES};
use kogge_model::{Resource, object::text};
use serde_json::Value;

use super::options::{Contents, Restoring};
use crate::{
    api::{Api, DEFINITIONS, NAMESPACES, discovery::Discovery, pages::Pages},
    error::Error,
};

const DAMAGED: &str = "Damaged";
const NO_SUCH_RESOURCE: &str = "NoSuchResource";
const NO_SUCH_VERSION: &str = "NoSuchVersion";

pub struct Plan {
    pub rules: RestoreRules,
    pub objects: Arc<Objects>,
    /// Each resource with its positions.
    pub resources: Vec<(String, Range<usize>)>,
    pub waves: Vec<Range<usize>>,
    /// For each position, whether its resource and namespace are selected.
    pub candidates: Vec<bool>,
}

/// A selected object of the backup.
pub struct Loaded {
    /// The key in Velero's resource list, such as `apps/v1/Deployment`.
    pub kind: String,
    /// The object's place at the target.
    pub at: ObjectRef,
    pub step: Step,
}

pub enum Step {
    /// The outcome does not depend on the target.
    Settled(Outcome),
    /// The target serves none of the object's versions.
    Unserved(Problem),
    Ready(Resource, Box<Prepared>),
}

impl Plan {
    /// Positions depend only on the backup, since discovery changes during a restore.
    pub async fn new(
        api: &Api,
        backup: &Contents,
        options: &Restoring,
        target: &Discovery,
    ) -> Result<Self, Error> {
        let objects = backup.objects.clone();
        let rules = rules(backup, options, target)?;
        let classes = storage_classes(api, &rules).await?;
        let mut rules = rules.with_storage_classes(classes);
        if rules.is_into_hub() {
            // A user who may not read the list may not write into those namespaces either.
            let path = Resource::config_maps().path(SYSTEM_NAMESPACE, Some(TRUSTED_NAMESPACES));
            rules = rules.with_trusted(&api.json(&path).await?.unwrap_or_default());
        }
        let mut resources = Vec::new();
        let mut ranges = Vec::new();
        let mut candidates = Vec::new();
        for wave in waves(objects.resources().map(str::to_owned), rules.is_into_hub()) {
            let wave_start = candidates.len();
            for id in wave {
                let start = candidates.len();
                let entries = objects.entries(&id);
                candidates.extend(entries.iter().map(|it| rules.may_select(&id, it.namespace())));
                resources.push((id, start..candidates.len()));
            }
            ranges.push(wave_start..candidates.len());
        }
        Ok(Self { rules, objects, resources, waves: ranges, candidates })
    }

    /// Changes with the order of the resources, which another release of kogge may alter.
    pub fn fingerprint(&self) -> String {
        let mut hasher = DefaultHasher::new();
        self.resources.hash(&mut hasher);
        format!("{:x}", hasher.finish())
    }

    /// Returns a report with the warnings and errors about the whole restore.
    pub fn first_report(&self) -> Report {
        let mut report = Report::default();
        let unplaced = self.rules.missing_bindings(|id| !self.objects.entries(id).is_empty());
        for warning in self.rules.warnings().into_iter().chain(unplaced) {
            report.warn(None, warning);
        }
        let candidates =
            (0..self.candidates.len()).filter(|it| self.candidates[*it]).map(|it| self.entry(it));
        let objects =
            candidates.map(|(id, entry)| ObjectRef::new(id, entry.namespace(), entry.name()));
        for error in self.rules.missing_names(objects) {
            report.fail(None, error);
        }
        report
    }

    /// Returns the resource and the entry at a position.
    pub fn entry(&self, position: usize) -> (&str, &Entry) {
        let index = self.resources.partition_point(|(_, range)| range.end <= position);
        let (id, range) = &self.resources[index];
        (id, &self.objects.entries(id)[position - range.start])
    }

    /// Returns `None` if the Restore does not select the object.
    pub fn load(&self, position: usize, target: &Discovery) -> Result<Option<Loaded>, Error> {
        let (id, entry) = self.entry(position);
        self.load_entry(id, entry, target)
    }

    /// Returns the backup's Namespace of this name as the restore would create it.
    pub fn namespace(&self, name: &str, target: &Discovery) -> Result<Option<Value>, Error> {
        Ok(self.prepared(NAMESPACES, name, target)?.map(|it| it.object))
    }

    /// Returns an object without a namespace, if the restore would write it.
    pub fn prepared(
        &self,
        id: &str,
        name: &str,
        target: &Discovery,
    ) -> Result<Option<Prepared>, Error> {
        let Some(entry) = self.objects.find(id, "", name) else { return Ok(None) };
        Ok(match self.load_entry(id, entry, target)? {
            Some(Loaded { step: Step::Ready(_, prepared), .. }) => Some(*prepared),
            _ => None,
        })
    }

    fn load_entry(
        &self,
        id: &str,
        entry: &Entry,
        target: &Discovery,
    ) -> Result<Option<Loaded>, Error> {
        let versions = target.versions(id);
        let Some(mut object) = self.best_version(id, entry, &versions)? else {
            let at = ObjectRef::new(id, entry.namespace(), entry.name());
            let problem = Problem::new(DAMAGED, "its file in the backup is no JSON object");
            let step = Step::Settled(Outcome::Failed(problem));
            return Ok(Some(Loaded { kind: id.to_owned(), at, step }));
        };
        // A hub serves the fields of this version under each other one.
        if let Some(version) =
            kogge_model::object::annotation(&object, kogge_model::well_known::WRITTEN_AS)
        {
            object["apiVersion"] = version.into();
        }
        let kind = format!("{}/{}", text(&object, "/apiVersion"), text(&object, "/kind"));
        let (at, step) = match self.rules.prepare(id, object) {
            Preparation::NotSelected => return Ok(None),
            Preparation::Skip(at, skip) => (at, Step::Settled(Outcome::Skipped(skip))),
            Preparation::Invalid(at, why) => {
                (at, Step::Settled(Outcome::Failed(Problem::new("Invalid", why))))
            }
            Preparation::Ready(prepared) => {
                let at = prepared.at.clone();
                match versions.iter().find(|it| serves(it, &prepared.object)) {
                    Some(resource) => (at, Step::Ready(resource.clone(), Box::new(prepared))),
                    None => (at, Step::Unserved(unserved(id, &prepared.object, target))),
                }
            }
        };
        Ok(Some(Loaded { kind, at, step }))
    }

    /// Reads the source's preferred version. If the target does not serve it, another version
    /// that the backup has and the target serves takes its place.
    fn best_version(
        &self,
        id: &str,
        entry: &Entry,
        served: &[Resource],
    ) -> Result<Option<Value>, Error> {
        let preferred = read(&self.objects, entry)?;
        if preferred.as_ref().is_none_or(|object| served.iter().any(|it| serves(it, object))) {
            return Ok(preferred);
        }
        let key = (entry.namespace(), entry.name());
        let other = served.iter().find_map(|resource| {
            let (_, entries) = self
                .objects
                .other_versions(id)
                .find(|(version, _)| *version == resource.version)?;
            let index = entries.binary_search_by(|it| (it.namespace(), it.name()).cmp(&key));
            entries.get(index.ok()?)
        });
        other.map_or(Ok(preferred), |it| read(&self.objects, it))
    }
}

/// Builds the rules, and shows them the objects on which other objects depend.
fn rules(
    backup: &Contents,
    options: &Restoring,
    target: &Discovery,
) -> Result<RestoreRules, Error> {
    let Contents { backup, objects, has_volume_data } = backup;
    let restore = &options.restore;
    let into = options.target.clone().unwrap_or_else(|| restore.target(backup));
    let mut rules = RestoreRules::new(restore, backup, &into, &target.preferred())?;
    if *has_volume_data {
        rules = rules.with_volume_data()?;
    }
    match &options.modifiers {
        Some(modifiers) => rules = rules.with_modifiers(modifiers.clone()),
        None if restore.spec.resource_modifier.is_some() => {
            let reason = "its ConfigMap was not read";
            return Err(FieldError::new("spec.resourceModifier", reason).into());
        }
        None => {}
    }
    let mut observed: Vec<_> =
        objects.resources().filter(|it| RestoreRules::observes(it)).collect();
    observed.sort_by_key(|it| *it != DEFINITIONS);
    for id in observed {
        for entry in objects.entries(id) {
            if let Some(object) = read(objects, entry)? {
                rules.observe(id, &object);
            }
        }
    }
    Ok(rules)
}

/// Reads the target's mapping of storage classes. A user who may not read it restores without it.
async fn storage_classes(api: &Api, rules: &RestoreRules) -> Result<StorageClasses, Error> {
    let mut found = Vec::<Value>::new();
    for namespace in StorageClasses::NAMESPACES {
        let mut pages =
            Pages::new(api, &Resource::config_maps(), namespace, StorageClasses::SELECTOR);
        while let Some(page) = pages.next().await? {
            match page {
                Ok(page) => {
                    found
                        .extend(page.items.iter().filter_map(|it| serde_json::from_slice(it).ok()));
                }
                Err(it) if it.is_unavailable() => {
                    return Err(Error::Unreachable { reason: it.message });
                }
                Err(_) => {}
            }
        }
    }
    // A ConfigMap from the backup itself would change the rules of a resumed restore.
    found.retain(|it| !rules.made(it));
    Ok(StorageClasses::from_config_maps(&found)?)
}

pub fn read(objects: &Objects, entry: &Entry) -> Result<Option<Value>, Error> {
    Ok(serde_json::from_slice(&objects.read(entry)?).ok().filter(Value::is_object))
}

fn serves(resource: &Resource, object: &Value) -> bool {
    object["apiVersion"] == resource.api_version()
}

/// The message names no object, so that the report folds all objects of the resource into one line.
fn unserved(id: &str, object: &Value, target: &Discovery) -> Problem {
    let version = text(object, "/apiVersion");
    let served: Vec<String> = target.versions(id).iter().map(Resource::api_version).collect();
    if target.broken.iter().any(|it| version == format!("{}/{}", it.group, it.version)) {
        Problem::new(reason::API_UNAVAILABLE, format!("the target's API {version} does not answer"))
    } else if served.is_empty() {
        let advice = "install its CustomResourceDefinition, and restore again";
        Problem::new(NO_SUCH_RESOURCE, format!("the target has no resource {id}; {advice}"))
    } else {
        let served = served.join(", ");
        let message = format!("the backup has {id} as {version}, but the target only as {served}");
        Problem::new(NO_SUCH_VERSION, message)
    }
}
