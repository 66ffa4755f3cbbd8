//! `kogge token`: manages the one-time tokens with which agents join.
//!
//! A token is a Secret on the hub, in the format of Kubernetes' bootstrap tokens. The printed token
//! also contains a hash of the hub's certificate authority, so that the agent trusts only this one.

use std::{
    collections::BTreeMap,
    io::{IsTerminal as _, Write, stdout},
    time::Duration,
};

use anyhow::{Context as _, anyhow, bail};
use base64::{Engine as _, engine::general_purpose::STANDARD};
use jiff::Timestamp;
use kogge_api::{
    fleet::{ClusterAccess, TOKEN_ACCESS, TOKEN_READ_ONLY},
    kind::CLUSTER,
};
use kogge_apiserver::pki;
use kogge_client::{Apply, Client, DeleteOptions};
use kogge_model::{
    Resource, command, duration::parse_flag, names, object, shell::Command as Line,
    well_known::SYSTEM_NAMESPACE,
};
use kogge_protocol::{AUTHORITY_PATH, TOKEN_FACTS, TOKEN_TYPE, USED_BY, token_secret};
use serde_json::{Value, json};
use uuid::Uuid;

use super::join;
use crate::{clock, flags, kubeconfig::Target, output::Output};

/// Manage the tokens with which agents join the fleet
#[derive(Debug, clap::Args)]
pub struct Args {
    #[command(subcommand)]
    command: Command,
    #[command(flatten)]
    target: Target,
}

#[derive(Debug, clap::Subcommand)]
enum Command {
    /// Create a token and print the `kogge agent` and `helm install` commands that use it
    ///
    /// The cluster joins with the labels, region, zone and provider of the token, whatever its
    /// agent asks for. A Cluster that exists already keeps its own.
    Create(Create),
    /// List the tokens that have not expired
    List(Output),
    /// Delete a token. Clusters that joined with it stay in the fleet
    Delete {
        /// Id of the token: the part before its first dot
        id: String,
        /// Check the request, but change nothing
        #[arg(long)]
        dry_run: bool,
    },
}

#[derive(Debug, clap::Args)]
struct Create {
    /// The only cluster that may join with the token [default: any]
    #[arg(value_name = "CLUSTER", value_parser = flags::cluster_name)]
    cluster: Option<String>,
    /// Lifetime of the token
    #[arg(long, value_name = "TIME", default_value = "1h", value_parser = parse_flag)]
    ttl: Duration,
    /// Address of the hub as the agent reaches it [default: the one in the kubeconfig]
    #[arg(long, value_name = "URL")]
    hub: Option<String>,
    /// Print only the `helm install` command
    #[arg(long)]
    helm: bool,
    #[command(flatten)]
    facts: join::Facts,
    /// Let the agent choose labels, region, zone and provider, and so the Secrets that it receives
    #[arg(long, conflicts_with_all = ["labels", "region", "zone", "provider"])]
    any_labels: bool,
    /// Let the cluster join read-only. kogge then changes nothing there
    #[arg(long)]
    read_only: bool,
}

impl Create {
    fn facts(&self) -> Option<Value> {
        let join::Facts { region, zone, provider, labels } = &self.facts;
        let labels: BTreeMap<_, _> = labels.iter().cloned().collect();
        let facts = json!({"labels": labels, "region": region, "zone": zone, "provider": provider});
        Some(facts).filter(|_| !self.any_labels)
    }
}

pub async fn run(args: &Args, out: &mut dyn Write) -> anyhow::Result<()> {
    anyhow::ensure!(
        args.target.access()?.cluster.is_none(),
        "only the hub has tokens; use the fleet's context, with --context"
    );
    let hub = args.target.client().await?;
    match &args.command {
        Command::Create(create_args) => {
            let url = create_args.hub.clone().map_or_else(|| args.target.server(), Ok)?;
            create(&hub, create_args, &url, out).await
        }
        Command::List(output) => list(&hub, *output, out).await,
        Command::Delete { id, dry_run } => delete(&hub, id, *dry_run, out).await,
    }
}

async fn create(hub: &Client, args: &Create, url: &str, out: &mut dyn Write) -> anyhow::Result<()> {
    for (key, value) in &args.facts.labels {
        let checked = names::qualified_name(key).and_then(|()| names::label_value(value));
        checked.map_err(|why| anyhow!("--labels {key}={value}: {why}"))?;
    }
    let authority = hub.raw(AUTHORITY_PATH).await.context("this server does not accept agents")?;
    let pin = pki::key_id(&authority)?;
    if let Some(cluster) = args.cluster.as_deref().filter(|_| args.read_only) {
        check_read_only(hub, cluster).await?;
    }
    let (id, secret) = random();
    let expires = clock::now().checked_add(args.ttl).context("--ttl is too long")?;
    let options = Apply { manager: "kogge-token", force: true, dry_run: false };
    let namespaces = Resource::namespaces();
    let failed = "could not write the token to the hub";
    hub.apply(&namespaces, &kogge_join::namespace_object(), options).await.context(failed)?;
    let mut object = token_object(&id, &secret, expires, args.cluster.as_deref());
    if let Some(facts) = args.facts() {
        object["data"][TOKEN_FACTS] = STANDARD.encode(facts.to_string()).into();
    }
    if args.read_only {
        object["data"][TOKEN_ACCESS] = STANDARD.encode(TOKEN_READ_ONLY).into();
    }
    hub.create(&Resource::secrets(), &object).await.context(failed)?;
    let token = format!("{id}.{secret}.{pin}");
    let commands = Commands {
        url,
        token: &token,
        cluster: args.cluster.as_deref(),
        is_read_only: args.read_only,
    };
    let text = match (args.helm, stdout().is_terminal()) {
        (true, _) => commands.helm(),
        (false, true) => commands.all(),
        (false, false) => commands.plain(),
    };
    write!(out, "{text}")?;
    Ok(())
}

/// Fails for a member that cannot become read-only, since it has workloads of the fleet.
async fn check_read_only(hub: &Client, name: &str) -> anyhow::Result<()> {
    let clusters = CLUSTER.resource();
    if hub.get(&clusters, "", name).await.is_err() {
        return Ok(());
    }
    let cluster = json!({"apiVersion": CLUSTER.api_version(), "kind": CLUSTER.name,
        "metadata": {"name": name}, "spec": {"access": ClusterAccess::ReadOnly}});
    let dry_run = Apply { manager: "kogge-token", force: true, dry_run: true };
    let checked = hub.apply(&clusters, &cluster, dry_run).await;
    checked.map(drop).with_context(|| format!("{name} cannot become read-only"))
}

/// Formats the commands that join a cluster with a new token.
struct Commands<'a> {
    url: &'a str,
    token: &'a str,
    cluster: Option<&'a str>,
    is_read_only: bool,
}

impl Commands<'_> {
    /// Returns one line, for scripts.
    fn plain(&self) -> String {
        let Self { url, token, .. } = self;
        format!("{}\n", command!("kogge agent --hub {} --token {}{}", url, token, self.flags()))
    }

    /// Returns one line for a shell. The chart refuses the placeholder of a missing name.
    fn helm(&self) -> String {
        let values = [("hub", self.url), ("cluster.name", self.cluster.unwrap_or("NAME"))];
        let [hub, name] = values.map(|(key, value)| format!("{key}={value}"));
        let line = command!(
            "helm install kogge-agent \"$(kogge chart agent)\" --namespace {} \
             --create-namespace --set-literal {} --set-literal {} --set-literal token={}{}",
            SYSTEM_NAMESPACE,
            hub,
            name,
            self.token,
            if self.is_read_only { command!(" --set readOnly=true") } else { Line::default() }
        );
        format!("{line}\n")
    }

    fn all(&self) -> String {
        let Self { url, token, .. } = self;
        format!(
            "Run this on a machine that reaches the cluster:\n\n  {}\n\n\
             This does the same, but the token shows up in the process list:\n\n  {}\n\
             Or install the agent in the cluster, and add --set image.repository=YOUR_IMAGE:\n\n  {}",
            command!("echo {} | kogge agent --hub {} --token-file -{}", token, url, self.flags()),
            self.plain(),
            self.helm()
        )
    }

    fn flags(&self) -> Line {
        let name = self.cluster.map(|it| command!(" --name {}", it));
        name.into_iter().chain(self.is_read_only.then(|| command!(" --read-only"))).collect()
    }
}

fn token_object(id: &str, secret: &str, expires: Timestamp, cluster: Option<&str>) -> Value {
    let b64 = |text: &str| STANDARD.encode(text);
    let mut object = json!({
        "apiVersion": "v1", "kind": "Secret", "type": TOKEN_TYPE,
        "metadata": {"name": token_secret(id), "namespace": SYSTEM_NAMESPACE},
        "data": {
            "token-id": b64(id), "token-secret": b64(secret),
            "expiration": b64(&format!("{expires:.0}")),
            "usage-bootstrap-authentication": b64("true"),
        },
    });
    if let Some(cluster) = cluster {
        object["data"]["cluster"] = b64(cluster).into();
    }
    object
}

/// Returns an id of 6 characters and a secret of 16, all allowed by Kubernetes.
fn random() -> (String, String) {
    // The last twelve digits of a random UUID are all random.
    let digits = || Uuid::new_v4().simple().to_string().split_off(20);
    let secret: String = [digits(), digits()].concat();
    (digits()[..6].to_owned(), secret[..16].to_owned())
}

async fn list(hub: &Client, output: Output, out: &mut dyn Write) -> anyhow::Result<()> {
    let found = hub.list(&Resource::secrets(), SYSTEM_NAMESPACE, "").await;
    let found = found.context("could not list the tokens")?;
    let mut items = Vec::new();
    let mut table = format!("{:8} {:16} {:22} USED\n", "ID", "CLUSTER", "EXPIRES");
    for secret in found.iter().filter(|it| object::text(it, "/type") == TOKEN_TYPE) {
        let text = |key: &str| {
            let bytes = STANDARD.decode(object::text(secret, &format!("/data/{key}")));
            String::from_utf8(bytes.unwrap_or_default()).unwrap_or_default()
        };
        let cluster = Some(text("cluster")).filter(|it| !it.is_empty());
        let annotations = secret.pointer("/metadata/annotations");
        let used = annotations.is_some_and(|it| it.get(USED_BY).is_some());
        let id = text("token-id");
        let expires = text("expiration");
        let shown = cluster.as_deref().unwrap_or("any");
        let is_used = if used { "yes" } else { "no" };
        table += &format!("{id:8} {shown:16} {expires:22} {is_used}\n");
        items.push(
            serde_json::json!({"id": id, "cluster": cluster, "expires": expires, "used": used}),
        );
    }
    output.write(&items, &table, out)
}

async fn delete(hub: &Client, id: &str, dry_run: bool, out: &mut dyn Write) -> anyhow::Result<()> {
    let id = id.split('.').next().unwrap_or(id);
    let secrets = Resource::secrets();
    let name = token_secret(id);
    let deleted = if dry_run {
        hub.get(&secrets, SYSTEM_NAMESPACE, &name).await.map(drop)
    } else {
        hub.delete(&secrets, SYSTEM_NAMESPACE, &name, &DeleteOptions::default()).await
    };
    match deleted {
        Err(error) if error.is_not_found() => {
            bail!("there is no token {id}; see: kogge token list")
        }
        other => other.with_context(|| format!("could not delete token {id}"))?,
    }
    writeln!(out, "token {id} {} deleted", if dry_run { "would be" } else { "is" })?;
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn command_that_hides_the_token_comes_first() {
        let commands = Commands {
            url: "https://hub",
            token: "a.b.c",
            cluster: Some("eu"),
            is_read_only: false,
        };
        let all = commands.all();
        assert!(all.ends_with(&commands.helm()), "{all}");
        let lines = all.lines().map(str::trim).filter(|it| it.contains("kogge agent"));
        let hidden = "echo a.b.c | kogge agent --hub https://hub --token-file - --name eu";
        let plain = "kogge agent --hub https://hub --token a.b.c --name eu";
        assert_eq!(lines.collect::<Vec<_>>(), [hidden, plain]);
        assert_eq!(commands.plain(), format!("{plain}\n"), "scripts parse this line");
    }

    #[test]
    fn each_command_of_a_read_only_token_has_the_switch() {
        let all =
            Commands { url: "https://hub", token: "a.b.c", cluster: None, is_read_only: true }
                .all();
        let ends =
            all.lines().filter(|it| it.contains("a.b.c")).filter_map(|it| it.rsplit(' ').next());
        assert_eq!(ends.collect::<Vec<_>>(), ["--read-only", "--read-only", "readOnly=true"]);
    }

    #[test]
    fn helm_command_quotes_the_address() {
        let line = Commands {
            url: "https://[::1]:6443",
            token: "a.b.c",
            cluster: None,
            is_read_only: false,
        }
        .helm();
        let values = "'hub=https://[::1]:6443' --set-literal cluster.name=NAME";
        assert!(line.contains(values), "{line}");
    }

    #[test]
    fn tokens_have_the_format_of_kubernetes() {
        let (id, secret) = random();
        assert_eq!((id.len(), secret.len()), (6, 16));
        let allowed = |it: char| it.is_ascii_lowercase() || it.is_ascii_digit();
        assert!(id.chars().chain(secret.chars()).all(allowed), "{id} {secret}");
        assert_ne!(random(), random());
    }
}
