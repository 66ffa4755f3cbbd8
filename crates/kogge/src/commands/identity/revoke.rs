//! `kogge identity revoke`: ends client certificates of the hub.

use std::{
    io::Write,
    path::{Path, PathBuf},
};

use anyhow::{Context as _, ensure};
use base64::{Engine as _, engine::general_purpose::STANDARD};
use kogge_api::{
    fleet::{Cluster, SyncMode},
    kind::CLUSTER,
    read,
};
use kogge_apiserver::{
    authn::revocation::Revoked,
    pki::{self, CertificateInfo},
    user::ADMIN,
};
use kogge_client::kubeconfig_files::{Access, Loaded};
use kogge_members::pull::credentials::REVOCATIONS_PATH;
use kogge_model::{command, object};
use kogge_protocol::user_of;

use crate::{flags, kinds::served, kubeconfig::Target};

#[derive(Debug, clap::Args)]
pub struct Args {
    #[command(flatten)]
    certificates: Certificates,
    #[command(flatten)]
    target: Target,
}

#[derive(Debug, clap::Args)]
#[group(required = true, multiple = false)]
struct Certificates {
    /// One certificate in PEM, or a kubeconfig whose current context has it
    #[arg(value_name = "FILE")]
    file: Option<PathBuf>,
    /// All certificates that this user has now. The hub's own kubeconfigs belong to kogge-admin
    #[arg(long, value_name = "NAME")]
    user: Option<String>,
    /// All certificates that the agent of this cluster has now
    #[arg(long, value_name = "CLUSTER", value_parser = flags::cluster_name)]
    agent: Option<String>,
}

pub async fn run(args: &Args, out: &mut dyn Write) -> anyhow::Result<()> {
    let Certificates { file, user, agent } = &args.certificates;
    let user = agent.as_deref().map(user_of).or_else(|| user.clone()).unwrap_or_default();
    ensure!(
        !user.starts_with("system:serviceaccount:"),
        "a ServiceAccount has tokens, not certificates; to end them, delete it and create it again"
    );
    let revoked = match file {
        Some(file) => Revoked::Key(key_in(file)?),
        None => Revoked::User(user.clone()),
    };
    let hub = args.target.client().await?;
    let path = format!("{REVOCATIONS_PATH}?{}", revoked.query());
    hub.post_bytes(&path, Vec::new()).await.context("could not revoke")?;
    match revoked {
        Revoked::Key(id) => writeln!(out, "The certificates of key {id:.16} are revoked")?,
        Revoked::User(_) | Revoked::Holder { .. } => {
            writeln!(out, "The present certificates of {user} are revoked")?;
        }
    }
    if let Some(name) = agent {
        let clusters = served(&hub, CLUSTER).await?;
        let is_dialled = |cluster: Cluster| cluster.spec.sync_mode == SyncMode::Push;
        match hub.get(&clusters, "", name).await {
            Ok(it) if !read(&it).is_ok_and(is_dialled) => {}
            Ok(_) => eprintln!("warning: the hub dials cluster {name}, so it has no certificate"),
            Err(it) if it.is_not_found() => eprintln!("warning: the fleet has no cluster {name}"),
            // The revocation needs no right on the Cluster.
            Err(_) => {}
        }
        writeln!(out, "To admit its agent again: {}", command!("kogge token create {}", name))?;
    } else if user == ADMIN {
        writeln!(out, "Restart the hub, which writes a new kubeconfig into its data directory")?;
    } else if file.is_none() {
        writeln!(out, "Tokens and logins by OpenID Connect stay valid")?;
    }
    Ok(())
}

fn key_in(file: &Path) -> anyhow::Result<String> {
    let pem = certificate_in(file)?;
    let invalid = || format!("{} has no client certificate", file.display());
    let CertificateInfo { uri, is_authority, .. } =
        pki::certificate_info(&pem).with_context(invalid)?;
    ensure!(uri.is_none(), "an agent can have renewed this certificate; use --agent CLUSTER");
    ensure!(!is_authority, "{} is a CA; to replace it: kogge identity ca rotate", file.display());
    Ok(pki::key_id(&pem)?)
}

fn certificate_in(file: &Path) -> anyhow::Result<String> {
    let text = kogge_files::read_text(file)
        .with_context(|| format!("could not read {}", file.display()))?;
    if let Some(start) = text.find("-----BEGIN CERTIFICATE-----") {
        return Ok(text[start..].to_owned());
    }
    let user = Access::read(&Loaded::file(file)?, None)?.user;
    Ok(String::from_utf8(STANDARD.decode(object::text(&user, "/client-certificate-data"))?)?)
}
