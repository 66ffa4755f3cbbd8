//! `kogge why`: explains the placement of an object, its state on each cluster, and its problems.
//!
//! `read`, `instances`, `viewed`, `dns`, `logs` and `node` get the objects from the hub, and the
//! crate `why` evaluates them.

mod dns;
mod instances;
mod logs;
mod node;
mod read;
mod viewed;

use std::io::Write;

use anyhow::bail;
use kogge_owners::owner::is_owner;
use kogge_why::{Explanation, explain, explain_owner, text};

use self::read::read;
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
A node has object, summary, cluster, and:
  state              Stays, Unneeded, Leaving, Gone, Unmanaged or Unknown
  reason             the decision as one word
  autoscaler, group  its ClusterAutoscaler and node group
  onlyReports        true if that autoscaler has the mode Report
  added, removed     time, message
  reports[]          decisions of further autoscalers, which only report";

pub async fn run(args: &Args, out: &mut dyn Write) -> anyhow::Result<()> {
    let client = args.target.client().await?;
    let (kind, name) = kinds::split(&args.object, args.name.as_deref())?;
    let namespace = &args.target.namespace(args.namespace.as_deref());
    let resource = resource_named(&client, kind).await?;
    if resource.as_ref().is_some_and(|it| it.group.is_empty() && it.kind == "Node") {
        let explanation = node::explain(&client, name).await?;
        args.output.write(&explanation, &explanation.text(clock::now()), out)
    } else {
        let wanted = instances::Wanted { kind, name, namespace };
        let found = instances::read(&client, resource.as_ref(), wanted).await?;
        let explanation = if let Some(observed) = found {
            let dns = dns::read(&client, &observed.key, &observed.instances).await?;
            let explanation = kogge_why::instances::explain(&observed);
            let logs = logs::read(&client, &observed, &explanation).await;
            Explanation { dns, logs, ..explanation }
        } else {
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
