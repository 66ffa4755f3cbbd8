//! Finds mistakes in an override policy before it is stored.

use kogge_model::{
    json::levels,
    names::{label_value, qualified_name},
};
use serde_json::Value;

use super::{
    OverridePolicy,
    draft::steps,
    image,
    overriders::containers_path,
    spec::{FieldOverrider, ImageComponent, Overriders, PatchOperator, PathOverrider},
};
use crate::{audit::Finding, cluster::Cluster, variables::with_samples};

/// The API server's limit for the nesting of an object.
const MAX_LEVELS: usize = 100;

impl OverridePolicy {
    /// Returns a warning if the policy changes the images of a workload, and not those of its init
    /// containers. Karmada skips them too.
    pub fn skipped_init_containers(&self, workload: &Value) -> Option<String> {
        let containers = containers_path(workload["kind"].as_str()?)?;
        let path = containers.replace("/containers", "/initContainers");
        let first = workload.pointer(&path)?.get(0)?["name"].as_str()?;
        let mut images = self.spec.rules().flat_map(|(_, overriders)| &overriders.image_overrider);
        let is_covered = self.spec.rules().any(|(_, all)| {
            let predicates = all.image_overrider.iter().filter_map(|it| it.predicate.as_ref());
            let mut paths =
                predicates.map(|it| &it.path).chain(all.plaintext.iter().map(|it| &it.path));
            paths.any(|it| it.starts_with(&path))
        });
        let is_skipped = images.any(|it| it.predicate.is_none()) && !is_covered;
        (is_skipped && !super::select([self].into_iter(), workload).is_empty()).then(|| {
            format!(
                "{self} does not change the image of init container {first} of {} {}, as in \
                 Karmada; add an imageOverrider with predicate.path {path}/0/image",
                workload["kind"].as_str().unwrap_or_default(),
                workload["metadata"]["name"].as_str().unwrap_or_default(),
            )
        })
    }

    /// Returns the mistakes for which the hub refuses the policy.
    pub fn faults(&self) -> Vec<Finding> {
        let spec = &self.spec;
        let mut faults = Faults::default();
        if !spec.override_rules.is_empty() {
            let why = "may not be set together with spec.overrideRules";
            faults.add("spec.targetCluster", spec.target_cluster.is_some().then_some(why));
            faults
                .add("spec.overriders", (spec.overriders != Overriders::default()).then_some(why));
        }
        for (i, it) in spec.resource_selectors.iter().enumerate() {
            let is_foreign = !it.namespace.is_empty() && !self.covers(&it.namespace);
            let why = "must be the policy's own namespace; use a ClusterOverridePolicy for others";
            faults
                .add(&format!("spec.resourceSelectors[{i}].namespace"), is_foreign.then_some(why));
        }
        for (i, (target, overriders)) in spec.rules().enumerate() {
            let at = spec.rule_path(i);
            let fields = target.and_then(|it| it.field_selector.as_ref());
            for (j, it) in fields.iter().flat_map(|it| &it.match_expressions).enumerate() {
                let is_unknown = !["provider", "region", "zone"].contains(&it.key.as_str());
                let field = format!("{at}.targetCluster.fieldSelector.matchExpressions[{j}].key");
                faults.add(&field, is_unknown.then_some("must be provider, region or zone"));
            }
            faults.check_overriders(&format!("{at}.overriders"), overriders);
        }
        faults.0
    }

    /// Returns warnings about unknown clusters, and about overriders that find no containers.
    pub fn warnings(&self, clusters: &[Cluster]) -> Vec<String> {
        let selectors = &self.spec.resource_selectors;
        let has_containers = selectors.is_empty()
            || selectors.iter().any(|it| it.kind == "*" || containers_path(&it.kind).is_some());
        let misses_containers = !has_containers || selectors.iter().any(|it| it.kind == "CronJob");
        let mut found = Vec::new();
        for (i, (target, overriders)) in self.spec.rules().enumerate() {
            let at = self.spec.rule_path(i);
            let names = target.iter().flat_map(|it| it.cluster_names.iter().chain(&it.exclude));
            for name in names.filter(|name| !clusters.iter().any(|it| it.name == **name)) {
                found.push(format!("{at}.targetCluster: the fleet has no cluster {name:?}"));
            }
            let needs_containers =
                overriders.image_overrider.iter().any(|it| it.predicate.is_none())
                    || !overriders.command_overrider.is_empty()
                    || !overriders.args_overrider.is_empty();
            if needs_containers && misses_containers {
                found.push(format!(
                    "{at}.overriders: images, commands and args change only in Pods, Deployments, \
                     StatefulSets, DaemonSets and Jobs; for other kinds, use predicate.path or \
                     plaintext"
                ));
            }
        }
        found
    }
}

#[derive(Default)]
struct Faults(Vec<Finding>);

impl Faults {
    fn add(&mut self, field: &str, why: Option<&str>) {
        let message = why.map(|it| format!("Invalid value: {it}"));
        self.0.extend(message.map(|message| Finding { field: field.to_owned(), message }));
    }

    fn check_overriders(&mut self, at: &str, all: &Overriders) {
        for (i, it) in all.image_overrider.iter().enumerate() {
            let at = format!("{at}.imageOverrider[{i}]");
            let fault = it.predicate.as_ref().and_then(|it| path_fault(&it.path));
            self.add(&format!("{at}.predicate.path"), fault);
            let is_bad = (it.component, it.operator)
                == (ImageComponent::Tag, PatchOperator::Replace)
                && image::separator(&with_samples(&it.value)).is_none();
            self.add(&format!("{at}.value"), is_bad.then_some("must be a tag or a digest"));
        }
        for (i, it) in all.labels_overrider.iter().enumerate() {
            for (key, value) in &it.value {
                let fault =
                    qualified_name(key).and_then(|()| label_value(&with_samples(value))).err();
                self.add(&format!("{at}.labelsOverrider[{i}].value[{key}]"), fault.as_deref());
            }
        }
        for (i, it) in all.annotations_overrider.iter().enumerate() {
            for key in it.value.keys() {
                let fault = qualified_name(&key.to_lowercase()).err();
                self.add(&format!("{at}.annotationsOverrider[{i}].value[{key}]"), fault.as_deref());
            }
        }
        for (i, it) in all.field_overrider.iter().enumerate() {
            self.check_document(&format!("{at}.fieldOverrider[{i}]"), it);
        }
        for (i, it) in all.plaintext.iter().enumerate() {
            let fault = path_fault(&it.path).or_else(|| operation_fault(it));
            self.add(&format!("{at}.plaintext[{i}].path"), fault);
        }
    }

    fn check_document(&mut self, at: &str, overrider: &FieldOverrider) {
        let FieldOverrider { field_path, json, yaml } = overrider;
        self.add(at, (json.is_empty() == yaml.is_empty()).then_some("needs either json or yaml"));
        self.add(&format!("{at}.fieldPath"), path_fault(field_path));
        for (format, operations) in [("json", json), ("yaml", yaml)] {
            for (i, it) in operations.iter().enumerate() {
                self.add(&format!("{at}.{format}[{i}].subPath"), operation_fault(it));
                let is_bad = it.value.is_null() != (it.operator == PatchOperator::Remove);
                let why = "add and replace need a value, and remove takes none";
                self.add(&format!("{at}.{format}[{i}].value"), is_bad.then_some(why));
            }
        }
    }
}

const NO_POINTER: &str = "must be a JSON pointer, which starts with /";

/// Checks a path in an object. The rights of users depend on its kind, namespace and name.
fn path_fault(path: &str) -> Option<&'static str> {
    let Some(steps) = steps(path) else { return Some(NO_POINTER) };
    match steps.iter().map(String::as_str).collect::<Vec<_>>()[..] {
        ["metadata", "labels" | "annotations", ..] => None,
        [] | ["apiVersion" | "kind" | "metadata" | "status", ..] => Some(
            "an override cannot change apiVersion, kind, status, or metadata other than labels \
             and annotations",
        ),
        _ => None,
    }
}

fn operation_fault(operation: &PathOverrider) -> Option<&'static str> {
    let Some(steps) = steps(&operation.path) else { return Some(NO_POINTER) };
    let is_too_deep = steps.len() + levels(&operation.value) > MAX_LEVELS;
    is_too_deep.then_some("the result would be nested too deeply")
}
