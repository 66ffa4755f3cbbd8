//! The schema and the columns of a HelmRelease.

use serde_json::json;

use super::{HelmReleaseStatus, Metadata, RetryStrategy, Test, ValuesReference};
use crate::{
    kind,
    row::{Column, Row},
    schema::{HasSchema, Schema, anything, boolean, duration, integer, list, object, one_of, text},
};

/// Helm's rule for the name of a release.
const RELEASE_NAME: &str = "^[a-z0-9]([-.a-z0-9]{0,51}[a-z0-9])?$";
const NAMESPACE: &str = "^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$";

pub(in crate::flux) fn row() -> Row {
    // Tools that wait for objects would take a HelmRelease without a status for ready.
    let status = HelmReleaseStatus::schema().default(json!({"observedGeneration": -1}));
    let about = "Installs a chart with Helm, and keeps the release up to date.";
    Row {
        short_names: &["hr"],
        categories: &["flux"],
        columns: vec![Column::age(), Column::ready(), Column::status()],
        ..Row::new(kind::HELM_RELEASE, about, spec(), status)
    }
}

fn spec() -> Schema {
    let charts = ["OCIRepository", "HelmChart", "ExternalArtifact"];
    let wait = [("name", one_of("Name of the strategy.", &["poller", "legacy"]))];
    let strategies = ["combined", "separate", "nohooks"];
    let fields = [
        ("chart", chart()),
        ("chartRef", source("An existing source with the chart, instead of `chart`.", &charts)),
        ("interval", duration("Time between two checks of the release.")),
        ("timeout", duration("Time limit of each step of Helm. The default is 5m.")),
        ("suspend", boolean("Leave the release as it is for now.")),
        ("releaseName", text("The default is [TARGET_NAMESPACE-]NAME.").pattern(RELEASE_NAME)),
        ("targetNamespace", namespace("Namespace of the chart's objects.")),
        ("storageNamespace", namespace("Namespace of Helm's Secrets.")),
        ("dependsOn", depends_on()),
        ("maxHistory", integer("Revisions that Helm keeps. The default is 5, and 0 is all.")),
        ("serviceAccountName", text("ServiceAccount that Helm acts as.")),
        ("kubeConfig", anything("Credentials of another cluster to install in.")),
        ("persistentClient", boolean("Reuse one client for all steps.")),
        ("driftDetection", drift_detection()),
        ("install", install()),
        ("upgrade", upgrade()),
        ("test", Test::schema()),
        ("rollback", rollback()),
        ("uninstall", uninstall()),
        ("values", anything("Values of the chart.")),
        ("valuesFrom", list("Objects with values. Later ones win.", ValuesReference::schema())),
        ("commonMetadata", Metadata::schema().about("Metadata for all objects.")),
        ("postRenderers", post_renderers()),
        ("postRenderStrategy", one_of("How post-renderers get the hooks.", &strategies)),
        ("waitStrategy", object("How Helm waits for objects.", wait).required(&["name"])),
        ("healthCheckExprs", health_check_exprs()),
    ];
    object("The chart, its values, and the options of Helm.", fields).required(&["interval"])
}

fn namespace(about: &str) -> Schema {
    text(&format!("{about} The default is this one.")).pattern(NAMESPACE)
}

fn source(about: &str, kinds: &[&str]) -> Schema {
    let fields = [
        ("apiVersion", text("API version of the source.")),
        ("kind", one_of("Kind of the source.", kinds)),
        ("name", text("Name of the source.").not_empty()),
        ("namespace", namespace("Namespace of the source.")),
    ];
    object(about, fields).required(&["kind", "name"])
}

fn chart() -> Schema {
    let strategy = one_of("The change that gives a new chart.", &["ChartVersion", "Revision"]);
    let spec = [
        ("chart", text("Name of the chart, or its path in the source.").not_empty()),
        ("version", text("Range of versions in a HelmRepository.").default("*")),
        ("sourceRef", source("The source.", &["HelmRepository", "GitRepository", "Bucket"])),
        ("interval", duration("Time between two checks for a new version.")),
        ("reconcileStrategy", strategy.default("ChartVersion")),
        ("valuesFiles", list("Files that replace the chart's values.yaml.", text("Path."))),
        ("ignoreMissingValuesFiles", boolean("Ignore values files that do not exist.")),
        ("verify", anything("Verification of the chart's signature.")),
    ];
    let about = "Not supported: a field of an OCIRepository.";
    let texts = ["ignore", "provider", "serviceAccountName", "timeout", "url"];
    let objects = ["certSecretRef", "layerSelector", "proxySecretRef", "ref", "secretRef"];
    let spec = object("Spec of the HelmChart.", spec)
        .fields(texts.map(|name| (name, text(about))))
        .fields(objects.map(|name| (name, anything(about))))
        .fields(["insecure", "suspend"].map(|name| (name, boolean(about))));
    let fields = [
        (
            "kind",
            one_of(
                "Kind of the source. Only HelmChart is supported.",
                &["HelmChart", "OCIRepository"],
            ),
        ),
        ("metadata", Metadata::schema().about("Metadata of the HelmChart.")),
        ("spec", spec),
    ];
    object("The HelmChart that the hub creates for this release.", fields).required(&["spec"])
}

fn depends_on() -> Schema {
    let fields = [
        ("name", text("Name of the HelmRelease.")),
        ("namespace", namespace("Namespace of the HelmRelease.")),
        ("readyExpr", text("Rule for its readiness, in CEL.")),
    ];
    let item = object("A HelmRelease.", fields).required(&["name"]);
    list("HelmReleases that must be ready first.", item)
}

fn target() -> Schema {
    let fields = [
        ("group", text("API group.")),
        ("version", text("API version.")),
        ("kind", text("Kind.")),
        ("namespace", text("Namespace.")),
        ("name", text("Name.")),
        ("labelSelector", text("Selector of labels.")),
        ("annotationSelector", text("Selector of annotations.")),
    ];
    object("The objects that this applies to.", fields)
}

fn post_renderers() -> Schema {
    let patch = [("patch", text("A strategic merge patch or a JSON patch.")), ("target", target())];
    let image = [
        ("name", text("Name of the image, without a tag.")),
        ("newName", text("New name.")),
        ("newTag", text("New tag.")),
        ("digest", text("Digest that replaces the tag.")),
    ];
    let kustomize = [
        ("patches", list("Kustomize patches.", object("A patch.", patch).required(&["patch"]))),
        ("images", list("Kustomize images.", object("An image.", image).required(&["name"]))),
    ];
    let item = object("A change.", [("kustomize", object("One run of kustomize.", kustomize))]);
    list("Changes to the rendered objects, in order.", item)
}

fn drift_detection() -> Schema {
    let rule = [("paths", list("Fields.", text("JSON pointer."))), ("target", target())];
    let fields = [
        ("mode", one_of("Correct drift, or only report it.", &["enabled", "warn", "disabled"])),
        ("ignore", list("Changes to ignore.", object("A rule.", rule).required(&["paths"]))),
    ];
    object("Comparison of the hub's objects with the release.", fields)
}

fn health_check_exprs() -> Schema {
    let fields = [
        ("apiVersion", text("API version of the objects.")),
        ("kind", text("Kind of the objects.")),
        ("current", text("True if an object is ready.")),
        ("inProgress", text("True if an object is not ready yet.")),
        ("failed", text("True if an object has failed.")),
    ];
    let item = object("A rule.", fields).required(&["apiVersion", "current"]);
    list("Rules for health, in CEL.", item)
}

/// The options of all commands that change objects.
fn action(about: &str) -> Schema {
    let fields = [
        ("timeout", duration("Time limit of each step. The default is `spec.timeout`.")),
        ("disableWait", boolean("Do not wait for the objects.")),
        ("disableHooks", boolean("Run no hooks.")),
    ];
    object(about, fields)
}

/// The options that `install` and `upgrade` share.
fn release(about: &str) -> Schema {
    let crds = ["Skip", "Create", "CreateReplace"];
    action(about).fields([
        ("strategy", RetryStrategy::schema()),
        ("disableWaitForJobs", boolean("Do not wait for Jobs to complete.")),
        ("disableTakeOwnership", boolean("Fail if an object exists outside of the release.")),
        ("disableOpenAPIValidation", boolean("Do not validate the objects first.")),
        ("disableSchemaValidation", boolean("Ignore the chart's values.schema.json.")),
        ("crds", one_of("Policy for the chart's folder crds. The default is Create.", &crds)),
    ])
}

fn remediation() -> Schema {
    let fields = [
        ("retries", integer("Attempts after the first. A negative number means no limit.")),
        ("ignoreTestFailures", boolean("The default is `spec.test.ignoreFailures`.")),
        ("remediateLastFailure", boolean("Also undo the last attempt.")),
    ];
    object("Retries, and how a failed attempt is undone.", fields)
}

fn install() -> Schema {
    release("Options of `helm install`.").fields([
        ("remediation", remediation()),
        ("replace", boolean("Reuse the name of an uninstalled release with a history.")),
        ("skipCRDs", boolean("Deprecated. Set `crds: Skip`.")),
        ("createNamespace", boolean("Create `spec.targetNamespace`.")),
        ("serverSideApply", boolean("Use server-side apply. The default is true.")),
    ])
}

/// Adds the options that `upgrade` and `rollback` share.
fn update(action: Schema) -> Schema {
    let modes = ["enabled", "disabled", "auto"];
    action.fields([
        ("force", boolean("Replace objects. Has no effect with server-side apply.")),
        ("cleanupOnFail", boolean("Delete the new objects after a failure.")),
        ("serverSideApply", one_of("Use server-side apply. `auto` is as before.", &modes)),
    ])
}

fn upgrade() -> Schema {
    let undo = one_of("How an attempt is undone.", &["rollback", "uninstall"]);
    let renamed = one_of("The response to another chart.", &["Reinstall", "InPlaceUpdate"]);
    update(release("Options of `helm upgrade`.")).fields([
        ("remediation", remediation().fields([("strategy", undo)])),
        ("preserveValues", boolean("Merge the values into those of the last revision.")),
        ("chartNameChangeStrategy", renamed),
    ])
}

fn rollback() -> Schema {
    update(action("Options of `helm rollback`.")).fields([
        ("disableWaitForJobs", boolean("Do not wait for Jobs to complete.")),
        ("recreate", boolean("Deprecated. Helm 4 does not restart pods.")),
    ])
}

fn uninstall() -> Schema {
    let modes = ["background", "foreground", "orphan"];
    action("Options of `helm uninstall`.").fields([
        ("keepHistory", boolean("Keep Helm's Secrets.")),
        ("deletionPropagation", one_of("Deletion of dependents.", &modes).default("background")),
    ])
}
