//! Works as Karmada shows them: one Work for each object, in the namespace `karmada-es-<cluster>`.

use std::sync::Arc;

use kogge_agent::link::{Outcome, Work};
use kogge_api::{
    Condition,
    work::{ManifestIdentifier, ManifestStatus, WorkSpec, WorkStatus, Workload},
};
use kogge_model::ObjectKey;
use kogge_state::{reports::ObjectReport, works::overridden::Overridden};
use serde_json::{Value, json};

use super::Records;

const APPLIED_FAILED: &str = "AppliedFailed";
const APPLIED_SUCCESSFUL: &str = "AppliedSuccessful";
const NOT_APPLIED: &str = "NotApplied";
const OUTDATED: &str = "Outdated";
const SUSPEND_DISPATCHING: &str = "SuspendDispatching";

/// The prefix of Karmada's namespace for a cluster's works.
const NAMESPACE: &str = "karmada-es-";

/// Replaces each value of a Secret, since the right to read works does not include Secrets.
const HIDDEN: &str = "(hidden)";

impl Records {
    /// The works of a namespace, or of all clusters.
    pub(super) fn works(&self, namespace: Option<&str>) -> Vec<Value> {
        let clusters = match namespace {
            Some(it) => it.strip_prefix(NAMESPACE).map(str::to_owned).into_iter().collect(),
            None => self.works.clusters(),
        };
        let works_of = |cluster: String| {
            let works = self.works.of_cluster(&cluster).into_iter();
            works.map(move |it| self.object(&cluster, &it)).collect::<Vec<_>>()
        };
        clusters.into_iter().flat_map(works_of).collect()
    }

    /// Finds a work by its own name, or by the one that Karmada's tools compute.
    pub(super) fn work(&self, namespace: &str, wanted: &str) -> Option<Value> {
        let cluster = namespace.strip_prefix(NAMESPACE)?;
        let all = self.works.of_cluster(cluster);
        let own = all.iter().find(|it| name(it) == wanted);
        let work = own.or_else(|| all.iter().find(|it| karmadas_name(&it.key) == wanted))?;
        let mut object = self.object(cluster, work);
        object["metadata"]["name"] = wanted.into();
        Some(object)
    }

    fn object(&self, cluster: &str, work: &Arc<Work>) -> Value {
        let report = self.reports.object_on(&work.key, cluster);
        let created = self.cache.value(&work.key);
        let created = created.and_then(|it| it.pointer("/metadata/creationTimestamp").cloned());
        let mut metadata =
            json!({"name": name(work), "namespace": format!("{NAMESPACE}{cluster}")});
        if let Some(created) = created {
            metadata["creationTimestamp"] = created;
        }
        if let Some(marks) = &work.handling.marks {
            metadata["labels"] = json!(marks.labels);
        }
        let mut status = status(work, report);
        if let Some(overridden) = self.overridden(cluster, &work.key) {
            annotate(&mut metadata, &overridden);
            if let Some(it) = &overridden.failure {
                status.conditions =
                    vec![Condition::new("Applied", false, it.reason, it.message.as_str())];
            }
        }
        json!({
            "apiVersion": "work.karmada.io/v1alpha1", "kind": "Work", "metadata": metadata,
            "spec": spec(work), "status": status,
        })
    }

    fn overridden(&self, cluster: &str, key: &ObjectKey) -> Option<Arc<Overridden>> {
        let templates = self.works.templates(cluster, key).into_iter();
        templates.flat_map(|it| self.works.overridden(cluster, &it)).find(|it| it.work.key == *key)
    }
}

/// Names the applied policies in Karmada's annotations. Karmada also copies their overriders, but
/// these may contain the values of a Secret.
fn annotate(metadata: &mut Value, overridden: &Overridden) {
    for (annotation, names) in [
        ("policy.karmada.io/applied-cluster-overrides", &overridden.cluster_policies),
        ("policy.karmada.io/applied-overrides", &overridden.policies),
    ] {
        if !names.is_empty() {
            let items: Value = names.iter().map(|it| json!({"policyName": it})).collect();
            metadata["annotations"][annotation] = items.to_string().into();
        }
    }
}

/// A name that is unique in the cluster. It starts with the object's own name, for kubectl's
/// completion.
fn name(work: &Work) -> String {
    let key = &work.key;
    let hash = kogge_sync::canonical::hash(key.to_string().as_bytes());
    let name: String = key.name.replace(':', ".").to_lowercase().chars().take(200).collect();
    format!("{name}-{}", &hash[..10])
}

/// The object's name, and the FNV-1a hash of its key with a letter for each decimal digit.
fn karmadas_name(key: &ObjectKey) -> String {
    let name = key.name.replace(':', ".").to_lowercase();
    let identity = format!("{}-{name}-{}", key.namespace, key.kind).to_lowercase();
    let bytes = identity.strip_prefix('-').unwrap_or(&identity).bytes();
    let hash =
        bytes.fold(0x811c_9dc5_u32, |hash, it| (hash ^ u32::from(it)).wrapping_mul(0x0100_0193));
    let letter = |digit: u8| char::from(b"456789bcdf"[usize::from(digit - b'0')]);
    format!("{name}-{}", hash.to_string().bytes().map(letter).collect::<String>())
}

fn spec(work: &Work) -> WorkSpec {
    let mut manifest: Value = serde_json::from_slice(&work.manifest).unwrap_or_default();
    if manifest["kind"].is_null() {
        // The template was deleted while its cluster was suspended, or an override failed.
        let ObjectKey { kind, namespace, name, .. } = &work.key;
        manifest = json!({"apiVersion": work.api_version, "kind": kind,
            "metadata": {"namespace": namespace, "name": name}});
    }
    kogge_model::secrets::hide(&mut manifest, HIDDEN);
    let handling = &work.handling;
    WorkSpec {
        workload: Workload { manifests: vec![manifest] },
        suspend_dispatching: handling.suspended.then_some(true),
        preserve_resources_on_deletion: handling.preserved.then_some(true),
    }
}

fn status(work: &Work, report: Option<ObjectReport>) -> WorkStatus {
    let report = report.unwrap_or_default();
    let is_newest = report.hash == work.hash;
    let applied = match report.outcome {
        Some(Outcome::Applied) if is_newest => Condition::new(
            "Applied",
            true,
            APPLIED_SUCCESSFUL,
            "the cluster has the newest version",
        ),
        Some(Outcome::Conflict(message) | Outcome::Failed(message)) => {
            Condition::new("Applied", false, APPLIED_FAILED, message)
        }
        Some(Outcome::Applied) => {
            Condition::new("Applied", false, OUTDATED, "the cluster has an earlier version")
        }
        None => {
            Condition::new("Applied", false, NOT_APPLIED, "the cluster has not reported it yet")
        }
    };
    let mut conditions = vec![applied];
    if work.handling.suspended {
        let message = "the cluster keeps its present version until the suspension ends";
        conditions.push(Condition::new("Dispatching", false, SUSPEND_DISPATCHING, message));
    }
    WorkStatus { conditions, manifest_statuses: vec![manifest_status(work, report.status)] }
}

fn manifest_status(work: &Work, reported: Option<Value>) -> ManifestStatus {
    let version = work.api_version.rsplit('/').next().unwrap_or_default();
    let identifier = ManifestIdentifier {
        group: work.key.group.clone(),
        version: version.to_owned(),
        kind: work.key.kind.clone(),
        namespace: work.key.namespace.clone(),
        name: work.key.name.clone(),
        ..ManifestIdentifier::default()
    };
    ManifestStatus { identifier, status: reported, health: String::new() }
}
