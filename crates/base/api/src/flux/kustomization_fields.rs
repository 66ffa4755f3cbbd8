//! The fields of a Kustomization that are read on demand.
//!
//! Earlier releases stored any content in them. Such a Kustomization must stay readable, so that
//! its condition can name the field.

use std::collections::BTreeMap;

use serde::{Deserialize, de::DeserializeOwned};

use super::KustomizationSpec;
use crate::meta::LocalReference;
use crate::schema::{Schema, boolean, list, local_reference, map, object, one_of, text};

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("spec.{field} is not valid: {reason}")]
pub struct InvalidField {
    pub field: &'static str,
    pub reason: String,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "camelCase", default, deny_unknown_fields)]
pub struct PostBuild {
    pub substitute_strategy: SubstituteStrategy,
    /// Variables that override those of `substitute_from`.
    pub substitute: BTreeMap<String, String>,
    /// A later object overrides an earlier one.
    pub substitute_from: Vec<SubstituteReference>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
pub enum SubstituteStrategy {
    /// Objects stay unchanged if no variable is defined.
    #[default]
    WithVariables,
    Always,
}

/// A ConfigMap or a Secret in the namespace of the Kustomization.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
pub struct SubstituteReference {
    pub kind: String,
    pub name: String,
    #[serde(default)]
    pub optional: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Decryption {
    pub provider: String,
    pub secret_ref: Option<LocalReference>,
}

/// The health of a kind, as expressions in CEL.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct HealthCheckExpr {
    pub api_version: String,
    /// Empty for all kinds of the group.
    #[serde(default)]
    pub kind: String,
    pub current: String,
    pub in_progress: Option<String>,
    pub failed: Option<String>,
}

/// Fields whose changes on the hub are not drift.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
pub struct IgnoreRule {
    /// JSON Pointers.
    pub paths: Vec<String>,
    pub target: Option<Selector>,
}

/// Selects objects as kustomize does. An empty field matches every object.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Selector {
    pub group: String,
    pub version: String,
    pub kind: String,
    pub name: String,
    pub namespace: String,
    pub label_selector: String,
    pub annotation_selector: String,
}

impl KustomizationSpec {
    /// Reads a field of `rest`. A missing one has the default of its type.
    pub fn field<T: DeserializeOwned + Default>(
        &self,
        field: &'static str,
    ) -> Result<T, InvalidField> {
        let Some(value) = self.rest.get(field).filter(|it| !it.is_null()) else {
            return Ok(T::default());
        };
        T::deserialize(value).map_err(|error| InvalidField { field, reason: error.to_string() })
    }

    pub fn post_build(&self) -> Result<Option<PostBuild>, InvalidField> {
        self.field("postBuild")
    }

    pub fn decryption(&self) -> Result<Option<Decryption>, InvalidField> {
        self.field("decryption")
    }

    pub fn health_check_exprs(&self) -> Result<Vec<HealthCheckExpr>, InvalidField> {
        self.field("healthCheckExprs")
    }

    pub fn ignore_rules(&self) -> Result<Vec<IgnoreRule>, InvalidField> {
        self.field("ignore")
    }
}

pub(super) fn post_build() -> Schema {
    let reference = [
        ("kind", one_of("Kind of the object.", &["Secret", "ConfigMap"])),
        ("name", text("Name of the object, in this namespace.").not_empty()),
        ("optional", boolean("Treat a missing object as empty.")),
    ];
    let reference = object("An object.", reference).required(&["kind", "name"]);
    let strategy = "Whether to substitute also if no variable is defined.";
    object(
        "Variables to substitute in the built objects.",
        [
            ("substitute", map("Variables. They override all others.", text("Value."))),
            ("substituteFrom", list("Objects whose data are variables.", reference)),
            ("substituteStrategy", one_of(strategy, &["WithVariables", "Always"])),
        ],
    )
}

pub(super) fn decryption() -> Schema {
    object(
        "Decryption of secrets.",
        [
            ("provider", one_of("Provider.", &["sops"])),
            ("secretRef", local_reference("Secret with age keys, in entries named *.agekey.")),
            ("serviceAccountName", text("ServiceAccount for a cloud's key service.")),
        ],
    )
    .required(&["provider"])
}

pub(super) fn build_metadata() -> Schema {
    let names = ["originAnnotations", "transformerAnnotations"];
    list("Annotations that kustomize adds.", one_of("A kind of annotation.", &names))
}

pub(super) fn health_check_exprs() -> Schema {
    let rule = [
        ("apiVersion", text("API version of the objects.")),
        ("kind", text("Kind of the objects. The default is all kinds of the group.")),
        ("current", text("True if an object is healthy.")),
        ("inProgress", text("True if an object is not healthy yet.")),
        ("failed", text("True if an object has failed.")),
    ];
    list("Rules for health, in CEL.", object("A rule.", rule).required(&["apiVersion", "current"]))
}

pub(super) fn ignore_rules() -> Schema {
    let target = [
        ("group", text("Regular expression for the API group.")),
        ("version", text("Regular expression for the version.")),
        ("kind", text("Regular expression for the kind.")),
        ("name", text("Regular expression for the name.")),
        ("namespace", text("Regular expression for the namespace.")),
        ("labelSelector", text("Selector for the labels.")),
        ("annotationSelector", text("Selector for the annotations.")),
    ];
    let rule = [
        ("paths", list("Fields.", text("A JSON Pointer."))),
        ("target", object("Objects of this rule. The default is all.", target)),
    ];
    list("Fields whose changes are not drift.", object("A rule.", rule).required(&["paths"]))
}
