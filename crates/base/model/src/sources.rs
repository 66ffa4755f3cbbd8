//! The addresses of repositories and registries, and those that a tenant may read.

use crate::{glob::Syntax, secrets::redacted};

/// The default ports of the schemes of sources.
const PORTS: [(&str, &str); 4] =
    [("https", ":443"), ("oci", ":443"), ("http", ":80"), ("ssh", ":22")];

/// Lists of patterns, each with the name of its TenantPolicy. A URL must pass every list, so the
/// default allows all.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct AllowedSources(pub Vec<(String, Vec<String>)>);

impl AllowedSources {
    pub fn is_limited(&self) -> bool {
        !self.0.is_empty()
    }

    /// The error names the policy that does not allow the URL.
    pub fn check(&self, url: &str) -> Result<(), String> {
        match self.0.iter().find(|(_, patterns)| !allows(patterns, url)) {
            Some((policy, _)) => {
                Err(format!("TenantPolicy {policy} does not allow the source {}", redacted(url)))
            }
            None => Ok(()),
        }
    }
}

/// A URL must match no pattern with `!`, and one of the others.
fn allows(patterns: &[String], url: &str) -> bool {
    let url = canonical(url.split(['?', '#']).next().unwrap_or_default());
    // A server may resolve these to a path that the pattern does not cover.
    let is_plain = !url.contains('\\') && !url.split('/').any(|it| it == "." || it == "..");
    let matches = |pattern: &str| match pattern {
        "*" => true,
        _ => Syntax::ArgoPath.matches(&canonical(pattern), &url),
    };
    let (denied, allowed): (Vec<_>, Vec<_>) = patterns.iter().partition(|it| it.starts_with('!'));
    is_plain && !denied.iter().any(|it| matches(&it[1..])) && allowed.iter().any(|it| matches(it))
}

/// The host and the path of a repository, which its SSH and HTTPS addresses have in common.
pub fn repository(url: &str) -> String {
    let url = canonical(url);
    let rest = url.split_once("://").map_or(url.as_str(), |(_, rest)| rest);
    let (authority, path) = rest.split_once('/').unwrap_or((rest, ""));
    let has_port = |(_, port): &(&str, &str)| port.parse::<u16>().is_ok();
    let host = authority.rsplit_once(':').filter(has_port).map_or(authority, |(host, _)| host);
    format!("{host}/{path}")
}

/// One spelling for all URLs of a repository: lower case, and without a user, a default port, escapes
/// and `.git`.
fn canonical(url: &str) -> String {
    let url = url.trim().to_lowercase();
    let (scheme, rest) = match (url.split_once("://"), url.split_once(':')) {
        (Some((scheme, rest)), _) => (scheme, rest.to_owned()),
        // `git@host:path`
        (None, Some((host, path))) if !host.contains('/') => ("ssh", format!("{host}/{path}")),
        _ => return url,
    };
    let (authority, path) = rest.split_once('/').unwrap_or((&rest, ""));
    let host = authority.rsplit('@').next().unwrap_or_default();
    let port = PORTS.iter().find(|(name, _)| *name == scheme).map(|(_, port)| *port);
    let host = port.and_then(|it| host.strip_suffix(it)).unwrap_or(host).trim_end_matches('.');
    let path = unescaped(path).to_lowercase();
    let parts: Vec<_> =
        [host].into_iter().chain(path.split('/').filter(|it| !it.is_empty())).collect();
    format!("{scheme}://{}", parts.join("/").trim_end_matches(".git"))
}

fn unescaped(path: &str) -> String {
    let mut parts = path.split('%');
    let mut plain = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let byte = part.get(..2).and_then(|it| u8::from_str_radix(it, 16).ok());
        match byte.filter(u8::is_ascii) {
            Some(byte) => plain.extend([char::from(byte)].into_iter().chain(part[2..].chars())),
            None => plain.extend(['%'].into_iter().chain(part.chars())),
        }
    }
    plain
}

#[cfg(test)]
mod tests {
    use super::*;

    const PATTERNS: [&str; 4] = [
        "https://*.example.com/shop/**",
        "git@git.example.com:shop/*",
        "oci://registry.example.com/charts",
        "!https://git.example.com/shop/secret",
    ];

    fn is_allowed(url: &str) -> bool {
        allows(&PATTERNS.map(str::to_owned), url)
    }

    #[test]
    fn spellings_of_an_allowed_repository_pass() {
        for url in [
            "https://git.example.com/shop/web",
            "https://jane:token@GIT.example.com:443/shop/group/web.git/",
            "https://git.example.com/shop/My%20Project?ref=main",
            "ssh://git@git.example.com:22/shop/web.git",
            "oci://registry.example.com/charts/",
        ] {
            assert!(is_allowed(url), "{url}");
        }
    }

    #[test]
    fn no_spelling_reaches_another_repository() {
        for url in [
            "http://git.example.com/shop/web",
            "https://git.example.com/shop-other/web",
            "https://git.example.com/shop/../platform",
            "https://git.example.com/shop/%2E%2e/platform",
            "https://git.example.com/shop/..%2Fplatform",
            "https://git.example.com@other.invalid/shop/web",
            "https://other.invalid#.example.com/shop/web",
            "https://other.invalid\\.example.com/shop/web",
            "https://other.invalid/.example.com/shop/web",
            "https://git.example.com./shop//%53ecret.git/",
            "ssh://git@git.example.com/shop/group/web",
            "",
        ] {
            assert!(!is_allowed(url), "{url}");
        }
    }
}
