//! Puts clusters into waves.
//!
//! Invariants: rings follow each other. The first wave has one cluster. No wave has all ready
//! clusters of a workload or a region that has several.

use std::collections::{BTreeMap, BTreeSet};

use kogge_model::{command, shell::Command};

use super::{
    observe::Observed,
    options::Options,
    plan::{ClusterPlan, Wave},
};
use crate::{OwnContext, versions::Minor};

/// The health rules give a pod ten minutes to start. An earlier check would miss new faults.
const SOAK: &str = "sleep 600";

/// `clusters` are in the order of their rings. Without known groups each wave has one cluster.
pub fn waves(
    clusters: &[(Option<&str>, &ClusterPlan)],
    observed: &Observed,
    options: &Options,
) -> Vec<Wave> {
    let groups = observed.groups.as_ref();
    let size = if groups.is_some() { options.wave_size } else { 1 };
    let small: Vec<_> =
        groups.into_iter().flatten().filter(|(group, _)| group.len() <= size).collect();
    let mut waves: Vec<Wave> = Vec::new();
    for (ring, cluster) in clusters {
        let ring = ring.map(str::to_owned);
        let name = &cluster.name;
        let own: Vec<_> = small.iter().filter(|(group, _)| group.contains(name)).collect();
        let completed = |wave: &Wave| {
            let is_full = |group: &BTreeSet<String>| {
                group.iter().all(|it| it == name || wave.clusters.contains(it))
            };
            own.iter().find(|(group, _)| is_full(group)).map(|(_, workload)| *workload)
        };
        let is_open = |at: &usize| waves[*at].ring == ring && waves[*at].clusters.len() < size;
        let open: Vec<usize> = (1..waves.len()).filter(is_open).collect();
        let reason = open.first().and_then(|at| {
            let group = completed(&waves[*at])?;
            Some(format!("With {name}, wave {} would have all clusters of {group}.", at + 1))
        });
        let at = open.into_iter().find(|at| completed(&waves[*at]).is_none());
        let at = at.unwrap_or_else(|| {
            waves.push(Wave { ring, ..Wave::default() });
            waves.len() - 1
        });
        waves[at].clusters.push(name.clone());
        waves[at].reasons.extend(reason);
    }
    let plans = clusters.iter().map(|(_, plan)| (plan.name.as_str(), *plan)).collect();
    for wave in &mut waves {
        add_gates(wave, &plans, observed, &options.flags);
    }
    waves
}

fn add_gates(
    wave: &mut Wave,
    plans: &BTreeMap<&str, &ClusterPlan>,
    observed: &Observed,
    flags: &[String],
) {
    let mut by_version = BTreeMap::<_, Vec<String>>::new();
    for name in &wave.clusters {
        by_version.entry(plans[name.as_str()].to).or_default().push(name.clone());
    }
    let select = |names: &[String]| {
        let own: Vec<_> = names.iter().filter_map(|it| observed.contexts.get(it)).collect();
        if own.is_empty() {
            command!(" --cluster {}", names.join(","))
        } else {
            OwnContext::selection(&own)
        }
    };
    let flags: Command = flags.iter().map(|it| command!(" {}", it)).collect();
    let plan = |(to, names): (Minor, Vec<String>)| {
        let to = to.to_string();
        // A gate must not pass because a check could not read its data.
        String::from(command!("kogge upgrade plan --strict --to {}{}{}", to, select(&names), flags))
    };
    // A fault that exists before the wave would hide one that the wave causes.
    let health = String::from(command!("kogge check health{}", select(&wave.clusters)));
    wave.before = by_version.into_iter().map(plan).chain([health.clone()]).collect();
    let objects = Command::of(wave.clusters.iter().map(|it| format!("cluster/{it}")));
    let ready = command!("kubectl wait {} --for=condition=Ready --timeout=10m", objects);
    wave.after.extend(observed.contexts.is_empty().then(|| String::from(ready)));
    wave.after.extend([SOAK.to_owned(), health]);
}
