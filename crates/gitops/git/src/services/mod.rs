//! Services that hand out secrets: GitHub for the token of an app, and AWS KMS and Vault for the data
//! keys of SOPS.
//!
//! All use only the credentials of a Secret, and never those of this machine. Their results stay in
//! a `cache` in memory. `keys` chooses between `kms` and `vault`.

mod cache;
mod github;
mod keys;
mod kms;
mod vault;

use std::net::IpAddr;

use base64::{Engine as _, engine::general_purpose::STANDARD};
use kogge_fetch::{Error, Response, Result};
use kogge_model::names;
use serde_json::Value;

pub use self::github::GitHubApp;
pub(crate) use self::keys::KeyServices;

/// GitHub lists the repositories of a token in its response.
const MAX_RESPONSE_BYTES: u64 = 4 << 20;

fn invalid(reason: impl Into<String>) -> Error {
    Error::BadCredentials { reason: reason.into() }
}

/// Reads the body of a successful response.
fn json(response: Response) -> Result<Value> {
    let url = response.url.clone();
    let body = response.success()?.bytes(MAX_RESPONSE_BYTES)?;
    serde_json::from_slice(&body).map_err(|_| Error::invalid(&url, "it is not JSON"))
}

/// Decodes the data key in a response of `url`.
fn data_key(url: &str, encoded: &Value) -> Result<Vec<u8>> {
    let key = encoded.as_str().and_then(|it| STANDARD.decode(it).ok());
    // A share has one byte more than a key.
    key.filter(|it| matches!(it.len(), 32 | 33))
        .ok_or_else(|| Error::invalid(url, "it has no data key of SOPS"))
}

/// Whether a token can be the value of a header.
fn is_token(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|it| it.is_ascii_graphic())
}

/// Whether a text can be appended to a URL without leaving its path.
fn is_plain_path(path: &str) -> bool {
    let is_allowed = |it: u8| it.is_ascii_alphanumeric() || b"-_.@".contains(&it);
    path.split('/').all(|it| !["", ".", ".."].contains(&it) && it.bytes().all(is_allowed))
}

/// An http or https URL without a final slash. `None` if it has a user, a query or an unusual host.
fn base_url(text: &str) -> Option<String> {
    let (scheme, rest) = text.trim().trim_end_matches('/').split_once("://")?;
    let (authority, path) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
    let authority = authority.to_ascii_lowercase();
    let with_port = authority.rsplit_once(':').filter(|(_, port)| !port.ends_with(']'));
    let (host, port) = with_port.unwrap_or((&authority, "0"));
    let is_address = match host.strip_prefix('[').and_then(|it| it.strip_suffix(']')) {
        Some(inside) => inside.parse().is_ok_and(|it: IpAddr| it.is_ipv6()),
        None => host.parse().is_ok_and(|it: IpAddr| it.is_ipv4()),
    };
    // The signer for AWS panics for a name that ends like an address, or that is bad Punycode.
    let is_name = names::dns_subdomain(host).is_ok()
        && !host.contains("xn--")
        && host.rsplit('.').next().is_some_and(|it| it.starts_with(char::is_alphabetic));
    let is_valid = ["http", "https"].contains(&scheme)
        && (is_address || is_name)
        && port.parse::<u16>().is_ok()
        && !port.starts_with('+')
        && path.strip_prefix('/').is_none_or(is_plain_path);
    is_valid.then(|| format!("{scheme}://{authority}{path}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn base_url_has_only_a_server_and_a_plain_path() {
        assert_eq!(base_url("https://Git.test/api/v3/\n").unwrap(), "https://git.test/api/v3");
        for url in ["http://vault:8200", "http://[2001:db8::1]:1", "https://[2001:db8::1]"] {
            assert_eq!(base_url(url).as_deref(), Some(url));
        }
        let bad = "vault:8200 file:///a https://a@b https://a?b https://a/b#c https://a/../b \
                   https://a:99999 https://a: https://999.1.1.1 https://a.0x1 https://";
        assert_eq!(bad.split(' ').find_map(base_url), None);
    }
}
