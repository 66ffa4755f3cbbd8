//! Recognises remote bases: paths of a kustomization that are on another host.
//!
//! kustomize tries to read a path as a URL before it looks for a file, and then passes it to git. A
//! directory with the name `file:` could therefore give access to the repositories of this machine.

use percent_encoding::percent_decode_str;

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
const GITHUB: [&str; 3] = ["gh:", "github.com:", "github.com/"];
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
        Access::Network if is_web => Place::Network,
        _ if path.contains("://") || path.contains("::") => {
            Place::Refused("is neither a path of the repository nor an https URL")
        }
        _ => Place::Repository,
    }
}

/// A directory of another Git repository.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Base {
    pub repository: Checkout,
    pub path: String,
    /// The URL has a form that no file has, such as `repository//path`.
    pub is_certain: bool,
}

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Checkout {
    pub url: String,
    /// Empty for the default branch.
    pub reference: String,
    pub has_submodules: bool,
}

/// Splits a path of [`Place::Network`] by the rules of kustomize. `None` if it names no repository.
pub(super) fn base_of(given: &str) -> Option<Base> {
    let (address, query) = given.split_once('?').unwrap_or((given, ""));
    let address = after(address, "git::").unwrap_or(address);
    let (server, rest) = if let Some(rest) = GITHUB.into_iter().find_map(|it| after(address, it)) {
        ("https://github.com", rest)
    } else {
        let host = address.find("://")? + "://".len();
        address.split_at(host + address[host..].find('/')?)
    };
    let rest = rest.trim_start_matches('/');
    let segment_end = |from: usize| rest[from..].find('/').map_or(rest.len(), |it| from + it);
    let marked = (rest.find("_git/").map(|it| segment_end(it + "_git/".len())))
        .or_else(|| rest.find("//"))
        .or_else(|| format!("{rest}/").find(".git/").map(|it| it + ".git".len()));
    let end = marked.or_else(|| Some(segment_end(rest.find('/')? + 1)))?;
    let parameter = |name: &str| {
        let mut pairs = query.split('&').filter_map(|it| it.split_once('='));
        let (_, value) = pairs.find(|(key, value)| *key == name && !value.is_empty())?;
        Some(percent_decode_str(value).decode_utf8_lossy().into_owned())
    };
    let is_false = |it: String| ["0", "f", "false"].contains(&it.to_lowercase().as_str());
    let repository = Checkout {
        url: format!("{server}/{}", &rest[..end]),
        reference: parameter("ref").or_else(|| parameter("version")).unwrap_or_default(),
        has_submodules: !parameter("submodules").is_some_and(is_false),
    };
    let path = crate::path::normal(&rest[end..])?;
    let is_file = [".yaml", ".yml", ".json"].iter().any(|it| path.ends_with(it));
    Some(Base { repository, path, is_certain: marked.is_some() && !is_file })
}

/// The rest of `text` after a prefix in any case.
pub(super) fn after<'a>(text: &'a str, prefix: &str) -> Option<&'a str> {
    let (start, rest) = text.split_at_checked(prefix.len())?;
    start.eq_ignore_ascii_case(prefix).then_some(rest)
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

    #[test]
    fn url_is_split_into_repository_path_and_reference() {
        for (given, expected) in [
            ("https://h/a/b", "https://h/a/b  "),
            ("https://u:p@h:1/a/b/c/d?ref=v1", "https://u:p@h:1/a/b c/d v1"),
            ("https://h/a/b/c//d/?timeout=9&ref=x%2Fy", "https://h/a/b/c d x/y"),
            ("git::https://h/a.git/b?version=v1", "https://h/a.git b v1"),
            ("https://h/a/b/c.git", "https://h/a/b/c.git  "),
            ("https://h/a/a.github.io/.gitops", "https://h/a/a.github.io .gitops "),
            ("https://h/a/b/_git/c/d", "https://h/a/b/_git/c d "),
            ("GitHub.com/a/b/c", "https://github.com/a/b c "),
            ("github.com:a/b//c", "https://github.com/a/b c "),
        ] {
            let Base { repository: it, path, .. } = base_of(given).unwrap();
            assert_eq!(format!("{} {path} {}", it.url, it.reference), expected);
            assert!(it.has_submodules);
        }
        assert!(!base_of("https://h/a/b?submodules=false").unwrap().repository.has_submodules);
        for given in ["https://h", "https://h/a.yaml", "https://h/a/b//../c"] {
            assert_eq!(base_of(given), None, "{given}");
        }
    }
}
