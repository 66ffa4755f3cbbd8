//! The side of a hub that users see: its listener, its console and the lines at its start.

use std::{
    io::{self, Write},
    path::PathBuf,
    sync::Arc,
};

use kogge_apiserver::{ApiServer, authn::oidc::Oidc, pki::CurrentAuthority, serve::Extensions};
use tokio::{net::TcpListener, task::JoinSet};

use super::{Args, CONTEXT};
use crate::{
    clock,
    console::Team,
    plain_http::Listener,
    serving::{self, Endpoint, ServerOptions},
};

pub struct Front {
    pub dir: PathBuf,
    pub oidc: Option<Arc<Oidc>>,
    pub console: Option<Team>,
}

impl Front {
    pub fn with_console(&self, extensions: Extensions) -> Extensions {
        match &self.console {
            Some(console) => console.add_to(extensions),
            None => extensions,
        }
    }

    pub async fn serve(
        &self,
        args: &Args,
        server: &ApiServer,
        listener: TcpListener,
        extensions: Extensions,
    ) -> anyhow::Result<Endpoint> {
        let pki = &self.dir.join("hub/pki");
        let options = ServerOptions {
            name: CONTEXT,
            pki,
            address: args.bind_address,
            port: args.port(),
            names: &args.names,
        };
        let limits = args.limits.limits();
        let other_certificate = args.exposure.certificate();
        let extensions =
            Extensions { limits, oidc: self.oidc.clone(), other_certificate, ..extensions };
        let mut endpoint =
            serving::serve_on(listener, server, &options, extensions, clock::now()).await?;
        self.console.as_ref().inspect(|it| it.connect_to(&endpoint));
        endpoint.admin.server = args.exposure.url(&endpoint.admin.server);
        Ok(endpoint)
    }

    /// Prints the addresses, and keeps the admin's kubeconfig until the result is dropped.
    pub fn announce(
        &self,
        endpoint: &Endpoint,
        authority: &CurrentAuthority,
        webhooks: Option<String>,
        metrics: Option<&Listener>,
        out: &mut dyn Write,
    ) -> anyhow::Result<JoinSet<()>> {
        let admin = endpoint.admin.clone();
        writeln!(out, "The fleet's API: {}", admin.server)?;
        if self.console.is_some() {
            writeln!(out, "The console: {}/ui", admin.server)?;
        }
        if let Some(url) = webhooks {
            writeln!(out, "Webhooks: {url}")?;
        }
        if let Some(metrics) = metrics {
            writeln!(out, "Metrics: {}/metrics", metrics.url)?;
        }
        serving::keep_kubeconfig(authority.clone(), &self.dir.join("kubeconfig"), admin)
    }

    pub fn print_next_steps(&self, is_new: bool, out: &mut dyn Write) -> io::Result<()> {
        let kubeconfig = self.dir.join("kubeconfig");
        if is_new {
            writeln!(
                out,
                "This is a new hub. If it replaces a hub that lost its disk, stop it and use an \
             empty directory: kogge restore --from URL --data-dir DIR or, without a backup, kogge \
             hub --identity FILE --data-dir DIR"
            )?;
        }
        writeln!(out, "Admin kubeconfig: {}", kubeconfig.display())?;
        writeln!(out, "To add a cluster: kogge join NAME --cluster-kubeconfig FILE")?;
        writeln!(out, "To add a cluster that the hub cannot connect to: kogge token create NAME")?;
        out.flush()
    }
}
