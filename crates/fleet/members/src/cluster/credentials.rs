//! Credentials for a cluster's API, from the Secret that its Cluster names.
//!
//! The Secret holds `token`, `caBundle`, `tlsServerName` and `proxyURL`, as `kogge join` writes them,
//! or a `kubeconfig`. A kubeconfig must contain its data: one that names files or runs programs is
//! refused. `endpoint` decides which server may receive the credentials.

use std::fmt;

use kogge_api::{
    LocalReference, Message,
    fleet::{Cluster, is_read_only_token},
    reason,
};
use kogge_client::{
    Client, ConnectError, Credentials, Dial, NamedWrite, Proxy,
    kubeconfig::{CLUSTERS, CONTEXTS, USERS, file_or_data, single},
};
use kogge_model::{
    ObjectKey, Resource, command,
    object::{self, secret_data},
    well_known,
    yaml::{Reading, documents},
};
use kogge_protocol::endpoint::{Record, comparable_url};
use kogge_state::context::Context;
use serde_json::Value;

use super::endpoint;

/// Fields of a kubeconfig's user that refer to files or programs outside the Secret.
const EXTERNAL_FIELDS: [&str; 5] =
    ["exec", "auth-provider", "tokenFile", "client-certificate", "client-key"];

/// `Debug` shows the server and no key.
#[derive(Clone, PartialEq, Eq)]
pub enum Access {
    Token(Credentials),
    /// A kubeconfig of one context.
    Kubeconfig {
        server: String,
        text: String,
        is_read_only: bool,
    },
}

impl fmt::Debug for Access {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Access").field(&self.server()).finish()
    }
}

impl Access {
    pub fn server(&self) -> &str {
        match self {
            Self::Token(it) => &it.server,
            Self::Kubeconfig { server, .. } => server,
        }
    }

    /// Whether TLS authenticates the server, so that a relay on the way cannot impersonate it.
    pub fn is_proven(&self) -> bool {
        self.checks_server() && self.server().starts_with("https://")
    }

    /// Whether the server's certificate is checked, if it has one.
    pub fn checks_server(&self) -> bool {
        match self {
            Self::Token(it) => !it.insecure_skip_tls_verification,
            Self::Kubeconfig { text, .. } => {
                let config: Value = serde_json::from_str(text).unwrap_or_default();
                let cluster = &config["clusters"][0]["cluster"];
                cluster.is_object() && cluster["insecure-skip-tls-verify"] != true
            }
        }
    }

    /// The HTTP proxy for the server. [`Access::connect`] reports a setting that cannot be used.
    pub fn proxy(&self) -> Option<Proxy> {
        let (url, authority) = match self {
            Self::Token(it) => (it.proxy_url.clone().unwrap_or_default(), it.ca.clone()),
            Self::Kubeconfig { text, .. } => {
                let config: Value = serde_json::from_str(text).unwrap_or_default();
                let cluster = &config["clusters"][0]["cluster"];
                let authority = file_or_data(cluster, "certificate-authority").ok().flatten();
                (object::text(cluster, "/proxy-url").to_owned(), authority)
            }
        };
        let proxy = Proxy::find(self.server(), &url).ok()??;
        Some(
            proxy.trusting_pem(
                authority.as_deref().filter(|it| !it.is_empty()),
                !self.checks_server(),
            ),
        )
    }

    /// Connects over the streams that `dial` opens, if it is given.
    pub async fn connect(&self, dial: Option<Dial>) -> Result<Client, ConnectError> {
        match self {
            Self::Token(it) => kogge_client::from_token(it, dial).await,
            Self::Kubeconfig { text, is_read_only, .. } => {
                let client = kogge_client::from_kubeconfig_with_dial(text, dial).await?;
                Ok(if *is_read_only { client.read_only() } else { client })
            }
        }
    }
}

/// Connects to a cluster with a read-only client that may also ask for its own rights.
pub async fn reviewing_client(hub: &Context, cluster: &Cluster) -> Result<Client, String> {
    let mut access = access(cluster, |it| hub.cache.value(it)).map_err(|it| it.message.text)?;
    let (Access::Token(Credentials { is_read_only, .. }) | Access::Kubeconfig { is_read_only, .. }) =
        &mut access;
    *is_read_only = false;
    let client = access.connect(hub.connectors.dial(&cluster.metadata.name)).await;
    Ok(client.map_err(|it| it.to_string())?.read_only_except(vec![NamedWrite::Reviews]))
}

/// The reason why a cluster has no usable credentials, and the command that helps.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Missing {
    pub reason: &'static str,
    pub message: Message,
}

/// The command that gives a cluster credentials.
pub(super) fn join_command(cluster: &Cluster) -> String {
    let join = command!("kogge join {} --cluster-kubeconfig FILE", cluster.metadata.name);
    format!("{join}{}", if cluster.spec.is_read_only() { " --read-only" } else { "" })
}

/// Connects to a cluster with the credentials that the hub stores, from a process other than the
/// hub.
pub async fn member_client(hub: &Client, cluster: &Value) -> Result<Client, String> {
    let cluster: Cluster = serde_json::from_value(cluster.clone())
        .map_err(|it| format!("could not read the Cluster: {it}"))?;
    let mut secret = None;
    if let Some(key) = cluster.spec.secret_ref.as_ref().map(secret_key) {
        let secrets = Resource::secrets();
        secret = match hub.get(&secrets, &key.namespace, &key.name).await {
            Ok(it) => Some(it),
            Err(error) if error.is_not_found() => None,
            Err(error) => return Err(error.chain()),
        };
    }
    let access = access(&cluster, |_| secret).map_err(|missing| missing.message.text)?;
    access.connect(None).await.map_err(|it| it.to_string())
}

/// Reads the Secret that the Cluster names. `find` looks it up.
pub fn access(
    cluster: &Cluster,
    find: impl FnOnce(&ObjectKey) -> Option<Value>,
) -> Result<Access, Missing> {
    let command = join_command(cluster);
    let missing = |reason: &'static str, what: String| Missing {
        reason,
        message: Message::from(what).advice(&format!("run: {command}")).with_command(&command),
    };
    let Some(reference) = &cluster.spec.secret_ref else {
        return Err(missing(reason::NO_CREDENTIALS, "the cluster has no spec.secretRef".into()));
    };
    let key = secret_key(reference);
    let place = format!("Secret {}/{}", key.namespace, key.name);
    let Some(secret) = find(&key) else {
        return Err(missing(reason::NO_CREDENTIALS, format!("{place} does not exist")));
    };
    endpoint::check(cluster, &key, &secret)?;
    let line = |key| Some(String::from_utf8_lossy(&secret_data(&secret, key)?).trim().to_owned());
    let is_read_only = cluster.spec.is_read_only() || is_read_only_token(&secret);
    if let Some(token) = line("token") {
        return Ok(Access::Token(Credentials {
            server: cluster.spec.api_endpoint.clone(),
            ca: secret_data(&secret, "caBundle"),
            token,
            insecure_skip_tls_verification: cluster.spec.insecure_skip_tls_verification,
            tls_server_name: line("tlsServerName"),
            proxy_url: line("proxyURL"),
            is_read_only,
        }));
    }
    let Some(kubeconfig) = secret_data(&secret, "kubeconfig") else {
        let what = format!("{place} holds neither token nor kubeconfig");
        return Err(missing(reason::NO_CREDENTIALS, what));
    };
    let text = String::from_utf8_lossy(&kubeconfig);
    from_kubeconfig(&text, &cluster.spec.api_endpoint, is_read_only)
        .map_err(|why| missing(reason::BAD_CREDENTIALS, format!("kubeconfig in {place}: {why}")))
}

/// A Secret that has no record yet of the server that its credentials are for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Unrecorded {
    pub secret: ObjectKey,
    /// The version that was read. The Secret may hold other credentials by now.
    pub resource_version: String,
    pub record: Record,
}

impl Unrecorded {
    /// The Secret of a Cluster, if its credentials may be used and have no record yet.
    pub fn of(cluster: &Cluster, find: impl FnOnce(&ObjectKey) -> Option<Value>) -> Option<Self> {
        let key = secret_key(cluster.spec.secret_ref.as_ref()?);
        let secret = find(&key)?;
        let record = endpoint::check(cluster, &key, &secret).ok()??;
        let resource_version = object::resource_version(&secret).to_owned();
        Some(Self { secret: key, resource_version, record })
    }
}

/// Selects the context whose server is `endpoint`, or the current one if there is no endpoint.
fn from_kubeconfig(text: &str, endpoint: &str, is_read_only: bool) -> Result<Access, String> {
    let documents = documents(text, Reading::Kubeconfig).map_err(|it| it.to_string())?;
    let config = documents.into_iter().next().map(|it| it.value).unwrap_or_default();
    let cluster_of = |context: &Value| CLUSTERS.find(&config, context["cluster"].as_str()?);
    let server_of = |cluster: &Value| cluster["server"].as_str().unwrap_or_default().to_owned();
    let (name, context) = if endpoint.is_empty() {
        let current = object::text(&config, "/current-context");
        (current, CONTEXTS.find(&config, current).ok_or("it has no current context")?)
    } else {
        let has_endpoint = |context: &&Value| {
            cluster_of(&context["context"]).is_some_and(|cluster| {
                comparable_url(&server_of(cluster)) == comparable_url(endpoint)
            })
        };
        let found = CONTEXTS.entries(&config).iter().find(has_endpoint);
        let found =
            found.ok_or_else(|| format!("none of its contexts has the server {endpoint}"))?;
        (object::text(found, "/name"), &found["context"])
    };
    let cluster = cluster_of(context).ok_or_else(|| format!("context {name} names no cluster"))?;
    let user = object::text(context, "/user");
    let user = USERS.entries(&config).iter().find(|it| it["name"] == user);
    let user = &user.ok_or_else(|| format!("context {name} names no user"))?["user"];
    if let Some(field) = EXTERNAL_FIELDS.into_iter().find(|it| user.get(it).is_some()) {
        return Err(format!("users[].user.{field} is not allowed; give the data itself"));
    }
    if cluster.get("certificate-authority").is_some() {
        let field = "clusters[].cluster.certificate-authority";
        return Err(format!("{field} is not allowed; give certificate-authority-data"));
    }
    let text = single("it", cluster, user).to_string();
    Ok(Access::Kubeconfig { server: server_of(cluster), text, is_read_only })
}

/// The key of a referenced Secret. The default namespace is the hub's own.
pub fn secret_key(reference: &LocalReference) -> ObjectKey {
    let namespace = reference.namespace.as_deref().unwrap_or(well_known::SYSTEM_NAMESPACE);
    ObjectKey::new("", "Secret", namespace, &reference.name)
}

#[cfg(test)]
mod tests {
    use super::*;

    const TWO: &str = "
current-context: b
clusters:
- {name: a, cluster: {server: 'https://a.example.com:443/'}}
- {name: b, cluster: {server: 'https://b.example.com', certificate-authority: /ca.pem}}
- {name: c, cluster: {server: 'https://c.example.com'}}
users:
- {name: token, user: {token: abc}}
- {name: program, user: {exec: {command: aws}}}
contexts:
- {name: a, context: {cluster: a, user: token}}
- {name: b, context: {cluster: b, user: token}}
- {name: c, context: {cluster: c, user: program}}
";

    #[track_caller]
    fn check(endpoint: &str, want: Result<&str, &str>) {
        let got = from_kubeconfig(TWO, endpoint, false);
        let found = got.as_ref().map(Access::server).map_err(String::as_str);
        assert_eq!(found, want);
    }

    #[test]
    fn context_is_selected_by_its_server() {
        check("https://a.example.com", Ok("https://a.example.com:443/"));
        check(
            "https://d.example.com",
            Err("none of its contexts has the server https://d.example.com"),
        );
    }

    #[test]
    fn debug_output_contains_no_key() {
        let credentials = Credentials {
            server: "https://a".into(),
            token: "s3cret".into(),
            proxy_url: Some("http://me:s3cret@proxy".into()),
            ..Credentials::default()
        };
        assert!(!format!("{credentials:?}").contains("s3cret"));
        let kubeconfig = Access::Kubeconfig {
            server: "https://a".into(),
            text: "s3cret".into(),
            is_read_only: false,
        };
        for access in [Access::Token(credentials), kubeconfig] {
            assert_eq!(format!("{access:?}"), r#"Access("https://a")"#);
        }
    }

    #[test]
    fn only_authenticated_servers_are_reached_through_relays() {
        let token = |server: &str, insecure| {
            Access::Token(Credentials {
                server: server.into(),
                insecure_skip_tls_verification: insecure,
                ..Credentials::default()
            })
        };
        assert!(token("https://a", false).is_proven());
        assert!(!token("https://a", true).is_proven() && !token("http://a", false).is_proven());
        let config = |more: &str| {
            let text = format!(
                "{{current-context: a, contexts: [{{name: a, context: {{cluster: a, user: a}}}}], \
                 users: [{{name: a, user: {{token: t}}}}], \
                 clusters: [{{name: a, cluster: {{server: 'https://a'{more}}}}}]}}"
            );
            from_kubeconfig(&text, "", false).expect("a context")
        };
        assert!(config("").is_proven());
        assert!(!config(", insecure-skip-tls-verify: true").is_proven());
    }

    #[test]
    fn kubeconfig_that_names_files_or_programs_is_refused() {
        let file = "clusters[].cluster.certificate-authority is not allowed; \
                    give certificate-authority-data";
        check("", Err(file));
        let program = "users[].user.exec is not allowed; give the data itself";
        check("https://c.example.com", Err(program));
    }

    #[test]
    fn only_the_selected_context_is_kept() {
        let Ok(Access::Kubeconfig { text, .. }) =
            from_kubeconfig(TWO, "https://a.example.com", false)
        else {
            panic!("context a can be used")
        };
        assert!(text.contains("abc") && !text.contains("aws"), "{text}");
    }

    #[test]
    fn invalid_kubeconfig_is_refused() {
        assert_eq!(from_kubeconfig("a: b", "", false), Err("it has no current context".into()));
        assert!(from_kubeconfig("a: [1", "", false).is_err_and(|it| it.starts_with("line 1: ")));
    }
}
