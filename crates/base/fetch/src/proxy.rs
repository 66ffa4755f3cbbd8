//! The proxy of a request: from a Secret, or from the environment of the process.

use std::{env, fmt, net::IpAddr};

use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};

use crate::{
    credentials::{SecretData, line},
    error::{Error, Result},
    gate::Network,
    url::Host,
};

const SCHEMES: [&str; 4] = ["http", "https", "socks5", "socks5h"];

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Proxy(String);

impl Proxy {
    /// `login` is a user and a password. It replaces those in the address.
    pub fn new(address: &str, login: Option<(&str, &str)>) -> Result<Self> {
        let (scheme, rest) = address.split_once("://").unwrap_or(("http", address));
        let proxy = Self(match login {
            None => format!("{scheme}://{rest}"),
            Some((user, password)) => {
                let [user, password] =
                    [user, password].map(|it| utf8_percent_encode(it, NON_ALPHANUMERIC));
                let host = rest.rsplit('@').next().unwrap_or(rest);
                format!("{scheme}://{user}:{password}@{host}")
            }
        });
        if !SCHEMES.contains(&scheme) {
            return Err(bad_address());
        }
        proxy.to_ureq()?;
        Ok(proxy)
    }

    /// Reads `address`, `username` and `password`.
    pub fn from_secret(data: &SecretData) -> Result<Self> {
        let missing = || Error::bad_credentials("the Secret of the proxy has no key address");
        let address = line(data, "address")?.ok_or_else(missing)?;
        let user = line(data, "username")?;
        let password = line(data, "password")?;
        Self::new(&address, user.as_deref().map(|it| (it, password.as_deref().unwrap_or_default())))
    }

    /// The proxy for `url` by Go's rules: `HTTPS_PROXY` or `HTTP_PROXY`, unless `NO_PROXY` matches
    /// or the host is loopback. `ALL_PROXY` is the fallback for both.
    pub fn from_environment(url: &str) -> Option<Self> {
        Self::from_variables(&Host::of(url)?, |name| env::var(name).ok())
    }

    /// Like [`Proxy::from_environment`], but the variable of the other scheme is the last fallback.
    pub(crate) fn any_from_environment(url: &str) -> Option<Self> {
        Self::any_from_variables(&Host::of(url)?, |name| env::var(name).ok())
    }

    fn any_from_variables(host: &Host, variable: impl Fn(&str) -> Option<String>) -> Option<Self> {
        let swapped = |name: &str| match name {
            "HTTP_PROXY" => variable("HTTPS_PROXY"),
            "http_proxy" => variable("https_proxy"),
            "HTTPS_PROXY" => variable("HTTP_PROXY"),
            "https_proxy" => variable("http_proxy"),
            _ => variable(name),
        };
        Self::from_variables(host, &variable).or_else(|| Self::from_variables(host, swapped))
    }

    /// The proxy for another protocol than HTTP: `ALL_PROXY`, if it is a SOCKS5 proxy.
    pub fn socks_from_environment((host, port): (&str, u16)) -> Option<Self> {
        let variable =
            |name: &str| env::var(name).ok().filter(|_| !name.eq_ignore_ascii_case("HTTP_PROXY"));
        let host = Host::of(&format!("http://{host}:{port}"))?;
        Self::from_variables(&host, variable).filter(Self::is_socks)
    }

    pub fn is_socks(&self) -> bool {
        self.0.starts_with("socks5")
    }

    /// Whether the variables do not apply to `url`: its host is loopback, or `NO_PROXY` matches.
    pub fn is_bypassed(url: &str) -> bool {
        Host::of(url).is_some_and(|it| is_bypassed(&it, |name| env::var(name).ok()))
    }

    fn from_variables(host: &Host, variable: impl Fn(&str) -> Option<String>) -> Option<Self> {
        if is_bypassed(host, &variable) {
            return None;
        }
        let read = |name: &str| read(name, &variable);
        let name = if host.is_encrypted() { "HTTPS_PROXY" } else { "HTTP_PROXY" };
        Self::new(&read(name).or_else(|| read("ALL_PROXY"))?, None).ok()
    }

    /// The URL of the proxy, with its credentials.
    pub fn address(&self) -> &str {
        &self.0
    }

    pub(crate) fn to_ureq(&self) -> Result<ureq::Proxy> {
        // With this scheme the proxy resolves names, as it does for Flux.
        let address = self.0.strip_prefix("socks5://").map(|it| format!("socks5h://{it}"));
        ureq::Proxy::new(address.as_ref().unwrap_or(&self.0)).map_err(|_| bad_address())
    }
}

impl fmt::Debug for Proxy {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Proxy(..)")
    }
}

fn bad_address() -> Error {
    Error::bad_credentials("the address of the proxy is not an http, https or socks5 URL")
}

/// Reads a variable by its name in upper case, or else in lower case.
fn read(name: &str, variable: impl Fn(&str) -> Option<String>) -> Option<String> {
    [name, &name.to_lowercase()].into_iter().filter_map(variable).find(|it| !it.is_empty())
}

fn is_bypassed(host: &Host, variable: impl Fn(&str) -> Option<String>) -> bool {
    let address = host.name().parse::<IpAddr>();
    let is_loopback = host.name() == "localhost" || address.is_ok_and(|it| it.is_loopback());
    let exceptions = read("NO_PROXY", variable).unwrap_or_default().to_lowercase();
    is_loopback || exceptions.split(',').any(|it| is_exception(it.trim(), host))
}

/// Whether an entry of `NO_PROXY` matches: `*`, a network, an address, or a domain. The last two
/// may have a port. A domain with a leading dot matches only its subdomains. An entry that ends
/// with `*` or a dot, such as `10.*`, matches the start of a host.
fn is_exception(entry: &str, host: &Host) -> bool {
    if entry.contains('/') {
        let both = entry.parse::<Network>().ok().zip(host.name().parse().ok());
        return both.is_some_and(|(network, address)| network.contains(address));
    }
    let entry = entry.strip_suffix(&format!(":{}", host.port())).unwrap_or(entry);
    let domain = entry.trim_start_matches(['*', '.']).trim_matches(['[', ']']);
    let is_below = host.name().strip_suffix(domain).is_some_and(|it| it.ends_with('.'));
    let is_same = host.name() == domain && !entry.starts_with(['*', '.']);
    let has_start =
        entry.ends_with(['*', '.']) && host.name().starts_with(entry.trim_end_matches('*'));
    has_start || !domain.is_empty() && (is_below || is_same)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn environment_selects_the_proxy_as_in_go() {
        let variable = |name: &str| match name {
            "https_proxy" => Some("secure.test:1".to_owned()),
            "HTTP_PROXY" => Some("http://plain.test:2".to_owned()),
            "NO_PROXY" => Some("a.test, .b.test,c.test:8443,192.0.2.0/28,198.51.*".to_owned()),
            _ => None,
        };
        let secure = Some("http://secure.test:1");
        let plain = Some("http://plain.test:2");
        for (url, expected) in [
            ("https://example.test", secure),
            ("http://example.test", plain),
            ("http://localhost:1", None),
            ("http://[::1]:1", None),
            ("https://a.test", None),
            ("https://x.a.test", None),
            ("https://xa.test", secure),
            ("https://b.test", secure),
            ("https://x.b.test", None),
            ("https://c.test:8443", None),
            ("https://c.test", secure),
            ("https://192.0.2.15", None),
            ("https://192.0.2.16", secure),
            ("https://198.51.100.1", None),
        ] {
            let found = Proxy::from_variables(&Host::of(url).unwrap(), variable);
            assert_eq!(found.as_ref().map(Proxy::address), expected, "{url}");
        }
    }

    #[test]
    fn variable_of_the_other_scheme_is_a_fallback_only_on_request() {
        for (set, url) in [("http_proxy", "https://a.test"), ("HTTPS_PROXY", "http://a.test")] {
            let variable = |name: &str| (name == set).then(|| "proxy.test:1".to_owned());
            let host = Host::of(url).unwrap();
            assert!(Proxy::from_variables(&host, variable).is_none(), "{url}");
            assert!(Proxy::any_from_variables(&host, variable).is_some(), "{url}");
            let all = |name: &str| (name == "NO_PROXY").then(|| "*".into()).or(variable(name));
            assert!(Proxy::any_from_variables(&host, all).is_none(), "{url}");
        }
    }

    #[test]
    fn login_is_escaped_and_never_shown() {
        let proxy = Proxy::new("http://old@proxy.test:3128", Some(("me", "a@b/c"))).unwrap();
        assert_eq!(proxy.to_ureq().unwrap().password(), Some("a@b/c"));
        let error = Proxy::new("ftp://me:hunter2@proxy.test", None).unwrap_err();
        assert!(!format!("{error} {error:?} {proxy:?}").contains("hunter2"));
    }
}
