//! The scenarios of `e2e/karmada` on two real control planes. Each has its own namespace and policies.

use kogge_testkit::{Api, kube::SharedFleet};

use crate::scenarios::{helm, plan, quotas, scaling, services, stages};

/// The arguments of a scenario are the hub and the clusters.
fn play(scenario: fn(&Api, &[Api; 2])) {
    if let Some(fleet) = SharedFleet::or_skip() {
        scenario(&fleet.hub, &fleet.members);
    }
}

#[test]
fn stages_roll_out_in_order() {
    play(stages::run);
}

#[test]
fn plans_come_true() {
    play(plan::run);
}

#[test]
fn quotas_reach_the_clusters() {
    play(quotas::run);
}

#[test]
fn autoscalers_scale_templates() {
    play(scaling::run);
}

#[test]
fn services_span_the_clusters() {
    play(services::run);
}

#[test]
fn releases_run_their_hooks() {
    play(helm::run);
}
