//! The actions of users, and the accidents.

use std::{collections::BTreeSet, time::Duration};

use kogge_model::{ObjectKey, object};
use kogge_rig::{Dice, Rig};
use kogge_testkit::Api;
use serde_json::json;

use super::promises::Promises;
use crate::objects::{self, CLUSTERS, LIFE, NAMESPACE, TEMPLATES, key, velero};

#[derive(Default)]
pub struct Story {
    pub log: Vec<String>,
    /// The clusters on which new pods never start.
    pub broken: BTreeSet<&'static str>,
    /// Counts up for lives, versions and names.
    counter: usize,
    backup: Option<String>,
    /// An earlier copy of the hub's store.
    store: Vec<kogge_store::Entry>,
}

fn some_clusters(dice: &mut Dice) -> Vec<&'static str> {
    let chosen = 1 + dice.below(7);
    CLUSTERS.into_iter().enumerate().filter(|it| chosen >> it.0 & 1 == 1).map(|it| it.1).collect()
}

impl Story {
    fn next(&mut self) -> usize {
        self.counter += 1;
        self.counter
    }

    /// The policy arrives before its objects, or after them.
    pub fn begin(&mut self, rig: &Rig, dice: &mut Dice) {
        let hub = rig.hub();
        let disk = rig.dir().join("backups");
        std::fs::create_dir(&disk).unwrap();
        let location = json!({"provider": "kogge.dev/filesystem", "default": true,
            "objectStorage": {"bucket": disk}});
        for object in [
            objects::plain("v1", "Namespace", "", "kogge-system"),
            velero("BackupStorageLocation", "disk", location),
            objects::namespace(),
            objects::definition(),
            objects::definition_policy(&CLUSTERS),
        ] {
            hub.apply(&object);
        }
        if dice.below(2) == 0 {
            self.log.push("a policy for everything".to_owned());
            hub.apply(objects::catch_all());
        }
        rig.pass(Duration::from_secs(3));
        let policy_at = dice.pick(&[0, 0, TEMPLATES.len() - 1]);
        for (at, name) in TEMPLATES.into_iter().enumerate() {
            if at == policy_at {
                rig.pass(Duration::from_millis(dice.pick(&[0, 100])));
                self.change_policy(&hub, dice).unwrap();
            }
            self.apply(&hub, name, dice).unwrap();
        }
    }

    pub fn step(&mut self, rig: &mut Rig, promises: &mut Promises, dice: &mut Dice) {
        let choice = dice.below(28);
        let cluster = dice.pick(&CLUSTERS);
        if self.store.is_empty() || dice.below(6) == 0 {
            self.log.push("copy the store".to_owned());
            self.store = rig.copy_store();
        }
        if dice.below(2) == 0 && rig.end_recovery() {
            self.log.push("end the recovery".to_owned());
        }
        match (choice, rig.running_hub().is_some()) {
            (0..=2, _) => {
                self.log.push(format!("stop or start the agent of {cluster}"));
                if rig.runs_agent(cluster) {
                    rig.kill_agent(cluster);
                } else {
                    rig.start_agent(cluster);
                }
            }
            (3, _) => {
                self.log.push(format!("break or repair the pods of {cluster}"));
                if !self.broken.remove(cluster) {
                    self.broken.insert(cluster);
                }
            }
            (4..=6, _) | (_, false) => {
                self.log.push("stop or start the hub".to_owned());
                promises.excuse_recent_deletions(rig.now());
                if rig.running_hub().is_some() {
                    rig.kill_hub();
                } else {
                    rig.restart_hub();
                }
            }
            (7, _) => {
                let period = dice.pick(&[0, 1, 2, 3]);
                self.log.push(format!("one of {period} writes fails"));
                promises.excuse_recent_deletions(rig.now());
                rig.fail_writes(period);
            }
            (26, _) => {
                self.log.push("recover the hub from the copy".to_owned());
                promises.forget_deletions(&CLUSTERS);
                rig.recover(self.store.clone());
            }
            (27, _) if rig.is_working() => {
                self.log.push(format!("remove {cluster}, and join it again"));
                promises.forget_deletions(&[cluster]);
                rig.unjoin(cluster);
                rig.pass(Duration::from_millis(dice.pick(&[100, 3_000])));
                rig.hub().apply(objects::cluster(cluster, "gold", false));
                rig.start_agent(cluster);
            }
            (choice, true) => {
                if self.act(choice, rig, promises, dice).is_none() {
                    self.log.push("(failed)".to_owned());
                }
            }
        }
    }

    fn act(
        &mut self,
        choice: usize,
        rig: &Rig,
        promises: &mut Promises,
        dice: &mut Dice,
    ) -> Option<()> {
        let hub = &rig.hub();
        let name = dice.pick(&["web", "web", "set", "pg", "key", "files"]);
        match choice {
            8..=11 => self.apply(hub, name, dice),
            12..=14 => self.change_policy(hub, dice),
            15..=17 => {
                let name = dice.pick(&CLUSTERS);
                let tier = dice.pick(&["gold", "gold", "iron"]);
                let is_tainted = dice.below(2) == 0;
                self.log.push(format!("{name} has the tier {tier}, tainted: {is_tainted}"));
                hub.try_apply(objects::cluster(name, tier, is_tainted)).ok().map(drop)
            }
            18..=22 => {
                let orphan = if name == "web" { "Orphan" } else { "Background" };
                let propagation = dice.pick(&["Background", "Foreground", orphan, orphan]);
                self.log.push(format!("delete {name}: {propagation}"));
                promises.delete(rig, name, propagation, self.counter)?;
                if dice.below(2) == 0 { Some(()) } else { self.apply(hub, name, dice) }
            }
            23 => {
                let clusters = some_clusters(dice);
                self.log.push(format!("the definition is for {clusters:?}"));
                hub.try_apply(objects::definition_policy(&clusters)).ok().map(drop)
            }
            _ => self.back_up_or_restore(rig, promises),
        }
    }

    fn apply(&mut self, hub: &Api, name: &str, dice: &mut Dice) -> Option<()> {
        let version = self.next();
        let replicas = dice.pick(&[0, 1, 1, 2, 4]);
        let life = match hub.find(&key(name)) {
            Some(it) if object::is_deleting(&it) => return None,
            Some(it) => objects::life(&it),
            None => self.next(),
        };
        self.log.push(format!(
            "apply {name}, life {life}, version and replicas ({version}, {replicas})"
        ));
        hub.try_apply(objects::template(name, life, version, replicas)).ok().map(drop)
    }

    fn change_policy(&mut self, hub: &Api, dice: &mut Dice) -> Option<()> {
        let clusters = some_clusters(dice);
        let is_divided = dice.below(2) == 0;
        let purge = dice.pick(&[None, None, Some("Gracefully"), Some("Directly")]);
        self.log.push(format!("policy: {clusters:?}, divided: {is_divided}, failover: {purge:?}"));
        hub.try_apply(objects::policy(&clusters, is_divided, purge)).ok().map(drop)
    }

    /// Makes a backup. If there is one already, deletes the namespace and restores it.
    fn back_up_or_restore(&mut self, rig: &Rig, promises: &mut Promises) -> Option<()> {
        let hub = rig.hub();
        let name = format!("n{}", self.next());
        let Some(backup) = self.backup.take() else {
            self.log.push("back up".to_owned());
            hub.try_apply(velero("Backup", &name, json!({"includedNamespaces": [NAMESPACE]})))
                .ok()?;
            self.backup = Some(name);
            return Some(());
        };
        self.log.push("delete the namespace, and restore it".to_owned());
        promises.request_all(self.counter);
        hub.remove(&ObjectKey::of(&objects::namespace()), "Background").ok()?;
        rig.pass(Duration::from_secs(3));
        hub.try_apply(velero("Restore", &name, json!({"backupName": backup}))).ok()?;
        rig.pass(Duration::from_secs(3));
        for name in TEMPLATES {
            let life = json!({"metadata": {"annotations": {LIFE: self.next().to_string()}}});
            drop(hub.merge(&key(name), None, &life));
        }
        Some(())
    }
}
