//! The audit log of a real API server: the proof of the requests that a client has sent.

use std::fs;

use kogge_model::object::{number, text};
use serde_json::Value;
use tempfile::TempDir;

use super::Options;

/// It leaves out Kubernetes' own components. A watch is logged at its start and at its end.
const POLICY: &str = "apiVersion: audit.k8s.io/v1
kind: Policy
omitStages: [RequestReceived]
rules:
- {level: None, users: ['system:apiserver']}
- {level: Metadata}
";

/// The log of one control plane. It must outlive that control plane.
#[derive(Debug)]
pub struct AuditLog(TempDir);

/// A request, as the API server has logged it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Audited {
    /// The user who has signed in, and not the impersonated one.
    pub user: String,
    pub agent: String,
    pub verb: String,
    /// Such as `pods` or `pods/log`. Empty for a path such as `/version`.
    pub resource: String,
    pub name: String,
    pub uri: String,
    pub code: i64,
}

impl AuditLog {
    /// Adds the flags for a new log to the options of a control plane.
    pub fn enable(options: &mut Options) -> Self {
        let dir = tempfile::tempdir().expect("a temporary folder");
        let policy = dir.path().join("policy.yaml");
        fs::write(&policy, POLICY).expect("written");
        options.apiserver.extend([
            format!("--audit-policy-file={}", policy.display()),
            format!("--audit-log-path={}", dir.path().join("audit.log").display()),
        ]);
        Self(dir)
    }

    /// Returns the requests so far, the oldest first.
    pub fn requests(&self) -> Vec<Audited> {
        let log = fs::read_to_string(self.0.path().join("audit.log")).expect("the log exists");
        // The server may be writing the last line.
        let whole = log.split_inclusive('\n').filter(|it| it.ends_with('\n'));
        whole.map(|it| Audited::of(&serde_json::from_str(it).expect("an event"))).collect()
    }

    /// Like [`Self::requests`], for one user.
    pub fn requests_of(&self, user: &str) -> Vec<Audited> {
        self.requests().into_iter().filter(|it| it.user == user).collect()
    }
}

impl Audited {
    fn of(event: &Value) -> Self {
        let field = |path| text(event, path).to_owned();
        let resource = [field("/objectRef/resource"), field("/objectRef/subresource")].join("/");
        Self {
            user: field("/user/username"),
            agent: field("/userAgent"),
            verb: field("/verb"),
            resource: resource.trim_end_matches('/').to_owned(),
            name: field("/objectRef/name"),
            uri: field("/requestURI"),
            code: number(event, "/responseStatus/code").unwrap_or_default(),
        }
    }

    /// Whether the request could change something, also if it was refused. A GET can do that
    /// through some subresources.
    pub fn is_write(&self) -> bool {
        let reaches_pods = ["/attach", "/exec", "/portforward", "/proxy"];
        !["get", "list", "watch"].contains(&self.verb.as_str())
            || reaches_pods.iter().any(|it| self.resource.ends_with(it))
    }
}
