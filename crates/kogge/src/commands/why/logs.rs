//! Reads the pods of instances on the clusters that have a problem, and the Jobs of their hooks.

use std::collections::{BTreeMap, BTreeSet};

use kogge_api::{
    flux::{Instance, LiveObject},
    kind::HELM_RELEASE,
};
use kogge_client::Client;
use kogge_model::{ObjectKey, Resource, object, well_known::CLUSTER_LABEL};
use kogge_sync::{inventory::Id, live::owner_labels};
use kogge_why::{
    Explanation, State,
    instances::{Observed, Subject},
    logs::{self, Workload},
};

const MOST_CLUSTERS: usize = 3;

/// The commands are only a help, so a request that fails adds none.
pub(super) async fn read(
    client: &Client,
    observed: &Observed,
    explanation: &Explanation,
) -> Vec<String> {
    let all = explanation.clusters.iter();
    let mut troubled: Vec<_> = all
        .filter(|it| matches!(it.state, State::RollingOut | State::Running | State::Unhealthy))
        .collect();
    troubled.sort_by_key(|it| it.state != State::Unhealthy);
    let mut commands = Vec::new();
    for cluster in troubled.into_iter().take(MOST_CLUSTERS) {
        let selector = format!("{CLUSTER_LABEL}={}", cluster.name);
        for (namespace, workloads) in workloads(client, observed, &cluster.name).await {
            let pods = client.list(&Resource::pods(), &namespace, &selector).await;
            commands.extend(logs::commands(&workloads, &pods.unwrap_or_default()));
        }
        // Further clusters mostly have the same fault.
        if !commands.is_empty() {
            break;
        }
    }
    commands
}

/// The workloads of the subject on a cluster, by their namespace.
async fn workloads(
    client: &Client,
    observed: &Observed,
    cluster: &str,
) -> BTreeMap<String, BTreeSet<Workload>> {
    let mut all = BTreeMap::<_, BTreeSet<_>>::new();
    let mut add = |namespace: &str, kind: &str, name: String| {
        all.entry(namespace.to_owned()).or_default().insert((kind.to_owned(), name));
    };
    if matches!(observed.subject, Subject::Applied(_) | Subject::Viewed(_)) {
        let ObjectKey { kind, namespace, name, .. } = &observed.key;
        // The user may have named the cluster already.
        add(namespace, kind, name.clone());
        add(namespace, kind, Instance::name_on_hub(name, cluster));
        return all;
    }
    for stored in &observed.instances {
        let Some(instance) = Instance::of(stored).filter(|it| it.cluster == cluster) else {
            continue;
        };
        for id in LiveObject::all(stored).filter_map(|it| Id::parse(&it.id)) {
            add(&id.namespace, &id.kind, Instance::name_on_hub(&id.name, cluster));
        }
        let key = ObjectKey::of(stored);
        if HELM_RELEASE.matches(&key) {
            let [name, home] = owner_labels(HELM_RELEASE.name);
            let selector = format!(
                "{CLUSTER_LABEL}={cluster},{name}={},{home}={}",
                instance.name, key.namespace
            );
            let namespace = stored["spec"]["targetNamespace"].as_str().unwrap_or(&key.namespace);
            let jobs = Resource::new("batch", "v1", "Job", "jobs", true);
            for job in client.list(&jobs, namespace, &selector).await.unwrap_or_default() {
                add(namespace, "Job", object::name(&job).to_owned());
            }
        }
    }
    all
}
