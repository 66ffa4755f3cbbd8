//! Opens the fleet for a command that only reads it: a hub, or plain contexts of the kubeconfig.

use std::{
    io::{IsTerminal as _, stdin},
    pin::pin,
    time::Duration,
};

use anyhow::{Context as _, anyhow, bail, ensure};
use futures::future::join_all;
use kogge_client::{Client, encode, kubeconfig_files::Access};
use kogge_model::{names::is_hub_version, object::text};
use kogge_survey::{
    FleetSource,
    contexts::{Contexts, Selection},
};
use serde_json::Value;

use crate::{
    kubeconfig::Target,
    progress,
    selection::{self, Clusters},
};

/// The time for each response, in a command without the flag `--timeout`.
pub const TIMEOUT: Duration = Duration::from_secs(30);

/// The flag that reads clusters without a hub.
#[derive(Debug, clap::Args)]
#[group(skip)]
pub struct Flags {
    /// Read these contexts of the kubeconfig without a hub, as a,b or 'prod-*'. They get no write
    #[arg(id = "contexts", long = "contexts", value_name = "NAMES")]
    patterns: Vec<String>,
}

pub struct Opened {
    pub source: FleetSource,
    /// The address and the credentials of a hub.
    pub access: Option<Access>,
    /// The namespace of the context, if there is only one.
    pub namespace: Option<String>,
}

/// The names of plain contexts in the output.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Names {
    Whole,
    /// Valid names of Clusters.
    Short,
}

impl Flags {
    pub fn is_set(&self) -> bool {
        !self.patterns.is_empty()
    }

    /// A context whose server is no hub is a fleet of one.
    pub async fn open(
        &self,
        target: &Target,
        names: Names,
        timeout: Duration,
    ) -> anyhow::Result<Opened> {
        let has_patterns = self.is_set();
        ensure!(
            !has_patterns || target.context.is_none(),
            "give --contexts or --context, not both"
        );
        let own = target.of_kubectl(has_patterns)?;
        let target = own.as_ref().unwrap_or(target);
        if has_patterns {
            return plain(target, &self.patterns, None, names);
        }
        let access = target.any_access()?;
        let name = target.load()?.context(target.context.as_deref())?;
        let failed = || format!("could not use context {name}");
        let client = sign_in(&access, timeout).await.with_context(failed)?;
        target.record(true)?;
        if access.cluster.is_some() || is_hub(&client, timeout).await.with_context(failed)? {
            let namespace = access.namespace.clone();
            return Ok(Opened {
                source: FleetSource::Hub(client),
                access: Some(access),
                namespace,
            });
        }
        plain(target, &[name.to_owned()], Some(client), names)
    }
}

fn plain(
    target: &Target,
    patterns: &[String],
    client: Option<Client>,
    names: Names,
) -> anyhow::Result<Opened> {
    let loaded = target.load()?;
    let file = target.kubeconfig.as_ref().map(|it| it.display().to_string());
    let is_trial = names == Names::Short;
    let selection = Selection { kubeconfig: &loaded.config, file, patterns, client, is_trial };
    let contexts =
        selection.contexts().with_context(|| format!("could not use kubeconfig {loaded}"))?;
    let namespace = if let [only] = contexts.all() { only.namespace.clone() } else { None };
    Ok(Opened { source: FleetSource::Contexts(contexts), access: None, namespace })
}

/// A person at a terminal may need longer to sign in, so only a shortened limit ends the wait there.
async fn sign_in(access: &Access, limit: Duration) -> anyhow::Result<Client> {
    let mut client = pin!(access.client());
    if let Ok(outcome) = tokio::time::timeout(limit, &mut client).await {
        return Ok(outcome?);
    }
    ensure!(
        stdin().is_terminal() && limit >= TIMEOUT,
        "its credential plugin did not end within {limit:?}; sign in with kubectl first"
    );
    eprintln!("Still waiting for the context's credential plugin.");
    Ok(client.await?)
}

/// A server that hides its version counts as a hub, whose requests then name the missing right.
async fn is_hub(client: &Client, limit: Duration) -> anyhow::Result<bool> {
    let answer = tokio::time::timeout(limit, client.read_only().raw("/version")).await;
    match answer.map_err(|_| anyhow!("its server did not answer within {limit:?}"))? {
        Ok(body) => {
            let version: Value = serde_json::from_str(&body).unwrap_or_default();
            Ok(is_hub_version(text(&version, "/gitVersion")))
        }
        Err(error) if error.is_forbidden() => Ok(true),
        Err(error) => Err(error.fault.into()),
    }
}

impl Opened {
    pub fn is_direct(&self) -> bool {
        self.source.contexts().is_some()
    }

    /// Returns the names and patterns of `--cluster`. None stands for all clusters.
    pub async fn patterns(&self, clusters: &Clusters) -> anyhow::Result<Vec<String>> {
        if let (Some(access), Some(hub)) = (&self.access, self.source.hub()) {
            return clusters.patterns(access, hub).await;
        }
        ensure!(!clusters.is_set(), "--cluster needs a hub; select contexts with --contexts");
        Ok(Vec::new())
    }

    /// Runs work that reads the fleet, and shows its progress.
    pub fn reading<T>(&self, work: impl Future<Output = T>) -> impl Future<Output = T> {
        let work = Box::pin(work);
        async move {
            match self.source.contexts() {
                Some(contexts) => progress::lines(|| contexts.progress().line(), work).await,
                None => progress::show("Reading the clusters", work).await,
            }
        }
    }

    /// Names the contexts that are left out. Call it after the reading.
    pub fn print_notes(&self) {
        for note in self.source.contexts().map(Contexts::notes).unwrap_or_default() {
            eprintln!("warning: {note}");
        }
    }

    /// Fails if the fleet confirms that it lacks the namespace.
    pub async fn check_namespace(&self, namespace: &str) -> anyhow::Result<()> {
        let contexts = match &self.source {
            FleetSource::Hub(hub) => return selection::check_namespace(hub, namespace).await,
            FleetSource::Contexts(contexts) => contexts,
        };
        let path = format!("/api/v1/namespaces/{}", encode(namespace));
        let lacks = contexts.clusters().map(async |context| {
            let Some(client) = context.client_that_answered().await else { return false };
            let answer = tokio::time::timeout(TIMEOUT, client.raw(&path)).await;
            matches!(answer, Ok(Err(error)) if error.is_not_found())
        });
        if join_all(lacks).await.into_iter().all(|it| it) {
            bail!("no context has the namespace {namespace:?}");
        }
        Ok(())
    }

    /// Returns the servers that know the names of kinds: the hub, or each context that answers.
    pub async fn servers(&self) -> Vec<Client> {
        match &self.source {
            FleetSource::Hub(hub) => vec![hub.clone()],
            FleetSource::Contexts(contexts) => {
                let reached = self.reading(contexts.reach(TIMEOUT)).await;
                reached.into_values().flatten().map(|it| it.client).collect()
            }
        }
    }
}
