//! `kogge why`: explains the placement of an object, its state on each cluster, and its problems.
//!
//! `read`, `instances`, `viewed`, `dns`, `logs` and `node` get the objects from the hub, and the
//! crate `why` evaluates them. `foreign` gets those of other tools from the clusters.

mod dns;
mod foreign;
mod instances;
mod logs;
mod node;
mod read;
mod viewed;

use std::io::Write;

use anyhow::{bail, ensure};
use kogge_api::{
    Kind,
    kind::{CLUSTER, KUSTOMIZATION},
};
use kogge_client::{Client, Fault};
use kogge_model::{Resource, command, object, well_known::CLUSTER_LABEL};
use kogge_owners::owner::is_owner;
use kogge_why::{
    Explanation, explain, explain_owner,
    foreign::{Explanation as Explained, POD, Place},
    text,
};

use self::{foreign::Fleet, instances::Wanted, read::read};
use crate::{
    clock, examples,
    kinds::{self, resource_named},
    kubeconfig::Target,
    output::Output,
};

/// Explain where an object runs, why there, and what is wrong
///
/// The first line is the summary. The lines below it show the reason for the placement, the state
/// on each cluster, and the newest event. For a node, they show why it stays, came or went.
///
/// If the hub has no such object, it finds the applications of Argo CD and Flux on the clusters, and
/// the workloads that kogge has not deployed. NAME.CLUSTER selects one cluster. These also work on the
/// context of a cluster without a hub.
#[derive(Debug, clap::Args)]
#[command(after_long_help = format!("{}\n\n{FIELDS}", examples::WHY))]
pub struct Args {
    /// Object, as for kubectl: deploy/web, configmap/settings, node/NAME
    object: String,
    /// Name of the object, if OBJECT is only its kind
    name: Option<String>,
    /// Namespace of the object [default: the context's namespace, or default]
    #[arg(short, long)]
    namespace: Option<String>,
    #[command(flatten)]
    output: Output,
    #[command(flatten)]
    target: Target,
}

const FIELDS: &str = "\
Fields of -o json and -o yaml. Later releases keep these and may add others:
  object, namespace  the object: deployment.apps/web
  state              Healthy, Applied (a kind without a status), Complete, RollingOut, Running,
                     Pending, NotApplied, Unhealthy, Unknown, Deleting, Nowhere or HubOnly
  summary            the text of the first line, without the object
  from               the Kustomization, parent or instances that created the object
  placed             the placement, with a reason for each cluster that was not chosen
  failover           moves off failed clusters, finished or waiting
  clusters[]         name, state, applied, replicas, ready, message, revision
  dns[]              name, published, summary, clusters[]: where a name in DNS points
  waitsFor[]         PVCs that are not bound, or the wait of a parent
  wait               reason, cause, command, until: a change that a cluster may not get yet
  waitingPods[]      cluster, count, reason, message: the node autoscaler's answer
  wrong[]            conditions that report a problem
  events[]           time, type, reason, message; the newest first
An object from another tool has the fields from object to placed, clusters[], and:
  applications[]     tool, kind, namespace, name, storedOn, runsOn, sources[], revisions[],
                     newestRevisions[], live (like a cluster), status (outcome, text, message, time)
  unread[]           the parts of clusters that could not be read
A node has object, summary, cluster, and:
  state              Stays, Unneeded, Leaving, Gone, Unmanaged or Unknown
  reason             the decision as one word
  autoscaler, group  its ClusterAutoscaler and node group
  onlyReports        true if that autoscaler has the mode Report
  added, removed     time, message
  reports[]          decisions of further autoscalers, which only report";

pub async fn run(args: &Args, out: &mut dyn Write) -> anyhow::Result<()> {
    let (kind, name) = kinds::split(&args.object, args.name.as_deref())?;
    let own = args.target.of_kubectl(false)?;
    let target = own.as_ref().unwrap_or(&args.target);
    let client = target.any_client().await?;
    let namespace = &target.namespace(args.namespace.as_deref());
    let named = resource_named(&client, kind).await?;
    let runner = match &named {
        Some(named) => kinds::running(&client, named, namespace, name).await,
        None => None,
    };
    let resource = if runner.is_some() { Some(KUSTOMIZATION.resource()) } else { named };
    let name = runner.as_deref().unwrap_or(name);
    let wanted = Wanted { kind, name, namespace };
    let foreign_kind = foreign::kind_of(resource.as_ref(), kind);
    let clusters = kinds::served(&client, CLUSTER).await;
    if clusters.is_err_and(|it| matches!(it.fault, Fault::NoSuchKind { .. })) {
        let found =
            on_plain_cluster(target, &client.read_only(), resource.as_ref(), wanted).await?;
        return args.output.write(&found, &found.text(), out);
    }
    if resource.as_ref().is_some_and(|it| it.group.is_empty() && it.kind == "Node") {
        let explanation = node::explain(&client, name).await?;
        args.output.write(&explanation, &explanation.text(clock::now()), out)
    } else {
        let found = instances::read(&client, resource.as_ref(), wanted).await?;
        let explanation = if let Some(observed) = found {
            let dns = dns::read(&client, &observed.key, &observed.instances).await?;
            let explanation = kogge_why::instances::explain(&observed);
            let logs = logs::read(&client, &observed, &explanation).await;
            Explanation { dns, logs, ..explanation }
        } else {
            if let Some(kind) = foreign_kind
                && let Some(found) = on_clusters(&client, resource.as_ref(), kind, wanted).await?
            {
                return args.output.write(&found, &found.text(), out);
            }
            let Some(resource) = resource else {
                bail!(
                    "the hub serves no kind named {kind}{}",
                    kinds::suggestion(&client, kind).await
                )
            };
            let observed = read(&client, &resource, name, namespace).await?;
            let stored = std::slice::from_ref(&observed.object);
            let dns = dns::read(&client, &observed.key, stored).await?;
            let explanation = if !observed.may_run && is_owner(&observed.key) {
                let bindings = read::bindings_of_templates(&client, &observed.object).await?;
                explain_owner(&observed, &bindings, clock::now())
            } else {
                explain(&observed, clock::now())
            };
            Explanation { dns, ..explanation }
        };
        args.output.write(&explanation, &text(&explanation, clock::now()), out)
    }
}

/// Explains an object of a server that is no hub.
async fn on_plain_cluster(
    target: &Target,
    client: &Client,
    resource: Option<&Resource>,
    wanted: Wanted<'_>,
) -> anyhow::Result<Explained> {
    let cluster = target.context_name()?;
    let Wanted { kind: given, name, namespace } = wanted;
    let Some(kind) = foreign::kind_of(resource, given) else {
        if resource.is_none() {
            let hint = kinds::suggestion(client, given).await;
            bail!("cluster {cluster} serves no kind named {given}{hint}");
        }
        bail!(
            "context {cluster} is no hub, so kogge explains only its workloads, their pods, and the \
             applications of Argo CD and Flux; select a hub with --context"
        );
    };
    let place = Place::alone(&cluster, &target.server()?, &client.discover().await?);
    if let Some(found) = Fleet::alone(client, place).explain(kind, wanted).await? {
        return Ok(found);
    }
    let key = kind.key(namespace, name);
    let Some(resource) = resource else { bail!("cluster {cluster} has no {key}") };
    if kinds::find(client, resource, namespace, name).await?.is_none() {
        let hint = kinds::similar_object(client, resource, namespace, name).await;
        bail!("cluster {cluster} has no {key}{hint}");
    }
    ensure!(kind == POD, "could not list the {} of cluster {cluster}", kind.plural);
    bail!(
        "{key} belongs to no workload that kogge can judge; see its state with: {}",
        command!("kubectl --context {} describe {}", cluster, key)
    )
}

/// Returns `None` if the hub has the object itself, or if no cluster has it.
async fn on_clusters(
    client: &Client,
    on_hub: Option<&Resource>,
    kind: Kind,
    wanted: Wanted<'_>,
) -> anyhow::Result<Option<Explained>> {
    if let Some(resource) = on_hub {
        match kinds::find(client, resource, wanted.namespace, wanted.name).await {
            Ok(None) => {}
            // The fleet view has answered.
            Ok(Some(found)) if object::label(&found, CLUSTER_LABEL).is_some() => {}
            // The reading of a template reports the error.
            _ => return Ok(None),
        }
    }
    let fleet = Fleet::of_hub(client).await?;
    let found = fleet.explain(kind, wanted).await?;
    if found.is_none() && on_hub.is_none() && fleet.has_kind(kind) {
        bail!("no cluster that could be read has {}", kind.key(wanted.namespace, wanted.name));
    }
    Ok(found)
}
