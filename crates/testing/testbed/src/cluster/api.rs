//! A small client of a cluster's API, with the rights of its administrator.

use std::time::Duration;

use anyhow::Context as _;
use serde_json::Value;
use ureq::tls::{Certificate, ClientCert, PrivateKey, RootCerts, TlsConfig};
use ureq::{Agent, Body, http::Response};

use super::keys::Keys;
use crate::site::{Network, client};

const TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Clone)]
pub(super) struct Api {
    network: Network,
    http: Agent,
    url: String,
}

impl Api {
    pub fn new(network: Network, keys: &Keys) -> anyhow::Result<Self> {
        let admin = ClientCert::new_with_certs(
            &[Certificate::from_pem(keys.admin.cert.as_bytes())?],
            PrivateKey::from_pem(keys.admin.key.as_bytes())?,
        );
        let ca = RootCerts::new_with_certs(&[Certificate::from_pem(keys.ca.as_bytes())?]);
        let tls = TlsConfig::builder().root_certs(ca).client_cert(Some(admin)).build();
        Ok(Self { network, http: client(tls, TIMEOUT), url: keys.addresses.api_server() })
    }

    pub fn text(&self, path: &str) -> anyhow::Result<String> {
        self.call(path, |url| self.http.get(url).call())
    }

    pub fn get(&self, path: &str) -> anyhow::Result<Value> {
        Ok(serde_json::from_str(&self.text(path)?)?)
    }

    pub fn list(&self, path: &str) -> anyhow::Result<Vec<Value>> {
        Ok(serde_json::from_value(self.get(path)?["items"].take())?)
    }

    /// Creates or changes an object by server-side apply.
    pub fn apply(&self, path: &str, object: &Value) -> anyhow::Result<()> {
        let patch = |url| {
            let request = self.http.patch(url).query("fieldManager", "testbed");
            request.content_type("application/apply-patch+yaml").send(object.to_string())
        };
        self.call(path, patch).map(drop)
    }

    fn call(
        &self,
        path: &str,
        send: impl FnOnce(String) -> Result<Response<Body>, ureq::Error> + Send,
    ) -> anyhow::Result<String> {
        let url = format!("{}{path}", self.url);
        let answer = self.network.inside(|| Ok(send(url)?.body_mut().read_to_string()?));
        answer.with_context(|| format!("could not request {path}"))
    }
}

/// The string at a JSON pointer.
pub(super) fn text<'a>(object: &'a Value, pointer: &str) -> anyhow::Result<&'a str> {
    object.pointer(pointer).and_then(Value::as_str).with_context(|| format!("{pointer} is not set"))
}

/// Whether the condition of this type is `True`.
pub(super) fn has_condition(object: &Value, kind: &str) -> bool {
    let mut conditions = object["status"]["conditions"].as_array().into_iter().flatten();
    conditions.any(|it| it["type"] == kind && it["status"] == "True")
}
