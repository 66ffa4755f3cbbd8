//! The state that users have asked for, which all clusters must have at the end of a history.

use kogge_model::{ObjectKey, object, well_known::MANAGED_LABEL};

use super::{
    ALLOWED, ARRIVES, CONFIG, ENDS, LASTING, Promises, TOOL, TRACK, WEB, routes, take_both,
};
use crate::{
    mixed_histories::{
        application, argocd, census, guests,
        host::CLUSTERS,
        repository::{INSTANCE_KIND, Part, TEMPLATE_KIND, TRACKS},
        world::{State, World},
    },
    tally::Promise,
};

/// An object of the census, as a promise demands it.
struct Wanted {
    promise: Promise,
    name: String,
    /// `None` means that the object must be gone.
    version: Option<usize>,
}

impl Promises {
    /// Call it after a quiet time in which all clusters take changes.
    pub fn check_end(&mut self, world: &World) {
        let faults = faults_at_end(world);
        for promise in [ARRIVES, ALLOWED, ENDS] {
            let fault = faults.iter().find(|it| it.0 == promise);
            let owners = || world.host.hub().get("kustomizations,helmreleases -n kogge-system");
            let facts = || format!("{}\n{}", fault.unwrap().1, owners());
            self.tally.expect(promise, fault.is_none(), facts);
        }
    }
}

/// Call it when all changes have arrived. An object that is wanted then has an owner again, so its
/// next removal must work.
pub fn forget_owned_leftovers(world: &mut World) {
    for at in 0..CLUSTERS.len() {
        for owned in wanted(world, at).iter().filter(|it| it.version.is_some()) {
            world.leftovers[at].remove(&owned.name);
        }
    }
}

/// The objects of a cluster, except for `web`.
fn wanted(world: &World, at: usize) -> Vec<Wanted> {
    let content = &world.content;
    let mut all = Vec::new();
    let mut want = |promise, name: &str, version| {
        all.push(Wanted { promise, name: name.to_owned(), version });
    };
    for name in LASTING {
        let has_version = [TRACK, CONFIG, "ConfigMap shop/settings"].contains(&name);
        want(ARRIVES, name, Some(if has_version { content.version } else { 0 }));
    }
    let [track, other] = [world.tracks[at], world.tracks[at] ^ 1].map(|it| TRACKS[it]);
    want(ARRIVES, &format!("ConfigMap default/only-{track}"), Some(0));
    want(ALLOWED, &format!("ConfigMap default/only-{other}"), None);
    let with = |part| content.has(part).then_some(0);
    want(ARRIVES, "HorizontalPodAutoscaler default/worker", with(Part::Autoscaler));
    for kind in ["PersistentVolumeClaim", "StatefulSet", INSTANCE_KIND] {
        want(ARRIVES, &format!("{kind} default/extra"), with(Part::Claims));
    }
    if content.has(Part::Claims) {
        for kind in ["PersistentVolumeClaim", "StatefulSet", TEMPLATE_KIND] {
            want(ARRIVES, &format!("{kind} store/scratch"), Some(0));
        }
    }
    if world.is(State::HasArgoCd) {
        want(ARRIVES, argocd::SETTINGS, Some(content.version));
    }
    if !world.is(State::Deleted("tool")) {
        want(ARRIVES, TOOL, Some(0));
    }
    all
}

/// The differences between the clusters and the state that users have asked for, each with its promise.
pub fn faults_at_end(world: &World) -> Vec<(Promise, String)> {
    let both = take_both(world);
    let mut faults = Vec::new();
    for (at, now) in both.iter().enumerate() {
        let mut all = wanted(world, at);
        all.retain(|it| it.version.is_some() || !world.leftovers[at].contains(&it.name));
        // Data may stay after a commit that has also changed others, but only if a user can find it.
        let left = census::left_data(&world.host.hub(), CLUSTERS[at]);
        all.retain(|it| it.version.is_some() || !left.contains(&it.name));
        if !world.places[at] {
            all.push(Wanted { promise: ALLOWED, name: WEB.to_owned(), version: None });
        } else if now.contains_key(WEB) || !both[at ^ 1].contains_key(WEB) {
            let version = Some(world.content.version);
            all.push(Wanted { promise: ARRIVES, name: WEB.to_owned(), version });
        }
        let cluster = CLUSTERS[at];
        for Wanted { promise, name, version } in all {
            let found = now.get(&name).map(|it| it.version);
            if found != version {
                let facts =
                    format!("{name} on {cluster} has the version {found:?}, and not {version:?}");
                faults.push((promise, facts));
            }
        }
        faults.extend(tenant_fault(world, at).map(|it| (ARRIVES, it)));
        faults.extend(follower_fault(world, at).map(|it| (ARRIVES, it)));
    }
    if world.is(State::HasTraffic) {
        faults.extend(routes::name_fault(world).map(|it| (ARRIVES, it)));
    }
    faults.extend(instance_fault(world).map(|it| (ENDS, it)));
    faults
}

fn tenant_fault(world: &World, at: usize) -> Option<String> {
    if !world.is(State::HasTenant) {
        return None;
    }
    let now = guests::of_tenant(&world.host.cluster(at));
    let names = ["team/by-hand", "team/from-git", "team-nested/from-git"];
    let found = names.map(|name| now.get(&format!("ConfigMap {name}")).map(|it| it.version));
    let version = world.content.version;
    (found != [world.tenant_version, version, version].map(Some))
        .then(|| format!("the tenant has {found:?} on {}", CLUSTERS[at]))
}

fn follower_fault(world: &World, at: usize) -> Option<String> {
    let cluster = world.host.cluster(at);
    // A cluster that has left the fleet keeps pods that are no longer kogge's.
    let is_released = || {
        let api = cluster.find(&ObjectKey::new("apps", "Deployment", "bank", "api"));
        api.is_some_and(|it| object::label(&it, MANAGED_LABEL).is_none())
    };
    let is_needed =
        world.is(State::HasFollower) && application::sample(&cluster).has_pods && !is_released();
    (is_needed && !application::has(&cluster, "ConfigMap", "late"))
        .then(|| format!("the pods on {} lack a new ConfigMap", CLUSTERS[at]))
}

/// Each cluster has a root with two children, an add-on, the applications, and two for each guest.
fn instance_fault(world: &World) -> Option<String> {
    let guests =
        [State::HasTenant, State::HasInputs].into_iter().filter(|it| world.is(*it)).count();
    let apps = ["tool", "kept"].into_iter().filter(|it| !world.is(State::Deleted(it))).count()
        + usize::from(world.is(State::HasTraffic));
    let owners = census::owners(&world.host.hub());
    let instances = owners.iter().filter(|it| object::name(it).contains(".member")).count();
    let of_argo_cd = if world.is(State::HasArgoCd) { argocd::INSTANCES } else { 0 };
    (instances != 2 * (4 + apps + 2 * guests) + of_argo_cd
        || owners.iter().any(object::is_deleting))
    .then(|| format!("the hub has {instances} instances"))
}
