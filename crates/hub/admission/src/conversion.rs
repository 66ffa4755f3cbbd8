//! Kinds whose versions a webhook converts. The webhook runs on the clusters, and the hub cannot
//! call it. So each object records the version of its fields, and clusters get it in that one.
//!
//! The objects of a learnt kind record it too, since a cluster decides on their storage version.
//! An object of an earlier release has no record. Clusters get it in the storage version.

use kogge_apiserver::{AdmissionRequest, ApiServer, Operation, content, status::Failure};
use kogge_engine::cache::Cache;
use kogge_model::{
    object::{self, annotation},
    well_known::{LAST_APPLIED, RESTORE_NAME_LABEL, WRITTEN_AS},
    yaml::{self, Reading},
};
use serde_json::Value;

use super::{invalid, invalid_value};

pub(super) fn review(
    request: &mut AdmissionRequest,
    cache: &Cache,
    server: Option<&ApiServer>,
) -> Result<Vec<String>, Failure> {
    if request.resource.kind == "CustomResourceDefinition" {
        return Ok(Vec::from_iter(new_storage_version(&request.object, &request.old, cache)));
    }
    if !request.resource.has_webhook && !request.resource.is_fallback
        || request.operation == Operation::Delete
    {
        return Ok(Vec::new());
    }
    let refuse = |why: String| {
        let cause = invalid_value("apiVersion".to_owned(), request.resource.api_version(), &why);
        invalid(request, vec![cause])
    };
    let decided = if request.old.is_null() { of_new(request) } else { of_changed(request, server) };
    let (version, warning) = decided.map_err(refuse)?;
    let annotations = &mut request.object["metadata"]["annotations"];
    match version {
        Some(version) => annotations[WRITTEN_AS] = version.into(),
        None => _ = annotations.as_object_mut().and_then(|it| it.remove(WRITTEN_AS)),
    }
    Ok(Vec::from_iter(warning))
}

/// The version to record, and a warning.
type Decided = Result<(Option<String>, Option<String>), String>;

fn of_new(request: &AdmissionRequest) -> Decided {
    let new = &request.object;
    let written = request.resource.api_version();
    match annotation(new, WRITTEN_AS) {
        Some(other) if other != written && request.resource.has_webhook => Err(format!(
            "the object was exported with its fields of {other}; set that apiVersion, or remove the \
             annotation {WRITTEN_AS}"
        )),
        // The backup of an earlier release has the stored fields under the preferred version.
        None if object::label(new, RESTORE_NAME_LABEL).is_some() => Ok((None, None)),
        _ => Ok((Some(written.to_owned()), None)),
    }
}

fn of_changed(request: &AdmissionRequest, server: Option<&ApiServer>) -> Decided {
    let AdmissionRequest { object: new, old, resource, .. } = request;
    let written = resource.api_version();
    let recorded = annotation(old, WRITTEN_AS);
    let kept = recorded.map(str::to_owned);
    let present = recorded.unwrap_or(resource.stored_as());
    if content(new).eq(content(old)) && (recorded.is_none() || !is_whole(request)) {
        return Ok((kept, None));
    }
    if present == written || is_whole(request) || recorded.is_none() && was_written_as(old, written)
    {
        return Ok((Some(written.to_owned()), None));
    }
    if !resource.has_webhook {
        return Ok((kept, None));
    }
    let why = format!(
        "the hub cannot call the conversion webhook of {}, and the object has the fields of \
         {present}; change it in that version, or apply all of it as {written} without the \
         annotation {WRITTEN_AS}",
        resource.qualified()
    );
    // Clusters accept such an object, though a field may mean something else there.
    let fits_both = |server: &ApiServer| {
        let registry = server.registry();
        let mut all = registry.iter().chain(registry.stored());
        let other = all.find(|it| it.api_version() == present && it.plural == resource.plural);
        other.is_some_and(|it| it.fits(new)) && resource.fits(old)
    };
    if server.is_some_and(fits_both) { Ok((kept, Some(why))) } else { Err(why) }
}

/// The whole object that a client applies or sends, as it wrote it. `None` for other patches.
pub(super) fn manifest(request: &AdmissionRequest) -> Option<Value> {
    let [before, now] = [&*request.old, &request.object].map(|it| annotation(it, LAST_APPLIED));
    let body = || str::from_utf8(&request.body).ok().filter(|_| !request.is_partial);
    let text = now.filter(|_| before != now).or_else(body)?;
    Some(yaml::documents(text, Reading::Kubectl).ok()?.pop()?.value)
}

/// Whether the client applies a manifest. An edit or a patch starts from the stored fields instead.
fn is_whole(request: &AdmissionRequest) -> bool {
    let [before, now] = [&*request.old, &request.object].map(|it| annotation(it, LAST_APPLIED));
    manifest(request).is_some_and(|manifest| {
        let version = request.resource.api_version();
        manifest["apiVersion"] == version
            && manifest["kind"] == request.resource.kind
            && annotation(&manifest, WRITTEN_AS).is_none_or(|it| it == version)
            && (before != now || object::resource_version(&manifest).is_empty())
            && content(&manifest).any(|(field, _)| field != "kind")
    })
}

/// Whether an object of an earlier release got its content in a version.
fn was_written_as(stored: &Value, api_version: &str) -> bool {
    let managers = stored["metadata"]["managedFields"].as_array().into_iter().flatten();
    let sets = managers.filter(|it| it["apiVersion"] == api_version);
    let mut fields = sets.filter_map(|it| it["fieldsV1"].as_object()).flat_map(|it| it.keys());
    fields.any(|it| !matches!(it.as_str(), "f:metadata" | "f:status"))
}

/// The warning for a definition that gives objects without a record another version.
fn new_storage_version(new: &Value, old: &Value, cache: &Cache) -> Option<String> {
    let storage = |definition: &Value| {
        let mut versions = definition["spec"]["versions"].as_array()?.iter();
        Some(versions.find(|it| it["storage"] == true)?["name"].as_str()?.to_owned())
    };
    let before = storage(old)?;
    let now = storage(new)?;
    if before == now || new["spec"]["conversion"]["strategy"] != "Webhook" {
        return None;
    }
    let group = object::text(new, "/spec/group");
    let kind = object::text(new, "/spec/names/kind");
    cache.all(group, kind).iter().any(|(_, stored)| !stored.mentions(WRITTEN_AS)).then(|| {
        format!(
            "the hub cannot call the conversion webhook: clusters now get each {kind} without the \
             annotation {WRITTEN_AS} as {now} with its fields of {before}; write these objects again \
             as {now}"
        )
    })
}
