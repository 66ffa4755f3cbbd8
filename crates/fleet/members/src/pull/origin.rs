//! Refuses agents with a certificate of another hub.
//!
//! Two hubs may have the keys of one fleet, but only one of them has its store. Agents obey the hub
//! whose store admitted them. The other hub must not take them for its own.

use std::{
    collections::BTreeSet,
    sync::{Arc, Mutex},
};

use kogge_apiserver::{User, user::CERTIFICATE_URIS};
use kogge_model::locks;

/// The refused clusters, so that each is logged only once. Cheap to clone.
#[derive(Clone, Default)]
pub struct ForeignAgents(Arc<Mutex<BTreeSet<String>>>);

impl ForeignAgents {
    /// Returns why `hub` refuses the certificate of a cluster, if it does.
    pub fn check(&self, hub: &str, cluster: &str, user: &User) -> Option<String> {
        let uris = user.extra.get(CERTIFICATE_URIS);
        let uri = uris.and_then(|it| it.first()).map(String::as_str);
        let why = foreign_issuer(hub, cluster, uri)?;
        if locks::lock(&self.0).insert(cluster.to_owned()) {
            tracing::warn!(target: "kogge_hub::pull::origin", cluster, "an agent was refused: {why}");
        }
        Some(why)
    }
}

/// The URI in a certificate, which names the hub that issued it and the cluster.
pub(crate) fn certificate_uri(hub: &str, cluster: &str) -> String {
    format!("kogge://{hub}/cluster/{cluster}")
}

/// Returns why `hub` refuses the certificate of a cluster with this URI, if it does.
pub(crate) fn foreign_issuer(hub: &str, cluster: &str, uri: Option<&str>) -> Option<String> {
    if uri == Some(&certificate_uri(hub, cluster)) {
        return None;
    }
    let issuer = uri.and_then(|it| it.strip_prefix("kogge://")?.split('/').next());
    let issuer = issuer.map_or_else(|| "no hub".to_owned(), |it| format!("hub {it}"));
    Some(format!(
        "the certificate of {cluster} was issued by {issuer}, but this is hub {hub}, which has the \
         same keys and another store; start it with its former identity: kogge hub --identity FILE, \
         with an empty --data-dir"
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn check(uri: Option<&str>, want: Option<&str>) {
        let why = foreign_issuer("one", "eu", uri);
        assert_eq!(why.is_some(), want.is_some(), "{why:?}");
        let why = why.unwrap_or_default();
        let want = want.unwrap_or_default();
        assert!(why.starts_with(want), "{why}");
    }

    #[test]
    fn only_certificates_of_this_hub_are_accepted() {
        check(Some(&certificate_uri("one", "eu")), None);
        check(
            Some(&certificate_uri("two", "eu")),
            Some("the certificate of eu was issued by hub two, but this is hub one, which has the"),
        );
        check(
            Some(&certificate_uri("one", "us")),
            Some("the certificate of eu was issued by hub one"),
        );
        check(Some("https://one"), Some("the certificate of eu was issued by no hub"));
        check(None, Some("the certificate of eu was issued by no hub"));
    }
}
