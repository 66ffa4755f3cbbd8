//! Converts the repository and the revision of an Application's source.

use kogge_argo::sources::{self, is_hex, oci_reference, with_scheme};
use kogge_model::object;
use serde_json::{Value, json};

use super::{
    fields::{Fields, put},
    input::{Checkout, Input, data},
};

pub use kogge_argo::sources::INTERVAL;

/// A GitRepository, OCIRepository or HelmRepository without its name.
#[derive(Clone, Debug, PartialEq)]
pub struct Source {
    pub kind: &'static str,
    pub spec: Value,
}

/// The place of an Application's files.
pub struct Origin<'a> {
    pub url: String,
    pub revision: String,
    /// Without slashes at its ends. Empty for the root.
    pub path: String,
    pub checkout: Option<&'a Checkout>,
}

impl<'a> Origin<'a> {
    pub fn take(source: &mut Fields, input: &'a Input) -> Self {
        let url = source.text("repoURL");
        let revision = source.text("targetRevision");
        let path = joined("", &source.text("path"));
        Self { checkout: input.checkout(&url), url, revision, path }
    }

    /// The files of the checkout below the path, with their path from there.
    pub fn files(&self) -> impl Iterator<Item = (&'a str, &'a str)> {
        let prefix = if self.path.is_empty() { String::new() } else { format!("{}/", self.path) };
        let all = self.checkout.into_iter().flatten();
        all.filter_map(move |(path, text)| Some((path.strip_prefix(&prefix)?, text.as_str())))
    }

    pub fn has(&self, file: &str) -> bool {
        self.checkout.is_some_and(|it| it.contains_key(&joined(&self.path, file)))
    }

    pub fn is_oci(&self) -> bool {
        self.url.starts_with("oci://")
    }

    /// Returns the source for a directory.
    pub fn repository(&self, source: &mut Fields, input: &Input) -> Source {
        if self.is_oci() {
            let spec = json!({"url": self.url, "ref": oci_reference(&self.revision)});
            return self.source("OCIRepository", spec, source, input);
        }
        let reference = if ["", "HEAD"].contains(&self.revision.as_str()) {
            let branch = &input.default_branch;
            source.note("targetRevision", &format!("HEAD becomes {branch}; see --default-branch"));
            json!({"branch": branch})
        } else {
            if (7..40).contains(&self.revision.len()) && is_hex(&self.revision) {
                source.note("targetRevision", "becomes a branch; a commit needs all 40 digits");
            }
            git_reference(&self.revision)
        };
        let spec = json!({"url": with_scheme(&self.url), "ref": reference});
        self.source("GitRepository", spec, source, input)
    }

    /// Returns the source for a chart. Argo CD writes a registry without a scheme.
    pub fn chart_repository(&self, source: &mut Fields, input: &Input) -> Source {
        let spec = sources::chart_repository(&self.url);
        self.source("HelmRepository", spec, source, input)
    }

    fn source(
        &self,
        kind: &'static str,
        mut spec: Value,
        at: &mut Fields,
        input: &Input,
    ) -> Source {
        spec["interval"] = INTERVAL.into();
        if let Some(name) = credentials(&self.url, input) {
            put(&mut spec, "secretRef.name", name);
            let namespace = &input.namespace;
            at.note("repoURL", &format!("create the Secret {name} in {namespace} to log in"));
        }
        Source { kind, spec }
    }
}

/// Returns the name of the Secret with which Argo CD logs in.
fn credentials<'a>(url: &str, input: &'a Input) -> Option<&'a str> {
    let secrets: Vec<_> = input.secrets("repository").chain(input.secrets("repo-creds")).collect();
    kogge_argo::credentials::find(&secrets, url, data).map(object::name)
}

/// Flux cannot ask the remote whether a name is a branch or a tag. Here a version counts as a tag.
fn git_reference(revision: &str) -> Value {
    let reference = sources::git_reference(revision);
    if reference["branch"].is_null() {
        return reference;
    }
    json!({if sources::is_version(revision) { "tag" } else { "branch" }: revision})
}

/// Resolves `file` from a directory of a repository. A leading slash is the repository's root.
pub fn joined(directory: &str, file: &str) -> String {
    let start = if file.starts_with('/') { "" } else { directory };
    let mut segments = Vec::new();
    for segment in start.split('/').chain(file.split('/')) {
        match segment {
            "" | "." => {}
            ".." => drop(segments.pop()),
            name => segments.push(name),
        }
    }
    segments.join("/")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn revision_selects_the_field_by_its_form() {
        for (revision, field) in [
            ("release/1.2", "branch"),
            ("v1.2.3", "tag"),
            ("1.2.x", "semver"),
            (">=1.0.0 <2.0.0", "semver"),
            ("refs/tags/stable", "name"),
            ("53e28ff20cc530b9ada2173fbbd64d48338583ba", "commit"),
        ] {
            assert_eq!(git_reference(revision), json!({field: revision}));
        }
    }
}
