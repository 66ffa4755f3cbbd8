//! Serves the API servers of a rig on loopback, for kubectl and the commands of `kogge`.

use std::{fs, net::Ipv4Addr, path::Path, sync::Arc};

use kogge_apiserver::{
    ApiServer, User,
    authn::StaticTokens,
    pki::{Authority, CurrentAuthority},
    serve::{Extensions, Serving, TlsConfig, listen_with},
    user::ADMIN,
};
use kogge_model::well_known::MASTERS;
use serde_json::{Value, json};
use tokio::net::TcpListener;

use crate::clock::now;

/// The administrator's token. It is valid only on the sockets of a test.
const TOKEN: &str = "administrator-of-the-rig";

pub fn admin() -> User {
    User::new(ADMIN, [MASTERS.to_owned()])
}

pub fn authority() -> CurrentAuthority {
    Authority::create("rig", now()).unwrap().into()
}

/// Listens on a free port, and writes the administrator's kubeconfig. It has a context for each of
/// the `clusters` behind a hub.
pub async fn serve(
    server: &ApiServer,
    mut extensions: Extensions,
    kubeconfig: &Path,
    clusters: &[String],
) -> Serving {
    let authority = extensions.token_authority.get_or_insert_with(authority).get();
    extensions.tokens.push(Arc::new(StaticTokens([(TOKEN.to_owned(), admin())].into())));
    let identity = authority.server(&[Ipv4Addr::LOCALHOST.to_string()], now()).unwrap();
    let client_authority_pem = Some(authority.certificate_pem().to_owned());
    let tls = TlsConfig { identity, client_authority_pem, expiry_grace_group: None };
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.unwrap();
    let serving = listen_with(server.clone(), listener, &tls, extensions).unwrap();

    let certificate = kubeconfig.with_file_name("ca.crt");
    fs::create_dir_all(kubeconfig.parent().unwrap()).unwrap();
    fs::write(&certificate, authority.certificate_pem()).unwrap();
    let url = format!("https://{}", serving.address());
    let mut servers = vec![("fleet", url.clone())];
    servers.extend(clusters.iter().map(|name| (name.as_str(), format!("{url}/clusters/{name}"))));
    let cluster = |(name, url): &(&str, String)| json!({"name": name, "cluster": {"server": url, "certificate-authority": certificate}});
    let context = |(name, _): &(&str, String)| json!({"name": name, "context": {"cluster": name, "user": "admin"}});
    let config = json!({
        "apiVersion": "v1", "kind": "Config", "current-context": "fleet",
        "clusters": servers.iter().map(cluster).collect::<Value>(),
        "contexts": servers.iter().map(context).collect::<Value>(),
        "users": [{"name": "admin", "user": {"token": TOKEN}}],
    });
    fs::write(kubeconfig, config.to_string()).unwrap();
    serving
}
