//! Finds Argo CD's credentials for a repository, and gives them the keys that Flux's sources read.

use std::collections::BTreeMap;

use kogge_api::argo::SECRET_TYPE;
use kogge_model::object::{self, secret_data, secret_fields};
use serde_json::Value;

use crate::sources::{normalized, with_scheme};

pub const KNOWN_HOSTS: &str = "argocd-ssh-known-hosts-cm";
pub const AUTHORITIES: &str = "argocd-tls-certs-cm";
/// A source with this key signs in as an App of GitHub.
pub const GITHUB_APP: &str = "githubAppPrivateKey";

/// Argo CD's keys, each with that of Flux.
const KEYS: [(&str, &str); 10] = [
    ("username", "username"),
    ("password", "password"),
    ("bearerToken", "bearerToken"),
    ("sshPrivateKey", "identity"),
    ("tlsClientCertData", "tls.crt"),
    ("tlsClientCertKey", "tls.key"),
    ("githubAppID", "githubAppID"),
    ("githubAppInstallationID", "githubAppInstallationID"),
    (GITHUB_APP, GITHUB_APP),
    ("githubAppEnterpriseBaseUrl", "githubAppBaseURL"),
];
const LOGINS: [&str; 5] =
    ["password", "sshPrivateKey", "bearerToken", GITHUB_APP, "tlsClientCertKey"];

/// The objects of Argo CD's namespace. A missing ConfigMap is null.
pub struct Settings {
    pub secrets: Vec<Value>,
    pub known_hosts: Value,
    pub authorities: Value,
}

/// The Secret of the repository itself, or else the template with the longest matching URL.
pub fn find<'a>(
    secrets: &[&'a Value],
    url: &str,
    read: impl Fn(&Value, &str) -> String,
) -> Option<&'a Value> {
    let url = normalized(url);
    let url_of = |secret: &Value| normalized(&read(secret, "url"));
    let of_type = |kind| {
        secrets.iter().copied().filter(move |it| object::label(it, SECRET_TYPE) == Some(kind))
    };
    let has_login = |secret: &&Value| LOGINS.iter().any(|key| !read(secret, key).is_empty());
    let own = of_type("repository").filter(has_login).find(|it| url_of(it) == url);
    let templates = of_type("repo-creds").filter(|it| is_below(&url, &url_of(it)));
    own.or(templates.max_by_key(|it| url_of(it).len()))
}

/// A template for `https://example.com` must not send its password to `https://example.com.evil.org`.
fn is_below(url: &str, start: &str) -> bool {
    !start.is_empty() && url.starts_with(start) && host(url) == host(start)
}

fn host(url: &str) -> String {
    let url = with_scheme(url);
    let rest = url.split_once("://").map_or(url.as_str(), |(_, rest)| rest);
    let authority = rest.split('/').next().unwrap_or_default();
    authority.rsplit('@').next().unwrap_or_default().to_owned()
}

impl Settings {
    /// The data of the Secret for a source. Empty if the source needs none.
    pub fn data(&self, url: &str, project: &str) -> BTreeMap<&'static str, Vec<u8>> {
        let read = |secret: &Value, key: &str| {
            String::from_utf8_lossy(&secret_data(secret, key).unwrap_or_default()).into_owned()
        };
        let is_for_project = |it: &&Value| ["", project].contains(&read(it, "project").trim());
        let secrets: Vec<_> = self.secrets.iter().filter(is_for_project).collect();
        let found = find(&secrets, url, read);
        let mut fields = found.map(secret_fields).unwrap_or_default();
        let renamed = KEYS.into_iter().filter_map(|(own, flux)| Some((flux, fields.remove(own)?)));
        let mut data: BTreeMap<_, _> = renamed.filter(|(_, value)| !value.is_empty()).collect();
        let host = host(url);
        let (key, trusted) = if data.contains_key("identity") {
            ("known_hosts", &self.known_hosts["data"]["ssh_known_hosts"])
        } else {
            ("ca.crt", &self.authorities["data"][host.split(':').next().unwrap_or_default()])
        };
        data.extend(trusted.as_str().map(|it| (key, it.as_bytes().to_vec())));
        data
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn own_secret_comes_before_the_longest_template_of_the_same_host() {
        let secret = |kind: &str, url: &str| json!({"metadata": {"labels": {SECRET_TYPE: kind}}, "url": url, "password": "a"});
        let all = [
            secret("repo-creds", "https://example.com"),
            secret("repo-creds", "https://example.com/team"),
            secret("repository", "https://example.com/team/Shop.git"),
        ];
        let read = |it: &Value, key: &str| it[key].as_str().unwrap_or_default().to_owned();
        for (url, want) in [
            ("https://example.com/team/shop", Some(2)),
            ("https://example.com/team/other", Some(1)),
            ("https://example.com/books", Some(0)),
            ("https://example.com.evil.org/books", None),
            ("https://example.com@evil.org/books", None),
        ] {
            assert_eq!(find(&all.each_ref(), url, read), want.map(|it| &all[it]), "{url}");
        }
    }
}
