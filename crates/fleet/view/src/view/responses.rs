//! Parses the responses of clusters, within limits of size.

use bytes::Bytes;
use http::Response;
use kogge_apiserver::{
    Body, Resource,
    decode::{MAX_VALUES, check_values},
    status::Failure,
};
use kogge_model::{object, text::shorten};
use serde::Deserialize;
use serde_json::{Value, value::RawValue};

use super::names;
use crate::access::ClusterApi;

/// The largest object in bytes of JSON. etcd stores at most 1.5 MiB, which escapes can multiply.
pub(super) const MAX_OBJECT: usize = 10 << 20;

/// The largest page of a list.
pub const MAX_PAGE: usize = 64 << 20;

/// Longer messages of clusters are cut, since warnings travel in headers.
const MAX_MESSAGE: usize = 500;

/// A page of a list. Its items are parsed one at a time, since a parsed object is ten times larger.
#[derive(Deserialize)]
pub struct Page<'a> {
    #[serde(default)]
    pub metadata: PageMeta,
    /// Kubernetes writes `null` for an empty list.
    #[serde(borrow)]
    pub items: Option<Vec<&'a RawValue>>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct PageMeta {
    pub resource_version: String,
    #[serde(rename = "continue")]
    pub next: String,
}

/// The URL path of all objects of a kind, in one namespace or in all.
pub(super) fn collection(resource: &Resource, namespace: Option<&str>) -> String {
    resource.path(namespace, "").trim_end_matches('/').to_owned()
}

/// GETs a whole document with the agent's rights.
pub async fn get(api: &ClusterApi, path: &str, limit: usize) -> Result<Bytes, Failure> {
    api.collect(success(api, api.read(path).await?).await?, limit).await
}

/// The body of a successful response. Any other becomes an error that names the cluster.
pub async fn success(api: &ClusterApi, response: Response<Body>) -> Result<Body, Failure> {
    let (parts, body) = response.into_parts();
    if parts.status.is_success() {
        return Ok(body);
    }
    let status = value(api, &api.collect(body, MAX_OBJECT).await?).unwrap_or_default();
    Err(refusal(api, parts.status.as_u16(), &status))
}

/// Converts a cluster's Status to an error.
pub(super) fn refusal(api: &ClusterApi, code: u16, status: &Value) -> Failure {
    let reason = match code {
        403 => "Forbidden",
        404 => "NotFound",
        410 => "Expired",
        429 => "TooManyRequests",
        _ => "ServiceUnavailable",
    };
    let message = shorten(object::text(status, "/message"), MAX_MESSAGE);
    let message = if message.is_empty() { format!("status {code}") } else { message };
    Failure::new(code, reason, format!("cluster {}: {message}", api.name))
}

pub fn parse<'a, T: Deserialize<'a>>(api: &ClusterApi, json: &'a [u8]) -> Result<T, Failure> {
    serde_json::from_slice(json).map_err(|_| api.unavailable("its response is not valid"))
}

/// Whether an object is within the limits of bytes and values.
pub(super) fn is_small(json: &[u8]) -> bool {
    json.len() <= MAX_OBJECT && check_values("", json, MAX_VALUES).is_ok()
}

/// Parses one object.
pub(super) fn value(api: &ClusterApi, json: &[u8]) -> Result<Value, Failure> {
    if !is_small(json) {
        let message = format!("cluster {} sent an object that is too large", api.name);
        return Err(Failure::new(413, "RequestEntityTooLarge", message));
    }
    parse(api, json)
}

/// Parses an object and converts it to its form on the fleet.
pub(super) fn object(api: &ClusterApi, resource: &Resource, json: &[u8]) -> Result<Value, Failure> {
    names::on_fleet(value(api, json)?, resource, &api.name)
        .ok_or_else(|| api.unavailable("it sent an object without a valid name"))
}
