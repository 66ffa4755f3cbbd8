//! `Kustomization`: renders a path of a source and applies the objects.

use std::collections::BTreeMap;

use jiff::Timestamp;
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::Value;

use super::{HealthCheckExpr, IgnoreRule, Metadata, PostBuild, kustomization_fields as fields};
use crate::{
    Condition, kind,
    meta::{LocalReference, Object, is_zero},
    row::{Column, Row},
    schema::{HasSchema, Schema, anything, boolean, duration, list, object, one_of, text},
};

pub type Kustomization = Object<KustomizationSpec, KustomizationStatus>;

/// With the value `false` on a Kustomization, a variable that is not set is empty and no error.
pub const STRICT_SUBSTITUTE: &str = "kogge.dev/strict-substitute";

/// Fields with an effect have a type. The others are kept unchanged, so that their use can be
/// reported.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
#[expect(clippy::struct_excessive_bools, reason = "Flux's fields")]
pub struct KustomizationSpec {
    pub source_ref: SourceRef,
    /// Path inside the source. The default is its root.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub path: String,
    pub prune: bool,
    /// Go duration.
    pub interval: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub retry_interval: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub timeout: Option<String>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub suspend: bool,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub wait: bool,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub force: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub target_namespace: Option<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub depends_on: Vec<Dependency>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub service_account_name: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub deletion_policy: Option<String>,
    /// `postBuild`, `patches`, `images`, `decryption`, ... See [`KustomizationSpec::field`].
    #[serde(flatten)]
    pub rest: BTreeMap<String, Value>,
}

/// The source.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, HasSchema)]
#[serde(rename_all = "camelCase", default)]
#[schema(required(&["kind", "name"]))]
pub struct SourceRef {
    /// API version of the source.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub api_version: String,
    /// Kind of the source. Only an Application can have a HelmChart.
    #[schema(words(&["GitRepository", "OCIRepository", "Bucket", "ExternalArtifact", "HelmChart"]))]
    pub kind: String,
    /// Name of the source.
    pub name: String,
    /// Namespace of the source. The default is this one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub namespace: Option<String>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Dependency {
    #[serde(flatten)]
    pub reference: LocalReference,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ready_expr: Option<String>,
}

/// State of the last reconcile.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, HasSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct KustomizationStatus {
    /// Generation that this status is about.
    #[serde(skip_serializing_if = "is_zero")]
    pub observed_generation: i64,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub conditions: Vec<Condition>,
    /// Last revision that was applied completely.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub last_applied_revision: String,
    /// Origin of that revision.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub last_applied_origin_revision: String,
    /// Last revision that was attempted.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub last_attempted_revision: String,
    /// Last handled request to reconcile.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_handled_reconcile_at: Option<String>,
    /// Applied objects.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub inventory: Option<Inventory>,
    /// Workloads of an instance, and its other objects that are not healthy. The worst come first.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub workloads: Vec<crate::flux::LiveObject>,
    /// Labels of an instance's cluster.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cluster_labels: Option<crate::flux::ClusterLabels>,
    /// Last run that has applied all objects.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub applied: Option<crate::flux::Applied>,
    /// Revision of a staged rollout that has last run.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub stage: Option<crate::flux::StageRun>,
    /// Commit or request that is not carried out yet.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub open_request: Option<crate::flux::OpenRequest>,
    /// Switch from templates to instances, until the first instance exists.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub switch: Option<crate::flux::Switch>,
    /// Last sync of an Application, and the differences from Git.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub sync: Option<crate::flux::SyncStatus>,
    /// Earlier reconciles.
    ///
    /// The attempted revisions, newest first.
    #[serde(skip_serializing_if = "Vec::is_empty", deserialize_with = "readable_snapshots")]
    #[schema(with(|about| list(about, anything("A reconcile."))))]
    pub history: Vec<Snapshot>,
}

impl KustomizationStatus {
    /// The value of the annotation that approves only the deletions that wait now.
    pub fn approval(&self) -> Option<&str> {
        self.history.first()?.metadata.get("approval").map(String::as_str)
    }
}

/// The attempts to apply one revision with one spec. The fields are those of Flux's `Snapshot`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Snapshot {
    /// `sha256:` and a hash of the revision and the spec.
    pub digest: String,
    pub first_reconciled: Timestamp,
    pub last_reconciled: Timestamp,
    /// Go duration.
    pub last_reconciled_duration: String,
    /// The reason of the condition Ready.
    pub last_reconciled_status: String,
    /// The number of attempts that changed the status.
    pub total_reconciliations: i64,
    /// `revision`, `subject`, `author`, `changes`, `more` and `held`. Empty values are omitted.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub metadata: BTreeMap<String, String>,
}

/// The schema accepts any entry, and an unreadable one must not stop the Kustomization.
fn readable_snapshots<'de, D: Deserializer<'de>>(input: D) -> Result<Vec<Snapshot>, D::Error> {
    let all = Vec::<Value>::deserialize(input)?;
    Ok(all.into_iter().filter_map(|it| serde_json::from_value(it).ok()).collect())
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, HasSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct Inventory {
    /// Objects.
    pub entries: Vec<InventoryEntry>,
}

/// An object.
#[derive(
    Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, HasSchema,
)]
#[schema(required(&["id", "v"]))]
pub struct InventoryEntry {
    /// Namespace, name, group and kind, joined by _.
    pub id: String,
    /// Version.
    pub v: String,
}

pub(super) fn row() -> Row {
    let about = "Renders a path of a source and applies the objects.";
    Row {
        short_names: &["ks"],
        categories: &["flux"],
        columns: vec![Column::age(), Column::ready(), Column::status()],
        ..Row::new(kind::KUSTOMIZATION, about, spec(), KustomizationStatus::schema())
    }
}

fn spec() -> Schema {
    let rule = HealthCheckExpr::schema().about("A rule.");
    source()
        .fields([
            ("prune", boolean("Delete objects that are no longer in the source.")),
            ("interval", duration("Time between two checks of the applied objects.")),
            ("retryInterval", duration("Time until the next attempt after a failure.")),
            ("timeout", duration("Time limit for applying the objects and waiting for them.")),
            ("suspend", boolean("Stop applying for now.")),
            ("wait", boolean("Become ready only when all applied objects are ready.")),
            ("force", boolean("Delete and create objects that cannot be changed in place.")),
            (
                "deletionPolicy",
                one_of(
                    "Whether the applied objects are deleted with this Kustomization.",
                    &["MirrorPrune", "Delete", "WaitForTermination", "Orphan"],
                ),
            ),
            ("serviceAccountName", text("ServiceAccount that applies the objects.")),
            ("kubeConfig", anything("Credentials of another cluster to apply to.")),
            ("dependsOn", depends_on()),
            ("healthChecks", list("Objects that must be healthy.", anything("An object."))),
            ("healthCheckExprs", list("Rules for health, in CEL.", rule)),
        ])
        .required(&["interval", "prune", "sourceRef"])
}

/// The schema of the source and of the changes to its objects.
fn source() -> Schema {
    let rule = IgnoreRule::schema().about("A rule.");
    object(
        "Objects to apply, and changes to them.",
        [
            ("sourceRef", SourceRef::schema()),
            ("path", text("Path inside the source.")),
            ("targetNamespace", text("Namespace for all objects.").not_empty()),
            ("namePrefix", text("Prefix for all names.")),
            ("nameSuffix", text("Suffix for all names.")),
            ("commonMetadata", Metadata::schema().about("Metadata for all objects.")),
            ("components", list("Kustomize components.", text("Path."))),
            ("ignoreMissingComponents", boolean("Ignore components that do not exist.")),
            ("patches", list("Kustomize patches.", anything("A patch."))),
            ("images", list("Kustomize images.", anything("An image."))),
            ("postBuild", PostBuild::schema()),
            ("buildMetadata", fields::build_metadata()),
            ("ignore", list("Fields whose changes are not drift.", rule)),
            ("decryption", fields::decryption()),
            ("application", crate::argo::definition_schema()),
            ("applicationSet", crate::argo::set_schema()),
            ("sources", list("Further sources of that Application or set.", SourceRef::schema())),
        ],
    )
}

fn depends_on() -> Schema {
    let dependency = [
        ("name", text("Name of the Kustomization.")),
        ("namespace", text("Namespace of the Kustomization. The default is this one.")),
        ("readyExpr", text("Rule for its readiness, in CEL.")),
    ];
    list(
        "Kustomizations that must be ready first.",
        object("A Kustomization.", dependency).required(&["name"]),
    )
}
