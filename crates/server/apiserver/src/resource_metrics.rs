//! The kinds of `metrics.k8s.io`, which `kubectl top` reads. A [`View`](crate::View) supplies their
//! objects.

use crate::registry::{Column, KindRow, Scope, VersionRow};

pub const GROUP: &str = "metrics.k8s.io";
pub const VERSION: &str = "v1beta1";

/// The rows of NodeMetrics and PodMetrics.
pub fn rows() -> Vec<KindRow> {
    let usage = vec![column("CPU", ".usage.cpu"), column("Memory", ".usage.memory")];
    vec![
        row("NodeMetrics", "nodes", Scope::Cluster, usage),
        row("PodMetrics", "pods", Scope::Namespaced, Vec::new()),
    ]
}

fn row(kind: &str, plural: &str, scope: Scope, mut columns: Vec<Column>) -> KindRow {
    columns.push(column("Window", ".window"));
    let version =
        VersionRow { name: VERSION.into(), read_only: true, columns, ..VersionRow::default() };
    KindRow {
        group: GROUP.into(),
        kind: kind.into(),
        plural: plural.into(),
        scope,
        versions: vec![version],
        ..KindRow::default()
    }
}

fn column(name: &str, path: &str) -> Column {
    Column {
        name: name.into(),
        column_type: "string".into(),
        json_path: path.into(),
        ..Column::default()
    }
}
