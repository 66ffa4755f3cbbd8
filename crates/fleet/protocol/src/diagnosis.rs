//! Measurements for `kogge doctor`: a server's clock, an account's rights, a token's lifetime.
//!
//! The hub takes them on clusters with its own credentials, and serves them at [`PATH`]. The command
//! takes the same ones on the hub, and beside an agent. None of them changes anything.

use bytes::Bytes;
use futures::future::try_join_all;
use http::{Request, header};
use jiff::{Timestamp, fmt::rfc2822::DateTimeParser};
use kogge_client::{Access, Client, Error};
use kogge_model::chain;
use serde::{Deserialize, Serialize};

/// `GET` of this path and a cluster's name returns a [`Diagnosis`].
pub const PATH: &str = "/kogge/v1/diagnosis/";

/// The hub's measurements on one cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Diagnosis {
    /// Positive if the cluster's clock is ahead of the hub's.
    pub clock_offset_seconds: Measured<i64>,
    pub rights: Measured<Rights>,
    /// The lifetime of the hub's token. Absent if the hub has no token that expires.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub token: Option<Validity>,
}

/// A value, or the reason why it is unknown.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Measured<T> {
    Value(T),
    Unknown(String),
}

impl<T> From<Result<T, String>> for Measured<T> {
    fn from(result: Result<T, String>) -> Self {
        result.map_or_else(Self::Unknown, Self::Value)
    }
}

impl<T> From<Measured<T>> for Result<T, String> {
    fn from(measured: Measured<T>) -> Self {
        match measured {
            Measured::Value(value) => Ok(value),
            Measured::Unknown(reason) => Err(reason),
        }
    }
}

/// The rights of kogge's account on a cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Rights {
    pub is_admin: bool,
    /// The needed rights that the account lacks, such as `watch nodes`.
    pub missing: Vec<String>,
}

/// The lifetime of a certificate or a token.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Validity {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub from: Option<Timestamp>,
    pub until: Timestamp,
}

impl Validity {
    /// Reads the claims of a JSON Web Token, unverified. `None` if they contain no expiry.
    pub fn of_token(token: &str) -> Option<Self> {
        let claims = kogge_model::object::claims(token)?;
        let time = |claim: &str| Timestamp::from_second(claims[claim].as_i64()?).ok();
        Some(Self { from: time("iat"), until: time("exp")? })
    }
}

/// Returns the seconds by which a server's clock is at least ahead, or behind if negative. The
/// source is the header `Date` of any response to `path`. A slow response adds no offset.
pub async fn clock_offset(
    server: &Client,
    path: &str,
    now: fn() -> Timestamp,
) -> Result<i64, String> {
    let request = Request::get(path).body(Bytes::new()).map_err(|it| chain(&it))?;
    let sent = now().as_second();
    let response = server.forward(request).await.map_err(|it| it.fault.to_string())?;
    let received = now().as_second().max(sent);
    let date = response.headers().get(header::DATE);
    let date = date.and_then(|it| DateTimeParser::new().parse_timestamp(it.as_bytes()).ok());
    let date = date.ok_or("the response has no valid header Date")?.as_second();
    Ok(date - date.clamp(sent, received))
}

/// Asks a cluster whether the client's account has the rights of an agent.
pub async fn agent_rights(cluster: &Client) -> Result<Rights, Error> {
    let is_admin = missing_rights(cluster, &[("*", "*", "*", "")]).await?.is_empty();
    let denied = if is_admin { Vec::new() } else { kogge_agent::rights::denied(cluster).await? };
    Ok(Rights { is_admin, missing: denied.iter().map(ToString::to_string).collect() })
}

/// Returns the rights that the client's user lacks. Each needed one has a verb, a group, a resource,
/// and a namespace or an empty text.
pub async fn missing_rights(
    server: &Client,
    needed: &[(&str, &str, &str, &str)],
) -> Result<Vec<String>, Error> {
    let reviews = needed.iter().map(|&(verb, group, resource, namespace)| {
        review(server, verb, group, resource, namespace)
    });
    Ok(try_join_all(reviews).await?.into_iter().flatten().collect())
}

/// Describes a right if the user lacks it.
async fn review(
    server: &Client,
    verb: &str,
    group: &str,
    resource: &str,
    namespace: &str,
) -> Result<Option<String>, Error> {
    let is_allowed = server.can_i(Access { verb, group, resource, namespace, name: "" }).await?;
    let scope = if namespace.is_empty() { String::new() } else { format!(" in {namespace}") };
    Ok((!is_allowed).then(|| format!("{verb} {resource}{scope}")))
}
