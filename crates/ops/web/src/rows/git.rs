//! A source or a Kustomization, and the commits that a Kustomization has applied.

use kogge_api::{condition, reason};
use kogge_model::{
    ObjectKey,
    object::{self, condition, items, text},
};
use kogge_sync::inventory::Id;
use serde_json::Value;

use super::{Hold, Status, Tone};
use crate::{
    data::Row,
    kinds,
    text::{shorten, without_credentials},
};

#[derive(Debug, PartialEq)]
pub struct GitObject {
    pub key: ObjectKey,
    /// The URL of a repository, or the path of a Kustomization.
    pub location: String,
    pub source: Option<ObjectKey>,
    /// The revision that was fetched or applied last.
    pub revision: String,
    pub status: Status,
    pub message: String,
    pub holds: Vec<Hold>,
    /// The newest is the first.
    pub commits: Vec<Commit>,
}

/// An entry of a Kustomization's history.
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
            Some((verb, inventory_key(id)?, fields))
        });
        done.chain(self.held().map(|it| ("held", it, "")))
    }

    /// Returns the objects whose deletion waits for an approval.
    pub fn held(&self) -> impl Iterator<Item = ObjectKey> {
        self.held.lines().filter_map(inventory_key)
    }

    fn of(entry: &Value) -> Self {
        let field = |name: &str| entry["metadata"][name].as_str().unwrap_or_default().to_owned();
        let status = match text(entry, "/lastReconciledStatus") {
            reason::RECONCILIATION_SUCCEEDED => Status::new(Tone::Good, "applied"),
            condition::PRUNE_HELD => Status::new(Tone::Warn, "held"),
            "Progressing" => Status::new(Tone::Busy, "syncing"),
            reason => Status::new(Tone::Bad, reason),
        };
        Self {
            revision: field("revision"),
            subject: field("subject"),
            author: field("author"),
            time: text(entry, "/firstReconciled").to_owned(),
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

    /// Returns the objects that a Kustomization has applied.
    pub fn inventory(kustomization: &Value) -> Vec<ObjectKey> {
        let entries = items(kustomization, "/status/inventory/entries");
        entries.iter().filter_map(|it| inventory_key(text(it, "/id"))).collect()
    }
}

impl Row for GitObject {
    fn of(it: &Value) -> Self {
        let first = |pointers: [&str; 2]| pointers.iter().find_map(|at| it.pointer(at)?.as_str());
        let (ready, holds) =
            (condition(it, condition::READY).unwrap_or(&Value::Null), Hold::all_of(it));
        let status = match (text(ready, "/status"), text(ready, "/reason")) {
            _ if it["spec"]["suspend"] == true => Status::new(Tone::Idle, "suspended"),
            _ if !holds.is_empty() => Status::new(Tone::Warn, "held"),
            ("True", _) => Status::new(Tone::Good, "synced"),
            ("False", reason::DEPENDENCY_NOT_READY) => Status::new(Tone::Busy, "waiting"),
            ("False", reason) => Status::new(Tone::Bad, reason),
            _ => Status::new(Tone::Busy, "syncing"),
        };
        let source = it.pointer("/spec/sourceRef").and_then(|source| {
            let resource = match text(source, "/kind") {
                "GitRepository" => kinds::repositories(),
                "OCIRepository" => kinds::oci_repositories(),
                _ => return None,
            };
            let namespace = source["namespace"].as_str().unwrap_or(object::namespace(it));
            Some(kinds::key(&resource, namespace, text(source, "/name")))
        });
        let revision = first(["/status/lastAppliedRevision", "/status/artifact/revision"]);
        Self {
            key: ObjectKey::of(it),
            location: without_credentials(first(["/spec/url", "/spec/path"]).unwrap_or("./")),
            source,
            revision: revision.unwrap_or_default().to_owned(),
            status,
            message: shorten(text(ready, "/message"), 1000),
            holds,
            commits: items(it, "/status/history").iter().map(Commit::of).collect(),
        }
    }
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
        assert_eq!(it.source, Some(kinds::key(&kinds::oci_repositories(), "team", "web")));
        assert_eq!(it.revisions(), "1.0.0@0123456");
    }
}
