//! A TCP proxy whose connections can be cut.

#![expect(clippy::unwrap_used, reason = "helpers of tests")]

use std::net::SocketAddr;

use tokio::{
    io::copy_bidirectional,
    net::{TcpListener, TcpStream},
    runtime::Runtime,
    sync::watch,
};

/// Forwards connections to one address until it is cut.
pub struct Gate {
    address: SocketAddr,
    is_cut: watch::Sender<bool>,
    _runtime: Runtime,
}

impl Gate {
    pub fn open(to: SocketAddr) -> Self {
        let runtime = Runtime::new().unwrap();
        let is_cut = watch::Sender::new(false);
        let listener = runtime.block_on(TcpListener::bind("127.0.0.1:0")).unwrap();
        let address = listener.local_addr().unwrap();
        runtime.spawn(accept(listener, to, is_cut.clone()));
        Self { address, is_cut, _runtime: runtime }
    }

    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Stops forwarding on open connections without closing them, and refuses new ones.
    pub fn cut(&self) {
        self.is_cut.send_replace(true);
    }

    /// Accepts new connections again. The silent ones stay silent.
    pub fn repair(&self) {
        self.is_cut.send_replace(false);
    }
}

async fn accept(mut listener: TcpListener, to: SocketAddr, is_cut: watch::Sender<bool>) {
    let address = listener.local_addr().unwrap();
    let mut cut = is_cut.subscribe();
    loop {
        tokio::select! {
            accepted = listener.accept() => {
                let stream = accepted.unwrap().0;
                tokio::spawn(forward(stream, to, is_cut.subscribe()));
            }
            () = wait_for(&mut cut, true) => {
                drop(listener);
                wait_for(&mut cut, false).await;
                listener = TcpListener::bind(address).await.unwrap();
            }
        }
    }
}

async fn forward(mut stream: TcpStream, to: SocketAddr, mut cut: watch::Receiver<bool>) {
    let Ok(mut hub) = TcpStream::connect(to).await else { return };
    tokio::select! {
        _ = copy_bidirectional(&mut stream, &mut hub) => {}
        () = wait_for(&mut cut, true) => {
            // Keeps both sockets open, so that neither end notices.
            std::future::pending::<()>().await;
        }
    }
}

async fn wait_for(cut: &mut watch::Receiver<bool>, wanted: bool) {
    // The sender lives as long as the gate.
    let _ = cut.wait_for(|it| *it == wanted).await;
}
