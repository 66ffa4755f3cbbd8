//! `kogge check who-can`: lists the subjects that RBAC allows a request.

use std::io::Write;

use anyhow::{anyhow, bail, ensure};
use kogge_checks::rbac::{self, Request};
use kogge_model::Resource;

use super::question::Flags;
use crate::{kinds, kubeconfig::Target, source::Opened};

const VERBS: &str = "get list watch create update patch delete deletecollection bind escalate \
                     impersonate approve sign attest use post put head *";

/// After a plural, these words are subresources, as in a role. After `pod/` they are names.
const SUBRESOURCES: &str = "approval attach binding ephemeralcontainers eviction exec finalize log \
                            portforward proxy resize scale status token";

/// These resources have no subresources, so `secrets/token` is a Secret.
const PLAIN: [&str; 2] = ["secrets", "configmaps"];

/// List the users, groups and ServiceAccounts that may send a request
///
/// The answer covers each cluster and the hub, if there is one, and names the binding and the role of each subject.
/// Indirect ways, such as a pod that mounts a Secret, are listed apart. You need the right to list
/// roles and bindings there.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// Verb, such as get, list, create or delete
    verb: String,
    /// Resource as for kubectl, such as secrets, secret/db or pods/exec, or a path such as /metrics
    #[arg(value_name = "KIND[/NAME]")]
    object: String,
    /// Subresource, such as exec, log or scale
    #[arg(long)]
    subresource: Option<String>,
    /// Ask for the right in all namespaces at once
    #[arg(short = 'A', long, conflicts_with = "namespace")]
    all_namespaces: bool,
    #[command(flatten)]
    flags: Flags,
}

pub async fn run(args: &Args, target: &Target, out: &mut dyn Write) -> anyhow::Result<()> {
    let fleet = args.flags.open(target).await?;
    if !VERBS.split(' ').any(|it| it == args.verb) {
        eprintln!("warning: {:?} is not one of Kubernetes' verbs", args.verb);
    }
    let request = if args.object.starts_with('/') {
        let has_flags = args.subresource.is_some() || args.flags.namespace.is_some();
        ensure!(!has_flags, "a path has no subresource and no namespace");
        Request::of_path(&args.verb, &args.object)
    } else {
        let namespace = if args.all_namespaces { "" } else { args.flags.namespace(&fleet) };
        resource_request(args, &fleet, namespace).await?
    };
    // Rights in a namespace that does not exist yet are a valid question.
    if !request.namespace.is_empty()
        && let Err(error) = fleet.check_namespace(&request.namespace).await
    {
        eprintln!("warning: {error}");
    }
    let snapshot = args.flags.read(&fleet, rbac::KINDS, rbac::KINDS).await?;
    args.flags.print(&rbac::who_can(&snapshot, &request), out)
}

async fn resource_request(args: &Args, fleet: &Opened, namespace: &str) -> anyhow::Result<Request> {
    let (kind, name) = args.object.split_once('/').unwrap_or((&args.object, ""));
    let mut request = Request::new(&args.verb, kind, namespace, name);
    request.subresource = args.subresource.clone().unwrap_or_default();
    let has_scope = args.all_namespaces || args.flags.namespace.is_some();
    let (lacking, rare) = if fleet.is_direct() {
        ("the contexts that answer have", "write it")
    } else {
        ("the hub has", "write one that only clusters have")
    };
    match resource_named(fleet, kind).await? {
        Some(resource) => {
            ensure!(
                !name.contains('/'),
                "{name:?} is not a name; for a subresource of one object, use --subresource"
            );
            request.group = resource.group;
            request.resource = resource.plural;
            request.all_namespaces = resource.namespaced && args.all_namespaces;
            if !resource.namespaced {
                request.namespace.clear();
            }
        }
        // Only the verb impersonate has these resources.
        None if matches!(kind, "users" | "groups") => request.namespace.clear(),
        None if has_scope && kind == "*" => request.all_namespaces = args.all_namespaces,
        None if has_scope && kind.contains('.') => eprintln!(
            "warning: {lacking} no resource {kind:?}, so its spelling was not checked; roles use the plural"
        ),
        None => bail!(
            "{lacking} no resource {kind:?}; {rare} as PLURAL.GROUP, \
             with -n NAMESPACE or, if it is cluster-wide, with -A"
        ),
    }
    let is_plural = kind.split('.').next() == Some(&*request.resource) && !PLAIN.contains(&kind);
    if is_plural && args.subresource.is_none() && SUBRESOURCES.split(' ').any(|it| it == name) {
        request.subresource = std::mem::take(&mut request.name);
    }
    Ok(request)
}

/// Returns the resource of the first server that has it. Fails only if no server has answered.
async fn resource_named(fleet: &Opened, kind: &str) -> anyhow::Result<Option<Resource>> {
    let mut outcome = None;
    for server in fleet.servers().await {
        match kinds::resource_named(&server, kind).await {
            Ok(Some(found)) => return Ok(Some(found)),
            Ok(None) => outcome = Some(Ok(None)),
            Err(error) => outcome = outcome.or(Some(Err(error.into()))),
        }
    }
    outcome.unwrap_or_else(|| Err(anyhow!("no context answers; kogge check names the causes")))
}
