//! Reaches the webhooks that act on the hub, and names the writers that no rule may stop.

use std::{collections::BTreeMap, sync::Mutex};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use bytes::Bytes;
use futures::future::BoxFuture;
use http::{Request, Uri, header};
use http_body_util::{BodyExt as _, Limited};
use kogge_apiserver::{Enforcer, Scrutiny, User, WebhookCall};
use kogge_backup_controllers::RESTORER;
use kogge_client::{Client, Credentials, encode};
use kogge_engine::hub_client::SOURCES_GROUP;
use kogge_model::{chain, command, locks, object, text::shorten};
use serde_json::Value;

use super::{
    Started, agents,
    consent::{self, ENFORCE, WEBHOOK_CLUSTER},
};

/// A patch may replace a whole object, in base64.
const MAX_ANSWER: usize = 8 << 20;

/// The clients of earlier addresses and certificates go at this number.
const MAX_CLIENTS: usize = 64;

pub(super) struct HubEnforcer {
    hub: Started,
    /// By server and `caBundle`. Each keeps its connections open.
    clients: Mutex<BTreeMap<(String, String), Client>>,
}

impl HubEnforcer {
    pub fn new(hub: Started) -> Self {
        Self { hub, clients: Mutex::default() }
    }

    /// Returns a client, and the path of the webhook for it.
    async fn route(&self, call: &WebhookCall<'_>) -> Result<(Client, String), String> {
        let text = |path| object::text(call.client_config, path);
        let Some(url) = call.client_config["url"].as_str() else {
            let cluster =
                object::annotation(call.configuration, WEBHOOK_CLUSTER).unwrap_or_default();
            let client = self.hub.live().ok_or("the hub is starting")?.apis.client(cluster, None);
            let namespace = encode(text("/service/namespace"));
            let name = encode(text("/service/name"));
            let port = object::number(call.client_config, "/service/port").unwrap_or(443);
            let below = text("/service/path").trim_start_matches('/');
            return Ok((
                client,
                format!(
                    "/api/v1/namespaces/{namespace}/services/https:{name}:{port}/proxy/{below}"
                ),
            ));
        };
        let url: Uri = url.parse().map_err(|_| "clientConfig.url is not a URL")?;
        let authority = url
            .authority()
            .filter(|_| url.scheme_str() == Some("https"))
            .ok_or("clientConfig.url must start with https://")?;
        let key = (format!("https://{authority}"), text("/caBundle").to_owned());
        let known = locks::lock(&self.clients).get(&key).cloned();
        let client = match known {
            Some(client) => client,
            None => self.connect(key).await?,
        };
        Ok((client, url.path().to_owned()))
    }

    async fn connect(&self, key: (String, String)) -> Result<Client, String> {
        let (server, bundle) = &key;
        let ca = STANDARD.decode(bundle).ok().filter(|it| !it.is_empty());
        let credentials = Credentials { server: server.clone(), ca, ..Credentials::default() };
        let client = kogge_client::from_token(&credentials, None).await.map_err(|it| chain(&it))?;
        let mut all = locks::lock(&self.clients);
        if all.len() >= MAX_CLIENTS {
            all.clear();
        }
        Ok(all.entry(key).or_insert(client).clone())
    }
}

impl Enforcer for HubEnforcer {
    fn enforces(&self, configuration: &Value) -> bool {
        consent::is_given(configuration)
    }

    fn scrutiny(&self, user: &User, is_local: bool) -> Scrutiny {
        let is_hub = is_local && user.is_master() && user.name.starts_with("system:");
        match user.name.as_str() {
            RESTORER if is_hub => Scrutiny::Restoring,
            _ if is_hub && !user.is_in(SOURCES_GROUP) || agents::is_agent(user) => Scrutiny::Own,
            _ => Scrutiny::Checked,
        }
    }

    fn call<'a>(&'a self, call: WebhookCall<'a>) -> BoxFuture<'a, Result<Bytes, String>> {
        Box::pin(async move {
            let (client, path) = self.route(&call).await?;
            let request = Request::post(format!("{path}?timeout={}s", call.timeout.as_secs()));
            let request = request
                .header(header::CONTENT_TYPE, "application/json")
                .header(header::ACCEPT, "application/json");
            let request = request.body(call.review).map_err(|it| it.to_string())?;
            let (head, body) =
                client.forward(request).await.map_err(|it| it.fault.to_string())?.into_parts();
            let body = Limited::new(body, MAX_ANSWER)
                .collect()
                .await
                .map_err(|it| chain(&*it))?
                .to_bytes();
            if head.status.is_success() {
                return Ok(body);
            }
            // The proxy of an API server explains its failure.
            let status: Value = serde_json::from_slice(&body).unwrap_or_default();
            let why = shorten(object::text(&status, "/message"), 300);
            Err(format!("the answer is {} {why}", head.status).trim_end().to_owned())
        })
    }

    fn advice(&self, configuration: &Value) -> String {
        let kind = object::text(configuration, "/kind").to_lowercase();
        let off = command!(
            "kubectl annotate {} {} {}=false --overwrite",
            kind,
            object::name(configuration),
            ENFORCE
        );
        format!("; an administrator can turn it off: {off}")
    }
}
