//! The verbs on resources, each in a file. [`serve`] selects one by verb and subresource.

mod approval;
mod binding;
mod computed;
mod create;
mod delete;
mod eviction;
mod get;
mod input;
mod list;
mod meta;
mod patch;
mod qos;
mod review;
pub(crate) mod scale;
mod services;
mod strategy;
mod token;
mod update;
mod watch;
mod write;

use http::Response;

use crate::{
    authz::rbac,
    body::Body,
    call::Call,
    crd,
    registry::{Resource, Verbs},
    selector::Selector,
    status::Failure,
    user::APISERVER,
};

pub(crate) async fn serve(call: &mut Call) -> Result<Response<Body>, Failure> {
    computed::read_view(call).await?;
    let response = dispatch(call).await?;
    let writes = !matches!(call.info.verb.as_str(), "get" | "list" | "watch");
    // The task that follows changes writes definitions itself, and must not wait for itself.
    let waits = call.user.name != APISERVER;
    if writes && waits && is_followed(&call.resource) {
        // A client can then use a new kind or role at once.
        call.state.caught_up().await;
    }
    Ok(response)
}

/// Whether the server itself depends on objects of this kind. See the module `follow`.
fn is_followed(resource: &Resource) -> bool {
    resource.group == rbac::GROUP || crd::is_definition(resource)
}

async fn dispatch(call: &mut Call) -> Result<Response<Body>, Failure> {
    let (verb, subresource) = (call.info.verb.clone(), call.info.subresource.clone());
    match (verb.as_str(), subresource.as_str()) {
        ("create", "") if call.resource.is("authentication.k8s.io", "tokenreviews") => {
            token::review(call).await
        }
        ("create", "") if call.resource.verbs == Verbs::CreateOnly => review::review(call),
        ("get", "") => get::get(call),
        ("list", "") => list::list(call),
        ("watch", "") => watch::watch(call),
        ("create", "") => create::create(call).await,
        ("update", "") => update::update(call).await,
        ("patch", "") => patch::patch(call).await,
        ("delete", "") => delete::delete(call).await,
        ("deletecollection", "") => delete::delete_collection(call).await,
        (verb, "status") if call.resource.status => status(call, verb).await,
        (verb, "approval") if approval::is_signing_request(&call.resource) => {
            status(call, verb).await
        }
        (verb, "scale") if call.resource.scale.is_some() => match verb {
            "get" => scale::get_scale(call),
            "update" => scale::update_scale(call).await,
            "patch" => scale::patch_scale(call).await,
            _ => Err(Failure::method_not_allowed()),
        },
        ("create", "binding") if call.resource.is("", "pods") => binding::bind(call).await,
        ("create", "eviction") if call.resource.is("", "pods") => eviction::evict(call).await,
        ("create", "token") if call.resource.is("", "serviceaccounts") => token::request(call),
        ("update", "finalize") if call.resource.is("", "namespaces") => update::update(call).await,
        _ => Err(Failure::no_such_resource()),
    }
}

/// The verbs of a subresource that changes the status.
async fn status(call: &mut Call, verb: &str) -> Result<Response<Body>, Failure> {
    match verb {
        "get" => get::get(call),
        "update" => update::update(call).await,
        "patch" => patch::patch(call).await,
        _ => Err(Failure::method_not_allowed()),
    }
}

/// The selectors of a list, watch or deletecollection.
fn selector(call: &Call) -> Result<Selector, Failure> {
    let resource = &call.resource;
    let selectable = |path: &str| {
        matches!(path, "metadata.name" | "metadata.namespace")
            || resource.selectable.iter().any(|it| it == path)
    };
    Selector::parse(&call.options.label_selector, &call.options.field_selector, selectable)
}
