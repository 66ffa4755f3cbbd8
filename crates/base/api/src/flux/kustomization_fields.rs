//! The fields of a Kustomization that are read on demand.
//!
//! Earlier releases stored any content in them. Such a Kustomization must stay readable, so that
//! its condition can name the field.

use std::collections::BTreeMap;

use serde::{Deserialize, de::DeserializeOwned};

use super::KustomizationSpec;
use crate::schema::{Schema, list, local_reference, object, one_of, text};
use crate::{meta::LocalReference, schema::HasSchema};

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("spec.{field} is not valid: {reason}")]
pub struct InvalidField {
    pub field: &'static str,
    pub reason: String,
}

/// Variables to substitute in the built objects.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, HasSchema)]
#[serde(rename_all = "camelCase", default, deny_unknown_fields)]
pub struct PostBuild {
    /// Whether to substitute also if no variable is defined.
    pub substitute_strategy: SubstituteStrategy,
    /// Variables. They override all others.
    #[schema(each("Value."))]
    pub substitute: BTreeMap<String, String>,
    /// Objects whose data are variables.
    ///
    /// A later object overrides an earlier one.
    #[schema(each("An object."))]
    pub substitute_from: Vec<SubstituteReference>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, HasSchema)]
pub enum SubstituteStrategy {
    /// Objects stay unchanged if no variable is defined.
    #[default]
    WithVariables,
    Always,
}

/// A ConfigMap or a Secret in the namespace of the Kustomization.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, HasSchema)]
#[schema(required(&["kind", "name"]))]
pub struct SubstituteReference {
    /// Kind of the object.
    #[schema(words(&["Secret", "ConfigMap"]))]
    pub kind: String,
    /// Name of the object, in this namespace.
    #[schema(not_empty)]
    pub name: String,
    /// Treat a missing object as empty.
    #[serde(default)]
    pub optional: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Decryption {
    pub provider: String,
    pub secret_ref: Option<LocalReference>,
    pub service_account_name: Option<String>,
}

/// The health of a kind, as expressions in CEL.
#[derive(Clone, Debug, Default, PartialEq, Eq, serde::Serialize, Deserialize, HasSchema)]
#[serde(rename_all = "camelCase")]
#[schema(required(&["apiVersion", "current"]))]
pub struct HealthCheckExpr {
    /// API version of the objects.
    pub api_version: String,
    /// Kind of the objects. The default is all kinds of the group.
    #[serde(default)]
    pub kind: String,
    /// True if an object is healthy.
    pub current: String,
    /// True if an object is not healthy yet.
    pub in_progress: Option<String>,
    /// True if an object has failed.
    pub failed: Option<String>,
}

/// Fields whose changes on the hub are not drift.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, HasSchema)]
#[schema(required(&["paths"]))]
pub struct IgnoreRule {
    /// Fields.
    #[schema(each("A JSON Pointer."))]
    pub paths: Vec<String>,
    /// Objects of this rule. The default is all.
    pub target: Option<Selector>,
}

/// Selects objects as kustomize does. An empty field matches every object.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, HasSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct Selector {
    /// Regular expression for the API group.
    pub group: String,
    /// Regular expression for the version.
    pub version: String,
    /// Regular expression for the kind.
    pub kind: String,
    /// Regular expression for the name.
    pub name: String,
    /// Regular expression for the namespace.
    pub namespace: String,
    /// Selector for the labels.
    pub label_selector: String,
    /// Selector for the annotations.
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

    /// The Application of Argo CD that the Kustomization runs, in place of Flux's build.
    pub fn application(&self) -> Result<Option<crate::argo::Definition>, InvalidField> {
        self.field("application")
    }

    /// The ApplicationSet of Argo CD that the Kustomization expands, in place of Flux's build.
    pub fn application_set(&self) -> Result<Option<crate::argo::SetDefinition>, InvalidField> {
        self.field("applicationSet")
    }

    /// The sources of an Application after its first, which is in `sourceRef`. They have the order
    /// of [`all_sources`](crate::argo::ApplicationSpec::all_sources), and the Kustomization's namespace.
    pub fn further_sources(&self) -> Result<Vec<super::SourceRef>, InvalidField> {
        self.field("sources")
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
