//! The agent of a cluster that kogge may not change. It reports the cluster's state, and the plans of
//! autoscalers with the mode Report.
//!
//! It starts none of the tasks that write, keeps no inventory, and gives its tasks a locked client.

use futures::StreamExt as _;
use tokio::{sync::watch, time::sleep};

use crate::{
    capacity::Capacity,
    config::{Config, RECONNECT_DELAY},
    link::{Desired, HubLink},
    meter::Meter,
    other_autoscalers,
    scale::{Autoscalers, NodeScaler},
    times::Times,
    view::View,
};

/// Returns when the hub manages the cluster, unless the agent's own client is read-only.
pub(crate) async fn run(config: &Config) {
    let is_locked = config.client.is_read_only();
    let (meter, _) = Meter::new(config.link.clone());
    let config =
        Config { client: config.client.read_only(), link: meter.clone(), ..config.clone() };
    let view = View::default();
    let times = Times::default();
    let (autoscalers, covering) = watch::channel(None);
    // Any number of hubs may read a cluster, and none of them owns anything there.
    let (_, other_hub) = watch::channel(None);
    let (_, owned) = watch::channel(Some(0));
    let (_, definitions) = watch::channel(());
    let capacity = Capacity::new(&config, view.clone(), other_hub, owned, definitions);
    let scaler = NodeScaler::new(&config, view.clone(), covering, times.clone(), meter.clone());
    tokio::select! {
        () = receive(&*config.link, &autoscalers, is_locked) => {}
        () = meter.run(&view) => {}
        () = capacity.run(&times, is_locked) => {}
        () = view.follow(&config.client, config.now) => {}
        () = other_autoscalers::follow(&config.client, &view, config.now) => {}
        () = scaler.run() => {}
    }
}

async fn receive(
    link: &dyn HubLink,
    autoscalers: &watch::Sender<Option<Autoscalers>>,
    is_locked: bool,
) {
    loop {
        let mut stream = link.desired();
        while let Some(desired) = stream.next().await {
            match desired {
                Desired::ReadOnly { autoscalers: Some(all), .. } => {
                    autoscalers.send_replace(Some(all));
                }
                Desired::Begin { .. } if !is_locked => return,
                _ => {}
            }
        }
        sleep(RECONNECT_DELAY).await;
    }
}
