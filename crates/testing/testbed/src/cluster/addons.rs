//! The parts of a cluster beside Kubernetes itself: the objects of `addons.yaml`, and the threads
//! of this process that serve metrics, load balancers and volumes.

use std::fs::File;
use std::io::Write as _;
use std::net::TcpListener;
use std::sync::mpsc::{self, RecvTimeoutError, Sender};
use std::thread;
use std::time::Duration;

use super::api::Api;
use super::keys::Keys;
use super::{cloud, metrics};
use crate::site::{ADDRESS, Network};

/// Dropping this ends the threads.
pub(super) struct Addons {
    pub manifests: String,
    _threads: [Sender<()>; 2],
}

impl Addons {
    pub fn start(network: &Network, api: &Api, keys: &Keys) -> anyhow::Result<Self> {
        let listener = network.inside(|| Ok(TcpListener::bind((ADDRESS, 0))?))?;
        let manifests = include_str!("addons.yaml")
            .replace("$SITE", &ADDRESS.to_string())
            .replace("$DNS", &keys.addresses.dns().to_string())
            .replace("$METRICS_PORT", &listener.local_addr()?.port().to_string());
        let threads = [serve_metrics(listener, api.clone())?, run_cloud(api.clone(), keys)?];
        Ok(Self { manifests, _threads: threads })
    }
}

fn serve_metrics(listener: TcpListener, api: Api) -> anyhow::Result<Sender<()>> {
    let tls = metrics::tls()?;
    listener.set_nonblocking(true)?;
    Ok(repeat(Duration::from_millis(50), move || {
        while let Ok((socket, _)) = listener.accept() {
            let api = api.clone();
            let tls = tls.clone();
            // The client reports a connection that fails.
            thread::spawn(move || metrics::serve(&api, tls, socket));
        }
    }))
}

fn run_cloud(api: Api, keys: &Keys) -> anyhow::Result<Sender<()>> {
    let dir = keys.dir.clone();
    let addresses = keys.addresses;
    let mut log = File::create(dir.join("cloud.log"))?;
    Ok(repeat(Duration::from_secs(1), move || {
        let results =
            [cloud::assign_addresses(&api, addresses), cloud::provision_volumes(&api, &dir)];
        for error in results.into_iter().filter_map(Result::err) {
            // If the log cannot be written, nothing can report it.
            let _ = writeln!(log, "{error:#}");
        }
    }))
}

/// Calls `round` on a thread after each `pause`, until the returned sender is dropped.
pub(super) fn repeat(pause: Duration, mut round: impl FnMut() + Send + 'static) -> Sender<()> {
    let (sender, dropped) = mpsc::channel();
    thread::spawn(move || {
        while dropped.recv_timeout(pause) == Err(RecvTimeoutError::Timeout) {
            round();
        }
    });
    sender
}
