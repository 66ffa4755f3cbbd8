//! `kogge join`: adds a cluster to the fleet.
//!
//! The command uses the given kubeconfig once, to create a ServiceAccount for the hub on the
//! cluster. The hub stores only the token of that account. All checks run before the first write. The
//! join ends when the cluster is Ready. If it fails before that, it undoes its `changes`.

mod account;
mod changes;
mod ready;

use std::{
    collections::BTreeMap,
    io::Write,
    path::{Path, PathBuf},
    time::Duration,
};

use anyhow::{Context as _, anyhow, bail};
use base64::{Engine as _, engine::general_purpose::STANDARD};
use kogge_client::{
    Apply, Client, Credentials,
    kubeconfig::file_or_data,
    kubeconfig_files::{Access, Loaded},
};
use kogge_hub::{
    ENDPOINT, EndpointRecord,
    pull::{IDENTITY_PATH, set_location},
};
use kogge_model::{
    Resource, command,
    duration::parse_flag,
    object::text,
    well_known::{CLUSTER_ADMINS, KUBE_SYSTEM, SYSTEM_NAMESPACE},
};
use serde_json::{Value, json};

use self::{changes::Changes, ready::Readiness};
use crate::{flags, kubeconfig::Target, stop::Stop};

const APPLY: Apply<'_> = Apply { manager: "kogge-join", force: true, dry_run: false };

/// The time for the hub to reach a cluster directly, before it tries the kubeconfig's proxy.
const WITHOUT_PROXY: Duration = Duration::from_secs(10);

/// The oldest minor version of Kubernetes that kogge was tested with.
pub const OLDEST_MINOR: u32 = 29;

/// The properties by which policies select a cluster.
#[derive(Debug, Default, clap::Args)]
pub struct Facts {
    /// Region, for policies that select clusters or spread replicas by region
    #[arg(long)]
    pub region: Option<String>,
    /// Zone
    #[arg(long)]
    pub zone: Option<String>,
    /// Cloud provider
    #[arg(long)]
    pub provider: Option<String>,
    /// Labels of the Cluster, as a=b,c=d
    #[arg(long, value_delimiter = ',', value_parser = label)]
    pub labels: Vec<(String, String)>,
}

/// Add a cluster to the fleet
#[derive(Debug, clap::Args)]
pub struct Args {
    /// Name of the cluster in the fleet
    #[arg(value_parser = flags::cluster_name)]
    name: String,
    /// Kubeconfig of the cluster, with the rights of cluster-admin. Used once, not stored
    #[arg(long, value_name = "FILE")]
    cluster_kubeconfig: PathBuf,
    /// Context in the cluster's kubeconfig [default: the current one]
    #[arg(long, value_name = "CONTEXT")]
    cluster_context: Option<String>,
    #[command(flatten)]
    facts: Facts,
    /// Take over the cluster from a hub that no longer exists. This hub's policies decide which of
    /// that hub's objects stay
    #[arg(long)]
    take_over: bool,
    /// Undo the join if the cluster is not Ready after this time
    #[arg(long, value_name = "DURATION", default_value = "1m", value_parser = parse_flag)]
    timeout: Duration,
    /// Neither try the hub's token nor wait until the cluster is Ready
    #[arg(long, conflicts_with = "timeout")]
    no_wait: bool,
    #[command(flatten)]
    target: Target,
}

pub async fn run(args: &Args, out: &mut dyn Write) -> anyhow::Result<()> {
    let hub = args.target.client().await?;
    let (cluster, address) =
        connect(&args.cluster_kubeconfig, args.cluster_context.as_deref()).await?;
    let join = Join { name: args.name.clone(), cluster, address, take_over: args.take_over };
    let object = join.check(&hub, &args.facts).await?;
    let (timeout, mut stop) = ((!args.no_wait).then_some(args.timeout), Stop::listen()?);
    join.write(&hub, &object, timeout, stop.requested()).await?;
    writeln!(out, "{} joined the fleet", args.name)?;
    let bind = command!(
        "kubectl create clusterrolebinding fleet-admins --clusterrole=cluster-admin --group={}",
        CLUSTER_ADMINS
    );
    eprintln!(
        "To allow logs and exec for the hub's administrators, run this on the cluster:\n  {bind}"
    );
    Ok(())
}

/// Returns a client for a context of a cluster's kubeconfig, and the address for the hub, which has
/// no token yet.
pub async fn connect(path: &Path, context: Option<&str>) -> anyhow::Result<(Client, Credentials)> {
    let loaded = Loaded::file(path)?.direct(context)?;
    if loaded.context(context).is_err() {
        bail!("{loaded} has no current context; set one with --cluster-context");
    }
    let client = loaded.client(context).await?;
    let cluster = Access::read(&loaded, context)?.hub;
    let field = |name: &str| cluster[name].as_str().filter(|it| !it.is_empty()).map(str::to_owned);
    let address = Credentials {
        server: text(&cluster, "/server").to_owned(),
        ca: file_or_data(&cluster, "certificate-authority")
            .map_err(|why| anyhow!(why))?
            .filter(|it| !it.is_empty()),
        token: String::new(),
        insecure_skip_tls_verification: cluster["insecure-skip-tls-verify"] == true,
        tls_server_name: field("tls-server-name"),
        proxy_url: field("proxy-url"),
    };
    Ok((client, address))
}

/// A cluster that is about to join.
pub struct Join {
    pub name: String,
    /// A client with the rights of cluster-admin.
    pub cluster: Client,
    /// The server and its settings. The token is not used.
    pub address: Credentials,
    pub take_over: bool,
}

impl Join {
    /// Runs all checks and writes nothing. Returns the Cluster object for [`Self::write`].
    pub async fn check(&self, hub: &Client, facts: &Facts) -> anyhow::Result<Value> {
        let uid = check(&self.cluster).await?;
        refuse_duplicate(hub, &self.name, &uid).await?;
        let object = cluster_object(&self.name, facts, &self.address, &uid);
        let dry_run = Apply { dry_run: true, ..APPLY };
        hub.apply(&clusters(hub).await?, &object, dry_run)
            .await
            .context("the hub rejects the cluster")?;
        if !self.take_over {
            refuse_foreign(hub, &self.cluster, &self.name).await?;
        }
        Ok(object)
    }

    /// Joins the cluster, or changes nothing. With `timeout`, it must be Ready within that time.
    /// The end of `stop` undoes the join too.
    pub async fn write(
        &self,
        hub: &Client,
        object: &Value,
        timeout: Option<Duration>,
        stop: impl Future<Output = ()>,
    ) -> anyhow::Result<()> {
        let mut changes = Changes::default();
        let joined = tokio::select! {
            joined = self.try_write(hub, object, timeout, &mut changes) => joined,
            () = stop => Err(anyhow!("the command was interrupted")),
        };
        let Err(error) = joined else { return Ok(()) };
        Err(match changes.undo().await {
            Ok(()) => error.context(format!("{} was not joined", self.name)),
            Err(second) => anyhow!("{error:#}; the join could not be undone: {}", second.chain()),
        })
    }

    async fn try_write(
        &self,
        hub: &Client,
        object: &Value,
        timeout: Option<Duration>,
        changes: &mut Changes,
    ) -> anyhow::Result<()> {
        let token = account::create(&self.cluster, changes).await?;
        let credentials = Credentials { token, ..self.address.clone() };
        if timeout.is_some() {
            self.try_token(&credentials).await?;
        }
        let (secrets, clusters) = (Resource::secrets(), clusters(hub).await?);
        let readiness = Readiness::before(hub, &clusters, &self.name).await;
        let failed = "could not write the cluster to the hub";
        // Not recorded: other joins keep their Secrets in this namespace.
        hub.apply(&Resource::namespaces(), &namespace_object(), APPLY).await.context(failed)?;
        // The proxy may serve only the user's machine, so the hub first tries without it.
        let direct = Credentials { proxy_url: None, ..credentials.clone() };
        changes.apply(hub, &secrets, &secret_object(&self.name, &direct)).await.context(failed)?;
        changes.apply(hub, &clusters, object).await.context(failed)?;
        if self.take_over {
            release(&self.cluster, changes).await?;
        }
        let Some(timeout) = timeout else { return Ok(()) };
        eprintln!("Waiting until {} is Ready.", self.name);
        if credentials != direct && readiness.wait(WITHOUT_PROXY.min(timeout)).await.is_err() {
            let proxied = secret_object(&self.name, &credentials);
            hub.apply(&secrets, &proxied, APPLY).await.context(failed)?;
        }
        readiness.wait(timeout).await
    }

    /// A proxy in front of the API server, such as Rancher's, may accept only its own tokens.
    async fn try_token(&self, credentials: &Credentials) -> anyhow::Result<()> {
        let client = kogge_client::from_token(credentials, None).await?;
        match client.raw("/api").await {
            Err(error) if error.is_unauthorized() => bail!(
                "{} refuses the token of the hub's ServiceAccount; use a kubeconfig with the API \
                 server's own address, or {}",
                credentials.server,
                use_agent(&self.name)
            ),
            // The hub reports other faults, and some pass within moments.
            _ => Ok(()),
        }
    }
}

/// Advice for a cluster that the hub cannot dial.
fn use_agent(name: &str) -> String {
    format!("join it with kogge agent: {run}", run = command!("kogge token create {}", name))
}

async fn clusters(hub: &Client) -> Result<Resource, kogge_client::Error> {
    hub.resource("cluster.karmada.io/v1alpha1", "Cluster").await
}

/// Removes the other hub's name from the cluster's inventory. The next agent then owns the cluster.
async fn release(cluster: &Client, changes: &mut Changes) -> anyhow::Result<()> {
    let config_maps = Resource::config_maps();
    let patch = json!({"data": {"hub": null}});
    let name = kogge_agent::INVENTORY;
    let failed = "could not take over the cluster from the other hub";
    changes.record(cluster, &config_maps, SYSTEM_NAMESPACE, name).await.context(failed)?;
    match cluster.merge(&config_maps, SYSTEM_NAMESPACE, name, None, &patch).await {
        Err(error) if !error.is_not_found() => Err(error).context(failed),
        _ => Ok(()),
    }
}

/// Parses `KEY=VALUE`.
pub fn label(text: &str) -> Result<(String, String), String> {
    let pair = text.split_once('=').filter(|(key, _)| !key.is_empty());
    pair.map(|(key, value)| (key.to_owned(), value.to_owned()))
        .ok_or_else(|| format!("{text} is not a label; write KEY=VALUE"))
}

/// Checks the cluster's version and the user's rights. Returns the uid of namespace kube-system,
/// which identifies a cluster.
pub async fn check(cluster: &Client) -> anyhow::Result<String> {
    check_version(cluster).await?;
    let allowed = has_every_right(cluster).await;
    if !allowed.context("could not check the rights of the kubeconfig's user")? {
        bail!("the kubeconfig's user needs the rights of cluster-admin on the cluster");
    }
    cluster_id(cluster).await
}

pub async fn check_version(cluster: &Client) -> anyhow::Result<()> {
    let version = cluster.raw("/version").await.context("the cluster does not answer")?;
    let version: Value = serde_json::from_str(&version).context("/version is not JSON")?;
    let minor: String =
        version["minor"].as_str().unwrap_or("").chars().take_while(char::is_ascii_digit).collect();
    if minor.parse::<u32>().is_ok_and(|it| it < OLDEST_MINOR) {
        bail!("the cluster runs Kubernetes 1.{minor}; 1.{OLDEST_MINOR} or newer is needed");
    }
    Ok(())
}

/// Returns the uid of namespace kube-system.
pub async fn cluster_id(cluster: &Client) -> anyhow::Result<String> {
    let namespaces = Resource::namespaces();
    let system = cluster
        .get(&namespaces, "", KUBE_SYSTEM)
        .await
        .context("could not read namespace kube-system, whose uid identifies the cluster")?;
    Ok(kogge_model::object::uid(&system).to_owned())
}

pub async fn has_every_right(cluster: &Client) -> Result<bool, kogge_client::Error> {
    let reviews = Resource::new(
        "authorization.k8s.io",
        "v1",
        "SelfSubjectAccessReview",
        "selfsubjectaccessreviews",
        false,
    );
    let review = json!({
        "apiVersion": "authorization.k8s.io/v1", "kind": "SelfSubjectAccessReview",
        "spec": {"resourceAttributes": {"verb": "*", "group": "*", "resource": "*"}},
    });
    Ok(cluster.create(&reviews, &review).await?["status"]["allowed"] == true)
}

/// Refuses a cluster that is a member already, and a name that another cluster has.
async fn refuse_duplicate(hub: &Client, name: &str, uid: &str) -> anyhow::Result<()> {
    let clusters = clusters(hub).await?;
    for member in
        hub.list(&clusters, "", "").await.context("could not list the fleet's clusters")?
    {
        let other = kogge_model::object::name(&member);
        let id = member.pointer("/spec/id").and_then(Value::as_str).unwrap_or("");
        if other != name && id == uid {
            bail!(
                "this cluster is already a member, as {other}; to rename it, first run: {run}",
                run = command!("kogge unjoin {}", other)
            );
        }
        if other == name && !id.is_empty() && id != uid {
            bail!(
                "another cluster is already a member as {name}; choose another name, or run: {run}",
                run = command!("kogge unjoin {}", name)
            );
        }
    }
    Ok(())
}

/// Refuses a cluster that belongs to another hub, since that hub owns the objects there.
async fn refuse_foreign(hub: &Client, cluster: &Client, name: &str) -> anyhow::Result<()> {
    let owner = kogge_agent::owner(cluster).await;
    let Some(owner) = owner.context("could not find out which hub owns the cluster")? else {
        return Ok(());
    };
    let ours = match hub.raw(IDENTITY_PATH).await {
        Ok(ours) => ours,
        // An older release lacks this path. It reports OwnedByAnotherHub in the Cluster's status.
        Err(error) if error.is_not_found() => return Ok(()),
        Err(error) => return Err(error).context("could not read the hub's identity"),
    };
    if owner != ours {
        bail!(
            "the cluster belongs to another hub, {owner}, and was not joined. Remove it from that \
             fleet with kogge unjoin. If that hub no longer exists, run {run} with --take-over",
            run = command!("kogge join {}", name)
        );
    }
    Ok(())
}

/// Returns the namespace of kogge's own objects.
pub fn namespace_object() -> Value {
    json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": SYSTEM_NAMESPACE}})
}

fn secret_object(cluster: &str, credentials: &Credentials) -> Value {
    let Credentials { server, ca, token, tls_server_name, proxy_url, .. } = credentials;
    let fields = [
        ("token", Some(token.as_bytes())),
        ("caBundle", ca.as_deref()),
        ("tlsServerName", tls_server_name.as_deref().map(str::as_bytes)),
        ("proxyURL", proxy_url.as_deref().map(str::as_bytes)),
    ];
    let data: BTreeMap<&str, String> =
        fields.into_iter().filter_map(|(key, it)| Some((key, STANDARD.encode(it?)))).collect();
    let insecure = credentials.insecure_skip_tls_verification;
    let record = EndpointRecord::new(server, insecure, token.as_bytes());
    json!({"apiVersion": "v1", "kind": "Secret", "data": data,
        "metadata": {"name": secret_name(cluster), "namespace": SYSTEM_NAMESPACE,
            "annotations": {ENDPOINT: record.text()}}})
}

fn cluster_object(name: &str, facts: &Facts, address: &Credentials, uid: &str) -> Value {
    let labels: BTreeMap<&String, &String> = facts.labels.iter().map(|(k, v)| (k, v)).collect();
    let mut cluster = json!({
        "apiVersion": "cluster.karmada.io/v1alpha1", "kind": "Cluster",
        "metadata": {"name": name, "labels": labels},
        "spec": {
            "id": uid, "syncMode": "Push", "apiEndpoint": address.server,
            "secretRef": {"namespace": SYSTEM_NAMESPACE, "name": secret_name(name)},
        },
    });
    if address.insecure_skip_tls_verification {
        cluster["spec"]["insecureSkipTLSVerification"] = true.into();
    }
    set_location(&mut cluster, [&facts.region, &facts.zone, &facts.provider].map(Option::as_deref));
    cluster
}

/// Returns the name of the Secret on the hub that contains a cluster's token.
pub fn secret_name(cluster: &str) -> String {
    format!("cluster-{cluster}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn labels_are_pairs() {
        assert_eq!(label("tier=gold"), Ok(("tier".into(), "gold".into())));
        assert!(label("tier").is_err());
        assert!(label("=x").is_err());
    }
}
