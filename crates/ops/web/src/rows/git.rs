//! A source or a Kustomization, and the commits that a Kustomization has applied.

use kogge_api::{
    Condition, ConditionStatus, condition, find_condition,
    flux::{
        Artifact, ArtifactGenerator, ExternalArtifact, GitRepository, INSTANCE_STAGE, Instance,
        Kustomization, LiveHealth, OciRepository, Snapshot, SourceRef, with_cause,
    },
    kind, reason,
};
use kogge_model::{
    ObjectKey,
    object::{items, text},
};
use kogge_sync::inventory::Id;
use serde_json::Value;

use super::{Hold, Status, Tone, status::read_or_default};
use crate::{
    data::Row,
    text::{shorten, without_credentials},
};

#[derive(Debug, PartialEq)]
pub struct GitObject {
    pub key: ObjectKey,
    /// The cluster of an instance.
    pub cluster: Option<String>,
    /// The URL of a repository, or the path of a Kustomization.
    pub location: String,
    pub source: Option<ObjectKey>,
    /// The revision that was fetched or applied last.
    pub revision: String,
    pub is_suspended: bool,
    pub status: Status,
    pub message: String,
    pub holds: Vec<Hold>,
    /// The message about objects that have left it, and wait for their next owner.
    pub prune_wait: Option<String>,
    /// The newest is the first.
    pub commits: Vec<Commit>,
}

/// An entry of the history of a Kustomization or a HelmRelease.
#[derive(Debug, PartialEq)]
pub struct Commit {
    pub revision: String,
    pub subject: String,
    pub author: String,
    pub time: String,
    pub status: Status,
    /// The lines of the history, which [`Commit::changes`] reads.
    changes: String,
    held: String,
    /// The number of changes that the history leaves out.
    pub more: String,
}

impl Commit {
    /// Returns the verb, the object and the changed fields of each change.
    pub fn changes(&self) -> impl Iterator<Item = (&str, ObjectKey, &str)> {
        let done = self.changes.lines().filter_map(|line| {
            let (verb, rest) = line.split_once(' ')?;
            let (id, fields) = rest.split_once(' ').unwrap_or((rest, ""));
            // Each revision of a rollout changes this annotation of the instances in a result.
            let is_own = fields.contains(INSTANCE_STAGE) && !fields.contains(',');
            Some((verb, inventory_key(id)?, fields)).filter(|_| !is_own)
        });
        done.chain(self.held().map(|it| ("held", it, "")))
    }

    /// Returns the objects whose deletion waits for an approval.
    pub fn held(&self) -> impl Iterator<Item = ObjectKey> {
        self.held.lines().filter_map(inventory_key)
    }

    /// Whether two instances have done the same.
    pub fn is_like(&self, other: &Self) -> bool {
        (&self.revision, &self.subject, &self.status, &self.changes, &self.held)
            == (&other.revision, &other.subject, &other.status, &other.changes, &other.held)
    }

    fn of_release(entry: &Value) -> Self {
        let tone = match text(entry, "/status") {
            "deployed" => Tone::Good,
            "failed" => Tone::Bad,
            "superseded" | "uninstalled" => Tone::Idle,
            _ => Tone::Busy,
        };
        Self {
            revision: text(entry, "/chartVersion").to_owned(),
            subject: format!("Revision {} with {}", entry["version"], text(entry, "/chartName")),
            author: String::new(),
            time: text(entry, "/lastDeployed").to_owned(),
            status: Status::new(tone, text(entry, "/status")),
            changes: String::new(),
            held: String::new(),
            more: String::new(),
        }
    }

    /// `applied` is the revision that the Kustomization has applied last.
    fn of(entry: &Snapshot, applied: &str) -> Self {
        let field = |name: &str| entry.metadata.get(name).cloned().unwrap_or_default();
        let status = match entry.last_reconciled_status.as_str() {
            reason::RECONCILIATION_SUCCEEDED if field("revision") != applied => {
                Status::new(Tone::Idle, "superseded")
            }
            reason::RECONCILIATION_SUCCEEDED => Status::new(Tone::Good, "applied"),
            condition::PRUNE_HELD => Status::new(Tone::Warn, "held"),
            reason::PROGRESSING => Status::new(Tone::Busy, "syncing"),
            reason => Status::new(Tone::Bad, reason),
        };
        Self {
            revision: field("revision"),
            subject: field("subject"),
            author: field("author"),
            time: entry.first_reconciled.to_string(),
            status,
            changes: field("changes"),
            held: field("held"),
            more: field("more"),
        }
    }
}

impl GitObject {
    /// Names the applied revision, and a newer one that has failed or waits.
    pub fn revisions(&self) -> String {
        let applied = short_revision(&self.revision);
        match self.commits.first().map(|it| short_revision(&it.revision)) {
            Some(newest) if applied.is_empty() => newest,
            Some(newest) if newest != applied => format!("{newest} (applied: {applied})"),
            _ => applied,
        }
    }

    /// Returns the objects that a Kustomization or a HelmRelease has applied.
    pub fn inventory(owner: &Value) -> Vec<ObjectKey> {
        let entries = items(owner, "/status/inventory/entries");
        entries.iter().filter_map(|it| inventory_key(text(it, "/id"))).collect()
    }

    /// Returns a row without location, source, revision and commits.
    fn new(
        object: &Value,
        is_suspended: bool,
        conditions: &[Condition],
        unreadable: Option<Status>,
    ) -> Self {
        let ready = find_condition(conditions, condition::READY);
        let holds = Hold::all_of(object);
        let live = LiveHealth::of(object);
        let fault = live.filter(|(health, _)| health.is_fault());
        let is_synced = ready.is_some_and(Condition::is_true);
        let status = match ready.map(|it| (it.status, it.reason.as_str())) {
            _ if fault.is_some() && ready.is_none_or(|it| it.status != ConditionStatus::False) => {
                Status::new(Tone::Bad, "unhealthy")
            }
            _ if is_suspended => Status::new(Tone::Idle, "suspended"),
            _ if !holds.is_empty() => Status::new(Tone::Warn, "held"),
            Some((ConditionStatus::True, _)) => match live.map(|(health, _)| health) {
                Some(LiveHealth::Progressing | LiveHealth::NotReady) => {
                    Status::new(Tone::Busy, "rolling out")
                }
                Some(LiveHealth::NotReported | LiveHealth::ClusterNotReady) => {
                    Status::new(Tone::Idle, "health unknown")
                }
                _ => Status::new(Tone::Good, "synced"),
            },
            Some((_, reason)) if reason::is_wait(reason) => Status::new(Tone::Busy, "waiting"),
            Some((ConditionStatus::False, reason)) => Status::new(Tone::Bad, reason),
            _ => Status::new(Tone::Busy, "syncing"),
        };
        let message = match (&unreadable, fault) {
            (Some(it), _) => it.text.clone(),
            (None, Some((_, cause))) if is_synced => cause.to_owned(),
            (None, _) => ready.map(|it| with_cause(object, it, live)).unwrap_or_default(),
        };
        Self {
            key: ObjectKey::of(object),
            cluster: Instance::of(object).map(|it| it.cluster.to_owned()),
            location: String::new(),
            source: None,
            revision: String::new(),
            is_suspended,
            message: shorten(&message, 1000),
            status: unreadable.unwrap_or(status),
            holds,
            prune_wait: find_condition(conditions, condition::PRUNED)
                .map(|it| shorten(&it.message, 1000)),
            commits: Vec::new(),
        }
    }

    fn fetched(self, url: &str, artifact: Option<Artifact>) -> Self {
        let revision = artifact.unwrap_or_default().revision;
        Self { location: without_credentials(url), revision, ..self }
    }

    fn of_release(object: &Value) -> Self {
        let (kogge_api::flux::HelmRelease { metadata, spec, status, .. }, unreadable) =
            read_or_default(object);
        let reference =
            spec.chart.as_ref().map(|it| &it.spec.source_ref).or(spec.chart_ref.as_ref());
        let source = reference.and_then(|it| source_key(it, &metadata.namespace));
        let chart = spec
            .chart
            .and_then(|it| Some(it.spec.rest.get("chart")?.as_str()?.to_owned()))
            .or(spec.chart_ref.map(|it| it.name));
        Self {
            location: chart.unwrap_or_default(),
            source,
            commits: items(object, "/status/history").iter().map(Commit::of_release).collect(),
            revision: status.history.first().map(|it| it.chart_version.clone()).unwrap_or_default(),
            ..Self::new(object, spec.suspend, &status.conditions, unreadable)
        }
    }

    fn of_kustomization(object: &Value) -> Self {
        let (Kustomization { metadata, spec, status, .. }, unreadable) = read_or_default(object);
        Self {
            location: without_credentials(if spec.path.is_empty() { "./" } else { &spec.path }),
            source: source_key(&spec.source_ref, &metadata.namespace),
            commits: status
                .history
                .iter()
                .map(|it| Commit::of(it, &status.last_applied_revision))
                .collect(),
            revision: status.last_applied_revision,
            ..Self::new(object, spec.suspend, &status.conditions, unreadable)
        }
    }
}

impl Row for GitObject {
    fn of(object: &Value) -> Self {
        if object["kind"] == kind::GIT_REPOSITORY.name {
            let (GitRepository { spec, status, .. }, unreadable) = read_or_default(object);
            Self::new(object, spec.suspend, &status.conditions, unreadable)
                .fetched(&spec.url, status.artifact)
        } else if object["kind"] == kind::OCI_REPOSITORY.name {
            let (OciRepository { spec, status, .. }, unreadable) = read_or_default(object);
            Self::new(object, spec.suspend, &status.conditions, unreadable)
                .fetched(&spec.url, status.artifact)
        } else if object["kind"] == kind::EXTERNAL_ARTIFACT.name {
            let (ExternalArtifact { spec, status, .. }, unreadable) = read_or_default(object);
            let producer = spec.source_ref.map(|it| format!("{} {}", it.kind, it.name));
            Self::new(object, false, &status.conditions, unreadable)
                .fetched(&producer.unwrap_or_default(), status.artifact)
        } else if object["kind"] == kind::ARTIFACT_GENERATOR.name {
            let (it, unreadable): (ArtifactGenerator, _) = read_or_default(object);
            let sources = it.spec.sources.iter().map(|it| format!("{} {}", it.kind, it.name));
            Self::new(object, it.is_suspended(), &it.status.conditions, unreadable)
                .fetched(&kogge_model::text::list(sources, 3), None)
        } else if object["kind"] == kind::HELM_RELEASE.name {
            Self::of_release(object)
        } else {
            Self::of_kustomization(object)
        }
    }
}

/// `None` for a kind of source that has no revisions, such as a HelmRepository.
fn source_key(source: &SourceRef, own_namespace: &str) -> Option<ObjectKey> {
    let kinds = [kind::GIT_REPOSITORY, kind::OCI_REPOSITORY, kind::EXTERNAL_ARTIFACT];
    let kind = kinds.into_iter().find(|it| it.name == source.kind)?;
    Some(kind.key(source.namespace.as_deref().unwrap_or(own_namespace), &source.name))
}

fn inventory_key(id: &str) -> Option<ObjectKey> {
    let Id { namespace, name, group, kind } = Id::parse(&id.replace("%20", " "))?;
    Some(ObjectKey { group, kind, namespace, name })
}

/// Shortens `main@sha1:0123456789...` to `main@0123456`, and the digest of an OCI artifact alike.
pub fn short_revision(revision: &str) -> String {
    match revision.rsplit_once("sha1:").or_else(|| revision.rsplit_once("sha256:")) {
        Some((name, id)) => format!("{name}{}", id.get(..7).unwrap_or(id)),
        None => revision.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn kustomization_of_an_oci_artifact_has_its_source_and_a_short_revision() {
        let it = GitObject::of(&json!({
            "metadata": {"name": "shop", "namespace": "team"},
            "spec": {"sourceRef": {"kind": "OCIRepository", "name": "web"}},
            "status": {"lastAppliedRevision": "1.0.0@sha256:0123456789abcdef"},
        }));
        assert_eq!(it.source, Some(kind::OCI_REPOSITORY.key("team", "web")));
        assert_eq!(it.revisions(), "1.0.0@0123456");
    }

    #[test]
    fn a_wait_at_the_gate_is_no_failure() {
        let ready = json!({"type": "Ready", "status": "False", "reason": "WaitingForWindow",
            "message": "run: kogge unfreeze eu --for 30m"});
        let it = GitObject::of(&json!({
            "metadata": {"name": "dns.eu", "namespace": "team"},
            "spec": {"sourceRef": {"kind": "GitRepository", "name": "fleet"}},
            "status": {"conditions": [ready]},
        }));
        assert_eq!(it.status.text, "waiting");
        assert!(it.message.contains("kogge unfreeze eu"));
    }
}
