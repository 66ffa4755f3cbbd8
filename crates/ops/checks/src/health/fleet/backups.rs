//! Keys of the hub's own backups that clusters have.

use kogge_api::{
    condition::KEY_ON_CLUSTERS,
    kind::{BACKUP_LOCATION, CLUSTER},
};
use kogge_model::{json::text, object, well_known::SYSTEM_NAMESPACE};

use crate::health::status::BASE;
use crate::{Cluster, Command, Finding, Fix, Object, Rule, Severity, Target};

pub const SHARED_KEY: Rule = Rule {
    id: "backup-key-on-clusters",
    title: "Clusters have the key of the hub's own backups",
    severity: Severity::Warning,
    targets: &[Target::Hub],
    needs: &[CLUSTER],
    uses: &[BACKUP_LOCATION],
    check: |_, hub| shared_keys(hub),
    ..BASE
};

fn shared_keys(hub: &Cluster) -> Vec<Finding> {
    if let Some(unread) = hub.unread.get(&BACKUP_LOCATION) {
        // The check of a user without a right to the backups must still be able to pass.
        return vec![Finding::manual(&unread.reason, &unread.fix)];
    }
    let finding = |location: &Object| {
        let shared = object::condition(location, KEY_ON_CLUSTERS)?;
        let finding = Finding::new(location, format!("Its key is shared: {}.", text(&shared["message"])))
            .advice("Run kogge backup volumes with --cluster-credentials. Then give this location a new key, and revoke the old one.");
        Some(finding.show(Command::line(["kogge", "backup", "location", "list"])).fix(Fix::Advice))
    };
    hub.within(BACKUP_LOCATION, SYSTEM_NAMESPACE).iter().filter_map(finding).collect()
}
