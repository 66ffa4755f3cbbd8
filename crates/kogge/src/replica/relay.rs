//! Passes the TCP connections of one port to the leader. So a load balancer can send gossip and
//! webhooks to any replica. It also checks that the leader can be reached.

use std::{io, sync::Arc, time::Duration};

use kogge_apiserver::{pki::CurrentAuthority, serve::reaches_replica};
use kogge_store::replica::{Peer, Replica, ReplicaState};
use tokio::{
    net::{TcpListener, TcpStream},
    task::JoinSet,
    time::{sleep, timeout},
};

const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);
/// These ports have no authentication. The leader ends idle connections.
const CONNECTIONS: usize = 4096;
const PROBE_INTERVAL: Duration = Duration::from_secs(5);

/// Selects a port of the leader.
pub type PortOf = fn(&Peer) -> Option<u16>;

/// Relays until the future is dropped.
pub async fn run(listener: TcpListener, replica: Arc<Replica>, port_of: PortOf) {
    let mut open = JoinSet::new();
    loop {
        let Ok((stream, _)) = listener.accept().await else {
            // The process is probably out of file descriptors.
            sleep(Duration::from_millis(100)).await;
            continue;
        };
        while open.try_join_next().is_some() {}
        if open.len() < CONNECTIONS {
            open.spawn(relay(stream, replica.clone(), port_of));
        }
    }
}

/// Ends with the leader's term.
async fn relay(mut stream: TcpStream, replica: Arc<Replica>, port_of: PortOf) -> io::Result<()> {
    let mut leadership = replica.leadership();
    let leader = leadership
        .borrow_and_update()
        .leader
        .clone()
        .filter(|it| it.address != replica.me().address);
    let address =
        leader.and_then(|it| Some(format!("{}:{}", it.address.rsplit_once(':')?.0, port_of(&it)?)));
    let mut leader =
        timeout(CONNECT_TIMEOUT, TcpStream::connect(address.ok_or(io::ErrorKind::NotFound)?))
            .await??;
    stream.set_nodelay(true).and(leader.set_nodelay(true))?;
    tokio::select! {
        copied = tokio::io::copy_bidirectional(&mut stream, &mut leader) => copied.map(drop),
        _ = leadership.changed() => Ok(()),
    }
}

/// Reports whether a replica of this hub answers at the leader's address, until the future is dropped.
pub async fn probe(replica: Arc<Replica>, authority: CurrentAuthority) {
    loop {
        let ReplicaState { term, leader, .. } = replica.leadership().borrow().clone();
        if let Some(Peer { address, .. }) = leader {
            replica
                .report_reach(term, reaches_replica(&authority, &address, CONNECT_TIMEOUT).await);
        }
        sleep(PROBE_INTERVAL).await;
    }
}
