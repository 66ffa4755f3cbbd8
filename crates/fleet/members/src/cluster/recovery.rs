//! Conditions of a cluster while the hub recovers its state, and adopted Clusters. Pure.

use kogge_api::{Condition, condition, fleet::Cluster, reason, set_condition};
use kogge_state::{
    adopt::{self, ADOPTED},
    ahead::Ahead,
};

use super::decide::{Effect, Observed};

const GOOD_CERTIFICATE: &str = "GoodCertificate";

/// The condition of a Cluster that the hub recreated from its agent's certificate.
const WAS_ADOPTED: &str = "Adopted";

/// Ends an adoption. It is confirmed if a user applied the Cluster again during the recovery.
/// Otherwise it is undone if the members report that the cluster had been removed.
pub(super) fn adoption(seen: &Observed) -> Option<Effect> {
    let adopted = |it: &&Cluster| it.metadata.annotations.contains_key(ADOPTED);
    let stays = |it: &&Cluster| it.metadata.deletion_timestamp.is_none();
    let cluster = seen.cluster.as_ref().filter(adopted).filter(stays)?;
    if seen.reapplied && seen.recovering.is_some() {
        return Some(Effect::EndAdoption);
    }
    seen.was_removed.then(|| Effect::DeleteAdopted(cluster.metadata.uid.clone()))
}

/// Sets the conditions that apply and removes the others.
pub(super) fn update(conditions: &mut Vec<Condition>, seen: &Observed, cluster: &Cluster) {
    if let Some(why) = &seen.recovering {
        let condition =
            Condition::new(condition::HUB_RECOVERING, true, reason::WAITS_FOR_STATE, why);
        set_condition(conditions, condition, seen.now);
    } else {
        conditions.retain(|it| it.kind != condition::HUB_RECOVERING);
    }
    if cluster.metadata.annotations.contains_key(ADOPTED) {
        let message = adopt::message(&cluster.metadata.name);
        let condition = Condition::new(WAS_ADOPTED, true, GOOD_CERTIFICATE, message);
        set_condition(conditions, condition, seen.now);
    } else {
        conditions.retain(|it| it.kind != WAS_ADOPTED);
    }
    if let Some(ahead) = Ahead::of(&cluster.metadata) {
        let message = ahead.message(&cluster.metadata.name);
        let condition =
            Condition::new(condition::AHEAD_OF_HUB, true, reason::WAITS_FOR_STATE, message);
        set_condition(conditions, condition, seen.now);
    } else {
        conditions.retain(|it| it.kind != condition::AHEAD_OF_HUB);
    }
}
