//! The description of a kind by an embedder. CustomResourceDefinitions are converted to the same
//! rows.

use serde_json::Value;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Scope {
    #[default]
    Namespaced,
    Cluster,
}

/// A kind with all its versions.
#[derive(Clone, Debug, Default)]
pub struct KindRow {
    pub group: String,
    pub kind: String,
    pub plural: String,
    /// Empty for the kind in lower case.
    pub singular: String,
    pub short_names: Vec<String>,
    pub categories: Vec<String>,
    pub scope: Scope,
    /// The first one is the storage version, unless another one is marked.
    pub versions: Vec<VersionRow>,
}

#[derive(Clone, Debug, Default)]
pub struct VersionRow {
    pub name: String,
    pub storage: bool,
    /// Whether the version is defined but not served.
    pub not_served: bool,
    /// Whether objects are never stored.
    pub create_only: bool,
    /// Whether the only verbs are `get` and `list`.
    pub read_only: bool,
    /// Whether `deletecollection` is missing.
    pub no_collection: bool,
    pub on_definition: OnDefinition,
    /// Whether the objects are fallbacks: each has the name and the spec of a CustomResourceDefinition,
    /// and defines its kind while none does.
    pub has_fallbacks: bool,
    /// An OpenAPI v3 schema as in a CustomResourceDefinition. `Null` allows any fields.
    pub schema: Value,
    pub status: bool,
    pub scale: Option<ScalePaths>,
    pub columns: Vec<Column>,
    /// Field paths that field selectors support, in addition to name and namespace.
    pub selectable: Vec<String>,
}

/// The effect of a CustomResourceDefinition with the group and the plural of a row.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum OnDefinition {
    /// The names of the definition are not accepted.
    #[default]
    Refuse,
    /// The definition is established, and the row stays. Its deletion deletes no objects.
    Ignore,
    /// The embedder owns the objects in this namespace, and the definition owns all others: as
    /// `Ignore`, but its deletion deletes those. Discovery lists the group last.
    Share(&'static str),
    /// The definition replaces the row. The objects stay.
    Replace,
    /// `Replace` if this annotation of the definition is `true`, else `Ignore`.
    ReplaceIf(&'static str),
}

impl OnDefinition {
    pub(crate) fn ignores(self, definition: &Value) -> bool {
        match self {
            Self::Refuse | Self::Replace => false,
            Self::Ignore | Self::Share(_) => true,
            Self::ReplaceIf(name) => definition["metadata"]["annotations"][name] != "true",
        }
    }

    /// The embedder's namespace, for `Share`.
    pub(crate) fn own_namespace(self) -> Option<&'static str> {
        if let Self::Share(namespace) = self { Some(namespace) } else { None }
    }
}

/// JSON paths (`.spec.replicas`) of the scale subresource.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ScalePaths {
    pub spec_replicas: String,
    pub status_replicas: String,
    /// Empty if there is none.
    pub label_selector: String,
}

/// A printer column.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Column {
    pub name: String,
    /// `string`, `integer`, `number`, `boolean` or `date`.
    pub column_type: String,
    pub format: String,
    pub description: String,
    /// Columns with a priority above 0 are only shown by `-o wide`.
    pub priority: i32,
    pub json_path: String,
}
