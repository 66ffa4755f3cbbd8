//! One request, and the part of its answer that must be equal on both servers.

use std::{collections::BTreeSet, path::Path};

use http::{Request, header};
use kogge_client::{Client, forward::warnings};
use kogge_model::object::{self, items, text};
use serde_json::{Value, json};

pub const NAMESPACE: &str = "judge";
pub const JSON: &str = "application/json";

/// The fields that each server fills in its own way.
const OWN: [&str; 13] = [
    "uid",
    "resourceVersion",
    "creationTimestamp",
    "deletionTimestamp",
    "time",
    "lastTransitionTime",
    "lastPhaseTransitionTime",
    "clusterIP",
    "clusterIPs",
    "nodePort",
    "healthCheckNodePort",
    "ipFamilies",
    "ipFamilyPolicy",
];

const HUB_ANNOTATIONS: [&str; 3] =
    ["deployment.kubernetes.io/revision", "kogge.dev/assigned-node-ports", "kogge.dev/written-as"];

/// Kubernetes names the schema of a definition by a path that only its internal type has.
const INTERNAL_SCHEMA: &str = "spec.validation.";
const SCHEMA: &str = "spec.versions[0].schema.";

pub struct Server(pub Client);

#[derive(Debug, Default, PartialEq)]
pub struct Answer {
    pub code: u16,
    pub reason: String,
    /// Fields and reasons.
    pub causes: BTreeSet<(String, String)>,
    /// Null for a failure.
    pub object: Value,
}

/// The texts of an answer. Only some cases compare them.
pub type Texts = Vec<String>;

impl Server {
    pub async fn at(kubeconfig: &Path) -> Self {
        let text = std::fs::read_to_string(kubeconfig).unwrap();
        let server = Self(kogge_client::from_kubeconfig_without_proxy(&text).await.unwrap());
        let namespace = json!({"metadata": {"name": NAMESPACE, "labels": {"team": "a"}}});
        assert_eq!(server.send("POST", "/api/v1/namespaces", JSON, &namespace).await.0.code, 201);
        server
    }

    /// The path of an object's collection. `None` if the kind is not served.
    pub async fn collection(&self, it: &Value) -> Option<String> {
        let resource = self.0.resource(text(it, "/apiVersion"), text(it, "/kind")).await.ok()?;
        let namespace =
            Some(object::namespace(it)).filter(|it| !it.is_empty()).unwrap_or(NAMESPACE);
        Some(resource.path(if resource.namespaced { namespace } else { "" }, None))
    }

    /// A string as the body is sent as it is.
    pub async fn send(
        &self,
        method: &str,
        path: &str,
        media: &str,
        body: &Value,
    ) -> (Answer, Texts) {
        let body = body.as_str().map_or_else(
            || if body.is_null() { String::new() } else { body.to_string() },
            str::to_owned,
        );
        let request =
            Request::builder().method(method).uri(path).header(header::CONTENT_TYPE, media);
        let request = request
            .header(header::USER_AGENT, "judge")
            .header(header::ACCEPT, JSON)
            .body(body.into())
            .unwrap();
        let (head, body) = self.0.forward(request).await.unwrap().into_parts();
        let mut object: Value =
            serde_json::from_slice(&body.collect_bytes().await.unwrap()).unwrap_or_default();
        let code = head.status.as_u16();
        let mut texts = warnings(&head.headers);
        // This advice is the hub's own.
        texts.retain(|it| !it.contains("Policy selects") && !it.contains("policy selects"));
        if head.status.is_success() {
            keep_own_writes(&mut object);
            neutralize(&mut object);
            return (Answer { code, object, ..Answer::default() }, texts);
        }
        texts.push(text(&object, "/message").to_owned());
        let causes = items(&object, "/details/causes").iter().map(|it| {
            (text(it, "/field").replace(INTERNAL_SCHEMA, SCHEMA), text(it, "/reason").to_owned())
        });
        (
            Answer {
                code,
                // Clients give this reason to a 404 in plain text.
                reason: object["reason"]
                    .as_str()
                    .unwrap_or(if code == 404 { "NotFound" } else { "" })
                    .to_owned(),
                causes: causes.collect(),
                object: Value::Null,
            },
            texts,
        )
    }
}

/// The real server runs no controllers, and the hub does.
fn keep_own_writes(object: &mut Value) {
    let is_review = text(object, "/kind").ends_with("Review");
    let Some(Value::Object(metadata)) = object.get_mut("metadata") else { return };
    if let Some(Value::Object(all)) = metadata.get_mut("annotations") {
        all.retain(|name, _| !HUB_ANNOTATIONS.contains(&name.as_str()));
    }
    if let Some(Value::Array(owners)) = metadata.get_mut("managedFields") {
        owners.retain(|it| it["manager"] == "judge" && !is_review);
        for it in &mut *owners {
            disown_annotations(&mut it["fieldsV1"]);
        }
        owners.sort_by_key(|it| format!("{} {}", it["operation"], it["subresource"]));
    }
    metadata.retain(|_, it| *it != json!({}) && *it != json!([]));
}

fn disown_annotations(fields: &mut Value) {
    let Some(Value::Object(metadata)) = fields.get_mut("f:metadata") else { return };
    if let Some(Value::Object(all)) = metadata.get_mut("f:annotations") {
        all.retain(|name, _| {
            name != "." && !HUB_ANNOTATIONS.contains(&name.trim_start_matches("f:"))
        });
    }
    metadata.retain(|name, it| name != "f:annotations" || *it != json!({}));
    if metadata.is_empty() {
        fields.as_object_mut().and_then(|it| it.remove("f:metadata"));
    }
}

pub fn neutralize(value: &mut Value) {
    match value {
        Value::Object(fields) => {
            // In `managedFields` a dot owns a list or map as such, apart from its content.
            let is_own = |name: &str| name == "." || OWN.contains(&name.trim_start_matches("f:"));
            fields.retain(|name, it| !is_own(name) || it == "None");
            fields.values_mut().for_each(neutralize);
        }
        Value::Array(all) => all.iter_mut().for_each(neutralize),
        _ => {}
    }
}

impl Answer {
    /// Describes the first difference from the real server's answer.
    pub fn difference(&self, real: &Self) -> Option<String> {
        if (self.code, &self.reason) != (real.code, &real.reason) {
            return Some(format!(
                "{} {} {:?}, not {} {} {:?}",
                self.code, self.reason, self.causes, real.code, real.reason, real.causes
            ));
        } else if self.causes != real.causes {
            let [more, fewer] = [(self, real), (real, self)]
                .map(|(a, b)| a.causes.difference(&b.causes).collect::<Vec<_>>());
            return Some(format!("the causes have {more:?} and lack {fewer:?}"));
        }
        first_difference("", &self.object, &real.object)
    }
}

fn first_difference(path: &str, hub: &Value, real: &Value) -> Option<String> {
    match (hub, real) {
        _ if hub == real => None,
        (Value::Object(a), Value::Object(b)) => {
            // The owners follow from the other fields.
            let mut names: Vec<_> = a.keys().chain(b.keys()).collect();
            names.sort_by_key(|it| *it == "metadata");
            names
                .into_iter()
                .find_map(|it| first_difference(&format!("{path}.{it}"), &hub[it], &real[it]))
        }
        (Value::Array(a), Value::Array(b)) if a.len() == b.len() => {
            a.iter().zip(b).find_map(|it| first_difference(&format!("{path}[]"), it.0, it.1))
        }
        _ => Some(format!("{path} is {:.300}, not {:.300}", hub.to_string(), real.to_string())),
    }
}
