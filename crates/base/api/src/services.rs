//! `ServiceExport` and `ServiceImport` of the Multi-Cluster Services API (KEP-1645), in the version
//! that Karmada serves.

use serde_json::{Value, json};

use crate::{
    Kind,
    row::{Column, Row},
};
use crate::{
    condition::conditions,
    schema::{Schema, count, list, list_by, object, one_of, root, text},
};

pub const GROUP: &str = "multicluster.x-k8s.io";
pub const EXPORT: &str = "ServiceExport";
pub const IMPORT: &str = "ServiceImport";

pub(crate) fn rows() -> Vec<Row> {
    let ready = [Column::ready(), Column::status(), Column::age()];
    let status = object("The state of the export.", [("conditions", conditions())]);
    let about = "Offers the Service of the same name to other clusters.";
    let kind = Kind::namespaced(GROUP, "v1alpha1", EXPORT, "serviceexports");
    let export = Row {
        short_names: &["svcex"],
        columns: ready.to_vec(),
        ..Row::with_schema(kind, root(about, [("status", status)]))
    };
    let about = "Gives its clusters the Service derived-NAME, with the exported endpoints.";
    let kind = Kind::namespaced(GROUP, "v1alpha1", IMPORT, "serviceimports");
    let import = Row {
        short_names: &["svcim"],
        columns: [Column::text("Type", ".spec.type")].into_iter().chain(ready).collect(),
        ..Row::new(kind, about, import_spec(), import_status())
    };
    vec![export, import]
}

/// The CustomResourceDefinition with this name, if it defines one of the two kinds.
pub fn definition(name: &str) -> Option<Value> {
    let row = rows().into_iter().find(|it| name.split_once('.') == Some((it.plural, GROUP)))?;
    let column =
        |it: &Column| json!({"name": it.name, "type": it.kind.as_str(), "jsonPath": it.path});
    let version = json!({
        "name": row.version, "served": true, "storage": true, "subresources": {"status": {}},
        "schema": {"openAPIV3Schema": row.schema},
        "additionalPrinterColumns": row.columns.iter().map(column).collect::<Value>(),
    });
    let names = json!({"kind": row.kind, "plural": row.plural, "shortNames": row.short_names});
    Some(json!({
        "apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
        "metadata": {"name": name},
        "spec": {"group": GROUP, "scope": "Namespaced", "names": names, "versions": [version]},
    }))
}

fn import_spec() -> Schema {
    let port = [
        ("name", text("Name of a port of the exported Service. Empty if that has no name.")),
        ("port", count("Port on which the derived Service listens.")),
        ("protocol", text("TCP, UDP or SCTP. The default is TCP.")),
        ("appProtocol", text("Application protocol, as in a Service.")),
    ];
    let port = object("A port.", port).required(&["port"]);
    let timeout = count("Time for which a client keeps its endpoint.").range(1, 86_400);
    let client = object("Settings of ClientIP.", [("timeoutSeconds", timeout)]);
    let types = ["ClusterSetIP", "Headless"];
    let fields = [
        ("type", one_of("Whether the derived Service has an address. Immutable.", &types)),
        ("ports", list("Ports of the derived Service.", port)),
        ("ips", list("Without effect: each cluster assigns an address.", text("An address."))),
        ("sessionAffinity", text("ClientIP or None, as in a Service.")),
        ("sessionAffinityConfig", object("Settings of the affinity.", [("clientIP", client)])),
    ];
    object("The derived Service.", fields).required(&["ports", "type"])
}

fn import_status() -> Schema {
    let cluster = object("A cluster.", [("cluster", text("Name of the cluster."))]);
    let fields = [
        ("clusters", list_by("Clusters that export the Service and answer.", "cluster", cluster)),
        ("conditions", conditions()),
    ];
    object("The state of the import.", fields)
}
