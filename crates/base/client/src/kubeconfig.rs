//! Finds the entries of a kubeconfig, and reads one context as kubectl does.

use base64::{Engine as _, engine::general_purpose::STANDARD};
use kogge_model::{
    chain,
    object::text,
    yaml::{Reading, documents},
};
use kube::{
    Config,
    config::{KubeConfigOptions, Kubeconfig},
};
use serde_json::{Value, json};

use crate::error::ConnectError;

/// A field for an entry in `users`, with the `file` and the `name` that it was loaded from. Without
/// it, the tokens of an `auth-provider` are not refreshed.
pub const ORIGIN: &str = "kogge.dev/origin";

/// A list of named entries.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Section {
    pub list: &'static str,
    /// The key under which an entry has its fields.
    pub item: &'static str,
}

pub const CLUSTERS: Section = Section { list: "clusters", item: "cluster" };
pub const CONTEXTS: Section = Section { list: "contexts", item: "context" };
pub const USERS: Section = Section { list: "users", item: "user" };

impl Section {
    pub fn entries(self, config: &Value) -> &[Value] {
        config[self.list].as_array().map_or(&[], Vec::as_slice)
    }

    /// Returns the fields of an entry.
    pub fn find<'a>(self, config: &'a Value, name: &str) -> Option<&'a Value> {
        let entry = self.entries(config).iter().find(|it| it["name"] == name)?;
        entry.get(self.item).filter(|it| it.is_object())
    }
}

/// Returns a kubeconfig with one context. `cluster` and `user` have the fields of their entries.
pub fn single(name: &str, cluster: &Value, user: &Value) -> Value {
    json!({
        "apiVersion": "v1", "kind": "Config", "current-context": name,
        "clusters": [{"name": name, "cluster": cluster}],
        "users": [{"name": name, "user": user}],
        "contexts": [{"name": name, "context": {"cluster": name, "user": name}}],
    })
}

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
        let parsed = documents(yaml, Reading::Kubeconfig);
        let parsed = parsed.map_err(|it| invalid(format!("line {} is not valid", it.line)))?;
        let config = parsed.into_iter().next().map(|it| it.value).unwrap_or_default();
        let name = context.unwrap_or_else(|| text(&config, "/current-context"));
        let context = entry(&config, CONTEXTS, name);
        let context = context.ok_or_else(|| invalid(format!("it has no context {name:?}")))?;
        let cluster = entry(&config, CLUSTERS, text(&context, "/cluster"));
        let cluster = cluster.filter(|it| it["server"].is_string());
        let cluster = cluster.ok_or_else(|| invalid(format!("context {name:?} has no server")))?;
        let user = entry(&config, USERS, text(&context, "/user")).unwrap_or_else(|| json!({}));
        Self::of(cluster, user).await
    }

    /// `cluster` and `user` have the fields of their entries.
    pub(crate) async fn of(mut cluster: Value, user: Value) -> Result<Self, ConnectError> {
        cluster["server"] = server_url(&cluster, &user).into();
        // kube is built without support for proxies, and would refuse one.
        let proxy_url = cluster["proxy-url"].take().as_str().unwrap_or_default().to_owned();
        let kubeconfig = single("it", &cluster, &user);
        let kubeconfig: Kubeconfig =
            serde_path_to_error::deserialize(kubeconfig).map_err(|error| {
                let field = error.path().to_string().replace("[0]", "[]");
                ConnectError::Kubeconfig(format!("{field} has the wrong type"))
            })?;
        let config =
            Config::from_custom_kubeconfig(kubeconfig, &KubeConfigOptions::default()).await;
        let config = config.map_err(|it| ConnectError::Kubeconfig(chain(&it)))?;
        Ok(Self { config, proxy_url: Some(proxy_url), user })
    }
}

/// Returns the fields of a named entry.
fn entry(config: &Value, section: Section, name: &str) -> Option<Value> {
    let mut fields = section.find(config, name)?.clone();
    normalize(&mut fields);
    if let Some(Value::Array(extensions)) = fields.get_mut("extensions") {
        extensions.retain(|it| it.get("extension").is_some());
    }
    Some(fields)
}

/// In Go, a field that is null or an empty text is a missing one, and base64 may have line breaks.
/// No field is a number, so a number is a text without quotes. The body of an extension belongs to
/// a plugin, and stays.
fn normalize(value: &mut Value) {
    match value {
        Value::Object(fields) => {
            fields.retain(|_, value| !value.is_null() && value != "");
            for (name, value) in fields.iter_mut().filter(|(name, _)| *name != "extension") {
                match value {
                    Value::String(data) if name.ends_with("-data") => {
                        data.retain(|it| !it.is_ascii_whitespace());
                    }
                    _ => normalize(value),
                }
            }
        }
        Value::Array(items) => items.iter_mut().for_each(normalize),
        Value::Number(number) => *value = number.to_string().into(),
        _ => {}
    }
}

/// Returns the content of `FIELD-data`, which may have line breaks, or of the file that `FIELD`
/// names.
pub fn file_or_data(entry: &Value, field: &str) -> Result<Option<Vec<u8>>, String> {
    if let Some(data) = entry[format!("{field}-data")].as_str() {
        let data: String = data.split_ascii_whitespace().collect();
        return STANDARD.decode(data).map(Some).map_err(|_| format!("{field}-data is not base64"));
    }
    // The error omits the path, since a user may have pasted a key there.
    let read = entry[field].as_str().map(std::fs::read).transpose();
    read.map_err(|error| format!("could not read the file of {field}: {error}"))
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
    async fn nested_fields_may_be_empty_or_repeated() {
        let cluster = "{server: 'https://b', server: 'https://a', extensions: [{name: x}]}";
        let user = "{exec: {command: 7, env: [{name: A, value: null}], interactiveMode: '', \
                    provideClusterInfo: null}}";
        let settings = read(cluster, user).await.unwrap();
        assert_eq!(settings.config.cluster_url, "https://a/");
        assert_eq!(settings.user, json!({"exec": {"command": "7", "env": [{"name": "A"}]}}));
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
