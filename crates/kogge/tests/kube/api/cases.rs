//! The cases in the YAML files, written from Kubernetes' documentation.
//!
//! A case is a list of steps below its name. A step has one verb, and may have a `query`, a `subresource`,
//! and `texts: true` to compare messages and warnings. An object without a kind is of the kind that
//! the case has defined, or else a ConfigMap. It has the case's name, also in the label `case`.

use std::collections::{BTreeMap, BTreeSet};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use futures::{StreamExt as _, stream};
use kogge_model::{
    json::{entries, items, text},
    yaml::{Reading, documents},
};
use kogge_testkit::{SOON, s3::Proxy, wait_until_async};
use serde_json::{Value, json};

use super::{
    Pair, listed,
    server::{Answer, JSON, Server, Texts},
    webhook,
};

const FILES: [&str; 4] = [
    include_str!("admission.yaml"),
    include_str!("definitions.yaml"),
    include_str!("requests.yaml"),
    include_str!("kinds.yaml"),
];
const EXPRESSIONS: &str = include_str!("expressions.txt");
const ADMISSION: &str = "admissionregistration.k8s.io/v1";

/// The state of one case on one server.
struct Play<'a> {
    server: &'a Server,
    name: &'a str,
    webhook: &'a Proxy,
    /// The apiVersion and kind of objects that name none.
    kind: Value,
}

impl Play<'_> {
    async fn step(&mut self, step: &Value) -> (Answer, Texts) {
        let (verb, given) = entries(step)
            .find(|it| !["query", "subresource", "texts"].contains(&it.0.as_str()))
            .unwrap();
        let (method, media, object) = match verb.as_str() {
            "request" => {
                let path = text(&given[1])
                    .replace("NAME", self.name)
                    .replace("/NS/", "/namespaces/judge/");
                return self
                    .server
                    .send(text(&given[0]), &path, given[3].as_str().unwrap_or(JSON), &given[2])
                    .await;
            }
            "define" => return self.define(given).await,
            "await" => return self.await_change(given).await,
            "create" => ("POST", JSON, self.object(given)),
            "schema" => ("POST", JSON, self.definition(&json!({"schema": given}))),
            "definition" => ("POST", JSON, self.definition(given)),
            "validating" | "mutating" => ("POST", JSON, self.webhooks(verb, given)),
            "policy" | "binding" => ("POST", JSON, self.policy(verb, given)),
            "apply" => ("PATCH", "application/apply-patch+yaml", self.object(given)),
            "merge" => ("PATCH", "application/merge-patch+json", self.object(given)),
            "replace" => ("PUT", JSON, self.object(given)),
            "get" => ("GET", JSON, self.object(given)),
            "delete" => ("DELETE", JSON, self.object(given)),
            other => panic!("{other} is not a verb"),
        };
        let (mut answer, texts) = self.write(method, media, object, step).await;
        // Controllers fill in the status of a definition at their own pace.
        if answer.object["kind"] == "CustomResourceDefinition" {
            answer.object = answer.object["spec"].take();
        }
        (answer, texts)
    }

    async fn write(
        &self,
        method: &str,
        media: &str,
        mut object: Value,
        step: &Value,
    ) -> (Answer, Texts) {
        let collection = wait_until_async(SOON, &format!("{} is served", object["kind"]), || {
            self.server.collection(&object)
        })
        .await;
        let name = if method == "POST" {
            String::new()
        } else {
            format!("/{}", text(&object["metadata"]["name"]))
        };
        let part = step["subresource"].as_str().map(|it| format!("/{it}")).unwrap_or_default();
        let options = if media.contains("apply") { "fieldManager=judge&" } else { "" };
        let options = if step.get("schema").is_some() { "dryRun=All&" } else { options };
        match (method, part.as_str()) {
            ("GET" | "DELETE", _) => object = Value::Null,
            (_, "/scale") => object = json!({"spec": {"replicas": object["spec"]["replicas"]}}),
            _ => {}
        }
        self.server
            .send(
                method,
                &format!("{collection}{name}{part}?{options}{}", text(&step["query"])),
                media,
                &object,
            )
            .await
    }

    fn object(&self, given: &Value) -> Value {
        let mut object = json!({"metadata": {"name": self.name, "labels": {"case": self.name}}});
        merge(&mut object, &self.kind);
        if given["kind"] == "Deployment" {
            let pod = json!({"metadata": {"labels": {"a": "b"}}, "spec": {"containers": [{"name": "c", "image": "i:1"}]}});
            merge(
                &mut object,
                &json!({"apiVersion": "apps/v1", "spec": {"selector": {"matchLabels": {"a": "b"}}, "template": pod}}),
            );
        }
        merge(&mut object, given);
        object
    }

    /// `schema` is that of the field `spec`, and `version` is merged into the one version.
    fn definition(&self, given: &Value) -> Value {
        let group = format!("{}.example.com", self.name);
        let schema = json!({"type": "object", "properties": {"spec": given.get("schema").unwrap_or(&json!({"type": "object"}))}});
        let mut version = json!({"name": "v1", "served": true, "storage": true, "schema": {"openAPIV3Schema": schema}});
        merge(&mut version, given.get("version").unwrap_or(&json!({})));
        let mut definition = json!({"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
            "metadata": {"name": format!("things.{group}")},
            "spec": {"group": group, "scope": "Namespaced", "names": {"kind": "Thing", "plural": "things"}, "versions": [version]}});
        merge(&mut definition, given);
        definition.as_object_mut().unwrap().retain(|name, _| name != "schema" && name != "version");
        definition
    }

    /// Applies a definition. The real server needs a moment to use it.
    async fn define(&mut self, given: &Value) -> (Answer, Texts) {
        let definition = self.definition(given);
        self.kind = json!({"apiVersion": format!("{}/v1", text(&definition["spec"]["group"])), "kind": "Thing"});
        let (answer, texts) =
            self.write("PATCH", "application/apply-patch+yaml", definition, &Value::Null).await;
        (Answer { object: Value::Null, ..answer }, texts)
    }

    /// Repeats a step as a dry run until it is refused or gets a warning, since the real server follows
    /// its configurations with a delay.
    async fn await_change(&self, object: &Value) -> (Answer, Texts) {
        let mut object = self.object(object);
        object["metadata"]["name"] = "probe".into();
        let step = json!({"query": "dryRun=All"});
        let is_changed = async || {
            let (answer, texts) = self.write("POST", JSON, object.clone(), &step).await;
            (!texts.is_empty() || answer.object["data"] != object["data"]).then_some(())
        };
        wait_until_async(SOON, &format!("{} has an effect", self.name), is_changed).await;
        Default::default()
    }

    fn configuration(&self, kind: &str) -> Value {
        json!({"apiVersion": ADMISSION, "kind": kind, "metadata": {"name": self.name, "annotations": {"kogge.dev/enforce-on-hub": "true"}}})
    }

    fn matching(&self, rules: &str) -> Value {
        let rule = json!({"apiGroups": ["*"], "apiVersions": ["*"], "operations": ["*"], "resources": ["*"]});
        json!({rules: [rule], "objectSelector": {"matchLabels": {"case": self.name}}})
    }

    /// Each webhook has a `path`. A last one warns about the object `probe`, for the step `await`.
    fn webhooks(&self, verb: &str, given: &Value) -> Value {
        let probe = json!({"path": "warn", "matchConditions": [{"name": "probe", "expression": "request.name == 'probe'"}]});
        let hook = |(index, given): (usize, &Value)| {
            let client = json!({"url": format!("{}/{}", self.webhook.url(), text(&given["path"])), "caBundle": STANDARD.encode(self.webhook.ca())});
            let mut hook = json!({"name": format!("w{index}.example.com"), "sideEffects": "None", "admissionReviewVersions": ["v1"], "clientConfig": client});
            for part in [&self.matching("rules"), given, &json!({"path": null})] {
                merge(&mut hook, part);
            }
            hook
        };
        let mut object = self.configuration(if verb == "mutating" {
            "MutatingWebhookConfiguration"
        } else {
            "ValidatingWebhookConfiguration"
        });
        object["webhooks"] = items(given).iter().chain([&probe]).enumerate().map(hook).collect();
        object
    }

    fn policy(&self, verb: &str, given: &Value) -> Value {
        let (kind, spec) = match verb {
            "policy" => (
                "ValidatingAdmissionPolicy",
                json!({"matchConstraints": self.matching("resourceRules")}),
            ),
            _ => (
                "ValidatingAdmissionPolicyBinding",
                json!({"policyName": self.name, "validationActions": ["Deny"]}),
            ),
        };
        let mut object = self.configuration(kind);
        object["spec"] = spec;
        merge(&mut object["spec"], given);
        object
    }
}

/// A merge patch, whose nulls stay unless they remove a field.
fn merge(into: &mut Value, patch: &Value) {
    let (Value::Object(fields), Value::Object(patch)) = (&mut *into, patch) else {
        return into.clone_from(patch);
    };
    for (name, value) in patch {
        if !value.is_null() || fields.remove(name).is_none() {
            merge(fields.entry(name).or_insert(Value::Null), value);
        }
    }
}

/// The cases by name. The expressions share one definition, and each is a step.
fn all() -> BTreeMap<String, Value> {
    let mut all = BTreeMap::new();
    for file in FILES {
        all.extend(
            entries(&documents(file, Reading::Kubectl).unwrap()[0].value)
                .map(|it| (it.0.clone(), it.1.clone())),
        );
    }
    let names = || EXPRESSIONS.lines().enumerate().map(|it| (format!("line{}", it.0 + 1), it.1));
    let rules: BTreeMap<_, _> = names()
        .map(|it| (it.0, json!({"type": "integer", "x-kubernetes-validations": [{"rule": it.1}]})))
        .collect();
    let steps = names().map(|it| json!({"create": {"spec": {it.0: 1}}, "query": "dryRun=All"}));
    let define = json!({"define": {"schema": {"type": "object", "properties": rules}}});
    all.insert("functions".to_owned(), [define].into_iter().chain(steps).collect());
    all
}

async fn differences(pair: &Pair, webhook: &Proxy, name: &str, steps: &Value) -> Vec<String> {
    let kind = json!({"apiVersion": "v1", "kind": "ConfigMap"});
    let [mut hub, mut real] =
        [&pair.hub, &pair.real].map(|server| Play { server, name, webhook, kind: kind.clone() });
    let mut found = Vec::new();
    for (index, step) in items(steps).iter().enumerate() {
        let (own, other) = tokio::join!(hub.step(step), real.step(step));
        let is_awaited = items(steps)[index..].iter().any(|it| it.get("await").is_some());
        let is_setup =
            ["policy", "binding", "validating", "mutating"].iter().any(|it| step.get(it).is_some());
        if (step.get("define").is_some() || is_setup && is_awaited)
            && own.0.code.max(other.0.code) >= 300
        {
            return vec![format!("{name}: refused\n    hub  {:?}\n    real {:?}", own.1, other.1)];
        }
        let texts =
            (step["texts"] == true && own.1 != other.1).then(|| "the texts differ".to_owned());
        found.extend(own.0.difference(&other.0).or(texts).map(|it| {
            format!(
                "{name}, step {}: {it}\n    hub  {:?}\n    real {:?}",
                index + 1,
                own.1,
                other.1
            )
        }));
    }
    found
}

#[tokio::test]
async fn cases_get_the_answers_of_kubernetes() {
    let Some(pair) = Pair::or_skip().await else { return };
    let all = all();
    let webhook = webhook::start().await;
    let played = all.iter().map(async |(name, steps)| {
        (name.as_str(), differences(&pair, &webhook, name, steps).await)
    });
    let mut found: BTreeMap<_, _> = stream::iter(played).buffer_unordered(12).collect().await;
    found.retain(|_, it| !it.is_empty());
    let steps = all.values().map(|it| items(it).len()).sum::<usize>();
    let differing = found.values().map(Vec::len).sum::<usize>();
    eprintln!(
        "{} of {} cases and {} of {steps} steps are equal",
        all.len() - found.len(),
        all.len(),
        steps - differing
    );
    let listed = listed("Cases that differ");
    let unlisted: Vec<_> =
        found.iter().filter(|it| !listed.contains(it.0)).flat_map(|it| it.1.clone()).collect();
    assert!(unlisted.is_empty(), "{}", unlisted.join("\n"));
    assert_eq!(listed, found.into_keys().collect::<BTreeSet<_>>());
}
