//! The requests that leave the tunnel of a read-only agent.
//!
//! The agent's own client may write its Lease and its Secret, and read that Secret. The hub may do
//! neither, whatever rights the agent has.

use bytes::Bytes;
use http::{Method, Request, header};

const WRITE: &str = "the agent is read-only, so it forwards only plain reads";
const OWN_SECRET: &str = "the agent does not forward the Secret with its identity";

/// With any other subresource, such as `proxy`, a GET could change something.
const SUBRESOURCES: [&str; 3] = ["log", "scale", "status"];

/// Refuses all but plain reads. Hides the Secrets with the name `own_secret`, also in lists.
pub fn only_reads(
    request: &mut Request<Bytes>,
    own_secret: Option<&str>,
) -> Result<(), &'static str> {
    let mut names = request.headers().keys();
    let is_special =
        names.any(|it| it == header::UPGRADE || it.as_str().starts_with("impersonate-"));
    // Names of roles have colons. Any other escape could hide a part of the path.
    let path = request.uri().path().replace("%3A", ":");
    let segments: Vec<&str> = path.trim_end_matches('/').split('/').skip(1).collect();
    let is_plain = segments.iter().all(|it| !["", ".", ".."].contains(it) && !it.contains('%'));
    if request.method() != Method::GET || is_special || !is_plain {
        return Err(WRITE);
    }
    let (is_core, rest) = match segments.as_slice() {
        ["api", _, rest @ ..] => (true, rest),
        ["apis", _, _, rest @ ..] => (false, rest),
        _ => return Ok(()),
    };
    let rest = match rest {
        ["watch" | "proxy", ..] => return Err(WRITE),
        ["namespaces", _, inside @ ..] => inside,
        _ => rest,
    };
    match (rest, own_secret.filter(|_| is_core)) {
        (["secrets"], Some(own)) => leave_out(request, own),
        (["secrets", name, ..], Some(own)) if *name == own => Err(OWN_SECRET),
        ([] | [_] | [_, _], _) => Ok(()),
        ([_, _, subresource], _) if SUBRESOURCES.contains(subresource) => Ok(()),
        _ => Err(WRITE),
    }
}

/// Encodes the whole query again, since a server drops a selector that it cannot decode.
fn leave_out(request: &mut Request<Bytes>, name: &str) -> Result<(), &'static str> {
    let mut selector = format!("metadata.name!={name}");
    let mut query = form_urlencoded::Serializer::new(String::new());
    for (key, value) in form_urlencoded::parse(request.uri().query().unwrap_or_default().as_bytes())
    {
        if key != "fieldSelector" {
            query.append_pair(&key, &value);
        } else if !value.is_empty() {
            selector = format!("{selector},{value}");
        }
    }
    let query = query.append_pair("fieldSelector", &selector).finish();
    let target = format!("{}?{query}", request.uri().path());
    *request.uri_mut() = target.parse().map_err(|_| OWN_SECRET)?;
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pass(request: http::request::Builder) -> Result<String, &'static str> {
        let mut request = request.body(Bytes::new()).unwrap();
        only_reads(&mut request, Some("own")).map(|()| request.uri().to_string())
    }

    #[test]
    fn plain_reads_pass_unchanged() {
        for path in [
            "/version",
            "/apis/apps/v1",
            "/api/v1/namespaces/shop",
            "/api/v1/pods?watch=true",
            "/api/v1/namespaces/shop/pods/web/log",
            "/api/v1/namespaces/shop/secrets/other",
            "/apis/rbac.authorization.k8s.io/v1/clusterroles/system%3Anode",
        ] {
            assert_eq!(pass(Request::get(path)).as_deref(), Ok(path));
        }
    }

    #[test]
    fn writes_upgrades_proxies_and_impersonation_are_refused() {
        let lease = "/apis/coordination.k8s.io/v1/namespaces/kogge-system/leases/agent";
        for request in [
            Request::put(lease),
            Request::patch("/api/v1/namespaces/kogge-system/secrets/own"),
            Request::get(lease).header("upgrade", "websocket"),
            Request::get(lease).header("impersonate-user", "ann"),
            Request::get("/api/v1/nodes/a/proxy"),
            Request::get("/api/v1/namespaces/shop/services/web/proxy/log"),
            Request::get("/api/v1/namespaces/shop/pods/web/exec"),
            Request::get("/api/v1/namespaces/shop/pods/web%2Fexec"),
            Request::get("/api/v1/watch/secrets"),
            Request::get("//api/v1/secrets"),
            Request::get("/version/../api/v1/secrets"),
        ] {
            assert_eq!(pass(request), Err(WRITE));
        }
    }

    #[test]
    fn own_secret_is_neither_read_nor_listed() {
        assert_eq!(pass(Request::get("/api/v1/namespaces/a/secrets/own/")), Err(OWN_SECRET));
        let hidden = "fieldSelector=metadata.name%21%3Down";
        assert_eq!(pass(Request::get("/api/v1/secrets")), Ok(format!("/api/v1/secrets?{hidden}")));
        let list = "/api/v1/namespaces/a/secrets";
        assert_eq!(
            pass(Request::get(format!("{list}?field%53elector=type%3Da;&watch=1"))),
            Ok(format!("{list}?watch=1&{hidden}%2Ctype%3Da%3B"))
        );
    }
}
