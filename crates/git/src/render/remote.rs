//! Recognises remote bases: paths of a kustomization that kustomize fetches from another host.
//!
//! kustomize tries to read a path as a URL before it looks for a file, and then passes it to git. A
//! directory with the name `file:` could therefore give access to the repositories of this machine.

use std::net::{IpAddr, SocketAddr};

use kogge_fetch::Gate;

use crate::remote::Access;

/// The place from which kustomize reads a path.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Place {
    Repository,
    /// Another host, over HTTP.
    Network,
    /// A place that a kustomization must not use, with the reason.
    Refused(&'static str),
}

const WEB: [&str; 5] = ["https://", "http://", "gh:", "github.com:", "github.com/"];
const SSH: [&str; 2] = ["ssh://", "git@"];

/// Whether kustomize would read `path` from another host.
pub(super) fn is_url(path: &str) -> bool {
    place_of(path, Access::Machine) == Place::Network
}

/// The first place in which kustomize looks for `path`.
pub(super) fn place_of(path: &str, access: Access) -> Place {
    let path = path.to_ascii_lowercase();
    let url = path.strip_prefix("git::").unwrap_or(&path);
    let starts = |prefixes: &[&str]| prefixes.iter().any(|it| url.starts_with(it));
    let is_web = starts(&WEB);
    match access {
        Access::Machine if is_web || starts(&SSH) => Place::Network,
        Access::Network if starts(&SSH) => {
            Place::Refused("needs SSH, but tenants cannot use the hub's SSH keys; use https")
        }
        Access::Network if is_web && is_closed(url) => {
            Place::Refused("is an address of the hub's own machine, or another closed to tenants")
        }
        Access::Network if is_web => Place::Network,
        _ if path.contains("://") || path.contains("::") => {
            Place::Refused("is neither a path of the repository nor an https URL")
        }
        _ => Place::Repository,
    }
}

/// Whether the host of a URL is a closed address. Go uses no proxy for loopback, so the proxy of the
/// gate cannot give this reason. That proxy checks names and redirects.
fn is_closed(url: &str) -> bool {
    let Some((scheme, rest)) = url.split_once("://") else {
        return false;
    };
    let authority = rest.split(['/', '?', '#', '\\']).next().unwrap_or_default();
    let host = authority.rsplit('@').next().unwrap_or_default();
    let port = host.rsplit_once(':').and_then(|it| it.1.parse().ok());
    let port = port.unwrap_or(if scheme == "https" { 443 } else { 80 });
    let host = match host.strip_prefix('[') {
        Some(address) => address.split(']').next().unwrap_or_default(),
        None => host.split(':').next().unwrap_or_default().trim_end_matches('.'),
    };
    if let Ok(address) = host.parse::<IpAddr>() {
        // kustomize cannot connect to loopback, even if the gate leaves it open.
        return address.to_canonical().is_loopback()
            || Gate::refusal(SocketAddr::new(address, port)).is_some();
    }
    // The last part of a name is never a number. This is another form of an address, such as 127.1
    // or 0x7f000001.
    let last = host.rsplit('.').next().unwrap_or_default();
    last == "localhost" || last.starts_with(|it: char| it.is_ascii_digit())
}

/// Whether a path that is missing from the repository may be a remote base without a scheme, such
/// as `example.com/owner/repository?ref=main`.
pub(super) fn may_be_remote(path: &str) -> bool {
    let first = path.split('/').next().unwrap_or_default();
    path.contains('/') && first.contains('.') && !first.trim_matches('.').is_empty()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn check(path: &str, tenant: &str, owner: &str) {
        for (access, expected) in [(Access::Network, tenant), (Access::Machine, owner)] {
            let found = match place_of(path, access) {
                Place::Repository => "repository",
                Place::Network => "network",
                Place::Refused(_) => "refused",
            };
            assert_eq!(found, expected, "{path} with {access:?}");
        }
    }

    #[test]
    fn remote_bases_are_allowed_by_scheme_and_access() {
        for path in ["a.yaml", "../base//web", "a:b.yaml", "./x"] {
            check(path, "repository", "repository");
        }
        for path in [
            "https://example.com/x?ref=main",
            "HTTPS://example.com/x",
            "git::https://example.com/x",
            "github.com/owner/repository//path",
            "http://example.com:8080/a.yaml",
            "https://192.0.2.7/x",
        ] {
            check(path, "network", "network");
        }
        for path in ["ssh://git@example.com/x", "git@example.com:x", "git::git@example.com:x"] {
            check(path, "refused", "network");
        }
        for path in [
            "file:///srv/git/x",
            "File:///srv/git/x",
            "git::file:///srv/git/x",
            "ext::sh -c x _git/x",
            "git://example.com/x",
        ] {
            check(path, "refused", "refused");
        }
    }

    /// Checks only names and opens no connection.
    #[test]
    fn tenants_cannot_use_remote_bases_on_the_machine_of_the_hub() {
        for host in [
            "localhost",
            "LOCALHOST.:8080",
            "x.localhost",
            "127.0.0.1",
            "127.1",
            "2130706433",
            "0x7f000001",
            "0.0.0.0",
            "[::1]:80",
            "[::ffff:127.0.0.1]",
            "[fe80::1]",
            "169.254.0.1",
            "user@127.0.0.1",
        ] {
            check(&format!("http://{host}/x"), "refused", "network");
        }
    }
}
