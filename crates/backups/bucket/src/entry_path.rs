//! The paths in a tarball. They are Velero's (`pkg/archive`).
//!
//! An object is at `resources/RESOURCE/[VERSION/](cluster|namespaces/NAMESPACE)/NAME.json`. Format
//! 1.0 has no `VERSION`. Format 1.1 has each object twice: without a version, and below
//! `VERSION-preferredversion`. It may also have other versions, without that suffix.

pub(crate) const VERSION_FILE: &str = "metadata/version";
pub(crate) const FORMAT_VERSION: &str = "1.1.0";
const PREFERRED: &str = "-preferredversion";

/// The largest object. Kubernetes stores 1.5 MiB at most by default.
pub(crate) const LARGEST_ENTRY: u64 = 16 << 20;
pub(crate) const LONGEST_PATH: usize = 2048;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct EntryPath<'a> {
    pub resource: &'a str,
    /// Empty for the preferred version.
    pub other_version: &'a str,
    /// Empty for an object without a namespace.
    pub namespace: &'a str,
    pub name: &'a str,
}

impl<'a> EntryPath<'a> {
    /// `None` if the path is not that of an object.
    pub fn parse(segments: &[&'a str]) -> Option<Self> {
        let ["resources", resource, rest @ .., file] = segments else { return None };
        let (version, namespace) = match *rest {
            ["cluster"] => ("", ""),
            ["namespaces", namespace] => ("", namespace),
            [version, "cluster"] => (version, ""),
            [version, "namespaces", namespace] => (version, namespace),
            _ => return None,
        };
        let other_version = if version.ends_with(PREFERRED) { "" } else { version };
        Some(Self { resource, other_version, namespace, name: file.strip_suffix(".json")? })
    }

    /// The two paths of an object in the preferred version.
    pub fn both(&self, version: &str) -> [String; 2] {
        let Self { resource, namespace, name, .. } = self;
        let scope = if namespace.is_empty() { "cluster" } else { "namespaces/" };
        [String::new(), format!("{version}{PREFERRED}/")]
            .map(|it| format!("resources/{resource}/{it}{scope}{namespace}/{name}.json"))
    }

    /// The form of Velero's resource list: `NAMESPACE/NAME`, or `NAME`.
    pub fn listed_name(&self) -> String {
        let Self { namespace, name, .. } = *self;
        if namespace.is_empty() { name.to_owned() } else { format!("{namespace}/{name}") }
    }
}

/// Splits a path. `None` if it leaves the archive.
pub(crate) fn segments(path: &str) -> Option<Vec<&str>> {
    let segments: Vec<_> = path.split('/').filter(|it| !matches!(*it, "" | ".")).collect();
    (!path.starts_with('/') && !segments.contains(&"..")).then_some(segments)
}

/// Splits `apps/v1` into the group and the version.
pub(crate) fn group_and_version(api_version: &str) -> (&str, &str) {
    api_version.split_once('/').unwrap_or(("", api_version))
}
