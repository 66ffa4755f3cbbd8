//! Passes a release from one HelmRelease to the next: after a rename, or when a label moves a
//! cluster to another parent. The next one upgrades the release, and the old one then goes without
//! an uninstall.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, Weak},
};

use kogge_api::{
    condition,
    flux::{HelmRelease, Instance},
    kind::HELM_RELEASE,
    reason,
};
use kogge_flux_core::{
    destination::Place,
    leaving::{is_leaving, yields},
    parents::is_parent,
    rules::ownership::named,
};
use kogge_flux_removal as removal;
use kogge_model::{ObjectKey, locks, object};
use kogge_owners::owner::Owner;
use kogge_release::{Obstacle, Stored, Target};

use super::{Subject, children, key_of, windows::obstacle};

/// The HelmRelease that works on a release. The claim ends with its last clone.
pub(super) type Claim = Arc<ObjectKey>;

/// Keeps two HelmReleases from working on one release at the same time. The key has the place, the
/// storage namespace and the name.
#[derive(Default)]
pub(super) struct Claims(Mutex<BTreeMap<(Place, String, String), Weak<ObjectKey>>>);

impl Claims {
    /// `None` while another HelmRelease reconciles the release, or runs Helm for it.
    pub fn claim(&self, me: &ObjectKey, place: &Place, release: Target) -> Option<Claim> {
        let mut all = locks::lock(&self.0);
        all.retain(|_, it| it.strong_count() > 0);
        let holder = all.entry((place.clone(), release.storage, release.name)).or_default();
        let claim = holder.upgrade().unwrap_or_else(|| Arc::new(me.clone()));
        *holder = Arc::downgrade(&claim);
        (*claim == *me).then_some(claim)
    }
}

/// Lets an instance take a release only from one that leaves. Otherwise both would upgrade it in
/// turns.
pub(super) fn check_maker(subject: &Subject, stored: &Stored) -> Result<(), Obstacle> {
    let Subject { key: me, it, to, .. } = subject;
    let Place::Cluster(cluster) = &to.place else { return Ok(()) };
    let maker = stored.maker().unwrap_or_default();
    let Some((namespace, name)) = maker.split_once('/') else { return Ok(()) };
    let key = key_of(namespace, &Instance::name_on_hub(name, cluster));
    let other = to.hub.cache.read::<HelmRelease>(&key).filter(|other| {
        key != *me
            && other.metadata.deletion_timestamp.is_none()
            && !other.spec.suspend
            && Target::wanted(other) == Target::present(it)
    });
    if other.is_none() || stored.status == "uninstalled" {
        return Ok(());
    }
    if !yields(&to.hub, &key, me) {
        let message = format!(
            "{} has the release {} on {}; remove one of the two, or set another spec.releaseName",
            named(&key),
            stored.name,
            to.place
        );
        return Err(Obstacle::new(reason::OBJECT_CONFLICT, message));
    }
    Ok(())
}

/// Holds a deleted HelmRelease until the next one has its release. `uninstalls`: the latest revision
/// is still its own.
pub(super) fn await_successor(subject: &Subject, uninstalls: bool) -> Result<(), Obstacle> {
    let Subject { key: me, it, to, .. } = subject;
    let has_children = !children::of(subject).is_empty();
    for (key, stored) in to.owners(HELM_RELEASE) {
        let wanted = stored.read::<HelmRelease>().map(|other| Target::wanted(&other));
        if key == *me || wanted != Some(Target::present(it)) || subject.is_approved() {
            continue;
        }
        let other = Owner::of(stored.value());
        // The next one writes the instances of its chart only when it is ready.
        let is_awaited =
            uninstalls || has_children && !object::is_true(&other.stored, condition::READY);
        if is_awaited && !is_leaving(&to.hub, &other) && !is_parent(&to.hub, &other.stored) {
            let why = format!("until {} has taken the release over", named(&key));
            return Err(obstacle(removal::wait(me, &why)));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn release_has_one_claimant_until_its_last_claim_ends() {
        let claims = Claims::default();
        let claim = |name: &str, place: &Place| {
            let release = Target { name: "db".into(), namespace: "a".into(), storage: "a".into() };
            claims.claim(&key_of("a", name), place, release)
        };
        let run = claim("old", &Place::Hub);
        assert!(claim("old", &Place::Hub).is_some());
        assert!(claim("new", &Place::Hub).is_none());
        assert!(claim("new", &Place::Cluster("eu".into())).is_some());
        drop(run);
        assert!(claim("new", &Place::Hub).is_some());
    }
}
