//! `kogge rebalance`: creates a WorkloadRebalancer for some objects.

use std::io::Write;

use anyhow::{Context as _, bail};
use kogge_api::{
    fleet::Cluster,
    kind::{BINDING, CLUSTER},
    rebalancer::{API_VERSION, KIND},
    work::{ObjectReference, ResourceBinding},
};
use kogge_client::Client;
use kogge_model::{ObjectKey, command};
use serde_json::json;

use super::follow::refuse_in_recovery;
use crate::{
    kinds::{self, readable, resource_named, served},
    kubeconfig::Target,
};

/// The time for which the request stays on the hub.
const KEPT_SECONDS: u32 = 600;

/// Place objects again, as if they were new
///
/// Old replicas stop when the new ones are ready. The objects without pods of the same policy follow.
/// The command only starts the move, and kogge why shows its progress.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// Objects, as for kubectl: deploy/web, service/web
    #[arg(value_name = "OBJECT", required_unless_present = "crowded")]
    objects: Vec<String>,
    /// All workloads of the fleet that a failover has moved off a cluster that is back
    #[arg(long, conflicts_with_all = ["objects", "namespace"])]
    crowded: bool,
    /// Namespace of the objects [default: the context's namespace, or default]
    #[arg(short, long)]
    namespace: Option<String>,
    #[command(flatten)]
    target: Target,
}

pub async fn run(args: &Args, out: &mut dyn Write) -> anyhow::Result<()> {
    let client = args.target.client().await?;
    refuse_in_recovery(&client).await?;
    let workloads =
        if args.crowded { crowded(&client).await? } else { named(&client, args).await? };
    let Some(first) = workloads.first() else {
        return Ok(writeln!(out, "no workload is crowded, so nothing moves")?);
    };
    let spec = json!({"workloads": workloads, "ttlSecondsAfterFinished": KEPT_SECONDS});
    let request = json!({"apiVersion": API_VERSION, "kind": KIND,
        "metadata": {"generateName": "rebalance-"}, "spec": spec});
    let resource = client.resource(API_VERSION, KIND).await?;
    client.create(&resource, &request).await.context("no rebalance has started")?;
    for workload in &workloads {
        writeln!(out, "{}: the rebalance has started", workload.key())?;
    }
    Ok(writeln!(out, "To follow it, run: {}", command!("kogge why {}", first.key()))?)
}

async fn bindings(client: &Client, namespace: &str) -> anyhow::Result<Vec<ResourceBinding>> {
    let listed = client.list(&served(client, BINDING).await?, namespace, "").await;
    Ok(readable(&listed.context("could not list the bindings")?))
}

fn reference(binding: &ResourceBinding) -> ObjectReference {
    ObjectReference { uid: String::new(), ..binding.spec.resource.clone() }
}

async fn named(client: &Client, args: &Args) -> anyhow::Result<Vec<ObjectReference>> {
    let namespace = args.target.namespace(args.namespace.as_deref());
    let placed = bindings(client, &namespace).await?;
    let mut all = Vec::new();
    for object in &args.objects {
        let (kind, name) = kinds::split(object, None)?;
        let Some(resource) = resource_named(client, kind).await? else {
            bail!("the hub serves no kind named {kind}{}", kinds::suggestion(client, kind).await);
        };
        let key = ObjectKey::new(&resource.group, &resource.kind, &namespace, name);
        let Some(binding) = placed.iter().find(|it| it.spec.resource.key() == key) else {
            bail!("no policy has placed {key}, so no rebalance has started");
        };
        all.push(reference(binding));
    }
    Ok(all)
}

async fn crowded(client: &Client) -> anyhow::Result<Vec<ObjectReference>> {
    let listed = client.list(&CLUSTER.resource(), "", "").await;
    let clusters: Vec<Cluster> = readable(&listed.context("could not list the clusters")?);
    let is_crowded = |binding: &&ResourceBinding| {
        !kogge_api::work::returned_clusters(binding, &clusters).is_empty()
    };
    Ok(bindings(client, "").await?.iter().filter(is_crowded).map(reference).collect())
}
