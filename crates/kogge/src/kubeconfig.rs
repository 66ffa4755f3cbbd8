//! Writes the kubeconfigs of `kogge up` and `kogge hub`, and has the flags that select a server.
//!
//! `contexts` merges the contexts of a fleet into a file, and `advice` explains a wrong context.
//! The crate `client` reads the files.

pub mod advice;
mod contexts;

use std::{
    fmt,
    path::{Path, PathBuf},
    sync::OnceLock,
};

use anyhow::Context as _;
use base64::{Engine as _, engine::general_purpose::STANDARD};
use kogge_client::kubeconfig_files::{Access, Loaded, document};
use serde_json::{Value, json};

pub use self::contexts::Contexts;

/// One context: a cluster and an admin with a client certificate. `Debug` leaves out the key.
#[derive(Clone)]
pub struct Entry {
    pub context: String,
    pub server: String,
    /// PEM
    pub ca: String,
    /// PEM
    pub certificate: String,
    /// PEM
    pub key: String,
}

impl fmt::Debug for Entry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut shown = f.debug_struct("Entry");
        shown.field("context", &self.context).field("server", &self.server).finish_non_exhaustive()
    }
}

/// Returns a kubeconfig with these contexts. The first one is the current context.
pub fn build(entries: &[Entry]) -> Value {
    let b64 = |pem: &str| STANDARD.encode(pem);
    let clusters = entries.iter().map(|entry| {
        json!({"name": entry.context, "cluster": {
            "server": entry.server, "certificate-authority-data": b64(&entry.ca)}})
    });
    let users = entries.iter().map(|entry| {
        json!({"name": entry.context, "user": {
            "client-certificate-data": b64(&entry.certificate), "client-key-data": b64(&entry.key)}})
    });
    let contexts = entries.iter().map(
        |it| json!({"name": it.context, "context": {"cluster": it.context, "user": it.context}}),
    );
    json!({
        "apiVersion": "v1", "kind": "Config",
        "current-context": entries.first().map(|it| it.context.clone()).unwrap_or_default(),
        "clusters": clusters.collect::<Vec<_>>(),
        "users": users.collect::<Vec<_>>(),
        "contexts": contexts.collect::<Vec<_>>(),
    })
}

/// Writes the file atomically, readable by its owner only.
pub fn write(path: &Path, kubeconfig: &Value) -> anyhow::Result<()> {
    let text = kogge_model::yaml::to_string(kubeconfig);
    let written = kogge_files::replace(path, text.as_bytes());
    written.with_context(|| format!("could not write {}", path.display()))
}

/// Replaces the CA, the certificate and the key of an entry in all contexts of a file.
pub fn replace_credentials(path: &Path, old: &Entry, new: &Entry) -> anyhow::Result<()> {
    let mut text = document::read(path)?.to_string();
    for (old, new) in
        [(&old.ca, &new.ca), (&old.certificate, &new.certificate), (&old.key, &new.key)]
    {
        text = text.replace(&STANDARD.encode(old), &STANDARD.encode(new));
    }
    write(path, &serde_json::from_str(&text)?)
}

/// The server that a command connects to.
#[derive(Clone, Debug, Default, clap::Args)]
pub struct Target {
    /// Kubeconfig file [default: $KUBECONFIG, the one of `kogge up`, ~/.kube/config]
    #[arg(long, global = true, value_name = "FILE")]
    pub kubeconfig: Option<PathBuf>,
    /// Context in the kubeconfig [default: the current one]
    #[arg(long, global = true)]
    pub context: Option<String>,
    /// The file is read once, since it may be a pipe.
    #[arg(skip)]
    loaded: OnceLock<Box<Loaded>>,
}

impl Target {
    /// Returns a client of the hub. Reads the same files as kubectl, and that of `kogge up`.
    pub async fn client(&self) -> anyhow::Result<kogge_client::Client> {
        let client = self.load()?.client(self.context.as_deref()).await?;
        self.record(false)?;
        Ok(client)
    }

    /// Like [`Self::client`], for a command that also works on a single cluster.
    pub async fn any_client(&self) -> anyhow::Result<kogge_client::Client> {
        let client = self.load()?.client(self.context.as_deref()).await?;
        self.record(true)?;
        Ok(client)
    }

    /// Returns the flag's namespace, or that of the context, as kubectl does.
    pub fn namespace(&self, flag: Option<&str>) -> String {
        let of_context = || self.load().ok()?.namespace(self.context.as_deref());
        flag.or_else(of_context).unwrap_or("default").to_owned()
    }

    /// Lets [`advice`] ask the server. Call it after the sign-in, so that a failed plugin runs only once.
    pub fn record(&self, may_be_cluster: bool) -> anyhow::Result<()> {
        advice::record(self.load()?, self.context.as_deref(), may_be_cluster);
        Ok(())
    }

    pub fn has_context(&self, name: &str) -> bool {
        self.load().is_ok_and(|it| it.server(Some(name)).is_ok())
    }

    pub fn context_name(&self) -> anyhow::Result<String> {
        Ok(self.load()?.context(self.context.as_deref())?.to_owned())
    }

    /// Returns the address of the hub.
    pub fn server(&self) -> anyhow::Result<String> {
        Ok(self.load()?.server(self.context.as_deref())?)
    }

    pub fn access(&self) -> anyhow::Result<Access> {
        let access = Access::read(self.load()?, self.context.as_deref())?;
        // The context of a cluster leads to its hub here.
        self.record(access.cluster.is_some())?;
        Ok(access)
    }

    /// Like [`Self::access`], without [`Self::record`].
    pub fn any_access(&self) -> anyhow::Result<Access> {
        Ok(Access::read(self.load()?, self.context.as_deref())?)
    }

    /// The file of `kogge up` hides the user's own clusters. Returns a target with kubectl's files,
    /// if they `are_wanted`, or if only they have the context.
    pub fn of_kubectl(&self, are_wanted: bool) -> anyhow::Result<Option<Self>> {
        let lacking = self.context.as_deref().filter(|it| !self.has_context(it));
        if self.kubeconfig.is_some() || !are_wanted && lacking.is_none() {
            return Ok(None);
        }
        let with = |loaded| Self { loaded: OnceLock::from(Box::new(loaded)), ..self.clone() };
        let own = Loaded::find(None, None)?.map(with);
        Ok(own.filter(|own| lacking.is_none_or(|it| own.has_context(it))))
    }

    pub fn load(&self) -> anyhow::Result<&Loaded> {
        if let Some(loaded) = self.loaded.get() {
            return Ok(loaded);
        }
        let up = crate::data_dir::default().map(|it| it.join("kubeconfig")).ok();
        // A plugin must act on the same server as kubectl.
        let up = up.filter(|_| !crate::plugin::is_active());
        let loaded = Loaded::find(self.kubeconfig.as_deref(), up)?.context(
            "no kubeconfig was found; start a fleet with: kogge up, or set a file with --kubeconfig",
        )?;
        Ok(self.loaded.get_or_init(|| Box::new(loaded)))
    }
}

/// Returns a client for a context in a kubeconfig file.
pub async fn from_file(path: &Path, context: Option<&str>) -> anyhow::Result<kogge_client::Client> {
    Ok(Loaded::file(path)?.client(context).await?)
}

/// The direct kubeconfig of a simulated cluster, in the data directory of `kogge up`.
pub fn of_member(dir: &Path, name: &str) -> PathBuf {
    dir.join("members").join(name).join("kubeconfig")
}

/// Records the direct kubeconfigs in the contexts of simulated clusters. `dir` must be absolute.
pub fn record_direct(config: &mut Value, dir: &Path) {
    for entry in config["contexts"].as_array_mut().into_iter().flatten() {
        let file = of_member(dir, kogge_model::object::text(entry, "/name"));
        if file.exists()
            && let Some(extensions) = entry["context"]["extensions"].as_array_mut()
        {
            let extension = json!({"kubeconfig": file.to_string_lossy()});
            extensions.push(json!({"name": document::DIRECT, "extension": extension}));
        }
    }
}
