//! Velero's rules for valid objects, and the fields that kogge does not support.
//!
//! A field with the value that Velero's command or server writes by default is supported.

use std::collections::BTreeMap;

use kogge_model::{Selector, names as syntax, well_known};
use serde_json::Value;

use super::{Backup, BackupSpec, GoDuration, Location, Metadata, Restore, Schedule};
use crate::{FieldError, names, resources::NEVER_RESTORED};

const NO_VOLUME_DATA: &str = "kogge saves objects, and no data of volumes";
const NO_HOOKS: &str = "kogge runs no hooks";
const NO_POLICIES: &str = "kogge reads no resource policies";

/// Velero's defaults of `csiSnapshotTimeout` and `itemOperationTimeout`, in seconds.
const SNAPSHOT_TIMEOUT: u64 = 10 * 60;
const OPERATION_TIMEOUT: u64 = 4 * 3600;

impl Backup {
    pub fn validate(&self) -> Vec<FieldError> {
        let mut errors = Errors(within("spec", self.spec.validate()));
        errors.clusters(&self.metadata);
        errors.0
    }

    pub fn unsupported(&self) -> Vec<FieldError> {
        within("spec", self.spec.unsupported())
    }
}

impl Schedule {
    /// Checks all but the cron expression itself.
    pub fn validate(&self) -> Vec<FieldError> {
        let mut errors = Errors(within("spec.template", self.spec.template.validate()));
        errors.clusters(&self.metadata);
        errors.add_if(self.cron().is_empty(), "spec.schedule", "needs a cron expression");
        errors.0.extend(self.time_zone().err());
        errors.0.extend(self.keep().err());
        errors.0
    }

    pub fn unsupported(&self) -> Vec<FieldError> {
        within("spec.template", self.spec.template.unsupported())
    }
}

impl BackupSpec {
    fn validate(&self) -> Vec<FieldError> {
        let mut errors = Errors::default();
        errors.namespaces(&self.included_namespaces, &self.excluded_namespaces);
        errors.lists("Resources", &self.included_resources, &self.excluded_resources);
        errors.selectors(self.label_selector.as_ref(), &self.or_label_selectors);
        let [cluster, namespaced] = self.scoped_lists();
        for (subject, (included, excluded)) in
            [("ClusterScopedResources", cluster), ("NamespaceScopedResources", namespaced)]
        {
            // Only a scoped list may exclude everything.
            if !included.is_empty() || excluded != ["*"] {
                errors.lists(subject, included, excluded);
            }
            for (prefix, list) in [("included", included), ("excluded", excluded)] {
                let reason = "cannot be combined with includedResources, excludedResources or \
                              includeClusterResources";
                let is_mixed = self.has_unscoped_filters() && !list.is_empty();
                errors.add_if(is_mixed, &format!("{prefix}{subject}"), reason);
            }
        }
        errors.0
    }

    fn unsupported(&self) -> Vec<FieldError> {
        let is_true = |it: Option<bool>| it == Some(true);
        let group_key = self.volume_group_snapshot_label_key.as_str();
        let mut errors = Errors::default();
        errors.add_if(is_nonzero(&self.hooks), "hooks", NO_HOOKS);
        errors.add_if(self.resource_policy.is_some(), "resourcePolicy", NO_POLICIES);
        for (field, is_used) in [
            ("snapshotVolumes", is_true(self.snapshot_volumes)),
            ("volumeSnapshotLocations", !self.volume_snapshot_locations.is_empty()),
            ("volumeGroupSnapshotLabelKey", !matches!(group_key, "" | "velero.io/volume-group")),
            ("defaultVolumesToRestic", is_true(self.default_volumes_to_restic)),
            ("defaultVolumesToFsBackup", is_true(self.default_volumes_to_fs_backup)),
            ("csiSnapshotTimeout", is_changed(self.csi_snapshot_timeout, SNAPSHOT_TIMEOUT)),
            ("itemOperationTimeout", is_changed(self.item_operation_timeout, OPERATION_TIMEOUT)),
            ("snapshotMoveData", is_true(self.snapshot_move_data)),
            ("datamover", !self.datamover.is_empty()),
            ("uploaderConfig", is_nonzero(&self.uploader_config)),
        ] {
            errors.add_if(is_used, field, NO_VOLUME_DATA);
        }
        errors.0
    }
}

impl Restore {
    pub fn validate(&self) -> Vec<FieldError> {
        let spec = &self.spec;
        let mut errors = Errors::default();
        // Velero sets `backupName` when it has resolved `scheduleName`.
        let is_resolved = self.status.phase != super::RestorePhase::New;
        match (spec.backup_name.is_empty(), spec.schedule_name.is_empty()) {
            (true, true) => errors.add("backupName", "is required, unless scheduleName is set"),
            (false, false) if !is_resolved => {
                errors.add("scheduleName", "cannot be combined with backupName");
            }
            _ => {}
        }
        errors.namespaces(&spec.included_namespaces, &spec.excluded_namespaces);
        errors.lists("Resources", &spec.included_resources, &spec.excluded_resources);
        for it in spec.included_resources.iter().filter(|it| NEVER_RESTORED.contains(&it.as_str()))
        {
            errors.add("includedResources", format!("{it} are never restored"));
        }
        for it in spec.included_resources.iter().filter(|it| it.contains('/')) {
            if it.split('/').count() > 2 || it.split('/').any(str::is_empty) {
                errors.add(
                    "includedResources",
                    format!("{it:?} is neither a resource nor RESOURCE/NAME"),
                );
            }
        }
        let excludes_name = spec.excluded_resources.iter().any(|it| it.contains('/'));
        errors.add_if(excludes_name, "excludedResources", "cannot name a single object");
        errors.selectors(spec.label_selector.as_ref(), &spec.or_label_selectors);
        errors.mapping(&spec.namespace_mapping);
        let is_policy = matches!(spec.existing_resource_policy.as_str(), "" | "none" | "update");
        errors.add_if(!is_policy, "existingResourcePolicy", "must be none or update");
        if let Some(modifier) = &spec.resource_modifier {
            let is_config_map = modifier.kind.eq_ignore_ascii_case("ConfigMap");
            errors.add_if(!is_config_map, "resourceModifier.kind", "must be ConfigMap");
            errors.add_if(modifier.name.is_empty(), "resourceModifier.name", "is required");
        }
        let mut errors = Errors(within("spec", errors.0));
        errors.target(&self.metadata);
        errors.0
    }

    pub fn unsupported(&self) -> Vec<FieldError> {
        let spec = &self.spec;
        let has_timeout = is_changed(spec.item_operation_timeout, OPERATION_TIMEOUT);
        let mut errors = Errors::default();
        errors.add_if(is_nonzero(&spec.hooks), "spec.hooks", NO_HOOKS);
        errors.add_if(spec.resource_policy.is_some(), "spec.resourcePolicy", NO_POLICIES);
        errors.add_if(has_timeout, "spec.itemOperationTimeout", NO_VOLUME_DATA);
        errors.add_if(is_nonzero(&spec.uploader_config), "spec.uploaderConfig", NO_VOLUME_DATA);
        errors.0
    }
}

impl Location {
    /// Checks all but the values of `provider` and `config`.
    pub fn validate(&self) -> Vec<FieldError> {
        let storage = &self.spec.object_storage;
        let mut errors = Errors::default();
        errors.add_if(self.spec.provider.is_empty(), "spec.provider", "is required");
        errors.add_if(storage.bucket.is_empty(), "spec.objectStorage.bucket", "is required");
        let has_both = !storage.ca_cert.is_empty() && storage.ca_cert_ref.is_some();
        errors.add_if(has_both, "spec.objectStorage.caCertRef", "cannot be combined with caCert");
        for (field, secret) in [
            ("credential", &self.spec.credential),
            ("objectStorage.caCertRef", &storage.ca_cert_ref),
        ] {
            let is_partial =
                secret.as_ref().is_some_and(|it| it.name.is_empty() || it.key.is_empty());
            errors.add_if(is_partial, &format!("spec.{field}"), "needs a name and a key");
        }
        errors.0
    }

    /// Returns nothing: only a provider can have unsupported settings.
    pub fn unsupported(&self) -> Vec<FieldError> {
        Vec::new()
    }
}

#[derive(Default)]
struct Errors(Vec<FieldError>);

impl Errors {
    fn add(&mut self, field: &str, reason: impl Into<String>) {
        self.0.push(FieldError::new(field, reason));
    }

    fn add_if(&mut self, is_wrong: bool, field: &str, reason: &str) {
        if is_wrong {
            self.add(field, reason);
        }
    }

    fn lists(&mut self, subject: &str, included: &[String], excluded: &[String]) {
        let has_star = |list: &[String]| list.iter().any(|it| it == "*");
        let is_mixed = has_star(included) && included.iter().any(|it| it != "*");
        self.add_if(is_mixed, &format!("included{subject}"), "\"*\" must be the only item");
        let field = format!("excluded{subject}");
        self.add_if(has_star(excluded), &field, "\"*\" would exclude everything");
        for it in excluded.iter().filter(|it| *it != "*" && included.contains(it)) {
            self.add(&field, format!("{it:?} is also in included{subject}"));
        }
    }

    fn namespaces(&mut self, included: &[String], excluded: &[String]) {
        self.lists("Namespaces", included, excluded);
        for (field, list) in [("includedNamespaces", included), ("excludedNamespaces", excluded)] {
            for it in list.iter().filter(|it| !it.is_empty() && !is_pattern(it)) {
                self.add(field, format!("{it:?} is not a namespace, or a pattern such as team-*"));
            }
        }
    }

    fn selectors(&mut self, single: Option<&Value>, any: &[Value]) {
        let has_both = single.is_some() && !any.is_empty();
        self.add_if(has_both, "orLabelSelectors", "cannot be combined with labelSelector");
        let error = |it| Selector::from_value(it).err();
        self.0.extend(single.and_then(error).map(|it| it.within("labelSelector")));
        for (at, it) in any.iter().enumerate() {
            self.0.extend(error(it).map(|it| it.within(&format!("orLabelSelectors[{at}]"))));
        }
    }

    fn mapping(&mut self, mapping: &BTreeMap<String, String>) {
        let names = mapping.iter().flat_map(|(from, to)| [from, to]);
        for it in names.filter(|it| syntax::dns_label(it).is_err()) {
            self.add("namespaceMapping", format!("{it:?} is not a valid name of a namespace"));
        }
    }

    /// Checks the annotations of a Backup or Schedule.
    fn clusters(&mut self, metadata: &Metadata) {
        self.cluster(metadata, names::CLUSTERS);
        let Some(patterns) = metadata.annotations.get(names::CLUSTERS) else { return };
        for it in patterns.split(',').filter(|it| !is_pattern(it.trim()) && !it.contains('=')) {
            let reason = format!("{it:?} is not a cluster, or a pattern such as eu-*");
            self.add(&annotation_field(names::CLUSTERS), reason);
        }
    }

    /// Checks the annotations of a Restore.
    fn target(&mut self, metadata: &Metadata) {
        self.cluster(metadata, names::TARGET);
        let is_other = metadata.annotations.get(names::TARGET).is_some_and(|it| it != "hub");
        self.add_if(is_other, &annotation_field(names::TARGET), "must be hub");
        let has_several = metadata.annotations.contains_key(names::CLUSTERS);
        self.add_if(has_several, &annotation_field(names::CLUSTERS), "a Restore has one target");
    }

    fn cluster(&mut self, metadata: &Metadata, alternative: &str) {
        let Some(name) = metadata.annotations.get(well_known::CLUSTER_LABEL) else { return };
        let field = annotation_field(well_known::CLUSTER_LABEL);
        if syntax::dns_label(name).is_err() {
            self.add(&field, format!("{name:?} is not a valid name of a cluster"));
        }
        if metadata.annotations.contains_key(alternative) {
            self.add(&field, format!("cannot be combined with {alternative}"));
        }
    }
}

fn annotation_field(key: &str) -> String {
    format!("metadata.annotations[{key}]")
}

fn within(outer: &str, errors: Vec<FieldError>) -> Vec<FieldError> {
    errors.into_iter().map(|it| it.within(outer)).collect()
}

/// Whether `text` is a DNS label, in which wildcards may replace characters.
fn is_pattern(text: &str) -> bool {
    let brackets: String = text.matches(['[', ']']).collect();
    brackets == "[]".repeat(brackets.len() / 2)
        && !text.contains("[]")
        && !text.contains("**")
        && syntax::dns_label(&text.replace(['*', '?', '[', ']'], "x")).is_ok()
}

/// Whether a value differs from Go's zero values.
fn is_nonzero(value: &Value) -> bool {
    match value {
        Value::Object(fields) => fields.values().any(is_nonzero),
        Value::Array(items) => !items.is_empty(),
        other => !(other.is_null() || *other == false || *other == 0 || *other == ""),
    }
}

fn is_changed(timeout: Option<GoDuration>, default_seconds: u64) -> bool {
    timeout.is_some_and(|it| !it.0.is_zero() && it.0.as_secs() != default_seconds)
}
