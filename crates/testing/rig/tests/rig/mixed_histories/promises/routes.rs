//! The promises about DNS names and imported Services.

use kogge_model::{ObjectKey, object};
use serde_json::Value;

use super::{Excuse, Promises};
use crate::mixed_histories::{
    host::CLUSTERS,
    traffic::{self, ALIAS, APPS, MCS_GROUP, SITE},
    world::{State, World},
};

pub const NAMED: &str = "a name never points to nothing while a cluster serves";
pub const WITHDRAWN: &str = "a move takes a cluster out of a name before it stops the pods";
pub const IMPORTED: &str = "at rest, the imports of a cluster set match its exports";

/// The hub may need so many samples, two seconds apart, to follow pods that fail.
const LATE_SAMPLES: usize = 3;

impl Promises {
    pub(super) fn check_names(&mut self, world: &World) {
        for (index, app) in APPS.into_iter().enumerate() {
            let listed = traffic::listed(&world.host.hub(), app);
            let serving = serving(world, app);
            // The hub cannot see the pods of a cluster without its agent.
            let may_serve = |at: &usize| {
                world.is(State::Stopped(*at)) || traffic::serves(&world.host.cluster(*at), app)
            };
            let is_astray = !serving.is_empty() && !listed.iter().any(may_serve);
            self.astray[index] = if is_astray { self.astray[index] + 1 } else { 0 };
            // The promise is at stake once the first cluster, where both begin, has stopped serving.
            if listed.is_empty() || is_astray || !serving.contains(&0) {
                let holds = !listed.is_empty() && self.astray[index] <= LATE_SAMPLES;
                self.tally.expect(NAMED, holds, || {
                    format!("{app} points to {listed:?}, and {serving:?} serve")
                });
            }
        }
        let has_moved = traffic::find(&world.host.cluster(0), "apps", "Deployment", SITE).is_none();
        let is_excused = self.excuses.has(Excuse::Lost) || self.excuses.has(Excuse::Crash);
        if has_moved && !self.tally.excuse(WITHDRAWN, is_excused) {
            let is_listed = traffic::listed(&world.host.hub(), SITE).contains(&0);
            self.tally
                .expect(WITHDRAWN, !is_listed, || format!("{SITE} points to {}", CLUSTERS[0]));
        }
    }

    /// Call it after a quiet time.
    pub(super) fn check_imports(&mut self, world: &World) {
        let holds = [State::Stopped, State::Frozen, State::Drained, State::Crashing];
        let is_held = holds.into_iter().any(|it| world.is_anywhere(it));
        self.tally.excuse(IMPORTED, is_held);
        let sample = || {
            if is_held {
                port_fault(world)
            } else {
                import_fault(world).or_else(|| port_fault(world))
            }
        };
        // A sample takes several requests, and may meet a move that has waited for DNS.
        let fault = sample().and_then(|_| {
            world.host.pass(2);
            sample()
        });
        self.tally.expect(IMPORTED, fault.is_none(), || fault.clone().unwrap());
    }
}

/// The clusters that serve an application, as far as the hub can see.
fn serving(world: &World, app: &str) -> Vec<usize> {
    let serves = |at: &usize| {
        let cluster = world.host.cluster(*at);
        traffic::serves(&cluster, app) && !traffic::is_released(&cluster, app)
    };
    (0..CLUSTERS.len()).filter(|it| !world.is(State::Stopped(*it))).filter(serves).collect()
}

/// At the end, each name points to exactly the clusters that serve and that its owner prefers.
pub(super) fn name_fault(world: &World) -> Option<String> {
    let mut names = APPS.map(|it| (it, it)).into_iter().chain([(ALIAS, SITE)]);
    names.find_map(|(name, app)| {
        let mut expected = serving(world, app);
        if app == SITE && world.is(State::PrefersSecond) && expected.contains(&1) {
            expected = vec![1];
        }
        if name == ALIAS && !world.is(State::HasAlias) {
            expected.clear();
        }
        let listed = traffic::listed(&world.host.hub(), name);
        (listed != expected)
            .then(|| format!("{name} points to {listed:?}, and not to {expected:?}"))
    })
}

/// kube-proxy matches by name, so some imported slice needs the port of the derived Service.
fn port_fault(world: &World) -> Option<String> {
    (0..CLUSTERS.len()).filter(|it| !world.is(State::Stopped(*it))).find_map(|at| {
        let cluster = world.host.cluster(at);
        let derived = cluster.find(&ObjectKey::new("", "Service", SITE, "derived-site"))?;
        let wanted = object::text(&derived, "/spec/ports/0/name");
        let slices = cluster.get("endpointslices -n site -l kogge.dev/imported -o json");
        let slices: Value = serde_json::from_str(&slices).unwrap();
        let ports =
            object::items(&slices, "/items").iter().flat_map(|it| object::items(it, "/ports"));
        let names: Vec<&str> = ports.map(|it| object::text(it, "/name")).collect();
        (!names.is_empty() && !names.contains(&wanted)).then(|| {
            format!("{} has the port {wanted:?}, and endpoints for {names:?}", CLUSTERS[at])
        })
    })
}

fn import_fault(world: &World) -> Option<String> {
    APPS.into_iter()
        .find_map(|app| (0..CLUSTERS.len()).find_map(|at| compare_import(world, app, at)))
}

fn compare_import(world: &World, app: &str, at: usize) -> Option<String> {
    let cluster = world.host.cluster(at);
    let place = format!("{app} on {}", CLUSTERS[at]);
    let shares = !world.is(State::Apart(at))
        && cluster.find(&ObjectKey::new("", "Namespace", "", app)).is_some();
    let mut is_exported = false;
    for (source, name) in CLUSTERS.into_iter().enumerate() {
        let exporter = world.host.cluster(source);
        let exports = shares
            && !world.is(State::Apart(source))
            && traffic::find(&exporter, MCS_GROUP, "ServiceExport", app).is_some()
            && traffic::find(&exporter, "", "Service", app).is_some();
        is_exported |= exports;
        let own = format!("kubernetes.io/service-name={app}");
        let expected =
            if exports { traffic::ready_addresses(&exporter, app, &own) } else { Vec::new() };
        let imported = format!("multicluster.kubernetes.io/source-cluster={name}");
        let found = traffic::ready_addresses(&cluster, app, &imported);
        if found != expected {
            return Some(format!("{place} has {found:?} of {name}, and not {expected:?}"));
        }
    }
    let import = traffic::find(&cluster, MCS_GROUP, "ServiceImport", app)
        .map(|it| it["spec"]["ips"].clone());
    let derived = cluster.find(&ObjectKey::new("", "Service", app, &format!("derived-{app}")));
    let derived = derived.map(|it| it["spec"]["clusterIPs"].clone());
    (import.is_some() != is_exported || import != derived).then(|| {
        format!(
            "{place} has the import {import:?} and the Service {derived:?}; exported: {is_exported}"
        )
    })
}
