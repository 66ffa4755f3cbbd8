//! Plays the same requests to a hub and to a real kube-apiserver, and compares the answers.
//!
//! Reading order: this file, `server` (one request), `cases` (those in the YAML files), `webhook`, `edits`,
//! `additions`.
//! docs/reference/api.md must list exactly the cases that differ.

mod additions;
mod cases;
mod edits;
pub mod server;
mod webhook;

use std::collections::BTreeSet;

use kogge_testkit::{
    Hub,
    kube::{self, Cluster, Options},
};

use self::server::Server;

const PAGE: &str = include_str!("../../../../../docs/reference/api.md");

/// These plugins add the values of one cluster, or look for its objects. In a fleet each cluster runs them.
const PLUGINS: &str = "--disable-admission-plugins=ServiceAccount,Priority,DefaultTolerationSeconds,RuntimeClass,\
                       StorageObjectInUseProtection,TaintNodesByCondition";

pub struct Pair {
    pub hub: Server,
    pub real: Server,
    _processes: (Hub, Cluster),
}

impl Pair {
    pub async fn or_skip() -> Option<Self> {
        let options = Options {
            apiserver: vec![PLUGINS.to_owned()],
            runs_controllers: false,
            ..Options::default()
        };
        let cluster = Cluster::start(&kube::or_skip()?, &options).unwrap();
        let running = Hub::start(&[]);
        let hub = Server::at(&running.api.kubeconfig).await;
        let real = Server::at(cluster.kubeconfig()).await;
        Some(Self { hub, real, _processes: (running, cluster) })
    }
}

/// The words in backticks in the first column of the table below a heading of the page.
fn listed(heading: &str) -> BTreeSet<&'static str> {
    let section = PAGE
        .split("\n#")
        .find(|it| it.lines().next().is_some_and(|line| line.ends_with(heading)))
        .unwrap();
    let cells = section.lines().filter_map(|it| it.strip_prefix('|')?.split('|').next());
    cells.flat_map(|it| it.split('`').skip(1).step_by(2)).collect()
}
