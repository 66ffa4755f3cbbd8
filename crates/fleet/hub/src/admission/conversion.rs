//! Kinds whose versions a webhook converts. The webhook runs on the clusters, and the hub cannot
//! call it. Clusters get each object in the storage version, so its fields must fit that one.

use kogge_apiserver::{AdmissionRequest, ApiServer, Operation, status::Failure};
use kogge_engine::cache::Cache;
use kogge_model::object;
use serde_json::Value;

use super::{invalid, invalid_value};

/// The label of restored objects. A backup has each object in the preferred version.
const RESTORED: &str = "velero.io/restore-name";

pub(super) fn review(
    request: &AdmissionRequest,
    cache: &Cache,
    server: Option<&ApiServer>,
) -> Result<Vec<String>, Failure> {
    let (new, old) = (&request.object, &request.old);
    if request.resource.kind == "CustomResourceDefinition" {
        return Ok(new_storage_version(new, old, cache).into_iter().collect());
    }
    let Some(stored) = request.resource.unconverted_to() else { return Ok(Vec::new()) };
    let is_new = request.operation == Operation::Create;
    if request.operation == Operation::Delete || !is_new && content(new).eq(content(old)) {
        return Ok(Vec::new());
    }
    let written = request.resource.api_version();
    let why = format!(
        "the hub cannot call the conversion webhook of {}, and clusters get the object as \
         {stored}; write it in that version, or make {written} the storage version",
        request.resource.qualified()
    );
    let is_restored = is_new && object::label(new, RESTORED).is_some();
    // Clusters accept such an object, though a field may mean something else there.
    let fits_both = |server: &ApiServer| {
        let (registry, plural) = (server.registry(), &request.resource.plural);
        let storage =
            registry.stored().find(|it| it.api_version() == stored && it.plural == *plural);
        storage.is_some_and(|it| it.fits(new)) && (is_new || request.resource.fits(old))
    };
    if is_restored || was_written_as(old, written) || server.is_some_and(fits_both) {
        return Ok(vec![why]);
    }
    Err(invalid(request, vec![invalid_value("apiVersion".to_owned(), written, &why)]))
}

fn content(object: &Value) -> impl Iterator<Item = (&String, &Value)> {
    let fields = object.as_object().into_iter().flatten();
    fields.filter(|it| !matches!(it.0.as_str(), "metadata" | "status"))
}

/// Whether a stored object got its content in a version. It stays writable in that one.
fn was_written_as(stored: &Value, api_version: &str) -> bool {
    let managers = stored["metadata"]["managedFields"].as_array().into_iter().flatten();
    let sets = managers.filter(|it| it["apiVersion"] == api_version);
    let mut fields = sets.filter_map(|it| it["fieldsV1"].as_object()).flat_map(|it| it.keys());
    fields.any(|it| !matches!(it.as_str(), "f:metadata" | "f:status"))
}

/// The warning for a definition that gives stored objects another version.
fn new_storage_version(new: &Value, old: &Value, cache: &Cache) -> Option<String> {
    let storage = |definition: &Value| {
        let mut versions = definition["spec"]["versions"].as_array()?.iter();
        Some(versions.find(|it| it["storage"] == true)?["name"].as_str()?.to_owned())
    };
    let (before, now) = (storage(old)?, storage(new)?);
    if before == now || new["spec"]["conversion"]["strategy"] != "Webhook" {
        return None;
    }
    let (group, kind) = (object::text(new, "/spec/group"), object::text(new, "/spec/names/kind"));
    (!cache.all(group, kind).is_empty()).then(|| {
        format!(
            "the hub cannot call the conversion webhook: clusters now get each stored {kind} as \
             {now} with its fields of {before}; write these objects again as {now}"
        )
    })
}
