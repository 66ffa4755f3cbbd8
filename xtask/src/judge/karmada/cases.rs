//! The cases of Karmada's suite that can run against kogge, and those that are expected to fail.

use std::{fs, path::Path, process::Command};

use anyhow::ensure;
use kogge_model::object::{count, items, text};
use serde_json::Value;

use crate::{
    judge::ginkgo::{Case, listed},
    run,
};

/// The failing cases, below their difference from Karmada.
const EXPECTED: &str = include_str!("expected.txt");

/// This case races against the hub, so it may pass.
const RACING: &str = "resource_deletion_protection:88";

/// These files need karmadactl, or Karmada's aggregated servers.
const SKIPPED_FILES: [&str; 4] = ["aggregatedapi", "karmadactl", "metrics", "search"];

/// Cases with this label create clusters with kind.
const SKIPPED_LABEL: &str = "needCreateCluster";

pub fn list(suite: &Path) -> anyhow::Result<Vec<Case>> {
    let report = tempfile::NamedTempFile::new()?;
    let mut dry_run = Command::new(suite);
    run::output(dry_run.args(["--ginkgo.dry-run", "--ginkgo.json-report"]).arg(report.path()))?;
    let report: Value = serde_json::from_str(&fs::read_to_string(report.path())?)?;
    let all: Vec<Case> = items(&report, "/0/SpecReports").iter().filter_map(case).collect();
    for (place, _) in listed(EXPECTED) {
        ensure!(all.iter().any(|it| it.place == place), "the suite has no case {place}");
    }
    Ok(all)
}

fn case(spec: &Value) -> Option<Case> {
    let file =
        text(spec, "/LeafNodeLocation/FileName").rsplit('/').next()?.strip_suffix("_test.go")?;
    let labels = format!("{}{}", spec["ContainerHierarchyLabels"], spec["LeafNodeLabels"]);
    if spec["LeafNodeType"] != "It"
        || SKIPPED_FILES.contains(&file)
        || labels.contains(SKIPPED_LABEL)
    {
        return None;
    }
    let place = format!("{file}:{}", count(spec, "/LeafNodeLocation/LineNumber"));
    let fails = listed(EXPECTED).any(|(expected, _)| expected == place);
    // Most waits of the suite take 420 seconds before they fail.
    let seconds = match file {
        // An eviction task stays until its cluster has been healthy for five minutes.
        "workloadrebalancer" => 480,
        "clustertaintpolicy" | "cronfederatedhpa" | "failover" | "federatedhpa" => 200,
        _ if fails => 45,
        _ => 120,
    };
    Some(Case { passes: (place != RACING).then_some(!fails), place, seconds })
}

#[cfg(test)]
mod tests {
    use crate::judge::ginkgo::{assert_rows, listed};

    #[test]
    fn the_reference_lists_each_difference_with_its_number_of_cases() {
        let page = include_str!("../../../../docs/reference/migration.md");
        assert_rows(page, listed(super::EXPECTED));
    }
}
