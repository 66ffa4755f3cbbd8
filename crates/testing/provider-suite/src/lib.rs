//! One suite of faults for every provider of nodes.
//!
//! A [`StandIn`] speaks a provider's protocol in front of an [`Account`], which has the machines and
//! injects the faults. [`run`] plays each scenario with each fault at each write, in virtual time.
//!
//! Reading order: `account`, `scene` (a cluster with a driver), `scenarios`, `manifest`, `simulated`,
//! this file.

mod account;
mod manifest;
mod scenarios;
mod scene;
mod simulated;

use std::{sync::Arc, time::Duration};

use kogge_provider::Provider;

pub use self::{
    account::{Account, Change, Described, OTHER, Refusal, WORKERS},
    scene::Scene,
    simulated::Simulated,
};
use self::{
    account::{Fault, Reads},
    scenarios::{SCENARIOS, Scenario},
};

/// The lag that covers the late writes and the stale reads of an [`Account`] together.
pub const LAG: Duration = Duration::from_secs(30);

/// The number of the first rounds, in each of which one case restarts the agent.
const RESTARTS: usize = 3;

/// The far side of a provider, which takes its state from an [`Account`].
pub trait StandIn {
    /// Returns a provider without any memory, as after a restart.
    fn provider(&self) -> Arc<dyn Provider>;

    /// Returns the provider's id of a group of the account.
    fn group_id(&self, group: &str) -> String;

    /// Returns the `spec.providerID` of a running instance.
    fn instance_id(&self, number: u64) -> String;
}

/// Returns the number of cases, or the first case that has bought or removed a wrong machine.
pub async fn run(
    account: &Account,
    stand_in: &dyn StandIn,
    lag: Duration,
) -> Result<usize, String> {
    manifest::check(Scene::start(account, stand_in, lag).await.group(WORKERS).clone())?;
    let mut cases = 0;
    for scenario in &SCENARIOS {
        for reads in [Reads::Fresh, Reads::Stale, Reads::Mixed] {
            let play = async |fault, restart| {
                let scene = Scene::start(account, stand_in, lag).await;
                account.arm(reads, fault);
                play(scene, scenario, restart).await.map_err(|error| {
                    let case = format!("{reads:?} reads, fault {fault:?}, restart {restart:?}");
                    format!("{}, {case}: {error}\n{}", scenario.name, account.log().join("\n"))
                })
            };
            play(None, None).await?;
            let writes = account.log().len();
            for fault in (0..writes).flat_map(|write| Fault::ALL.map(|fault| (write, fault))) {
                play(Some(fault), None).await?;
            }
            for round in 0..RESTARTS {
                play(None, Some(round)).await?;
            }
            cases += 1 + writes * Fault::ALL.len() + RESTARTS;
        }
    }
    Ok(cases)
}

/// In the round `restart` the agent ends between the spec and the status of a NodeGroup.
async fn play(
    mut scene: Scene<'_>,
    scenario: &Scenario,
    restart: Option<usize>,
) -> Result<(), String> {
    let mut quiet = 0;
    for round in 0..60 {
        let before = (scene.groups.clone(), scene.account.log().len());
        (scenario.script)(&mut scene, round);
        scene.round(restart == Some(round)).await;
        let group = scene.group(WORKERS).clone();
        let is_settled = group.metadata.generation == group.status.observed_generation
            && group.spec.remove_instances.is_empty();
        let is_same = before == (scene.groups.clone(), scene.account.log().len());
        quiet = if is_settled && is_same { quiet + 1 } else { 0 };
        if quiet == 4 {
            return scenario.check(&mut scene);
        }
    }
    Err(format!("it does not settle: {:?}", scene.group(WORKERS)))
}
