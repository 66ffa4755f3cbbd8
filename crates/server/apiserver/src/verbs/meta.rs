//! Checks and metadata that all kinds share when an object is written.

use kogge_model::well_known;
use serde_json::{Map, Value};

use super::input;
use crate::{
    admission::Scrutiny,
    authz::{EscalationCheck, escalation::RoleWrite},
    call::Call,
    crd, depth,
    fields::{self, Write},
    object::{self, meta, remove_meta, set_meta},
    options::FieldValidation,
    schema::{definition, intake, rules, validate, warnings},
    status::{Cause, Failure},
};

/// The source of the new `managedFields`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum FieldOwners {
    /// The caller owns the fields that changed.
    Record,
    /// Server-side apply has computed them.
    Known,
}

/// Decodes the body as an object of the requested kind.
pub(super) fn read_object(call: &mut Call) -> Result<Value, Failure> {
    let object = input::object(call)?;
    check_kind(call, object)
}

pub(super) fn check_kind(call: &Call, mut object: Value) -> Result<Value, Failure> {
    let resource = &call.resource;
    let Some(fields) = object.as_object_mut() else {
        return Err(Failure::bad_request("the body is not an object"));
    };
    let given = |field: &str| fields.get(field).and_then(Value::as_str).unwrap_or_default();
    let kind = given("kind");
    let version = given("apiVersion");
    if !version.is_empty() && version != resource.api_version {
        return Err(Failure::bad_request(format!(
            "the API version in the data ({version}) does not match the expected API version ({})",
            resource.api_version
        )));
    }
    if !kind.is_empty() && kind != resource.kind {
        return Err(Failure::bad_request(format!(
            "the kind in the data ({kind}) does not match the expected kind ({})",
            resource.kind
        )));
    }
    fields.insert("kind".into(), resource.kind.clone().into());
    fields.insert("apiVersion".into(), resource.api_version.clone().into());
    if fields.get("metadata").is_none_or(Value::is_null) {
        fields.insert("metadata".into(), Map::new().into());
    }
    if !fields["metadata"].is_object() {
        return Err(Failure::bad_request("metadata: not an object"));
    }
    Ok(object)
}

/// Checks types, handles unknown fields and sets defaults. This is the first step after decoding.
pub(super) fn normalize(call: &mut Call, object: &mut Value) -> Result<(), Failure> {
    let resource = call.resource.clone();
    let mut found = call.duplicates.clone();
    if let Some(ty) = resource.ty() {
        found.extend(intake::intake(resource.kind_named(), ty, object)?);
    }
    match call.options.field_validation {
        FieldValidation::Strict if !found.is_empty() => {
            Err(intake::strict(resource.kind_named(), &found))
        }
        FieldValidation::Warn => {
            call.notice(found, Vec::new());
            Ok(())
        }
        FieldValidation::Strict | FieldValidation::Ignore => Ok(()),
    }
}

/// Checks that name and namespace of the body match the path. Sets them if they are missing.
pub(super) fn check_identity(
    call: &Call,
    object: &mut Value,
    name: Option<&str>,
) -> Result<(), Failure> {
    match call.namespace() {
        Some(namespace) => {
            let given = meta(object, "namespace");
            if !given.is_empty() && given != namespace {
                return Err(Failure::bad_request(format!(
                    "the namespace of the provided object does not match the namespace sent on \
                     the request: {given:?} is not {namespace:?}"
                )));
            }
            set_meta(object, "namespace", namespace);
        }
        None => drop(remove_meta(object, "namespace")),
    }
    let Some(name) = name else { return Ok(()) };
    let given = meta(object, "name");
    if !given.is_empty() && given != name {
        return Err(Failure::bad_request(format!(
            "the name of the object ({given}) does not match the name on the URL ({name})"
        )));
    }
    set_meta(object, "name", name);
    Ok(())
}

/// Copies the metadata that only the server may set from `live` to its replacement `object`. Checks
/// the uid and resourceVersion of `object`.
pub(super) fn carry_over(call: &Call, object: &mut Value, live: &Value) -> Result<(), Failure> {
    let resource = &call.resource;
    let name = meta(live, "name");
    let stale = |why: &str| Failure::stale(&resource.group, &resource.plural, name, why);
    let given = meta(object, "uid");
    let is = meta(live, "uid");
    if !given.is_empty() && given != is {
        return Err(stale(&format!(
            "Precondition failed: UID in precondition: {given}, UID in object meta: {is}"
        )));
    }
    let given = meta(object, "resourceVersion");
    if !matches!(given, "" | "0") && call.stored_version(given) != meta(live, "resourceVersion") {
        return Err(stale(
            "the object has been modified; please apply your changes to the latest version and \
             try again",
        ));
    }
    let fields = [
        "uid",
        "creationTimestamp",
        "deletionTimestamp",
        "deletionGracePeriodSeconds",
        "generation",
        "generateName",
        "resourceVersion",
    ];
    for field in fields {
        match live["metadata"].get(field) {
            Some(value) => set_meta(object, field, value.clone()),
            None => drop(remove_meta(object, field)),
        }
    }
    remove_meta(object, "selfLink");
    if object::is_terminating(live) {
        let before = object::finalizers(live);
        if let Some(added) = object::finalizers(object).iter().find(|it| !before.contains(it)) {
            let cause = forbidden_finalizer(added);
            return Err(Failure::invalid(&resource.group, &resource.kind, name, vec![cause]));
        }
    }
    Ok(())
}

fn forbidden_finalizer(added: &str) -> Cause {
    Cause::new(
        "FieldValueForbidden",
        "metadata.finalizers",
        format!(
            "Forbidden: no new finalizers can be added if the object is being deleted, found new \
             finalizers []string{{{added:?}}}"
        ),
    )
}

/// Sets field owners and defaults, and validates. These are the last steps before the store.
pub(super) fn finish(
    call: &mut Call,
    mut object: Value,
    live: Option<&Value>,
    owners: FieldOwners,
) -> Result<Value, Failure> {
    drop_empty_metadata(&mut object);
    let resource = call.resource.clone();
    if let Some(ty) = resource.ty() {
        // Admission may have added fields that need defaults.
        intake::complete(resource.kind_named(), ty, &mut object);
    }
    if owners == FieldOwners::Record {
        record_owner(call, &mut object, live);
    }
    let mut causes = check_meta(call, &object, live.is_none());
    causes.extend(depth::new_fault(&object, live));
    if let Some(ty) = resource.ty() {
        let new = resource.stored_form(&object);
        let old = live.map(|it| resource.stored_form(it));
        let check = |old| validate::validate(resource.stored_kind(), ty, &new, old);
        let mut faults = check(old.as_deref());
        // An earlier release may have accepted the object by fewer rules.
        if call.scrutiny == Scrutiny::Restoring && !resource.custom && !faults.is_empty() {
            let mut spared = check(None);
            spared.retain(|it| it.field.starts_with("metadata.") || !is_acted_on(call, &object));
            faults.retain(|it| !spared.contains(it));
            call.notice(spared.iter().map(Cause::as_warning).collect(), Vec::new());
        }
        causes.extend(faults);
    }
    if crd::is_definition(&call.resource) {
        causes.extend(crd::check(&object));
    }
    if call.scrutiny != Scrutiny::Own {
        let (mut broken, mut warnings) = rules_of_definitions(call, &object, live, &causes);
        if call.scrutiny == Scrutiny::Restoring {
            warnings.extend(broken.drain(..).map(|it| it.as_warning()));
        }
        causes.append(&mut broken);
        call.notice(warnings, Vec::new());
    }
    check_escalation(call, &object, live)?;
    if !causes.is_empty() {
        let resource = &call.resource;
        let name = meta(&object, "name");
        return Err(Failure::invalid(&resource.group, &resource.kind, name, causes));
    }
    warn(call, &object, live);
    Ok(object)
}

/// Whether this server relies on the validity of an object itself.
fn is_acted_on(call: &Call, object: &Value) -> bool {
    call.resource.group == well_known::RBAC_GROUP
        || call.state.enforcer().is_some_and(|it| it.enforces(object))
}

/// Makes the caller the owner of the fields that it has changed.
pub(super) fn record_owner(call: &Call, object: &mut Value, live: Option<&Value>) {
    let Some(ty) = call.resource.ty() else { return };
    let manager = call.field_manager();
    let write = writer(call, &manager);
    match live {
        Some(_) => fields::on_update(live, object, ty, &write),
        None => fields::on_create(object, ty, &write),
    }
}

/// Checks a custom resource by its rules in CEL, and a definition beyond the needs of this server.
/// Returns the faults, and warnings.
fn rules_of_definitions(
    call: &Call,
    object: &Value,
    live: Option<&Value>,
    known: &[Cause],
) -> (Vec<Cause>, Vec<String>) {
    if crd::is_definition(&call.resource) {
        return definition::review(object, live, known);
    }
    let Some(programs) = &call.resource.rules else { return Default::default() };
    rules::validate(&call.resource.open_api, programs, object, live, known)
}

/// Adds warnings about probable mistakes when an object is created or its generation changes.
/// Updates of pods cause none, since only programs update them.
fn warn(call: &mut Call, object: &Value, live: Option<&Value>) {
    let resource = &call.resource;
    let generation = |it: &Value| it["metadata"]["generation"].as_i64();
    let is_new = live.is_none_or(|live| {
        !resource.is("", "pods")
            && (generation(live).is_none() || generation(live) != generation(object))
    });
    if is_new && call.info.subresource.is_empty() {
        let found = warnings::of(resource.stored_kind(), &resource.stored_form(object));
        call.notice(found, Vec::new());
    }
}

/// Checks that a role or binding grants only rights that the caller has.
fn check_escalation(call: &Call, object: &Value, live: Option<&Value>) -> Result<(), Failure> {
    if call.resource.group != well_known::RBAC_GROUP {
        return Ok(());
    }
    let rights = EscalationCheck { rbac: call.state.rbac.clone() };
    rights.check(&RoleWrite {
        user: &call.user,
        resource: &call.resource.plural,
        namespace: call.namespace().unwrap_or_default(),
        name: meta(object, "name"),
        object,
        old: live.unwrap_or(&Value::Null),
    })
}

/// Removes empty metadata fields.
fn drop_empty_metadata(object: &mut Value) {
    let Some(meta) = object.get_mut("metadata").and_then(Value::as_object_mut) else { return };
    meta.retain(|_, value| match value {
        Value::Null => false,
        Value::Object(map) => !map.is_empty(),
        Value::Array(list) => !list.is_empty(),
        Value::String(text) => !text.is_empty(),
        _ => true,
    });
}

/// Validates the metadata. The name is only checked on creation.
fn check_meta(call: &Call, object: &Value, is_new: bool) -> Vec<Cause> {
    let mut causes = Vec::new();
    let name = meta(object, "name");
    if !is_new {
        return validate::metadata(object);
    }
    if name.is_empty() {
        causes.push(Cause::new(
            "FieldValueRequired",
            "metadata.name",
            "Required value: name or generateName is required",
        ));
    } else if let Some(why) = call.resource.name_rule.check(name) {
        let message = format!("Invalid value: {name:?}: {why}");
        causes.push(Cause::invalid("metadata.name", message));
    }
    let prefix = meta(object, "generateName");
    // A generated name continues its prefix.
    let whole = prefix.trim_end_matches('-');
    // As in Kubernetes, the prefix of an Event may end with a dot.
    let is_checked =
        !prefix.is_empty() && call.resource.kind != "Event" && call.scrutiny != Scrutiny::Restoring;
    if let Some(why) = call.resource.name_rule.check(whole).filter(|_| is_checked) {
        causes.push(Cause::invalid(
            "metadata.generateName",
            format!("Invalid value: {prefix:?}: {why}"),
        ));
    }
    causes.extend(validate::metadata(object));
    causes
}

/// The entry of `managedFields` for this call.
pub(super) fn writer<'a>(call: &'a Call, manager: &'a str) -> Write<'a> {
    Write {
        manager,
        api_version: &call.resource.api_version,
        now: call.state.now(),
        subresource: &call.info.subresource,
        has_status: call.resource.status,
    }
}
