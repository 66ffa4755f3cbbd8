//! Reads one context of a kubeconfig as kubectl does.

use kogge_model::yaml::{Reading, documents};
use kube::{
    Config,
    config::{KubeConfigOptions, Kubeconfig},
};
use serde_json::{Value, json};

use crate::{
    error::{ConnectError, chain},
    object::{items, text},
};

/// The settings of a context. It has no `Debug`, since it holds credentials.
pub struct Settings {
    pub config: Config,
    /// The field `proxy-url`, which may be empty. `None` turns off every proxy.
    pub(crate) proxy_url: Option<String>,
    /// The fields of the context's entry in `users`.
    pub(crate) user: Value,
}

impl Settings {
    /// Reads a context, by default the current one. No error quotes the text, which has tokens.
    pub async fn read(yaml: &str, context: Option<&str>) -> Result<Self, ConnectError> {
        let invalid = ConnectError::Kubeconfig;
        let parsed = documents(yaml, Reading::Kubectl);
        let parsed = parsed.map_err(|it| invalid(format!("line {} is not valid", it.line)))?;
        let config = parsed.into_iter().next().map(|it| it.value).unwrap_or_default();
        let name = context.unwrap_or_else(|| text(&config, "/current-context"));
        let context = entry(&config, "context", name);
        let context = context.ok_or_else(|| invalid(format!("it has no context {name:?}")))?;
        let cluster = entry(&config, "cluster", text(&context, "/cluster"));
        let cluster = cluster.filter(|it| it["server"].is_string());
        let cluster = cluster.ok_or_else(|| invalid(format!("context {name:?} has no server")))?;
        let user = entry(&config, "user", text(&context, "/user")).unwrap_or_else(|| json!({}));
        Self::of(cluster, user).await
    }

    /// `cluster` and `user` have the fields of their entries.
    pub(crate) async fn of(mut cluster: Value, user: Value) -> Result<Self, ConnectError> {
        cluster["server"] = server_url(&cluster, &user).into();
        // kube is built without support for proxies, and would refuse one.
        let proxy_url = cluster["proxy-url"].take().as_str().unwrap_or_default().to_owned();
        let kubeconfig = json!({"current-context": "it",
            "clusters": [{"name": "it", "cluster": cluster}],
            "users": [{"name": "it", "user": user}],
            "contexts": [{"name": "it", "context": {"cluster": "it", "user": "it"}}]});
        let kubeconfig: Kubeconfig =
            serde_path_to_error::deserialize(kubeconfig).map_err(|it| {
                let field = it.path().to_string().replace("[0]", "[]");
                ConnectError::Kubeconfig(format!("{field} has the wrong type"))
            })?;
        let config =
            Config::from_custom_kubeconfig(kubeconfig, &KubeConfigOptions::default()).await;
        let config = config.map_err(|it| ConnectError::Kubeconfig(chain(&it)))?;
        Ok(Self { config, proxy_url: Some(proxy_url), user })
    }
}

/// Returns the fields of a named entry. In Go an empty text is a missing one, and base64 may have
/// line breaks.
fn entry(config: &Value, item: &str, name: &str) -> Option<Value> {
    let found = items(config, &format!("/{item}s")).iter().find(|it| it["name"] == name)?;
    let mut fields = found[item].as_object()?.clone();
    fields.retain(|_, value| !value.is_null() && value != "");
    for (_, value) in fields.iter_mut().filter(|it| it.0.ends_with("-data")) {
        if let Value::String(data) = value {
            data.retain(|it| !it.is_ascii_whitespace());
        }
    }
    Some(fields.into())
}

/// Returns the URL of a cluster's entry. A server without a scheme has TLS if the context has any
/// setting for it, or credentials, which must not travel in clear text by mistake.
pub fn server_url(cluster: &Value, user: &Value) -> String {
    let server = text(cluster, "/server");
    if server.contains("://") {
        return server.to_owned();
    }
    let is_set = |it: &Value| !it.is_null() && it != "" && it != false;
    let fields =
        ["certificate-authority", "certificate-authority-data", "insecure-skip-tls-verify"];
    let has_tls = fields.iter().any(|it| is_set(&cluster[it]))
        || user.as_object().is_some_and(|it| it.values().any(is_set));
    format!("{}://{server}", if has_tls { "https" } else { "http" })
}

#[cfg(test)]
mod tests {
    use super::*;

    async fn read(cluster: &str, user: &str) -> Result<Settings, String> {
        let yaml = format!(
            "current-context: a\ncontexts: [{{name: a, context: {{cluster: a, user: a}}}}]\n\
             clusters: [{{name: a, cluster: {cluster}}}]\nusers: [{{name: a, user: {user}}}]"
        );
        Settings::read(&yaml, None).await.map_err(|it| it.to_string())
    }

    #[tokio::test]
    async fn a_broken_kubeconfig_is_not_quoted() {
        let server = "{server: 'https://a'}";
        for (user, fault) in [
            ("{token: \"s3cret", "line 4 is not valid"),
            ("{token: [s3cret]}", "users[].user.token has the wrong type"),
        ] {
            let error = read(server, user).await.err().unwrap();
            assert_eq!(error, format!("could not read the kubeconfig: {fault}"));
        }
    }

    #[tokio::test]
    async fn empty_fields_are_missing_and_a_scheme_is_optional() {
        let cluster = "{server: 'a:6443', certificate-authority-data: '', tls-server-name: '', \
                       insecure-skip-tls-verify: true}";
        let settings = read(cluster, "{token: '', client-key-data: \"YQ\\n==\"}").await.unwrap();
        assert_eq!(settings.config.cluster_url, "https://a:6443/");
        assert_eq!((settings.config.root_cert, settings.config.tls_server_name), (None, None));
        let with_token = read("{server: 'a:80'}", "{token: t}").await.unwrap();
        assert_eq!(with_token.config.cluster_url, "https://a:80/");
        assert_eq!(settings.user, json!({"client-key-data": "YQ=="}));
        assert_eq!(
            read("{server: 'a:80'}", "null").await.unwrap().config.cluster_url,
            "http://a:80/"
        );
    }
}
