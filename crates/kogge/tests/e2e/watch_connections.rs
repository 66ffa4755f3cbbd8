//! The connections that the watches of one client need.

use std::{
    fs,
    net::SocketAddr,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
};

use futures::{StreamExt as _, stream::select_all};
use kogge_client::{
    Client, Dial, Stream, from_kubeconfig, from_kubeconfig_with_dial,
    watch::{Scope, WatchEvent, watch},
};
use kogge_model::{Resource, object};
use kogge_testkit::{Hub, SOON};
use serde_json::json;
use tokio::{net::TcpStream, runtime::Runtime, time::timeout};

use crate::pulled::gate::Gate;

const WATCHES: usize = 20;

/// Opens the watches one after the other, so that their lists need one connection. Each has to see a
/// first write, one after a restart of the hub, and one after a silent cut of all connections.
/// Returns the dials until the first write.
async fn dials_of_watches(hub: &mut Hub, gate: &Gate) -> usize {
    let kubeconfig = &fs::read_to_string(&hub.api.kubeconfig).unwrap();
    let dials = Arc::new(AtomicUsize::new(0));
    let address = gate.address();
    let counted = dials.clone();
    let dial: Dial = Arc::new(move || {
        counted.fetch_add(1, Ordering::Relaxed);
        Box::pin(async move { Ok(Box::new(TcpStream::connect(address).await?) as Box<dyn Stream>) })
    });
    let client = from_kubeconfig_with_dial(kubeconfig, Some(dial)).await.unwrap();
    let mut watches = Vec::new();
    for _ in 0..WATCHES {
        let mut one = watch(client.clone(), Resource::namespaces(), Scope::default()).boxed();
        assert!(matches!(one.next().await, Some(WatchEvent::Reset { .. })));
        watches.push(one);
    }
    let mut events = select_all(watches);
    let mut all_see = async |name: &str| {
        create(&from_kubeconfig(kubeconfig, None).await.unwrap(), name).await;
        let mut seen = 0;
        while seen < WATCHES {
            let objects = match timeout(SOON, events.next()).await.unwrap().unwrap() {
                WatchEvent::Applied(it) => vec![it],
                WatchEvent::Reset { items, .. } => items,
                _ => continue,
            };
            seen += objects.iter().filter(|it| object::name(it) == name).count();
        }
    };
    all_see("before").await;
    let before = dials.load(Ordering::Relaxed);
    hub.process.kill().unwrap();
    hub.restart();
    all_see("restarted").await;
    gate.cut();
    while TcpStream::connect(address).await.is_ok() {}
    gate.repair();
    client.reconnect();
    all_see("after").await;
    before
}

async fn create(client: &Client, name: &str) {
    let namespace = json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}});
    client.create(&Resource::namespaces(), &namespace).await.unwrap();
}

#[test]
fn watches_share_as_few_connections_as_the_server_allows() {
    for (streams, connections) in [("100", 1), ("8", 3)] {
        let flag = "--http2-max-streams-per-connection";
        let Some(mut hub) = Hub::or_skip(&["--agent-certificate-life=1h", flag, streams]) else {
            return;
        };
        let gate = Gate::open(SocketAddr::from(([127, 0, 0, 1], hub.port())));
        let dials = Runtime::new().unwrap().block_on(dials_of_watches(&mut hub, &gate));
        // A list may start before the connection of the last one is back in its pool.
        assert!((connections + 1..=connections + 3).contains(&dials), "{streams} streams: {dials}");
    }
}
