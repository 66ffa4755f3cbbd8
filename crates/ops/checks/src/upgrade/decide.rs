//! Computes a plan from the observed fleet.

use super::{
    choice::choose,
    observe::{Observed, State},
    options::Options,
    plan::{ClusterPlan, Plan},
    steps::steps,
    waves::waves,
};

const ONE_AT_A_TIME: &str = "Each wave has one cluster, in the order of their names, since contexts \
    do not show which clusters share a workload. Start with the least important one.";

pub fn decide(observed: &Observed, options: &Options) -> Plan {
    let plan = |cluster: &State| {
        let is_canary = options.position(options.ring(cluster)) == Some(0);
        let (to, reasons) = choose(observed, cluster, options.to, is_canary);
        let name = cluster.name.clone();
        let from = cluster.version;
        let steps = steps(cluster, observed.contexts.get(&name), to, options);
        ClusterPlan { name, from, to, reasons, steps }
    };
    let clusters: Vec<ClusterPlan> = observed.clusters.iter().map(plan).collect();
    let rings = observed.clusters.iter().map(|it| options.ring(it));
    let mut upgraded: Vec<_> =
        rings.zip(&clusters).filter(|(_, cluster)| !cluster.steps.is_empty()).collect();
    upgraded.sort_by_key(|(ring, _)| {
        // Ring 2 goes before ring 10.
        let number = ring.and_then(|it| it.parse::<u32>().ok());
        (options.position(*ring).unwrap_or(usize::MAX), ring.is_none(), number, *ring)
    });
    let mut obstacles = observed.obstacles.clone();
    options.accept(&mut obstacles);
    let mut warnings =
        observed.tables.warnings(clusters.iter().map(|it| it.to).max(), observed.today);
    if !observed.contexts.is_empty() && upgraded.len() > 1 {
        warnings.push(ONE_AT_A_TIME.to_owned());
    }
    Plan { warnings, obstacles, waves: waves(&upgraded, observed, options), clusters }
}
