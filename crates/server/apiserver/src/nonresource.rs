//! Answers non-resource paths: health, version, metrics, discovery and OpenAPI.

use http::{Response, request::Parts};
use serde_json::json;

use crate::{
    body::Body,
    discovery,
    openapi::Kind,
    registry::{Resource, Verbs},
    request::RequestInfo,
    response::{self, typed},
    state::State,
    status::Failure,
};

/// Whether a path must answer also while the server is overloaded.
pub(crate) fn is_probe(path: &str) -> bool {
    let first = path.split('/').find(|it| !it.is_empty());
    matches!(first, Some("healthz" | "livez" | "readyz" | "version" | "metrics"))
}

pub(crate) async fn serve(
    state: &State,
    parts: &Parts,
    info: &RequestInfo,
) -> Result<Response<Body>, Failure> {
    if info.verb != "get" && info.verb != "head" {
        return Err(Failure::method_not_allowed());
    }
    let path: Vec<&str> = info.path.split('/').filter(|it| !it.is_empty()).collect();
    match path.as_slice() {
        ["healthz" | "livez" | "readyz", ..] => Ok(health(parts, path[0])),
        ["version"] => Ok(response::json(200, &version(&state.config.git_version), true)),
        ["metrics"] => {
            let busy =
                || Failure::new(503, "ServiceUnavailable", "too many scrapes at the same time");
            let text = state.metrics.registry.scrape().await.ok_or_else(busy)?;
            Ok(typed(200, kogge_metrics::CONTENT_TYPE, Body::whole(text)))
        }
        ["api" | "apis", ..] => discovery::serve(&state.registry(), &path, &parts.headers),
        ["openapi", below @ ..] => openapi(state, below, parts),
        [] => Ok(response::json(200, &json!({"paths": paths(state)}), true)),
        _ => Err(Failure::no_such_resource()),
    }
}

fn openapi(state: &State, path: &[&str], parts: &Parts) -> Result<Response<Body>, Failure> {
    let registry = state.registry();
    let writable = registry.iter().filter(|it| it.verbs != Verbs::ReadOnly);
    let kinds: Vec<Kind> = writable.map(|it| described(it)).collect();
    state.openapi.serve(&kinds, path, &parts.headers)
}

fn described(resource: &Resource) -> Kind<'_> {
    Kind {
        group: &resource.group,
        version: &resource.version,
        kind: &resource.kind,
        plural: &resource.plural,
        namespaced: resource.is_namespaced(),
        create_only: resource.verbs == Verbs::CreateOnly,
        no_collection: resource.verbs == Verbs::NoCollection,
        status: resource.status,
        scale: resource.scale.is_some(),
        schema: resource.custom.then_some(&resource.open_api),
    }
}

/// A server that answers has opened its store and loaded its kinds.
fn health(parts: &Parts, which: &str) -> Response<Body> {
    let verbose = crate::options::pairs(parts.uri.query().unwrap_or_default())
        .any(|(key, _)| key == "verbose");
    let text = if verbose {
        format!("[+]ping ok\n[+]store ok\n[+]kinds ok\n{which} check passed\n")
    } else {
        "ok".into()
    };
    typed(200, "text/plain; charset=utf-8", Body::whole(text))
}

fn version(git_version: &str) -> serde_json::Value {
    let mut numbers = git_version.trim_start_matches('v').split('.');
    let major = numbers.next().unwrap_or("1");
    let minor = numbers.next().unwrap_or("0");
    json!({
        "major": major, "minor": minor, "gitVersion": git_version, "gitCommit": "",
        "gitTreeState": "clean", "buildDate": "1970-01-01T00:00:00Z", "goVersion": "",
        "compiler": "", "platform": "linux/amd64",
    })
}

fn paths(state: &State) -> Vec<String> {
    let registry = state.registry();
    let mut paths = vec!["/api".to_owned(), "/api/v1".into(), "/apis".into()];
    for group in registry.groups() {
        paths.push(format!("/apis/{group}"));
        paths.extend(registry.versions(group).iter().map(|it| format!("/apis/{group}/{it}")));
    }
    let others =
        ["/healthz", "/livez", "/metrics", "/openapi/v2", "/openapi/v3", "/readyz", "/version"];
    paths.extend(others.map(str::to_owned));
    paths
}
