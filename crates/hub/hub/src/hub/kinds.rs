//! Converts the hub's own kinds to rows of the API server's table of kinds.

use kogge_api::learnt;
use kogge_apiserver::{Column, KindRow, OnDefinition, Scope, VersionRow, resource_metrics};
use kogge_model::well_known;
use kogge_owners::kinds;

pub(crate) fn rows() -> Vec<KindRow> {
    kogge_api::rows().into_iter().map(row).chain(resource_metrics::rows()).collect()
}

fn row(kind: kogge_api::Row) -> KindRow {
    let columns = kind.columns.iter().map(|column| Column {
        name: column.name.to_owned(),
        column_type: column.kind.as_str().to_owned(),
        priority: column.priority,
        json_path: column.path.to_owned(),
        ..Column::default()
    });
    let version = VersionRow {
        name: kind.version.to_owned(),
        storage: true,
        columns: columns.collect(),
        status: kind.has_status,
        on_definition: on_definition(kind.group, kind.kind),
        has_fallbacks: (kind.group, kind.kind) == (learnt::KIND.group, learnt::KIND.name),
        schema: kind.schema,
        ..VersionRow::default()
    };
    let other =
        |name: &&str| VersionRow { name: (*name).to_owned(), storage: false, ..version.clone() };
    let others: Vec<VersionRow> = other_versions(kind.group, kind.kind).iter().map(other).collect();
    let owned = |names: &[&str]| names.iter().map(|it| (*it).to_owned()).collect();
    KindRow {
        group: kind.group.to_owned(),
        kind: kind.kind.to_owned(),
        plural: kind.plural.to_owned(),
        singular: kind.singular,
        short_names: owned(kind.short_names),
        categories: owned(kind.categories),
        scope: if kind.namespaced { Scope::Namespaced } else { Scope::Cluster },
        versions: [vec![version], others].concat(),
    }
}

fn on_definition(group: &str, kind: &str) -> OnDefinition {
    if group == kogge_api::services::GROUP {
        // Other implementations of this API need their own versions and fields.
        OnDefinition::Replace
    } else if kinds::definition_of(group, kind).is_some() {
        OnDefinition::ReplaceIf(kinds::ON_CLUSTERS)
    } else if kinds::is_flux(group) {
        OnDefinition::Ignore
    } else if group == kogge_api::velero::GROUP {
        OnDefinition::Share(well_known::SYSTEM_NAMESPACE)
    } else {
        OnDefinition::Refuse
    }
}

/// The versions that are served and not stored. They have the schema of the stored version, so a
/// field that Flux has removed is an unknown field.
fn other_versions(group: &str, kind: &str) -> &'static [&'static str] {
    match group {
        kogge_api::services::GROUP => &[kogge_api::services::BETA],
        "helm.toolkit.fluxcd.io" => &["v2beta2", "v2beta1"],
        _ if kinds::is_flux(group) && ["Alert", "Provider"].contains(&kind) => &["v1", "v1beta2"],
        _ if ["ArtifactGenerator", "ExternalArtifact"].contains(&kind) => &[],
        _ if kinds::is_flux(group) => &["v1beta2"],
        _ => &[],
    }
}
