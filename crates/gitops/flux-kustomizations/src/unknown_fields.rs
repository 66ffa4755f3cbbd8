//! Drops the unknown fields of Kubernetes' own kinds for a cluster.
//!
//! Flux reads these kinds through their Go types, so repositories have collected such fields unnoticed.
//! A cluster may be newer than the hub's types, so a field goes only if the cluster refuses it.

use std::sync::Arc;

use kogge_flux_core::destination::Destination;
use kogge_model::{ObjectKey, object::text, secrets::holds_secrets, well_known::RBAC_GROUP};
use kogge_schema::{Shape, Type, builtin};
use serde_json::Value;

use super::{build::Rendered, item::normalized};

/// Each field costs a request. An object with more of them is refused.
const MAX_FIELDS: usize = 50;

/// The JSON pointer of an object, and the name of a field in it.
type Field = (String, String);

/// Returns a text for each dropped field.
pub(super) async fn drop_all(to: &Destination, rendered: &mut Rendered) -> Vec<String> {
    let mut dropped = Vec::new();
    for at in 0..rendered.len() {
        let mut fields = if to.is_remote() { of(&rendered[at].value) } else { Vec::new() };
        // A server names only some of the fields in one answer.
        while let Some((holder, name)) = take_refused(to, &rendered[at].value, &mut fields).await {
            let object = &mut Arc::make_mut(rendered)[at].value;
            let key = ObjectKey::of(object);
            object.pointer_mut(&holder).and_then(Value::as_object_mut).map(|it| it.remove(&name));
            let path = format!("{holder}/{name}")[1..].replace('/', ".");
            let field = if holds_secrets(object) { "a field" } else { &path };
            dropped.push(format!("{field} of {key}"));
        }
    }
    dropped
}

fn of(object: &Value) -> Vec<Field> {
    let key = ObjectKey::of(object);
    // Flux sends these as they are. A role without its misspelled `resourceNames` would grant more.
    let is_exact = key.is_definition() || key.group == RBAC_GROUP && key.kind.ends_with("Role");
    let ty = builtin().kind(text(object, "/apiVersion"), &key.kind).filter(|_| !is_exact);
    let mut found = ty.map(|it| unknown(it, object)).unwrap_or_default();
    // An encrypted object must still be refused.
    found.retain(|(holder, name)| {
        !holder.is_empty() || !["apiVersion", "kind", "sops"].contains(&&**name)
    });
    found
}

fn unknown(ty: Type<'_>, value: &Value) -> Vec<Field> {
    let mut found = Vec::new();
    match (ty.shape(), value) {
        (Shape::Object, Value::Object(fields)) if !ty.preserves_unknown() => {
            for (name, value) in fields {
                let Some(ty) = ty.field(name) else {
                    found.push((String::new(), name.clone()));
                    continue;
                };
                found.extend(
                    unknown(ty, value)
                        .into_iter()
                        .map(|(holder, it)| (format!("/{name}{holder}"), it)),
                );
            }
        }
        (Shape::List, Value::Array(items)) => {
            for (at, value) in items.iter().enumerate() {
                let inner = ty.item().into_iter().flat_map(|it| unknown(it, value));
                found.extend(inner.map(|(holder, it)| (format!("/{at}{holder}"), it)));
            }
        }
        _ => {}
    }
    found
}

/// Removes a field from the list that the cluster does not know either.
async fn take_refused(to: &Destination, object: &Value, fields: &mut Vec<Field>) -> Option<Field> {
    if !(1..=MAX_FIELDS).contains(&fields.len()) {
        return None;
    }
    let resource = to.resource(text(object, "/apiVersion"), text(object, "/kind")).await.ok()?;
    let tried = to.dry_run(&resource, &normalized(object, resource.namespaced), None).await;
    let refusal = tried.err()?.fault.to_string();
    let is_named = |(_, name): &Field| refusal.contains(&format!(".{name}: field not declared"));
    Some(fields.remove(fields.iter().position(is_named)?))
}
