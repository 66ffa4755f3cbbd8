//! Kills the hub and the agent in the middle of backups and restores. The agent dials the hub.

use std::fmt::Write as _;

use kogge_testkit::{Process, agent};
use serde_json::json;

use super::{Vault, assert_has, grant, on, valve::Valve};
use crate::pulled::Member;

/// The ConfigMaps have 2 MB together. A valve stops a transfer after about a third.
const MAPS: usize = 200;
const MAP_BYTES: usize = 10_000;
const A_THIRD: usize = MAPS * MAP_BYTES / 3;

/// A cluster whose agent reaches the hub through a valve.
struct Throttled {
    setup: Vault,
    valve: Valve,
    agent: Process,
    eu: Member,
}

#[test]
fn backups_and_restores_survive_kills_of_the_hub_and_the_loss_of_a_cluster() {
    let Some(mut fleet) = Vault::or_skip().map(Throttled::new) else { return };
    fleet.killed_backup_runs_again();
    fleet.killed_restore_continues();
    fleet.restore_waits_for_its_cluster();
}

impl Throttled {
    fn new(setup: Vault) -> Self {
        let eu = setup.member("eu");
        let valve = Valve::to(format!("127.0.0.1:{}", setup.hub.port()));
        let mut args = setup.hub.token(&["eu", "--hub", &format!("https://{}", valve.address)]);
        args.push("--gossip-address=127.0.0.1:0".to_owned());
        let agent = agent(&setup.hub.dir().join("agent"), &eu.api.kubeconfig, &args);
        let mut objects = "{apiVersion: v1, kind: Namespace, metadata: {name: shop}}\n".to_owned();
        let text = "x".repeat(MAP_BYTES);
        for number in 0..MAPS {
            let metadata =
                format!("{{name: map-{number}, namespace: shop, labels: {{app: shop}}}}");
            let map = format!("apiVersion: v1\nkind: ConfigMap\nmetadata: {metadata}");
            writeln!(objects, "---\n{map}\ndata: {{text: {text}}}").unwrap();
        }
        eu.api.kubectl_with("create --validate=false", &objects).ok();
        grant(&eu.api, "backup");
        grant(&eu.api, "restore");
        setup.hub.api.shows("get cluster eu", "True");
        Self { setup, valve, agent, eu }
    }

    fn restart_hub(&mut self) {
        self.valve.open();
        self.setup.hub.restart();
    }

    fn maps_in(&self, namespace: &str) -> usize {
        let line = format!("get configmaps -n {namespace} -l app=shop --no-headers");
        self.eu.api.kubectl(&line).ok().lines().count()
    }

    /// Starts a restore into a new namespace, and stops it in the middle.
    fn begin_restore(&self, name: &str) {
        let spec = json!({"backupName": "shop", "namespaceMapping": {"shop": name}});
        self.valve.stop_after(A_THIRD, || {
            self.setup.apply(&format!("Restore {name}"), &json!({}), &spec).ok();
        });
        assert!((1..MAPS).contains(&self.maps_in(name)), "the restore is in the middle");
    }

    #[track_caller]
    fn check_restored(&self, name: &str) {
        let status = self.setup.ends(&format!("restore {name}"), "Completed");
        assert_eq!(self.maps_in(name), MAPS);
        let created = status["counts"]["created"].as_u64().unwrap();
        assert!(MAPS as u64 <= created && status["checkpoint"].is_null(), "{status}");
    }

    fn killed_backup_runs_again(&mut self) {
        let spec = json!({"includedNamespaces": ["shop"]});
        self.valve
            .stop_after(A_THIRD, || drop(self.setup.apply("Backup shop", &on("eu"), &spec).ok()));
        self.setup.status_when("backup shop", |it| it["phase"] == "InProgress");
        self.setup.hub.process.kill().unwrap();
        assert!(!self.setup.is_complete("shop"));
        self.restart_hub();
        let status = self.setup.ends("backup shop", "Completed");
        assert!(MAPS as u64 <= status["progress"]["itemsBackedUp"].as_u64().unwrap(), "{status}");
        assert!(self.setup.is_complete("shop"));
    }

    fn killed_restore_continues(&mut self) {
        self.begin_restore("first");
        self.setup.status_when("restore first", |it| it["checkpoint"].is_string());
        self.setup.hub.process.kill().unwrap();
        self.restart_hub();
        self.check_restored("first");
    }

    /// Meanwhile a fleet backup fails only for that cluster.
    fn restore_waits_for_its_cluster(&mut self) {
        self.begin_restore("second");
        self.agent.kill().unwrap();
        self.valve.open();
        self.setup.apply("Backup all", &json!({"kogge.dev/clusters": "*"}), &json!({})).ok();
        self.setup.ends("backup all", "Completed");
        let status = self.setup.ends("backup all.eu", "Failed");
        assert_has(&status["failureReason"], "cluster eu is unavailable");
        assert!(!self.setup.folder("all.eu").exists());
        let status = self.setup.status_when("restore second", |it| it["message"].is_string());
        assert_has(&status["message"], "waiting: ");
        let args = ["agent", "--gossip-address=127.0.0.1:0"].map(str::to_owned);
        self.agent = agent(&self.setup.hub.dir().join("agent"), &self.eu.api.kubeconfig, &args);
        self.check_restored("second");
    }
}
