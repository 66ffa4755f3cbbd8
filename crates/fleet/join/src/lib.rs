//! Adds a cluster that the hub dials to a fleet, for `kogge join` and for takeovers.
//!
//! A join uses the cluster's kubeconfig once, to create an `account` for the hub there. Its `grant` is
//! cluster-admin or the read-only `role`. The hub stores only the `token` of that account. All `checks` run before the first write. The join ends
//! when the cluster is `ready`. A join that fails before that undoes its `changes`.
//! [`inventory`] joins all clusters that another tool lists.

mod account;
mod changes;
mod checks;
mod grant;
pub mod inventory;
mod objects;
mod ready;
mod role;
mod token;

use std::{path::Path, time::Duration};

use jiff::Timestamp;
use kogge_api::kind::CLUSTER;
use kogge_client::{
    Apply, Client, Credentials,
    command_error::{CommandError, Context as _, Result, refuse, require},
    kubeconfig::file_or_data,
    kubeconfig_files::{Access, Loaded},
};
use kogge_model::{Resource, chain, command, object::text, well_known::SYSTEM_NAMESPACE};
use kogge_protocol::account::removal;
use serde_json::{Value, json};

pub use self::{
    account::{Account, delete_empty_namespace},
    checks::{OLDEST_MINOR, check, check_version, cluster_id, has_every_right},
    grant::{Grant, has_admin_token, owns_admin_account},
    objects::{namespace_object, secret_name, secret_object},
    role::Role,
};
use self::{
    changes::Changes,
    checks::{refuse_duplicate, refuse_foreign},
    objects::cluster_object,
    ready::Readiness,
};

const APPLY: Apply<'_> = Apply { manager: "kogge-join", force: true, dry_run: false };

/// The time for the hub to reach a cluster directly, before it tries the kubeconfig's proxy.
const WITHOUT_PROXY: Duration = Duration::from_secs(10);

/// Returns a client for a context of a cluster's kubeconfig, and the address for the hub, which has
/// no token yet.
pub async fn connect(path: &Path, context: Option<&str>) -> Result<(Client, Credentials)> {
    let loaded = Loaded::file(path)?.direct(context)?;
    if loaded.context(context).is_err() {
        return refuse(format!("{loaded} has no current context; set one with --cluster-context"));
    }
    let client = loaded.client(context).await?;
    Ok((client, address(&Access::read(&loaded, context)?.hub)?))
}

/// `cluster` has the fields of an entry in a kubeconfig's `clusters`.
fn address(cluster: &Value) -> Result<Credentials> {
    let field = |name: &str| cluster[name].as_str().filter(|it| !it.is_empty()).map(str::to_owned);
    Ok(Credentials {
        server: text(cluster, "/server").to_owned(),
        ca: file_or_data(cluster, "certificate-authority")
            .map_err(CommandError::refused)?
            .filter(|it| !it.is_empty()),
        token: String::new(),
        insecure_skip_tls_verification: cluster["insecure-skip-tls-verify"] == true,
        tls_server_name: field("tls-server-name"),
        proxy_url: field("proxy-url"),
        is_read_only: false,
    })
}

/// The properties by which policies select a cluster.
#[derive(Clone, Copy, Default)]
pub struct Facts<'a> {
    pub labels: &'a [(String, String)],
    /// The region, the zone and the provider.
    pub location: [Option<&'a str>; 3],
}

#[derive(Clone, Copy)]
pub struct Options {
    /// The time in which the cluster must be Ready. With `None` the join does not wait.
    pub timeout: Option<Duration>,
    pub now: fn() -> Timestamp,
    /// Shows a line of progress, or a warning, to the user.
    pub report: fn(&str),
}

/// A cluster that is about to join.
pub struct Join {
    pub name: String,
    /// A client with the rights of cluster-admin.
    pub cluster: Client,
    /// The server and its settings. The token is not used.
    pub address: Credentials,
    pub take_over: bool,
    pub grant: Grant,
}

impl Join {
    /// Runs all checks and writes nothing. Returns the Cluster object for [`Self::write`].
    pub async fn check(&self, hub: &Client, facts: Facts<'_>) -> Result<Value> {
        let uid = check(&self.cluster).await?;
        refuse_duplicate(hub, &self.name, &uid, false).await?;
        let object = self.cluster_object(hub, facts, &uid).await?;
        let dry_run = Apply { dry_run: true, ..APPLY };
        let stored = hub.apply(&clusters(hub).await?, &object, dry_run).await;
        let stored = stored.context("the hub rejects the cluster")?;
        require(
            object["spec"].get("access").is_none_or(|it| *it == stored["spec"]["access"]),
            "the hub is of an earlier release, which has no read-only clusters",
        )?;
        self.refuse_foreign(hub).await?;
        Ok(object)
    }

    async fn cluster_object(&self, hub: &Client, facts: Facts<'_>, uid: &str) -> Result<Value> {
        let mut object = cluster_object(&self.name, facts, &self.address, uid);
        if let Some(access) = self.access(hub).await? {
            object["spec"]["access"] = json!(access);
        }
        Ok(object)
    }

    /// Any number of hubs may read a cluster, but only one manages it.
    async fn refuse_foreign(&self, hub: &Client) -> Result<()> {
        if self.take_over || self.grant.is_read_only() {
            return Ok(());
        }
        refuse_foreign(hub, &self.cluster, &self.name).await
    }

    /// Like [`Self::check`], for a cluster that takes the name and the properties of the Cluster `lost`.
    pub async fn check_replacement(&self, hub: &Client, lost: &Value) -> Result<Value> {
        let uid = check(&self.cluster).await?;
        refuse_duplicate(hub, &self.name, &uid, true).await?;
        self.refuse_foreign(hub).await?;
        let mut object = self.cluster_object(hub, Facts::default(), &uid).await?;
        // An apply without these fields would remove those that the first join has set.
        for (part, field) in
            [("metadata", "labels"), ("spec", "region"), ("spec", "zones"), ("spec", "provider")]
        {
            if let Some(value) = lost[part].get(field) {
                object[part][field] = value.clone();
            }
        }
        Ok(object)
    }

    /// Joins the cluster, or changes nothing. The end of `stop` undoes the join too.
    pub async fn write(
        &self,
        hub: &Client,
        object: &Value,
        options: Options,
        stop: impl Future<Output = ()>,
    ) -> Result<()> {
        let replaced = self.replaced_account(hub, options.report).await?;
        let ends_management = self.grant.is_read_only()
            && grant::member(hub, &self.name).await?.is_some_and(|it| !it.spec.is_read_only());
        let mut changes = Changes::default();
        let joined = tokio::select! {
            joined = self.try_write(hub, object, options, &mut changes) => joined,
            () = stop => refuse("the command was interrupted"),
        };
        let Err(error) = joined else { return self.delete_replaced(replaced, options).await };
        let mut undone = changes.undo().await.map_err(CommandError::from);
        if ends_management && undone.is_ok() {
            undone = self.restore_managed(hub).await;
        }
        match undone {
            Ok(()) => Err(error).with_context(|| format!("{} was not joined", self.name)),
            Err(second) => refuse(format!(
                "{}; the join could not be undone: {}",
                chain(&error),
                chain(&second)
            )),
        }
    }

    async fn delete_replaced(&self, replaced: Option<Account>, options: Options) -> Result<()> {
        let Some(account) = replaced else { return Ok(()) };
        let Account { name, .. } = &account;
        account.delete(&self.cluster).await.with_context(|| {
            format!(
                "{} has joined, but the hub's earlier account stays there, and needs `{}`",
                self.name,
                removal(name)
            )
        })?;
        (options.report)(&format!("The hub's earlier account {name} is deleted."));
        Ok(())
    }

    async fn try_write(
        &self,
        hub: &Client,
        object: &Value,
        options: Options,
        changes: &mut Changes,
    ) -> Result<()> {
        let account = self.grant.account(hub).await?;
        let created = account.create(&self.cluster, changes).await;
        created.context("could not create the hub's account on the cluster")?;
        let token = token::request(&self.cluster, &account, options, changes).await?;
        let is_read_only = self.grant.is_read_only();
        let credentials = Credentials { token, is_read_only, ..self.address.clone() };
        if options.timeout.is_some() {
            self.try_token(&credentials).await?;
        }
        let secrets = Resource::secrets();
        let clusters = clusters(hub).await?;
        let readiness = Readiness::before(hub, &clusters, &self.name).await;
        let failed = "could not write the cluster to the hub";
        // A failed join leaves this namespace, since other joins keep their Secrets there.
        hub.apply(&Resource::namespaces(), &namespace_object(), APPLY).await.context(failed)?;
        // The proxy may serve only the user's machine, so the hub first tries without it.
        let direct = Credentials { proxy_url: None, ..credentials.clone() };
        changes.apply(hub, &secrets, &secret_object(&self.name, &direct)).await.context(failed)?;
        changes.apply(hub, &clusters, object).await.context(failed)?;
        if self.take_over {
            release(&self.cluster, changes).await?;
        }
        let Some(timeout) = options.timeout else { return Ok(()) };
        (options.report)(&format!("Waiting until {} is Ready.", self.name));
        if credentials != direct && readiness.wait(WITHOUT_PROXY.min(timeout)).await.is_err() {
            let proxied = secret_object(&self.name, &credentials);
            hub.apply(&secrets, &proxied, APPLY).await.context(failed)?;
        }
        readiness.wait(timeout).await
    }

    /// A proxy in front of the API server, such as Rancher's, may accept only its own tokens.
    async fn try_token(&self, credentials: &Credentials) -> Result<()> {
        let client = kogge_client::from_token(credentials, None).await?;
        match client.raw("/api").await {
            Err(error) if error.is_unauthorized() => refuse(format!(
                "{} refuses the token of the hub's ServiceAccount; use a kubeconfig with the API \
                 server's own address, or {}",
                credentials.server,
                use_agent(&self.name)
            )),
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
    hub.resource(&CLUSTER.api_version(), CLUSTER.name).await
}

/// Removes the other hub's name from the cluster's inventory. The next agent then owns the cluster.
async fn release(cluster: &Client, changes: &mut Changes) -> Result<()> {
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
