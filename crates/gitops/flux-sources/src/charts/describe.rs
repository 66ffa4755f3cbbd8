//! Describes a built chart as the artifact of its HelmChart.

use std::collections::BTreeMap;

use kogge_api::{flux::HelmChartSpec, kind::GIT_REPOSITORY};
use kogge_charts::{Built, Chart};
use kogge_fetch::digest;
use kogge_flux_core::artifacts::chart_commit;

use super::decide::NewArtifact;

fn files_digest(built: &Built) -> Option<String> {
    let mut chart = Chart::from_archive(built.archive.as_slice()).ok()?;
    chart.set_version(built.version.split('+').next()?);
    Some(digest(&chart.to_archive()))
}

pub(super) fn describe(built: &Built, spec: &HelmChartSpec, source_revision: &str) -> NewArtifact {
    let Built { name, version, archive, values_files, .. } = built;
    let (reason, verb) = if built.is_packaged {
        ("ChartPackageSucceeded", "packaged")
    } else {
        ("ChartPullSucceeded", "pulled")
    };
    let mut message = format!("{verb} '{name}' chart with version '{version}'");
    if !values_files.is_empty() {
        message.push_str(&format!(" and merged values files [{}]", values_files.join(" ")));
    }
    let mut metadata = BTreeMap::new();
    if spec.source_ref.kind == GIT_REPOSITORY.name {
        metadata.insert(chart_commit::BUILT_FROM.to_owned(), source_revision.to_owned());
    }
    if spec.reconcile_strategy == "Revision" && built.is_packaged {
        metadata.extend(files_digest(built).map(|it| (chart_commit::FILES.to_owned(), it)));
    }
    NewArtifact {
        metadata,
        revision: version.clone(),
        digest: digest(archive),
        size: archive.len() as u64,
        reason,
        message,
        chart_name: name.clone(),
        proof: built.proof.clone(),
        values_files: if spec.ignore_missing_values_files { values_files.clone() } else { vec![] },
    }
}
