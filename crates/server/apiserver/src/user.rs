//! The user of a request.

use std::collections::BTreeMap;

use kogge_model::well_known::{AUTHENTICATED, CLUSTER_ADMINS, MASTERS};

/// The user in those certificates.
pub const ADMIN: &str = "kogge-admin";
pub const UNAUTHENTICATED: &str = "system:unauthenticated";
pub const ANONYMOUS: &str = "system:anonymous";
/// The key of [`User::extra`] for the URIs among the names of a client certificate.
pub const CERTIFICATE_URIS: &str = "authentication.kogge.dev/certificate-uris";
/// The user of requests from the server to itself.
pub(crate) const APISERVER: &str = "system:apiserver";

/// An authenticated or anonymous caller.
#[derive(Clone, Debug, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct User {
    pub name: String,
    pub uid: String,
    pub groups: Vec<String>,
    pub extra: BTreeMap<String, Vec<String>>,
}

impl User {
    /// An authenticated caller with a name and groups. Adds `system:authenticated`.
    pub fn new(name: impl Into<String>, groups: impl IntoIterator<Item = String>) -> Self {
        let mut groups: Vec<String> = groups.into_iter().collect();
        if !groups.iter().any(|it| it == AUTHENTICATED) {
            groups.push(AUTHENTICATED.into());
        }
        Self { name: name.into(), groups, ..Self::default() }
    }

    /// A component of the system, in the group `system:masters`.
    pub fn system(name: impl Into<String>) -> Self {
        Self::new(name, [MASTERS.to_owned()])
    }

    pub fn anonymous() -> Self {
        Self { name: ANONYMOUS.into(), groups: vec![UNAUTHENTICATED.into()], ..Self::default() }
    }

    pub fn is_in(&self, group: &str) -> bool {
        self.groups.iter().any(|it| it == group)
    }

    pub fn is_master(&self) -> bool {
        self.is_in(MASTERS)
    }

    /// Checks a name and groups from a certificate request or an ID token. Refuses the identities
    /// that only the server assigns, and names that a cluster could take for one of them.
    pub fn check_unreserved(&self) -> Result<(), String> {
        let is_open = |it: &String| it == AUTHENTICATED || it == "system:monitoring";
        let groups = self.groups.iter().filter(|it| !is_open(it)).map(|it| ("group", it));
        for (kind, name) in [("user", &self.name)].into_iter().chain(groups) {
            if name.starts_with("system:") || name == ADMIN || name == CLUSTER_ADMINS {
                return Err(format!("the {kind} {name:?} is reserved"));
            }
            // The headers of an impersonation lose the spaces around a name.
            if name.trim() != name || name.contains(char::is_control) {
                return Err(format!("the {kind} {name:?} has outer spaces or control characters"));
            }
        }
        Ok(())
    }
}
