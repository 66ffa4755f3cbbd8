//! One probe of a cluster's API server: its readiness, and at times its version, id and kinds.
//!
//! Only `/readyz` decides whether the server is reachable. Priority and fairness exempts that path,
//! and may delay or reject the other requests of a server that is merely busy.

use std::{collections::BTreeMap, time::Duration};

use kogge_api::reason::{CLUSTER_NOT_REACHABLE, CLUSTER_NOT_READY, CREDENTIALS_REFUSED};
use kogge_client::{Client, Error, Fault};
use kogge_model::{Resource, object, well_known::KUBE_SYSTEM};
use tokio::time::{sleep, timeout};

use crate::{
    link::{ClusterState, Unready},
    view::View,
};

const READY_TIMEOUT: Duration = Duration::from_secs(4);

/// The time for the version, the id and the discovery together.
const FACTS_TIMEOUT: Duration = Duration::from_secs(15);

/// The pause between the checks of `/readyz` while those requests run.
const RECHECK: Duration = Duration::from_secs(2);

/// `None` for a probe that was aborted, and so has no result.
type Failure = Option<Unready>;

/// With `reads_facts`, the probe updates the version, the id and the kinds in `state`.
pub(crate) async fn run(
    client: &Client,
    view: &View,
    state: &mut ClusterState,
    reads_facts: bool,
) -> Result<(), Failure> {
    check_ready(client).await?;
    if !reads_facts {
        return Ok(());
    }
    let read = tokio::select! {
        biased;
        read = timeout(FACTS_TIMEOUT, read_facts(client, view, state)) => read,
        failure = next_failure(client) => return Err(failure),
    };
    let Ok(read) = read else {
        let message = format!(
            "the API server is ready, but has not answered kogge's requests within {} s; check \
             its load, and the FlowSchema of kogge's account",
            FACTS_TIMEOUT.as_secs()
        );
        return Err(Some(Unready { reason: CLUSTER_NOT_READY.into(), message }));
    };
    read.map_err(|error| failure(&error, CLUSTER_NOT_READY))
}

async fn check_ready(client: &Client) -> Result<(), Failure> {
    let Ok(answer) = timeout(READY_TIMEOUT, client.raw("/readyz")).await else {
        let message = format!("the API server did not answer within {} s", READY_TIMEOUT.as_secs());
        return Err(Some(Unready { reason: CLUSTER_NOT_REACHABLE.into(), message }));
    };
    answer.map(drop).map_err(|error| {
        let reason = if error.is_unreachable() { CLUSTER_NOT_REACHABLE } else { CLUSTER_NOT_READY };
        failure(&error, reason)
    })
}

/// Slow requests must not delay the news that the server is gone.
async fn next_failure(client: &Client) -> Failure {
    loop {
        sleep(RECHECK).await;
        if let Err(failure) = check_ready(client).await {
            return failure;
        }
    }
}

async fn read_facts(client: &Client, view: &View, state: &mut ClusterState) -> Result<(), Error> {
    let version = client.raw("/version").await?;
    let version: serde_json::Value = serde_json::from_str(&version).unwrap_or_default();
    let system = match client.get_metadata(&Resource::namespaces(), "", KUBE_SYSTEM).await {
        // The id keeps two agents from writing to one cluster.
        Err(error) if error.is_forbidden() && client.is_read_only() => serde_json::Value::Null,
        found => found?,
    };
    let all = client.discover().await?;
    view.set_served(&all);
    let mut served: BTreeMap<String, Vec<(String, String)>> = BTreeMap::new();
    for resource in all {
        served.entry(resource.api_version()).or_default().push((resource.plural, resource.kind));
    }
    // All facts change together, since the hub takes a version without kinds for a cluster without any.
    version["gitVersion"].as_str().unwrap_or("unknown").clone_into(&mut state.kubernetes_version);
    object::uid(&system).clone_into(&mut state.uid);
    state.api_enablements = served.into();
    Ok(())
}

fn failure(error: &Error, usual_reason: &'static str) -> Failure {
    let reason = match &error.fault {
        Fault::Aborted => return None,
        Fault::Unauthorized(_) | Fault::Forbidden(_) => CREDENTIALS_REFUSED,
        _ => usual_reason,
    };
    Some(Unready { reason: reason.into(), message: error.chain() })
}
