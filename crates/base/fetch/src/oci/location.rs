//! The address of a repository in a registry, and its credentials in Docker's configuration.

use std::fmt;

use base64::{Engine as _, engine::general_purpose::STANDARD};
use serde_json::Value;

use crate::{
    credentials::{Login, SecretData},
    error::{Error, Result},
};

const DOCKER_HUB: &str = "index.docker.io";

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Location {
    /// With the port, if the URL has one.
    pub host: String,
    pub repository: String,
}

impl Location {
    /// Parses `oci://host/repository`.
    pub fn parse(url: &str) -> Result<Self> {
        let bad = |reason: &str| Err(Error::bad_url(url, reason));
        let Some(rest) = url.strip_prefix("oci://") else {
            return bad("it must start with oci://");
        };
        let Some((host, repository)) = rest.trim_end_matches('/').split_once('/') else {
            return bad("it has no repository after the host");
        };
        let consists_of = |text: &str, others: &str| {
            !text.is_empty()
                && text.chars().all(|it| it.is_ascii_alphanumeric() || others.contains(it))
        };
        let is_name = |part: &str| {
            consists_of(part, "._-") && !part.starts_with('.') && part == part.to_lowercase()
        };
        if !consists_of(host, ".-_:[]") {
            return bad("its host is not valid; credentials belong in a Secret");
        } else if repository.contains([':', '@']) {
            return bad("it must not contain a tag or a digest");
        } else if !repository.split('/').all(is_name) {
            return bad("a repository has only lower case letters, digits and . _ - /");
        }
        let host = canonical_host(host);
        let library = if host == DOCKER_HUB && !repository.contains('/') { "library/" } else { "" };
        Ok(Self { repository: format!("{library}{repository}"), host })
    }

    /// Whether a key of Docker's `auths` covers this repository. Returns the length of the key's
    /// path, since the longest one counts.
    fn matched_by(&self, key: &str) -> Option<usize> {
        let key = key.split_once("://").map_or(key, |(_, rest)| rest).trim_end_matches('/');
        let (host, path) = key.split_once('/').unwrap_or((key, ""));
        // `docker login` writes the path of the API.
        let path = if matches!(path, "v1" | "v2") { "" } else { path };
        let is_host = match host.strip_prefix("*.") {
            Some(domain) => self.host.split_once('.').is_some_and(|(_, it)| it == domain),
            None => canonical_host(host) == self.host,
        };
        let is_below = format!("{}/", self.repository).starts_with(&format!("{path}/"));
        (is_host && (path.is_empty() || is_below)).then_some(path.len())
    }
}

impl fmt::Display for Location {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.host, self.repository)
    }
}

fn canonical_host(host: &str) -> String {
    let host = host.to_lowercase();
    if matches!(host.as_str(), "docker.io" | "registry-1.docker.io") {
        DOCKER_HUB.into()
    } else {
        host
    }
}

impl Login {
    /// Reads `.dockerconfigjson`, `.dockercfg`, or `username` and `password`. `None` if the Secret
    /// has nothing for this repository.
    pub fn for_registry(data: &SecretData, location: &Location) -> Result<Option<Self>> {
        let keys = [".dockerconfigjson", ".dockercfg"];
        let Some((key, text)) = keys.iter().find_map(|it| data.get_key_value(*it)) else {
            return Self::from_secret(data);
        };
        let bad = |what: &str| Error::bad_credentials(format!("{key} {what}"));
        let config: Value = serde_json::from_slice(text).map_err(|_| bad("is not JSON"))?;
        let entries = config.get("auths").unwrap_or(&config).as_object().into_iter().flatten();
        let matching = entries.filter_map(|(key, entry)| Some((location.matched_by(key)?, entry)));
        let Some((_, entry)) = matching.max_by_key(|(length, _)| *length) else { return Ok(None) };
        let login = login_of(entry).ok_or_else(|| {
            bad(&format!("has neither auth nor username and password for {}", location.host))
        });
        login.map(Some)
    }
}

fn login_of(entry: &Value) -> Option<Login> {
    let field = |name: &str| entry[name].as_str().filter(|it| !it.is_empty());
    let decoded = field("auth").and_then(|it| String::from_utf8(STANDARD.decode(it).ok()?).ok());
    let encoded = decoded.as_deref().and_then(|it| it.split_once(':'));
    let (username, password) = encoded.or_else(|| field("username").zip(field("password")))?;
    Some(Login { username: username.to_owned(), password: password.to_owned() })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn urls_name_a_host_and_a_repository() {
        let parse =
            |url| Location::parse(url).map(|it| it.to_string()).map_err(|it| it.to_string());
        assert_eq!(parse("oci://r.test:5000/a/b/").unwrap(), "r.test:5000/a/b");
        assert_eq!(parse("oci://docker.io/nginx").unwrap(), "index.docker.io/library/nginx");
        for (url, reason) in [
            ("https://r.test/a", "must start with oci://"),
            ("oci://r.test", "no repository"),
            ("oci://r.test/a:1.0", "tag or a digest"),
            ("oci://r.test/a/../b", "lower case"),
            ("oci://r.test/a?b", "lower case"),
            ("oci://me:hunter2@r.test/a", "belong in a Secret"),
        ] {
            let error = parse(url).unwrap_err();
            assert!(error.contains(reason) && !error.contains("hunter2"), "{error}");
        }
    }

    #[test]
    fn most_specific_entry_of_dockers_configuration_counts() {
        let user = |name: &str| json!({"username": name, "password": "p"});
        let config = json!({"auths": {
            "https://index.docker.io/v1/": {"auth": STANDARD.encode("hub:p:q")},
            "r.test": user("host"), "r.test/team": user("team"), "*.cloud.test": user("cloud"),
        }});
        let data = [(".dockerconfigjson".to_owned(), config.to_string().into_bytes())].into();
        for (url, expected) in [
            ("oci://docker.io/a/b", Some("hub")),
            ("oci://r.test/team/a", Some("team")),
            ("oci://r.test/teamwork", Some("host")),
            ("oci://eu.cloud.test/a", Some("cloud")),
            ("oci://r.test:5000/a", None),
        ] {
            let login = Login::for_registry(&data, &Location::parse(url).unwrap()).unwrap();
            assert_eq!(login.map(|it| it.username).as_deref(), expected, "{url}");
        }
    }
}
