//! The loop that reconciles the cluster with the desired state.
//!
//! One task owns all state. Effects run in tasks of their own, at most one per object and
//! [`CONCURRENCY`] in all. They return their results as messages, so the loop never waits for one.

use std::{collections::BTreeSet, panic::AssertUnwindSafe, sync::Arc, time::Duration};

use futures::{FutureExt as _, StreamExt as _};
use kogge_client::watch::WatchEvent;
use kogge_model::{backoff::Backoff, well_known::DEFINITION_GROUP};
use tokio::{
    sync::{Notify, mpsc, watch},
    task::JoinSet,
    time::Instant,
};

use crate::{
    autoscaled::{self, Autoscaled},
    capacity::Capacity,
    config::{Config, RECONNECT_DELAY},
    effects::{self, ApplyResult, EffectResult, FailureKind},
    inventory::Inventory,
    link::{Desired, HubLink},
    meter::{Meter, ObjectRequests, Operation},
    namespaces::Namespaces,
    read_only,
    released::Unavailable,
    scale::{Autoscalers, NodeScaler},
    services::{self, Membership, lost::LostClusters},
    state::{State, Step},
    times::Times,
    view::View,
    watches::{GroupKind, KindEvent, Watches},
};

/// The number of effects at a time on one cluster. More would only queue in a small API server.
const CONCURRENCY: usize = 24;

/// Wait before the agent discards its state and starts over.
const RESTART_DELAY: Duration = Duration::from_secs(2);

/// Interval at which the agent checks that the cluster still belongs to its hub.
const OWNER_CHECK: Duration = Duration::from_secs(30);

/// The waits between requests to a cluster that does not answer.
const RETRY: Backoff = Backoff::new(Duration::from_millis(200), Duration::from_secs(5));

/// Runs until `stop` changes or its sender is dropped. Leaves the cluster as it is.
pub async fn run(config: Config, stop: watch::Receiver<()>) {
    let (_, lost) = watch::channel(None);
    run_in(config, Namespaces::default(), lost, stop).await;
}

/// Like [`run`], for an agent that manages only some namespaces, or that can lose its hub.
pub async fn run_in(
    config: Config,
    namespaces: Namespaces,
    lost: watch::Receiver<LostClusters>,
    mut stop: watch::Receiver<()>,
) {
    let alternate = async {
        loop {
            if !config.client.is_read_only() {
                Box::pin(manage(&config, namespaces.clone(), lost.clone())).await;
            }
            Box::pin(read_only::run(&config)).await;
        }
    };
    tokio::select! {
        // An error means that the sender was dropped, which also ends the agent.
        _ = stop.changed() => {}
        () = alternate => {}
    }
    tracing::info!(cluster = config.cluster, "agent stopped");
}

/// Runs all tasks that change the cluster, until the hub makes it read-only.
async fn manage(config: &Config, namespaces: Namespaces, lost: watch::Receiver<LostClusters>) {
    let (meter, mut requests) = Meter::new(config.link.clone());
    let config = Config { link: meter.clone(), ..config.clone() };
    let (to_instances, watchlists) = mpsc::unbounded_channel();
    let shared = Shared { namespaces, to_instances: Some(to_instances), ..Shared::default() };
    let view = &shared.view;
    let other_hub = shared.other_hub.subscribe();
    let owned = shared.owned.subscribe();
    let definitions = shared.definitions.subscribe();
    let capacity = Capacity::new(&config, view.clone(), other_hub, owned, definitions);
    let autoscalers = shared.autoscalers.subscribe();
    let scaler =
        NodeScaler::new(&config, view.clone(), autoscalers, shared.times.clone(), meter.clone());
    let instances =
        crate::instances::run(&config, &shared.namespaces, &shared.times, view, watchlists);
    let sharing = services::Context {
        config: &config,
        namespaces: &shared.namespaces,
        times: &shared.times,
        definitions: &shared.definitions,
    };
    tokio::select! {
        () = shared.read_only.notified() => {}
        () = reconcile_repeatedly(&config, &shared, &meter, &mut requests) => {}
        () = meter.run(view) => {}
        () = Box::pin(view.entrances.follow(&config, &shared.namespaces)) => {}
        () = capacity.run(&shared.times, false) => {}
        () = view.follow(&config.client, config.now) => {}
        () = crate::other_autoscalers::follow(&config.client, view, config.now) => {}
        () = scaler.run() => {}
        () = Box::pin(sharing.withdraw(lost)) => {}
        () = Box::pin(sharing.run(shared.membership.subscribe())) => {}
        () = Box::pin(instances) => {}
        () = autoscaled::follow(&config.client, &shared.autoscaled) => {}
    }
}

/// State that the tasks of the agent share.
#[derive(Default)]
struct Shared {
    namespaces: Namespaces,
    view: View,
    autoscalers: watch::Sender<Option<Autoscalers>>,
    times: Times,
    membership: watch::Sender<Membership>,
    to_instances: Option<mpsc::UnboundedSender<Desired>>,
    /// Workloads that the cluster's own autoscalers scale.
    autoscaled: watch::Sender<Autoscaled>,
    /// The id of another hub that owns the cluster.
    other_hub: watch::Sender<Option<String>>,
    /// The number of objects that kogge owns on the cluster. `None` until all of them are listed.
    owned: watch::Sender<Option<usize>>,
    /// Changes of the CustomResourceDefinitions that kogge owns.
    definitions: watch::Sender<()>,
    /// The hub has made the cluster read-only.
    read_only: Notify,
}

impl Shared {
    /// Passes a message on to the tasks that handle no works.
    fn on_desired(&self, desired: &Desired) {
        self.membership.send_if_modified(|it| it.update(desired));
        match desired {
            Desired::Times(times) => self.times.set(times.clone()),
            Desired::ReadOnly { .. } => self.read_only.notify_one(),
            Desired::Begin { .. } | Desired::Watch { .. } | Desired::Complete => {
                // The receiver ends only with the agent.
                self.to_instances.iter().for_each(|it| drop(it.send(desired.clone())));
            }
            _ => {}
        }
    }
}

/// Reconciles, and starts over whenever the agent's state no longer fits the cluster. Never
/// returns.
async fn reconcile_repeatedly(
    config: &Config,
    shared: &Shared,
    meter: &Arc<Meter>,
    requests: &mut ObjectRequests,
) {
    loop {
        reconcile(config, shared, meter, requests).await;
        shared.autoscalers.send_replace(None);
        shared.owned.send_replace(None);
        tokio::time::sleep(RESTART_DELAY).await;
    }
}

/// Reconciles until another hub owns the cluster, or the cluster's history changed.
async fn reconcile(
    config: &Config,
    shared: &Shared,
    meter: &Arc<Meter>,
    requests: &mut ObjectRequests,
) {
    let inventory = Arc::new(Inventory::new(config.client.clone()));
    let (mut watches, mut events) = Watches::new(config.client.clone(), inventory.clone());
    watches.limit_to(shared.namespaces.clone());
    let mut awaited = BTreeSet::new();
    for (api_version, kind) in read_inventory(config, &inventory).await {
        awaited.insert(watches.ensure(&api_version, &kind));
    }
    let link = config.link.clone();
    let now = config.now;
    let mut state = State::new(link.clone(), now, watches, awaited, shared.autoscalers.clone());
    state.standing.cluster.clone_from(&config.cluster);
    let mut autoscaled = shared.autoscaled.subscribe();
    state.set_autoscaled(autoscaled.borrow_and_update().clone());
    let mut releases = shared.view.released();
    let mut unavailable = Unavailable::default();
    let mut running = JoinSet::new();
    let (send, mut messages) = mpsc::channel(256);
    let mut receiving = std::pin::pin!(receive(link, &inventory, &shared.other_hub, send));
    while !state.is_rewound() {
        start_effects(&mut state, &mut running, config, &shared.namespaces, meter);
        send_if_changed(&shared.owned, state.owned());
        state.report_notices();
        tokio::select! {
            () = &mut receiving => return,
            Some(desired) = messages.recv() => {
                shared.on_desired(&desired);
                state.on_desired(desired);
            }
            Ok(()) = autoscaled.changed() => {
                state.set_autoscaled(autoscaled.borrow_and_update().clone());
            }
            Ok(()) = releases.changed() => {
                let repeated = unavailable.events(&releases.borrow_and_update());
                for event in repeated {
                    on_kind_event(shared, &mut state, &Unavailable::kind(), KindEvent::Watch(event));
                }
            }
            Some((kind, mut event)) = events.recv() => {
                if let KindEvent::Watch(event) = &mut event {
                    unavailable.correct(&kind, event, &releases.borrow());
                }
                on_kind_event(shared, &mut state, &kind, event);
            }
            Some(Ok((key, mut done))) = running.join_next() => {
                if let EffectResult::Applied(ApplyResult { status: Some(status), .. }) = &mut done {
                    releases.borrow().correct(&key, status);
                }
                state.on_result(&key, done);
            }
            // The meter may have stopped waiting.
            Some(answer) = requests.recv() => drop(answer.send(state.census(Instant::now()))),
            () = tokio::time::sleep_until(state.next_retry()) => state.retry(Instant::now()),
        }
    }
    tracing::warn!(
        cluster = config.cluster,
        "the cluster was restored or recreated, starting over"
    );
}

/// Keeps the stream of desired state open while the cluster belongs to this hub.
async fn receive(
    link: Arc<dyn HubLink>,
    inventory: &Inventory,
    other_hub: &watch::Sender<Option<String>>,
    send: mpsc::Sender<Desired>,
) {
    let mut own_hub = String::new();
    let mut check = tokio::time::interval_at(Instant::now() + OWNER_CHECK, OWNER_CHECK);
    loop {
        let mut stream = link.desired();
        loop {
            let desired = tokio::select! {
                desired = stream.next() => desired,
                _ = check.tick(), if !own_hub.is_empty() => {
                    if is_foreign(inventory, &own_hub, other_hub).await == Some(true) {
                        return;
                    }
                    continue;
                }
            };
            let Some(desired) = desired else { break };
            if let Desired::Begin { hub } = &desired {
                own_hub.clone_from(hub);
                if !claim(inventory, hub, other_hub).await {
                    return;
                }
            }
            if send.send(desired).await.is_err() {
                return;
            }
        }
        tokio::time::sleep(RECONNECT_DELAY).await;
    }
}

/// Claims the cluster for the hub as soon as the cluster answers. Returns `false` if another hub
/// owns it. The stream stays open meanwhile: a new one for each attempt would repeat all works each
/// time.
async fn claim(
    inventory: &Inventory,
    hub: &str,
    other_hub: &watch::Sender<Option<String>>,
) -> bool {
    let mut backoff = RETRY;
    loop {
        if let Some(is_foreign) = is_foreign(inventory, hub, other_hub).await {
            return !is_foreign;
        }
        tokio::time::sleep(backoff.next_wait()).await;
    }
}

/// Whether another hub owns the cluster. `None` if the cluster does not answer.
async fn is_foreign(
    inventory: &Inventory,
    hub: &str,
    other_hub: &watch::Sender<Option<String>>,
) -> Option<bool> {
    let owner = inventory.claim(hub).await.ok()?;
    let is_foreign = owner.is_some();
    send_if_changed(other_hub, owner);
    Some(is_foreign)
}

fn send_if_changed<T: PartialEq>(sender: &watch::Sender<T>, value: T) {
    sender.send_if_modified(|known| {
        let changed = *known != value;
        *known = value;
        changed
    });
}

/// Retries until the cluster answers: the agent may decide nothing without the inventory.
async fn read_inventory(config: &Config, inventory: &Inventory) -> Vec<(String, String)> {
    let mut backoff = RETRY;
    loop {
        match inventory.read().await {
            Ok(kinds) => return kinds.into_iter().collect(),
            Err(error) => {
                tracing::debug!(
                    cluster = config.cluster,
                    error = error.chain(),
                    "could not read the inventory"
                );
            }
        }
        tokio::time::sleep(backoff.next_wait()).await;
    }
}

/// The hub places objects of a new kind only after the agent has reported that kind.
fn changes_served_kinds(kind: &GroupKind, event: &KindEvent) -> bool {
    let (group, _) = kind;
    group == DEFINITION_GROUP
        && matches!(event, KindEvent::Watch(it) if !matches!(it, WatchEvent::Broken(_)))
}

fn on_kind_event(shared: &Shared, state: &mut State, kind: &GroupKind, event: KindEvent) {
    if changes_served_kinds(kind, &event) {
        shared.definitions.send_replace(());
    }
    if let KindEvent::Watch(event) = &event {
        shared.view.update_owned(kind, event);
    }
    match event {
        KindEvent::Watch(WatchEvent::Reset { items, version }) => {
            state.on_list(kind, &items, version.parse().unwrap_or(0));
        }
        KindEvent::Watch(WatchEvent::Applied(object)) => state.on_applied(&object),
        KindEvent::Watch(WatchEvent::Deleted(object)) => state.on_deleted(&object),
        KindEvent::Watch(WatchEvent::Broken(error)) => {
            let (_, name) = kind;
            tracing::debug!(kind = name, error = error.chain(), "a watch failed");
        }
        KindEvent::NoWatch { message, is_unknown } => state.on_no_watch(kind, &message, is_unknown),
        KindEvent::Denied { message } => state.on_denied(kind, &message),
    }
}

type Running = JoinSet<(kogge_model::ObjectKey, EffectResult)>;

fn start_effects(
    state: &mut State,
    running: &mut Running,
    config: &Config,
    within: &Namespaces,
    meter: &Arc<Meter>,
) {
    while running.len() < CONCURRENCY {
        let Some(step) = state.next_step(Instant::now()) else { break };
        let log = state.step_log(&step);
        let client = config.client.for_request(log.request.as_deref());
        let cluster = config.cluster.clone();
        let within = within.clone();
        let meter = meter.clone();
        running.spawn(async move {
            let started = Instant::now();
            let operation = match step {
                Step::Apply { .. } => Operation::Apply,
                Step::Delete { .. } => Operation::Delete,
            };
            let (key, done) = match step {
                Step::Apply { work, .. } if let Some(message) = within.refusal(&work.key) => {
                    let hash = work.hash.clone();
                    let fault = FailureKind::Other;
                    (work.key.clone(), EffectResult::Failed { hash, message, fault })
                }
                Step::Apply { work, live, scaler, is_repair } => {
                    let apply = effects::apply(&client, &work, &live, scaler, is_repair);
                    (work.key.clone(), guarded(apply, &work.hash).await)
                }
                Step::Delete { key, meta, removal } => {
                    let done = guarded(effects::remove(&client, &key, &meta, removal), "").await;
                    (key, done)
                }
            };
            meter.count_operation(operation, &done, started.elapsed());
            log.write(&cluster, &key, &done);
            (key, done)
        });
    }
}

/// Turns a panic into a failure. Without a result, the object would never get another effect.
async fn guarded(effect: impl Future<Output = EffectResult>, hash: &str) -> EffectResult {
    AssertUnwindSafe(effect).catch_unwind().await.unwrap_or_else(|_| EffectResult::Failed {
        hash: hash.to_owned(),
        message: "the agent had an internal error; its log has the details".to_owned(),
        fault: FailureKind::Other,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn panic_of_an_effect_is_a_failure_of_its_version() {
        let done = guarded(async { panic!("a fault") }, "one").await;
        assert!(matches!(done, EffectResult::Failed { hash, .. } if hash == "one"));
    }
}
