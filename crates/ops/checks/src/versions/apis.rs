//! The versions of Kubernetes that introduce, deprecate and remove each API.

use std::collections::BTreeMap;

use kogge_model::object::group_of;

use super::{
    Minor,
    tsv::{self, Row, TableError},
};

/// The rows by `apiVersion` and kind.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Apis(BTreeMap<(String, String), Api>);

/// A kind in one API version.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Api {
    /// Such as `batch/v1beta1`.
    pub api_version: String,
    pub kind: String,
    pub introduced: Option<Minor>,
    pub deprecated: Option<Minor>,
    pub removed: Option<Minor>,
    /// The `apiVersion` that the table names as the replacement.
    pub replacement: Option<String>,
}

impl Api {
    fn read(row: &Row) -> Result<Self, TableError> {
        let filled = |column| Some(row.text(column)).filter(|it| !it.is_empty());
        let version = row.required("version", filled("version"))?;
        let replacement = filled("replacement").map(|cell| {
            let parts =
                cell.rsplit_once('/').map(|(group, _)| group.trim_start_matches('/').to_owned());
            parts.ok_or_else(|| row.error("replacement", "write it as GROUP/VERSION/KIND"))
        });
        let api = Self {
            api_version: filled("group").map_or(version.into(), |it| format!("{it}/{version}")),
            kind: row.required("kind", filled("kind"))?.to_owned(),
            introduced: row.minor("introduced")?,
            deprecated: row.minor("deprecated")?,
            removed: row.minor("removed")?,
            replacement: replacement.transpose()?,
        };
        if api.removed.is_some_and(|it| Some(it) < api.deprecated.max(api.introduced)) {
            return Err(row.error("removed", "the version is before `introduced` or `deprecated`"));
        }
        Ok(api)
    }

    /// Empty for the core group.
    pub fn group(&self) -> &str {
        group_of(&self.api_version)
    }

    pub fn is_alpha(&self) -> bool {
        self.api_version.rsplit('/').next().is_some_and(|it| it.contains("alpha"))
    }

    /// Whether any version deprecates or removes the API, also a planned one. An alpha API can be
    /// removed without notice, so it counts too.
    pub fn is_retired(&self) -> bool {
        self.deprecated.is_some() || self.removed.is_some() || self.is_alpha()
    }

    pub fn is_removed_in(&self, minor: Minor) -> bool {
        self.removed.is_some_and(|it| it <= minor)
    }

    /// The name in URLs. Kubernetes derives it from the kind in this way.
    pub fn resource(&self) -> String {
        let kind = self.kind.to_lowercase();
        match kind.strip_suffix('y') {
            Some(stem) => format!("{stem}ies"),
            None if kind == "endpoints" => kind,
            None if kind.ends_with('s') => kind + "es",
            None => kind + "s",
        }
    }
}

impl Apis {
    pub fn parse(text: &str) -> Result<Self, TableError> {
        let mut apis = BTreeMap::new();
        for row in tsv::rows(text, &["group", "version", "kind", "deprecated", "removed"])? {
            let api = Api::read(&row)?;
            if apis.insert((api.api_version.clone(), api.kind.clone()), api).is_some() {
                return Err(row.error("kind", "the kind has a row for this version already"));
            }
        }
        Ok(Self(apis))
    }

    pub fn retired(&self) -> impl Iterator<Item = &Api> {
        self.0.values().filter(|it| it.is_retired())
    }

    pub fn find_retired(&self, api_version: &str, kind: &str) -> Option<&Api> {
        self.get(api_version, kind).filter(|it| it.is_retired())
    }

    /// The newest version of Kubernetes that adds an API. Later removals are only plans.
    pub fn newest(&self) -> Option<Minor> {
        self.0.values().filter_map(|it| it.introduced).max()
    }

    /// Returns the API that lasts longest among those that can replace `api`. The table's own
    /// replacement is often missing, or has been removed too.
    pub fn successor(&self, api: &Api) -> Option<&Api> {
        let named = api.replacement.as_ref().and_then(|it| self.get(it, &api.kind));
        let group = named.unwrap_or(api).group();
        let end = |it: &Api| (!it.is_retired(), it.removed);
        let same_kind = self.0.values().filter(|it| it.kind == api.kind && it.group() == group);
        same_kind.filter(|it| end(it) > end(api)).max_by_key(|it| (end(it), it.introduced))
    }

    fn get(&self, api_version: &str, kind: &str) -> Option<&Api> {
        self.0.get(&(api_version.to_owned(), kind.to_owned()))
    }
}
