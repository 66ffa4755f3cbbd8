//! Serves an API on a socket, with a port, certificates and a kubeconfig entry for the admin.

use std::{
    net::{IpAddr, Ipv4Addr, SocketAddr},
    path::{Path, PathBuf},
};

use anyhow::{Context as _, bail};
use jiff::Timestamp;
use kogge_apiserver::{
    ApiServer, User,
    authn::revocation::issue_time,
    pki::{Authority, CurrentAuthority},
    serve::{self, Extensions, Serving, TlsConfig},
    user::ADMIN,
};
use kogge_model::{
    Resource,
    well_known::{CLUSTER_ADMINS, RBAC_GROUP},
};
use kogge_protocol::CLUSTERS;
use serde_json::json;
use tokio::{net::TcpListener, task::JoinSet};

use crate::{
    clock,
    kubeconfig::{self, Entry},
};

/// The name of a hub's context and of its certificate authority.
pub const FLEET: &str = "fleet";

/// The port to listen on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Port {
    /// This port. If it is taken, the command fails.
    Exact(u16),
    /// This port or, if it is taken, any free one.
    Preferred(u16),
}

/// The address and identity of a server.
#[derive(Debug)]
pub struct ServerOptions<'a> {
    /// The name of the kubeconfig context and of the certificate authority.
    pub name: &'a str,
    /// The directory of the certificate authority, unless the extensions have one.
    pub pki: &'a Path,
    pub address: IpAddr,
    pub port: Port,
    /// Names and addresses for the server certificate, besides localhost.
    pub names: &'a [String],
}

/// A running server, and the kubeconfig entry of its admin.
pub struct Endpoint {
    pub serving: Serving,
    pub admin: Entry,
    /// The address that the server listens on.
    pub address: SocketAddr,
}

/// Serves on a socket. `extensions` adds HTTP paths and authentication.
pub async fn serve(
    server: &ApiServer,
    options: &ServerOptions<'_>,
    extensions: Extensions,
    now: Timestamp,
) -> anyhow::Result<Endpoint> {
    serve_on(bind(options.address, options.port).await?, server, options, extensions, now).await
}

/// Like [`serve`], with a listener in place of the port of `options`.
pub async fn serve_on(
    listener: TcpListener,
    server: &ApiServer,
    options: &ServerOptions<'_>,
    extensions: Extensions,
    now: Timestamp,
) -> anyhow::Result<Endpoint> {
    let address = listener.local_addr().context("could not read the address of a listener")?;
    let given = extensions.token_authority.clone();
    let current = given.map_or_else(|| authority(options.pki, options.name, now), Ok)?;
    let authority = current.get();
    let mut names: Vec<String> =
        ["localhost", "127.0.0.1", "kubernetes", "kubernetes.default"].map(String::from).into();
    if !options.address.is_unspecified() {
        names.push(options.address.to_string());
    }
    names.extend(options.names.iter().cloned());
    names.sort();
    names.dedup();
    let is_follower = extensions.replication.is_some();
    let tls = TlsConfig {
        identity: authority.server(&names, now)?,
        client_authority_pem: Some(authority.trusted_pem()),
        expiry_grace_group: (is_follower || extensions.extra_routes.is_some())
            .then(|| CLUSTERS.to_owned()),
    };
    if !is_follower {
        grant_admins(server).await?;
    }
    let admin =
        authority.client(ADMIN, CLUSTER_ADMINS, issue_time(&**server.store(), ADMIN, "", now))?;
    let extensions =
        Extensions { token_authority: Some(current), server_names: names, ..extensions };
    let serving = serve::listen_with(server.clone(), listener, &tls, extensions)?;
    let host = options.names.first().cloned().unwrap_or_else(|| reachable(address).to_string());
    let host = if host.contains(':') { format!("[{host}]") } else { host };
    Ok(Endpoint {
        address,
        serving,
        admin: Entry {
            context: options.name.to_owned(),
            server: format!("https://{host}:{}", address.port()),
            ca: authority.certificate_pem().to_owned(),
            certificate: admin.certificate_pem,
            key: admin.key_pem,
        },
    })
}

/// Gives the admins' group its rights. An existing binding stays as it is, since a user may have
/// changed it.
pub async fn grant_admins(server: &ApiServer) -> anyhow::Result<()> {
    let binding = json!({
        "apiVersion": format!("{RBAC_GROUP}/v1"), "kind": "ClusterRoleBinding",
        "metadata": {"name": CLUSTER_ADMINS},
        "roleRef": {"apiGroup": RBAC_GROUP, "kind": "ClusterRole", "name": "cluster-admin"},
        "subjects": [{"apiGroup": RBAC_GROUP, "kind": "Group", "name": CLUSTER_ADMINS}],
    });
    let client = kogge_client::from_service(server.local(User::system("system:kogge")));
    let bindings =
        Resource::new(RBAC_GROUP, "v1", "ClusterRoleBinding", "clusterrolebindings", false);
    match client.create(&bindings, &binding).await {
        Err(error) if !error.is_conflict() => {
            Err(error).context("could not grant the admins' group its rights")
        }
        _ => Ok(()),
    }
}

/// Returns the certificate authority of a server with this name. Creates it if there is none.
pub fn authority(pki: &Path, name: &str, now: Timestamp) -> anyhow::Result<CurrentAuthority> {
    Ok(CurrentAuthority::open(pki, &format!("kogge {name}"), now)?)
}

/// Returns the certificate authority of the hub in a data directory. Creates it if there is none.
pub fn hub_authority(dir: &Path) -> anyhow::Result<CurrentAuthority> {
    authority(&dir.join("hub/pki"), FLEET, clock::now())
}

/// Writes the admin's kubeconfig, and [renews](renew_kubeconfig) it.
pub fn keep_kubeconfig(
    current: CurrentAuthority,
    path: &Path,
    admin: Entry,
) -> anyhow::Result<JoinSet<()>> {
    kubeconfig::write(path, &kubeconfig::build(std::slice::from_ref(&admin)))?;
    Ok(renew_kubeconfig(Some(current), path.to_owned(), admin))
}

/// Renews the admin's credentials in a kubeconfig at each rotation of the hub's CA, until the
/// result is dropped.
pub fn renew_kubeconfig(
    current: Option<CurrentAuthority>,
    path: PathBuf,
    mut admin: Entry,
) -> JoinSet<()> {
    let mut task = JoinSet::new();
    let Some(current) = current else { return task };
    task.spawn(async move {
        let mut seen = admin.ca.clone();
        loop {
            current.replaced(&seen).await;
            let authority = current.get();
            authority.certificate_pem().clone_into(&mut seen);
            match renewed(&path, &admin, &authority) {
                Ok(renewed) => admin = renewed,
                Err(error) => tracing::error!(
                    error = format!("{error:#}"),
                    "could not renew the admin's kubeconfig; a restart of the hub writes it"
                ),
            }
        }
    });
    task
}

fn renewed(path: &Path, admin: &Entry, authority: &Authority) -> anyhow::Result<Entry> {
    let identity = authority.client(ADMIN, CLUSTER_ADMINS, clock::now())?;
    let ca = authority.certificate_pem().to_owned();
    let certificate = identity.certificate_pem;
    let renewed = Entry { ca, certificate, key: identity.key_pem, ..admin.clone() };
    kubeconfig::replace_credentials(path, admin, &renewed)?;
    Ok(renewed)
}

/// Returns an address that a client on this machine can connect to: localhost for `0.0.0.0` and
/// `::`.
pub fn reachable(address: SocketAddr) -> IpAddr {
    if address.ip().is_unspecified() { Ipv4Addr::LOCALHOST.into() } else { address.ip() }
}

pub async fn bind(address: IpAddr, port: Port) -> anyhow::Result<TcpListener> {
    let (port, may_differ) = match port {
        Port::Exact(port) => (port, false),
        Port::Preferred(port) => (port, true),
    };
    match TcpListener::bind((address, port)).await {
        Ok(listener) => Ok(listener),
        Err(_) if may_differ => {
            TcpListener::bind((address, 0)).await.context("could not find a free port")
        }
        Err(error) if error.kind() == std::io::ErrorKind::AddrInUse => {
            bail!("port {port} on {address} is taken; choose another with --port")
        }
        Err(error) => {
            Err(error).with_context(|| format!("could not listen on {address}, port {port}"))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const HERE: IpAddr = IpAddr::V4(Ipv4Addr::LOCALHOST);

    #[tokio::test]
    async fn taken_port_is_an_error_or_replaced() {
        let taken = bind(HERE, Port::Exact(0)).await.expect("any port");
        let port = taken.local_addr().expect("bound").port();
        let error = bind(HERE, Port::Exact(port)).await.expect_err("taken");
        assert!(error.to_string().contains("choose another with --port"), "{error}");
        let other = bind(HERE, Port::Preferred(port)).await.expect("another");
        assert_ne!(other.local_addr().expect("bound").port(), port);
    }
}
