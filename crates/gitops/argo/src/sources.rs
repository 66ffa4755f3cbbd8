//! The objects of Flux's kinds that fetch the sources of an Application.
//!
//! A name follows from the URL, the revision and the project. So Applications share their sources, and
//! the credentials of one project reach no other.

use kogge_api::{
    Kind,
    argo::{ApplicationSpec, Source},
    flux::SourceRef,
    kind::{GIT_REPOSITORY, HELM_CHART, HELM_REPOSITORY, OCI_REPOSITORY},
};
use kogge_sync::canonical;
use serde_json::{Value, json};

/// Argo CD's default time between two comparisons.
pub const INTERVAL: &str = "3m";

/// The start of each name.
pub const PREFIX: &str = "argo-";
/// Stands for the source of an Application or a set that has none, since a Kustomization needs one.
pub const NONE: &str = "argo-none";
const LONGEST_WORD: usize = 30;
const HASH_DIGITS: usize = 10;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SourceObject {
    pub kind: Kind,
    pub name: String,
    /// Without credentials.
    pub spec: Value,
    /// The URL by which Argo CD finds credentials. Empty for a HelmChart, whose repository has them.
    pub url: String,
}

impl SourceObject {
    fn new(kind: Kind, word: &str, mut spec: Value, url: &str, project: &str) -> Self {
        let hash = canonical::hash(&canonical::bytes(&json!([spec, project])));
        let word = normalized(word).rsplit(['/', ':']).next().unwrap_or_default().to_owned();
        let word: String =
            word.matches(|it: char| it.is_ascii_alphanumeric() || it == '-').collect();
        spec["interval"] = INTERVAL.into();
        let name = format!("{PREFIX}{word:.LONGEST_WORD$}-{hash:.HASH_DIGITS$}");
        Self { kind, name, spec, url: url.to_owned() }
    }

    fn reference(&self) -> SourceRef {
        SourceRef { kind: self.kind.name.into(), name: self.name.clone(), ..SourceRef::default() }
    }
}

/// The objects of one source. The last one has the files.
pub fn objects(source: &Source, project: &str) -> Vec<SourceObject> {
    let Source { repo_url: url, target_revision: revision, chart, .. } = source;
    let repository = |kind, spec| SourceObject::new(kind, url, spec, url, project);
    if !chart.is_empty() {
        let index = repository(HELM_REPOSITORY, chart_repository(url));
        let version = if ["", "HEAD"].contains(&revision.as_str()) { "*" } else { revision };
        let spec = json!({"chart": chart, "version": version, "sourceRef": index.reference()});
        return vec![index, SourceObject::new(HELM_CHART, chart, spec, "", project)];
    }
    if url.starts_with("oci://") {
        return vec![repository(
            OCI_REPOSITORY,
            json!({"url": url, "ref": oci_reference(revision)}),
        )];
    }
    let spec =
        json!({"url": with_scheme(url), "ref": git_reference(revision), "recurseSubmodules": true});
    vec![repository(GIT_REPOSITORY, spec)]
}

/// One reference for each source, in their order.
pub fn references(spec: &ApplicationSpec) -> Vec<SourceRef> {
    spec.all_sources().iter().filter_map(|it| reference(it, &spec.project)).collect()
}

pub(crate) fn reference(source: &Source, project: &str) -> Option<SourceRef> {
    Some(objects(source, project).last()?.reference())
}

/// The fields of a Kustomization that reads these sources.
pub(crate) fn fields(references: Vec<SourceRef>) -> Value {
    let mut references = references.into_iter();
    let none = || SourceRef {
        kind: GIT_REPOSITORY.name.into(),
        name: NONE.to_owned(),
        ..SourceRef::default()
    };
    let first = references.next().unwrap_or_else(none);
    let mut fields = json!({"interval": INTERVAL, "sourceRef": first});
    if references.len() > 0 {
        fields["sources"] = json!(references.collect::<Vec<_>>());
    }
    fields
}

/// The form in which URLs are compared.
pub fn normalized(url: &str) -> String {
    url.trim().trim_end_matches('/').trim_end_matches(".git").to_lowercase()
}

/// The spec of a HelmRepository. Argo CD writes a registry without a scheme.
pub fn chart_repository(url: &str) -> Value {
    if url.contains("://") && !url.starts_with("oci://") {
        json!({"url": url})
    } else {
        json!({"type": "oci", "url": format!("oci://{}", url.trim_start_matches("oci://"))})
    }
}

/// Flux's URLs need a scheme: `git@host:path` becomes `ssh://git@host/path`.
pub fn with_scheme(url: &str) -> String {
    match url.split_once(':') {
        Some((host, path)) if !path.starts_with("//") => {
            format!("ssh://{host}/{}", path.trim_start_matches('/'))
        }
        _ => url.to_owned(),
    }
}

/// The `spec.ref` of a GitRepository. Only the server can tell a branch from a tag.
pub fn git_reference(revision: &str) -> Value {
    match revision {
        "" | "HEAD" => json!({"name": "HEAD"}),
        _ if revision.len() == 40 && is_hex(revision) => json!({"commit": revision}),
        _ if revision.starts_with("refs/") => json!({"name": revision}),
        _ if is_range(revision) => json!({"semver": revision}),
        _ => json!({"tag": revision, "branch": revision}),
    }
}

pub fn oci_reference(revision: &str) -> Value {
    match revision {
        "" | "HEAD" => json!({"tag": "latest"}),
        _ if revision.starts_with("sha256:") => json!({"digest": revision}),
        _ if is_range(revision) => json!({"semver": revision}),
        _ => json!({"tag": revision}),
    }
}

pub fn is_hex(revision: &str) -> bool {
    revision.bytes().all(|it| it.is_ascii_hexdigit())
}

fn is_range(revision: &str) -> bool {
    revision.contains(['*', '>', '<', '^', '~', ' '])
        || (is_version(revision) && revision.split('.').any(|it| it == "x"))
}

pub fn is_version(revision: &str) -> bool {
    let major = revision.trim_start_matches('v').split_once('.');
    major.is_some_and(|(number, _)| number.parse::<u64>().is_ok())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn source(url: &str, path: &str) -> Source {
        Source { repo_url: url.into(), path: path.into(), ..Source::default() }
    }

    #[test]
    fn directories_of_one_project_share_their_source() {
        let name = |path, project| {
            objects(&source("git@example.com:team/My_Shop.git", path), project).remove(0).name
        };
        assert_eq!(name("web", "shop"), name("db", "shop"));
        assert_ne!(name("web", "shop"), name("web", "other"));
        assert!(name("web", "shop").starts_with("argo-myshop-"));
    }

    #[test]
    fn chart_of_a_registry_needs_no_scheme() {
        let chart = Source { chart: "redis".into(), ..source("registry.example.com/charts", "") };
        let [index, chart] = &objects(&chart, "default")[..] else { panic!() };
        assert_eq!(index.spec["url"], "oci://registry.example.com/charts");
        assert_eq!(chart.spec["sourceRef"]["name"], index.name);
        assert_eq!(chart.spec["version"], "*");
    }
}
