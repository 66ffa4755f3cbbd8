//! Fetches the submodules of a commit, and theirs. Each URL has a cache inside the repository's.
//!
//! The URLs come from the repository's content, so they get no more rights than the URL that the
//! user wrote. Credentials stay with their host. A repository from the network reads no local one.

use gix::{ObjectId, objs::tree::EntryKind, url::Scheme};

use crate::{
    error::{ComposeError, FetchError, Source},
    objects::{Entry, copy},
    path::{join, lies_in, normal},
    reference::Reference,
    remote::{Credentials, Remote},
    repository::Repository,
    tree::Tree,
};

/// The most submodules of a GitRepository, nested ones included.
const MAX_SUBMODULES: usize = 100;
const LIST: &str = ".gitmodules";

struct Submodule {
    /// From the root of the outermost repository.
    path: String,
    url: String,
    branch: Option<String>,
    commit: ObjectId,
}

/// Copies the trees of all submodules into the store of `tree`, and returns their entries, outer
/// ones first. If `sparse` has paths, it skips the submodules outside of them.
pub(crate) fn fetch(
    repository: &Repository,
    tree: &Tree,
    remote: &Remote,
    sparse: &[String],
    skips_inactive: bool,
) -> Result<Vec<Entry>, ComposeError> {
    let is_needed = |path: &str| {
        sparse.is_empty() || sparse.iter().any(|it| lies_in(path, it) || lies_in(it, path))
    };
    let mut entries = Vec::new();
    let mut to_fetch = listed(tree, "", &remote.url, skips_inactive)?;
    let mut urls = Vec::new();
    while let Some(it) = to_fetch.pop() {
        if !is_needed(&it.path) {
            continue;
        }
        let failed = |source: Source| ComposeError::Submodule { path: it.path.clone(), source };
        if entries.len() == MAX_SUBMODULES {
            return Err(failed(format!("the limit is {MAX_SUBMODULES} submodules").into()));
        }
        let module = fetch_one(repository, &it, remote).map_err(failed)?;
        let from = module.objects().map_err(failed)?;
        let to = tree.objects().map_err(failed)?;
        copy(&from, &to, module.id(), remote.quota.as_deref()).map_err(failed)?;
        to_fetch.extend(listed(&module, &it.path, &it.url, skips_inactive)?);
        entries.push((it.path, EntryKind::Tree, module.id()));
        urls.push(it.url);
    }
    repository.retain_submodules(&urls);
    Ok(entries)
}

fn fetch_one(
    repository: &Repository,
    submodule: &Submodule,
    home: &Remote,
) -> Result<Tree, Source> {
    let remote = remote_of(&submodule.url, home)?;
    let cache = repository.submodule(&submodule.url)?;
    let commit = submodule.commit.to_string();
    let pinned = Some(commit.clone());
    let branch = submodule.branch.clone();
    cache.fetch(&remote, &Reference { commit: pinned, branch, ..Reference::default() })?;
    Ok(cache.tree(&commit, "")?)
}

/// The submodules of the repository at `url`, which is at the path `at`.
fn listed(
    tree: &Tree,
    at: &str,
    url: &str,
    skips_inactive: bool,
) -> Result<Vec<Submodule>, ComposeError> {
    let read = || -> Result<Vec<Submodule>, Source> {
        let store = tree.objects()?;
        let root = store.find_tree(tree.id())?;
        if root.find_entry(LIST).is_none() {
            return Ok(Vec::new());
        }
        // The parser's error repeats a line, which may contain credentials.
        let list = String::from_utf8_lossy(&tree.read(LIST)?).parse::<gix::config::File>();
        let list = list.map_err(|_| "it is not in the format of git's configuration")?;
        let mut found = Vec::new();
        for section in list.sections_by_name("submodule").into_iter().flatten() {
            let value = |name: &str| section.value(name).map(|it| it.to_string());
            let Some(path) = value("path").and_then(|it| normal(&it)) else { continue };
            let link = root.lookup_entry(path.split('/'))?.filter(|it| it.mode().is_commit());
            // git also skips a section whose submodule was removed.
            let Some(link) = link else { continue };
            if value("update").is_some_and(|it| it == "none") && skips_inactive {
                continue;
            }
            let resolved = value("url").and_then(|it| resolve(url, &it));
            found.push(Submodule {
                url: resolved
                    .ok_or_else(|| format!("the url of {path} is missing or has no host"))?,
                path: join(at, &path),
                branch: value("branch").filter(|it| it != "."),
                commit: link.object_id(),
            });
        }
        Ok(found)
    };
    read().map_err(|source| ComposeError::SubmoduleList { file: join(at, LIST), source })
}

/// Resolves a URL that starts with `./` or `../` against `base`. `None` if it would leave the host.
fn resolve(base: &str, url: &str) -> Option<String> {
    if !url.starts_with("./") && !url.starts_with("../") {
        return Some(url.to_owned());
    }
    let (host, path) = match base.split_once("://") {
        Some((scheme, rest)) => {
            let (host, path) = rest.split_once('/').unwrap_or((rest, ""));
            (format!("{scheme}://{host}/"), path)
        }
        None if base.starts_with('/') => ("/".to_owned(), base),
        // `git@host:path`
        None => {
            let (host, path) = base.split_once(':')?;
            (format!("{host}:{}", if path.starts_with('/') { "/" } else { "" }), path)
        }
    };
    Some(host + &normal(&format!("{path}/{url}"))?)
}

/// The remote of a submodule of the GitRepository at `home`.
fn remote_of(url: &str, home: &Remote) -> Result<Remote, FetchError> {
    let remote = Remote { url: url.to_owned(), ..home.clone() };
    home.allowed
        .check(url)
        .map_err(|reason| FetchError::BadUrl { url: remote.redacted(), reason })?;
    let ours = home.parsed()?;
    let theirs = remote.parsed()?;
    if theirs.scheme == Scheme::File && ours.scheme != Scheme::File {
        let reason = "only a repository on the hub's machine may have a submodule there".to_owned();
        return Err(FetchError::BadUrl { url: remote.redacted(), reason });
    }
    let [our_name, their_name] = [&ours, &theirs].map(|it| it.host().map(str::to_ascii_lowercase));
    let is_same_server =
        ours.scheme == theirs.scheme && ours.port_or_default() == theirs.port_or_default();
    // SSH sends no secret, so the key may be used on any port of the host.
    if our_name == their_name && (is_same_server || theirs.scheme == Scheme::Ssh) {
        return Ok(remote);
    }
    let credentials = Credentials { ca: home.credentials.ca.clone(), ..Credentials::default() };
    Ok(Remote { credentials, ..remote })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::remote::Access;

    #[test]
    fn relative_urls_stay_on_the_host_of_their_repository() {
        for (base, url, expected) in [
            ("https://h/team/shop.git", "../base.git", Some("https://h/team/base.git")),
            ("https://h:1/team/shop/", "../../all/base", Some("https://h:1/all/base")),
            ("https://h/shop", "./base", Some("https://h/shop/base")),
            ("ssh://git@h/team/shop", "../base", Some("ssh://git@h/team/base")),
            ("git@h:team/shop", "../../base", Some("git@h:base")),
            ("file:///srv/shop", "../base", Some("file:///srv/base")),
            ("/srv/shop", "../base", Some("/srv/base")),
            ("https://h/shop", "https://other/base", Some("https://other/base")),
            ("https://h/shop", "../../other/base", None),
        ] {
            assert_eq!(resolve(base, url).as_deref(), expected, "{url} in {base}");
        }
    }

    #[test]
    fn credentials_go_only_to_their_host() {
        let credentials = Credentials { password: Some("x".into()), ..Credentials::default() };
        let home = Remote { credentials, ..Remote::new("https://h/shop") };
        for (url, has_them) in [
            ("https://H:443/base", true),
            ("git@h:base", true),
            ("http://h/base", false),
            ("https://h:8443/base", false),
            ("https://h@other/base", false),
            ("git@other:base", false),
        ] {
            let remote = remote_of(url, &home).unwrap();
            assert_eq!(remote.credentials.password.is_some(), has_them, "{url}");
        }
    }

    #[test]
    fn repository_from_the_network_has_no_local_submodule() {
        for access in [Access::Machine, Access::Network] {
            let home = Remote { access, ..Remote::new("https://h/shop") };
            for url in ["file:///srv/git/x", "/srv/git/x", "x", "ext::sh -c x"] {
                assert!(matches!(remote_of(url, &home), Err(FetchError::BadUrl { .. })), "{url}");
            }
        }
    }
}
