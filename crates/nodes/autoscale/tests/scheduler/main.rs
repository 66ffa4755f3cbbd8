//! The real kube-scheduler judges the planner on random clusters. `KOGGE_SEEDS=FROM..TO` plays
//! other seeds, and `cargo xtask judge scheduler` plays thousands.
//!
//! Reading order: `variety` (the clusters), `steps` (the checks of plans), `trial` (the check of
//! the filters), `provider`, `control_plane` with `extender`, `totals`.
#![expect(clippy::unwrap_used, reason = "the helpers of tests may panic")]

#[path = "../autoscale/cases.rs"]
mod cases;
mod control_plane;
mod extender;
#[expect(dead_code, reason = "the other tests use more of it")]
#[path = "../autoscale/objects.rs"]
mod objects;
mod provider;
mod steps;
mod totals;
mod trial;
mod variety;

use std::ops::Range;

use kogge_testkit::kube;
use tokio::time::Instant;

use crate::{
    control_plane::ControlPlane,
    totals::Totals,
    trial::{Judged, Trial},
};

fn seeds() -> Range<u64> {
    let Ok(text) = std::env::var("KOGGE_SEEDS") else { return 0..25 };
    let (from, to) = text.split_once("..").expect("KOGGE_SEEDS has the form FROM..TO");
    from.parse().unwrap()..to.parse().unwrap()
}

fn judge(plane: &mut ControlPlane, totals: &mut Totals, seed: u64, hidden: Option<&str>) -> Judged {
    let mut trial = Trial::new(plane, totals, seed);
    trial.hidden_kind = hidden;
    let result = steps::play(&mut trial);
    let result = result.map_err(|it| format!("seed {seed}: {it}\n{}", trial.describe()));
    trial.clear();
    result
}

#[test]
fn kube_scheduler_places_pods_as_planned() {
    let Some(binary) = kube::or_skip() else { return };
    let mut plane = ControlPlane::start(&binary, &variety::shared_objects());
    let start = Instant::now();
    let mut totals = Totals::default();
    let mut failed = Vec::new();
    for seed in seeds() {
        if let Err(disagreement) = judge(&mut plane, &mut totals, seed, None) {
            eprintln!("{disagreement}");
            failed.push(seed);
        }
        if totals.clusters.is_multiple_of(100) {
            eprintln!("{} clusters after {:.0?}", totals.clusters, start.elapsed());
        }
    }
    eprintln!("{totals}\ntime: {:.1?}", start.elapsed());
    assert!(failed.is_empty(), "kube-scheduler disagrees for the seeds {failed:?}");
}

#[test]
fn the_judge_notices_a_planner_without_volume_limits() {
    let Some(binary) = kube::or_skip() else { return };
    let mut plane = ControlPlane::start(&binary, &variety::shared_objects());
    let mut totals = Totals::default();
    let has_limits =
        |seed: &u64| !variety::Varied::new(&mut cases::Random(*seed)).volume_limits.is_empty();
    let fails = |seed: &u64| judge(&mut plane, &mut totals, *seed, Some("CSINode")).is_err();
    let seed = (0..200).filter(has_limits).find(fails).expect("a cluster needs the limits");
    assert_eq!(judge(&mut plane, &mut totals, seed, None), Ok(()));
}
