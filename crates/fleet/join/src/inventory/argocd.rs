//! Reads the clusters of Argo CD from its Secrets.

use kogge_api::argo::{IN_CLUSTER_NAME, IN_CLUSTER_SERVER, SECRET_TYPE};
use kogge_client::{
    command_error::{Context as _, Result, require},
    kubeconfig_files::Loaded,
};
use kogge_model::{
    Resource, chain, labels_of,
    object::{self, text},
};
use serde_json::{Value, json};

use super::{listed::Listed, login::Login};

/// Lists the clusters of the Argo CD in a namespace. Its own cluster needs no Secret.
pub async fn list(source: &Loaded, context: Option<&str>, namespace: &str) -> Result<Vec<Listed>> {
    let client = source.client(context).await?;
    let secrets =
        client.list(&Resource::secrets(), namespace, &format!("{SECRET_TYPE}=cluster")).await;
    let mut secrets = secrets.context("could not list Argo CD's clusters")?;
    let settings = match client.get(&Resource::config_maps(), namespace, "argocd-cm").await {
        Err(error) if error.is_not_found() => Value::Null,
        found => found.context("could not read Argo CD's settings")?,
    };
    require(
        !secrets.is_empty() || !settings.is_null(),
        format!("namespace {namespace} has no Argo CD; set its namespace with -n"),
    )?;
    if settings["data"]["cluster.inClusterEnabled"] == "false" {
        secrets.retain(|it| !is_in_cluster(it));
    } else if !secrets.iter().any(is_in_cluster) {
        secrets.push(in_cluster(namespace));
    }
    let own = Login::of_user(source, context).map_err(|it| chain(&it));
    Ok(secrets.iter().map(|it| listed(it, &own)).collect())
}

/// Returns a value of a Secret, or an empty string.
pub fn data(secret: &Value, key: &str) -> String {
    let decoded = || String::from_utf8(object::secret_data(secret, key)?).ok();
    secret["stringData"][key].as_str().map(str::to_owned).or_else(decoded).unwrap_or_default()
}

pub fn is_in_cluster(secret: &Value) -> bool {
    data(secret, "server").trim().trim_end_matches('/') == IN_CLUSTER_SERVER
}

/// Returns a stand-in for the Secret of Argo CD's own cluster.
pub fn in_cluster(namespace: &str) -> Value {
    json!({"metadata": {"name": IN_CLUSTER_NAME, "namespace": namespace},
        "stringData": {"name": IN_CLUSTER_NAME, "server": IN_CLUSTER_SERVER}})
}

fn listed(secret: &Value, own: &Result<Login, String>) -> Listed {
    let login = if !data(secret, "namespaces").trim().is_empty() {
        Err("Argo CD manages only some of its namespaces, and a join needs the whole cluster; \
             join it with an administrator's kubeconfig"
            .to_owned())
    } else if is_in_cluster(secret) {
        own.clone()
    } else {
        login(secret).map_err(|why| format!("Secret {}: {why}", object::name(secret)))
    };
    let mut listed = Listed::new("argocd", secret, login);
    listed.server = data(secret, "server");
    let names = [data(secret, "name"), listed.server.clone()];
    listed.name = names.into_iter().find(|it| !it.is_empty()).unwrap_or(listed.name);
    listed.annotations = labels_of(&secret["metadata"]["annotations"]);
    // Argo CD marks the Secrets that it has created itself.
    listed.annotations.retain(|key, value| key != "managed-by" || value != "argocd.argoproj.io");
    listed
}

fn login(secret: &Value) -> Result<Login, String> {
    let server = data(secret, "server");
    let config = data(secret, "config");
    for (key, value) in [("server", &server), ("config", &config)] {
        if value.trim().is_empty() {
            return Err(format!("it has no {key}"));
        }
    }
    let config: Value = serde_json::from_str(&config)
        .map_err(|it| format!("line {} of its config is not valid JSON", it.line()))?;
    let tls = &config["tlsClientConfig"];
    let cluster = json!({"server": server.trim(), "proxy-url": config["proxyUrl"],
        "certificate-authority-data": tls["caData"], "tls-server-name": tls["serverName"],
        "insecure-skip-tls-verify": tls["insecure"]});
    let mut user = match plugin(&config) {
        Some(plugin) => json!({"exec": plugin}),
        None => json!({"token": config["bearerToken"], "username": config["username"],
            "password": config["password"]}),
    };
    user["client-certificate-data"] = tls["certData"].clone();
    user["client-key-data"] = tls["keyData"].clone();
    Ok(Login { cluster, user, is_from_secret: true })
}

/// Argo CD has a program of its own for `awsAuthConfig`. Users have the command `aws` instead.
fn plugin(config: &Value) -> Option<Value> {
    let aws = &config["awsAuthConfig"];
    if aws.is_object() {
        let mut args = vec!["eks", "get-token", "--output", "json"];
        for (flag, field) in [
            ("--cluster-name", "/clusterName"),
            ("--role-arn", "/roleARN"),
            ("--profile", "/profile"),
        ] {
            if !text(aws, field).is_empty() {
                args.extend([flag, text(aws, field)]);
            }
        }
        let version = "client.authentication.k8s.io/v1beta1";
        return Some(json!({"apiVersion": version, "command": "aws", "args": args}));
    }
    let given = config.get("execProviderConfig").filter(|it| it.is_object())?;
    let variables = labels_of(&given["env"]).into_iter();
    let variables: Value =
        variables.map(|(name, value)| json!({"name": name, "value": value})).collect();
    Some(json!({"apiVersion": given["apiVersion"], "command": given["command"],
        "args": given["args"], "env": variables, "installHint": given["installHint"]}))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(config: &str) -> Listed {
        let data = json!({"server": "https://eu.example.com", "config": config});
        listed(&json!({"metadata": {"name": "eu"}, "stringData": data}), &Err(String::new()))
    }

    #[test]
    fn settings_for_aws_become_its_command() {
        let found = read(r#"{"awsAuthConfig": {"clusterName": "eu", "roleARN": "admin"}}"#);
        let want = "aws eks get-token --output json --cluster-name eu --role-arn admin";
        assert_eq!(found.program().unwrap(), want);
    }

    #[test]
    fn broken_config_is_not_quoted() {
        let error = read("{\n\"bearerToken\": hunter2}").login.err().unwrap();
        assert_eq!(error, "Secret eu: line 2 of its config is not valid JSON");
    }
}
