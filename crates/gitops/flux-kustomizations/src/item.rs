//! An object from Git, as it is sent to the hub.

use base64::{Engine as _, engine::general_purpose::STANDARD};
use kogge_git::RenderedObject;
use kogge_model::{ObjectKey, Resource, object};
use kogge_owners::ignore::IgnoreRules;
use serde_json::{Map, Value};

use super::memory::Manifest;

pub(super) struct Item {
    pub key: ObjectKey,
    pub resource: Resource,
    pub value: Value,
    /// The paths of `spec.ignore` for this object.
    pub ignored: Vec<String>,
    /// The field managers whose changes an Application ignores.
    pub ignored_managers: Vec<String>,
    /// Names the object in messages: `Deployment shop/web (manifests/web.yaml:3)`.
    pub place: String,
}

impl Item {
    pub fn new(rendered: &RenderedObject, resource: Resource, ignore: &IgnoreRules) -> Self {
        let value = normalized(&rendered.value, resource.namespaced);
        Self {
            key: ObjectKey::of(&value),
            resource,
            ignored: ignore.paths(&value),
            ignored_managers: Vec::new(),
            value,
            place: place(rendered),
        }
    }

    pub fn manifest(&self) -> Manifest<'_> {
        Manifest { value: &self.value, ignored: &self.ignored }
    }
}

/// Removes the status, sets the namespace that the kind needs, and moves a Secret's `stringData` to
/// `data`.
///
/// An object without a namespace goes to `default`, as with `kubectl apply`. Flux refuses it.
pub(super) fn normalized(rendered: &Value, namespaced: bool) -> Value {
    let mut value = rendered.clone();
    if let Some(fields) = value.as_object_mut() {
        fields.remove("status");
    }
    let metadata = &mut value["metadata"];
    if !namespaced {
        if let Some(fields) = metadata.as_object_mut() {
            fields.remove("namespace");
        }
    } else if metadata["namespace"].as_str().is_none_or(str::is_empty) {
        metadata["namespace"] = "default".into();
    }
    if value["kind"] == "Secret" && value["apiVersion"] == "v1" {
        encode_string_data(&mut value);
    }
    value
}

/// The API server stores `stringData` in `data`. Fields applied as `stringData` are not owned
/// there, so a key that left Git would stay. Values that are not text stay, and the API server
/// refuses them.
fn encode_string_data(secret: &mut Value) {
    let Some(fields) = secret.as_object_mut() else { return };
    let Some(Value::Object(plain)) = fields.get("stringData") else { return };
    let encoded: Option<Map<String, Value>> = plain
        .iter()
        .map(|(key, value)| Some((key.clone(), STANDARD.encode(value.as_str()?).into())))
        .collect();
    let Some(encoded) = encoded else { return };
    match fields.get_mut("data") {
        Some(Value::Object(data)) => data.extend(encoded),
        None | Some(Value::Null) => {
            fields.insert("data".to_owned(), encoded.into());
        }
        // The API server has to refuse it.
        Some(_) => return,
    }
    fields.remove("stringData");
}

/// Names an object with its file and line.
pub(super) fn place(rendered: &RenderedObject) -> String {
    let namespace = object::namespace(&rendered.value);
    let name = object::name(&rendered.value);
    let name = if namespace.is_empty() { name.to_owned() } else { format!("{namespace}/{name}") };
    let at = if rendered.line == 0 { String::new() } else { format!(":{}", rendered.line) };
    format!("{} {name} ({}{at})", object::text(&rendered.value, "/kind"), rendered.file)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[track_caller]
    fn check(fields: &Value, want: &Value) {
        let mut secret = json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "a"}});
        let mut expected = secret.clone();
        expected["metadata"]["namespace"] = "default".into();
        for (target, fields) in [(&mut secret, fields), (&mut expected, want)] {
            let fields = fields.as_object().unwrap().clone();
            target.as_object_mut().unwrap().extend(fields);
        }
        assert_eq!(normalized(&secret, true), expected);
    }

    #[test]
    fn string_data_becomes_data_and_wins() {
        check(&json!({"stringData": {"user": "admin"}}), &json!({"data": {"user": "YWRtaW4="}}));
        check(
            &json!({"stringData": {"a": "new"}, "data": {"a": "b2xk", "b": "Yg=="}}),
            &json!({"data": {"a": "bmV3", "b": "Yg=="}}),
        );
        check(&json!({"stringData": {}}), &json!({"data": {}}));
    }

    #[test]
    fn string_data_that_is_not_text_stays_unchanged() {
        let number = json!({"stringData": {"port": 5432}});
        check(&number, &number);
        let list = json!({"stringData": {"a": "b"}, "data": []});
        check(&list, &list);
    }

    #[test]
    fn namespace_fits_the_kind_and_status_is_removed() {
        let object = json!({"kind": "Role", "metadata": {"namespace": "shop"}, "status": {}});
        let namespace =
            |namespaced| normalized(&object, namespaced)["metadata"]["namespace"].clone();
        assert_eq!((namespace(true), namespace(false)), (json!("shop"), json!(null)));
        let bare = json!({"kind": "ConfigMap", "metadata": {"name": "a"}});
        assert_eq!(normalized(&bare, true)["metadata"]["namespace"], "default");
        assert_eq!(normalized(&object, true).get("status"), None);
    }
}
