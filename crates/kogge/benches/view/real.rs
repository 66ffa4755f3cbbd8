//! Changes and logs of pods on real control planes, directly and through the hub.

use std::{path::Path, time::Duration};

use anyhow::Context as _;
use kogge_model::Resource;
use kogge_testkit::{
    Api, Hub, agent,
    kube::{Cluster, Options},
};
use serde_json::Value;

use crate::{client, delays, print, pulled::admit_admins, time_kubectl, watch};

const NAMES: [&str; 2] = ["push", "pull"];
const CHANGES: usize = 500;
const LOG_MB: usize = 200;

/// The time in which a new control plane keeps a core busy.
const SETTLE: Duration = Duration::from_secs(30);

/// Returns a running pod as Kubernetes serves it.
pub async fn measure(binary: &Path) -> anyhow::Result<Value> {
    let dir = tempfile::tempdir()?;
    let hub = Hub::or_skip(&["--agent-certificate-life=1h"]).context("kubectl is missing")?;
    let real = NAMES.map(|it| {
        Cluster::start(binary, &Options::named(it).with_scheduler()).expect("a cluster starts")
    });
    let _nodes = [0, 1].map(|it| real[it].sim_nodes(&["--nodes=2"]));
    hub.join("push", real[0].kubeconfig());
    let _agent = agent(&dir.path().join("agent"), real[1].kubeconfig(), &hub.token(&["pull"]));
    tokio::time::sleep(SETTLE).await;
    for (name, cluster) in NAMES.iter().zip(&real) {
        let binary = hub.api.kubectl_binary.clone();
        let kubeconfig = cluster.kubeconfig().to_owned();
        compare(&hub.api, &Api::at(kubeconfig).with_kubectl(&binary), name).await?;
    }
    Ok(client(real[0].kubeconfig()).await?.get(&Resource::pods(), "default", "web").await?)
}

async fn compare(hub: &Api, direct: &Api, name: &str) -> anyhow::Result<()> {
    admit_admins(direct);
    let size = format!("--annotations=kogge.dev/sim-log-bytes={LOG_MB}000000");
    direct.kubectl(["run", "web", "--image=nginx", &size]).ok();
    direct.shows("get pod web", "Running");
    let cluster = client(&direct.kubeconfig).await?;
    for (route, api, pod) in [("direct", direct, "web"), ("hub", hub, &format!("web.{name}"))] {
        let mut watches = [watch(&client(&api.kubeconfig).await?).await?];
        let times = delays(&cluster, "web", &mut watches, CHANGES).await?;
        print(&format!("{name}, {route}: a patch of a pod -> its event"), times);
        let times = time_kubectl(api, &format!("logs {pod}"))?;
        print(&format!("{name}, {route}: kubectl logs of {LOG_MB} MB"), times);
        // `kubectl logs` spends most of its time on splitting lines.
        let raw = format!("get --raw /api/v1/namespaces/default/pods/{pod}/log");
        print(&format!("{name}, {route}: the same with get --raw"), time_kubectl(api, &raw)?);
    }
    Ok(())
}
