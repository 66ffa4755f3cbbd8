//! The requests of users to a read-only cluster. Pure.
//!
//! kogge may impersonate nobody there. So the hub's own RBAC decides, and the agent's rights do the read.

use http::{Method, Request, header};
use kogge_api::fleet::{HUB_DECIDES, OUTSIDE_ROLE};
use kogge_apiserver::{
    Options, RequestInfo, User,
    status::{Cause, Failure},
};

/// A GET of these subresources reaches into a container or a kubelet.
const CONNECTIONS: [&str; 4] = ["attach", "exec", "portforward", "proxy"];

/// The hub's answer whether a user may make a request.
pub type Authorizer = dyn Fn(&User, &RequestInfo) -> bool + Send + Sync;

/// Whether a request can change nothing.
pub(super) fn is_read<B>(request: &Request<B>) -> bool {
    let info = RequestInfo::parse(request.method(), request.uri().path(), false);
    let subresource = info.subresource.split('/').next().unwrap_or_default();
    request.method() == Method::GET
        && !request.headers().contains_key(header::UPGRADE)
        && !CONNECTIONS.contains(&subresource)
}

/// Asks for the right to a read. `is_withheld` selects the namespaces in which a role is not enough.
pub(super) fn authorize<B>(
    request: &Request<B>,
    user: &User,
    allows: &Authorizer,
    is_withheld: &dyn Fn(&str) -> bool,
) -> Result<(), Failure> {
    let path = request.uri().path();
    // The cluster must not read another resource from the path than the hub does.
    let plain = path.to_ascii_lowercase().replace("%3a", ":");
    if plain.contains('%')
        || plain.contains("//")
        || plain.split('/').any(|it| it == "." || it == "..")
    {
        return Err(Failure::bad_request("the path may not contain escapes, \"//\" or \"..\""));
    }
    let is_watch = Options::parse(request.uri().query().unwrap_or_default())?.watch;
    let mut info = RequestInfo::parse(&Method::GET, path, is_watch);
    info.namespace = info.namespace.filter(|it| !is_withheld(it));
    if allows(user, &info) {
        return Ok(());
    }
    let subject = subject(&info, path);
    let scope = info.namespace.map(|it| format!(" in namespace {it}")).unwrap_or_default();
    let why = "on a read-only cluster, your roles on the hub decide";
    let message = format!("User {:?} cannot {} {subject}{scope}: {why}", user.name, info.verb);
    Err(Failure::forbidden(message).causes(vec![Cause::new(HUB_DECIDES, "", why)]))
}

/// Replaces a cluster's own denial, which names kogge's account and no way out.
pub(super) fn outside_role(cluster: &str, target: &str) -> Failure {
    let path = target.split('?').next().unwrap_or_default();
    let subject = subject(&RequestInfo::parse(&Method::GET, path, false), path);
    let way = match subject.as_str() {
        "secrets" => {
            "An admin can add them with kogge join --read-secrets, or the chart's readSecrets"
        }
        "pods/log" => "An admin can add them with kogge join --read-logs, or the chart's readLogs",
        _ => "An admin of the cluster can bind a further role to kogge's ServiceAccount",
    };
    let message = format!("on cluster {cluster}, kogge's read-only role lacks {subject}. {way}");
    Failure::forbidden(message).causes(vec![Cause::new(OUTSIDE_ROLE, "", way)])
}

fn subject(info: &RequestInfo, path: &str) -> String {
    match (info.is_resource, info.subresource.as_str()) {
        (false, _) => path.to_owned(),
        (true, "") => info.resource.clone(),
        (true, subresource) => format!("{}/{subresource}", info.resource),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The user may get and list pods in two namespaces, of which the cluster reserves `vault`.
    #[track_caller]
    fn check(target: &str, want: u16) {
        let allows = |_: &User, info: &RequestInfo| {
            ["get", "list"].contains(&info.verb.as_str())
                && (info.resource.as_str(), info.subresource.as_str()) == ("pods", "")
                && matches!(info.namespace.as_deref(), Some("shop" | "vault"))
        };
        let request = Request::get(target).body(()).unwrap();
        let answer = authorize(&request, &User::system("ann"), &allows, &|it| it == "vault");
        assert_eq!(answer.map_or_else(|it| it.code, |()| 200), want, "{target}");
    }

    #[test]
    fn hub_decides_on_the_verb_the_kind_and_the_namespace() {
        check("/api/v1/namespaces/shop/pods?limit=5", 200);
        check("/api/v1/namespaces/shop/pods/web", 200);
        check("/api/v1/namespaces/shop/pods?watch=1", 403);
        check("/api/v1/namespaces/shop/pods/web/log", 403);
        check("/api/v1/namespaces/shop/secrets", 403);
        check("/api/v1/namespaces/vault/pods", 403);
        check("/api/v1/pods", 403);
        check("/metrics", 403);
        check("/api/v1/namespaces/shop/pods/web%2Flog", 400);
        check("/api/v1/namespaces/shop/pods/..", 400);
    }

    #[test]
    fn connections_into_pods_and_nodes_are_no_reads() {
        let is_read = |request: http::request::Builder| is_read(&request.body(()).unwrap());
        assert!(is_read(Request::get("/api/v1/namespaces/a/pods/proxy/log")));
        assert!(!is_read(Request::get("/api/v1/nodes/a/proxy/exec/b")));
        assert!(!is_read(Request::get("/api/v1/namespaces/a/pods/b/exec")));
        assert!(!is_read(Request::get("/api/v1/pods").header("upgrade", "websocket")));
        assert!(!is_read(Request::delete("/api/v1/nodes/a")));
    }
}
