//! The verbs on resources, each in a file. [`serve`] selects one by verb and subresource.

mod approval;
mod binding;
mod computed;
mod configured;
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
mod scale;
mod services;
mod strategy;
mod token;
mod update;
mod watch;
mod write;

use http::Response;

use crate::{body::Body, call::Call, follow, registry::Verbs, selector::Selector, status::Failure};

pub(crate) async fn serve(call: &mut Call) -> Result<Response<Body>, Failure> {
    computed::read_view(call).await?;
    let response = dispatch(call).await;
    // Also after an error: `deletecollection` may have deleted some objects.
    if !call.info.is_read_only() && follow::is_followed(&call.state, &call.resource) {
        follow::catch_up(&call.state, &call.resource);
    }
    response
}

async fn dispatch(call: &mut Call) -> Result<Response<Body>, Failure> {
    let verb = call.info.verb.clone();
    let subresource = call.info.subresource.clone();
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
    let labels = &call.options.label_selector;
    let fields = &call.options.field_selector;
    let selector = Selector::parse(labels, fields, selectable)?;
    Ok(selector.renamed(|it| resource.stored_name(it)).without(call.withheld.clone()))
}
