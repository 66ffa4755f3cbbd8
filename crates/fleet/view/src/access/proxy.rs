//! The subresource `clusters/proxy`, as in Karmada, and its short form `/clusters/NAME/`.

use bytes::Bytes;
use http::{Request, Response, Uri, header};
use kogge_api::kind::CLUSTER;
use kogge_apiserver::{Body, RequestInfo, User, status::Failure};

use super::ClusterApis;
use crate::CLUSTER_API_VERSION;

/// Expands `/clusters/NAME/PATH` to the subresource, so that RBAC and audit treat both alike.
pub fn expand(uri: &Uri) -> Option<Uri> {
    let rest = uri.path_and_query()?.as_str().strip_prefix("/clusters/")?;
    let (name, target) = rest.split_at(rest.find(['/', '?']).unwrap_or(rest.len()));
    format!("{}{target}", prefix(name)).parse().ok().filter(|_| !name.is_empty())
}

fn prefix(cluster: &str) -> String {
    format!("/apis/{CLUSTER_API_VERSION}/clusters/{cluster}/proxy")
}

pub(crate) fn handles(info: &RequestInfo) -> bool {
    info.group == CLUSTER.group && info.resource == "clusters" && info.subresource == "proxy"
}

pub async fn answer(
    apis: &ClusterApis,
    user: &User,
    info: &RequestInfo,
    request: Request<Bytes>,
) -> Result<Response<Body>, Failure> {
    let name = info.name.as_deref().unwrap_or_default();
    let api = apis.get(name).ok_or_else(|| Failure::not_found(CLUSTER.group, "clusters", name))?;
    let rest = below(request.uri(), &prefix(name))?;
    let target = format!("/{}", rest.trim_start_matches('/'));
    let mut response = api.forward(user, &target, request).await?;
    let location = response.headers().get(header::LOCATION).and_then(|it| it.to_str().ok());
    let location = location.filter(|it| it.starts_with('/'));
    if let Some(location) = location.and_then(|it| format!("/clusters/{name}{it}").parse().ok()) {
        response.headers_mut().insert(header::LOCATION, location);
    }
    Ok(response)
}

/// The path and query after a prefix. Refuses paths that lead out of it, since the hub has
/// authorized only the prefix.
pub(crate) fn below<'a>(uri: &'a Uri, prefix: &str) -> Result<&'a str, Failure> {
    let decoded = uri.path().to_ascii_lowercase().replace("%2e", ".").replace("%2f", "/");
    if decoded.split('/').any(|it| it == "..") {
        return Err(Failure::bad_request(r#"the path may not contain "..""#));
    }
    let rest = uri.path_and_query().and_then(|it| it.as_str().strip_prefix(prefix));
    rest.ok_or_else(Failure::no_such_resource)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn check(uri: &str, want: Result<&str, u16>) {
        let uri: Uri = uri.parse().unwrap();
        let uri = expand(&uri).unwrap_or(uri);
        assert_eq!(below(&uri, &prefix("eu")).map_err(|it| it.code), want);
    }

    #[test]
    fn both_forms_lead_to_the_same_path() {
        check("/clusters/eu/api/v1/pods?watch=1", Ok("/api/v1/pods?watch=1"));
        check("/apis/cluster.karmada.io/v1alpha1/clusters/eu/proxy/version", Ok("/version"));
        check("/clusters/eu?a=..", Ok("?a=.."));
        check("/clusters//eu", Err(404));
    }

    #[test]
    fn path_stays_below_the_authorized_one() {
        check("/clusters/eu/../us", Err(400));
        check("/clusters/eu/a%2F%2E%2e/us", Err(400));
        // A RoleBinding of one namespace could allow this path.
        check("/apis/cluster.karmada.io/v1alpha1/namespaces/a/clusters/eu/proxy/api", Err(404));
    }
}
