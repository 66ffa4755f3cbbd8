//! Changes and logs of pods on real control planes, directly and through the hub.

use std::{path::Path, time::Duration};

use anyhow::Context as _;
use kogge_model::Resource;
use kogge_testkit::kube::{Cluster, Options};
use serde_json::Value;

use crate::{
    client,
    clusters::{path, sim_nodes},
    common::Kubectl,
    delays, print,
    pulled::{Hub, admit_admins, agent},
    time_kubectl, watch,
};

const NAMES: [&str; 2] = ["push", "pull"];
const CHANGES: usize = 500;
const LOG_MB: usize = 200;

/// The time in which a new control plane keeps a core busy.
const SETTLE: Duration = Duration::from_secs(30);

/// Returns a running pod as Kubernetes serves it.
pub async fn measure(binary: &Path) -> anyhow::Result<Value> {
    let dir = tempfile::tempdir()?;
    let hub = Hub::or_skip(dir.path(), "1h").context("kubectl is missing")?;
    let real =
        NAMES.map(|it| Cluster::start(binary, &Options::named(it)).expect("a cluster starts"));
    let _nodes = [0, 1].map(|it| sim_nodes(dir.path(), NAMES[it], &real[it]));
    hub.ok(&["join", "push", "--cluster-kubeconfig", path(real[0].kubeconfig())]);
    let _agent = agent(&dir.path().join("agent"), real[1].kubeconfig(), &hub.token(&["pull"]));
    tokio::time::sleep(SETTLE).await;
    for (name, cluster) in NAMES.iter().zip(&real) {
        let (binary, kubeconfig) = (hub.kubectl.binary.clone(), cluster.kubeconfig().to_owned());
        compare(&hub.kubectl, &Kubectl { binary, kubeconfig }, name).await?;
    }
    Ok(client(real[0].kubeconfig()).await?.get(&Resource::pods(), "default", "web").await?)
}

async fn compare(hub: &Kubectl, direct: &Kubectl, name: &str) -> anyhow::Result<()> {
    admit_admins(direct);
    let size = format!("--annotations=kogge.dev/sim-log-bytes={LOG_MB}000000");
    direct.ok(&["run", "web", "--image=nginx", &size]);
    direct.wait(&["get", "pod", "web"], "Running");
    let cluster = client(&direct.kubeconfig).await?;
    for (route, kubectl, pod) in [("direct", direct, "web"), ("hub", hub, &format!("web.{name}"))] {
        let mut watches = [watch(&client(&kubectl.kubeconfig).await?).await?];
        let times = delays(&cluster, "web", &mut watches, CHANGES).await?;
        print(&format!("{name}, {route}: a patch of a pod -> its event"), times);
        let times = time_kubectl(kubectl, &format!("logs {pod}"))?;
        print(&format!("{name}, {route}: kubectl logs of {LOG_MB} MB"), times);
        // `kubectl logs` spends most of its time on splitting lines.
        let raw = format!("get --raw /api/v1/namespaces/default/pods/{pod}/log");
        print(&format!("{name}, {route}: the same with get --raw"), time_kubectl(kubectl, &raw)?);
    }
    Ok(())
}
