//! Sets a random field of Kubernetes' own schema in a small valid object, as a dry run of its creation
//! or of a patch. That reaches the fields that no published manifest has.

use futures::{StreamExt as _, stream};
use kogge_model::json::{entries, items, text};
use serde_json::{Map, Value, json};

use super::{
    Pair, edits, listed,
    server::{JSON, NAMESPACE},
};
use crate::writes::Random;

/// Each line has an object that kube-apiserver has accepted.
const OBJECTS: &str = include_str!("../../../../testing/testkit/testdata/created.jsonl");

/// Other cases cover these, or the server sets them.
const LEFT_OUT: [&str; 9] = [
    "status",
    "ephemeralContainers",
    "managedFields",
    "resourceVersion",
    "uid",
    "creationTimestamp",
    "deletionTimestamp",
    "deletionGracePeriodSeconds",
    "openAPIV3Schema",
];

/// Usual values of texts, by the name of their field.
const PLAIN: [(&str, &[&str]); 17] = [
    ("action", &["Restart"]),
    ("apiVersion", &["v1"]),
    ("cidr", &["10.0.0.0/7"]),
    ("container", &["c"]),
    ("containerName", &["c"]),
    ("expression", &["true"]),
    ("fieldPath", &["metadata.name", "metadata.labels", "spec.nodeName"]),
    ("ip", &["10.0.0.1"]),
    ("key", &["a", "a", "metadata.name"]),
    ("keyType", &["ED25519"]),
    ("name", &["a", "a", "a", "linux", "windows"]),
    ("operator", &["In", "Exists"]),
    ("resource", &["limits.cpu", "requests.memory"]),
    ("resourceName", &["cpu"]),
    ("restartPolicy", &["Always", "Never", "NotRequired", "RestartContainer"]),
    ("signerName", &["a.io/b"]),
    ("succeededIndexes", &["0", "0-1", "1,0"]),
];

/// The types of OpenAPI v3, by their names.
#[derive(Default)]
struct Types(Map<String, Value>);

impl Types {
    /// Follows a reference. Returns the type's name too, if it has one.
    fn resolve<'a>(&'a self, schema: &'a Value) -> (&'a str, &'a Value) {
        match schema["allOf"][0]["$ref"].as_str().or(schema["$ref"].as_str()) {
            Some(reference) => {
                let name = reference.rsplit('/').next().unwrap();
                (name, &self.0[name])
            }
            None => ("", schema),
        }
    }

    /// The type itself, or that of the items of a list.
    fn item<'a>(&'a self, schema: &'a Value) -> &'a Value {
        let schema = self.resolve(schema).1;
        schema.get("items").map_or(schema, |it| self.resolve(it).1)
    }

    /// Adds the paths of all fields below `path`.
    fn fields<'a>(&'a self, schema: &'a Value, path: &[&'a str], all: &mut Vec<Vec<&'a str>>) {
        for (name, field) in entries(&self.item(schema)["properties"]) {
            let path = [path, &[name.as_str()]].concat();
            let is_identity =
                matches!(path[..], ["apiVersion" | "kind"] | ["metadata", "namespace"]);
            if !is_identity && !LEFT_OUT.contains(&name.as_str()) {
                self.fields(field, &path, all);
                all.extend(Some(path).filter(|it| *it != ["metadata"]));
            }
        }
    }

    /// A value with its required fields, and some others. It is plain unless `is_odd`.
    fn value(&self, schema: &Value, is_odd: bool, random: &Random) -> Value {
        let (name, schema) = self.resolve(schema);
        let pick = |plain: Value, odd: Value| if is_odd { random.pick(items(&odd)) } else { plain };
        match (name.rsplit('.').next().unwrap(), text(&schema["type"])) {
            ("Quantity", _) => pick("1".into(), json!(["0", "-1", "1m", "2Gi", "1500m"])),
            ("IntOrString", _) => pick(1.into(), json!([0, -1, 70_000, "a", "10%", "110%", ""])),
            ("Time" | "MicroTime", _) => "2026-01-02T03:04:05.000000Z".into(),
            (_, "boolean") => random.one_in(2).into(),
            (_, "integer") => pick(1.into(), json!([0, -1, 2, 600, 70_000, 2_000_000_000])),
            (_, "string") if schema["format"] == "byte" => pick("YQ==".into(), json!([""])),
            (_, "string") if schema["enum"].is_array() && !(is_odd && random.one_in(2)) => {
                random.pick(items(&schema["enum"]))
            }
            (_, "string") => pick("a".into(), odd_texts()),
            (_, "array") => {
                let item = self.value(&schema["items"], is_odd, random);
                json!(vec![item; if is_odd { random.pick(&[0, 1, 1, 1, 2]) } else { 1 }])
            }
            _ if schema["additionalProperties"].is_object() => {
                let key = pick(
                    "a".into(),
                    json!(["cpu", "memory", "storage", "a.io/b", "Not Valid!", ""]),
                );
                let is_odd = is_odd && random.one_in(2);
                json!({text(&key): self.value(&schema["additionalProperties"], is_odd, random)})
            }
            _ => {
                let is_set = |name: &str| {
                    items(&schema["required"]).iter().any(|it| it == name)
                        || !LEFT_OUT.contains(&name)
                            && random.one_in(entries(&schema["properties"]).count() + 1)
                };
                let set = entries(&schema["properties"]).filter(|it| is_set(it.0));
                set.map(|(name, it)| (name.clone(), self.plain(name, it, random))).collect()
            }
        }
    }

    /// A value that Kubernetes is likely to accept for a field, so that the rules for the others decide.
    fn plain(&self, field: &str, schema: &Value, random: &Random) -> Value {
        let known = PLAIN
            .iter()
            .find(|it| it.0 == field && schema["type"] == "string" && schema["enum"].is_null());
        known.map_or_else(|| self.value(schema, false, random), |it| random.pick(it.1).into())
    }

    /// Sets the field at `path` to an odd value. Missing parents get plain ones.
    fn set(&self, schema: &Value, holder: &mut Value, path: &[&str], random: &Random) {
        let field = &self.item(schema)["properties"][path[0]];
        let value = &mut holder[path[0]];
        if path.len() == 1 && !random.one_in(4) {
            *value = self.value(field, true, random);
        } else if path.len() == 1 || value.is_null() {
            *value = self.plain(path[0], field, random);
        }
        if path.len() > 1 {
            let holder = if value.is_array() { &mut value[0] } else { value };
            self.set(field, holder, &path[1..], random);
        }
    }
}

fn odd_texts() -> Value {
    let long = "x".repeat(70);
    let longer = "x".repeat(300);
    json!([
        "",
        "b",
        "A",
        "Not Valid!",
        "a.io",
        "a.io/b",
        "/a",
        "../a",
        "-1",
        "10.0.0.1",
        "10.0.0.0/8",
        long,
        longer
    ])
}

#[tokio::test]
async fn added_fields_get_the_verdicts_of_kubernetes() {
    let Some(pair) = Pair::or_skip().await else { return };
    let mut types = Types::default();
    let mut objects = Vec::new();
    for line in OBJECTS.lines().filter(|it| !it.contains(r#""kind":"Event""#)) {
        let mut object = serde_json::from_str::<Value>(line).unwrap()["in"].take();
        object["metadata"]["namespace"] = NAMESPACE.into();
        let version = text(&object["apiVersion"]);
        let group = if version == "v1" { "api" } else { "apis" };
        let document = pair.real.0.raw(&format!("/openapi/v3/{group}/{version}")).await.unwrap();
        let mut document: Value = serde_json::from_str(&document).unwrap();
        let schemas = document["components"]["schemas"].as_object_mut().unwrap();
        let is_kind =
            |it: &Value| it["x-kubernetes-group-version-kind"][0]["kind"] == object["kind"];
        let schema = schemas.values().find(|it| is_kind(it)).unwrap().clone();
        types.0.append(schemas);
        let collection = pair.real.collection(&object).await.unwrap();
        objects.push((collection, object, schema));
    }
    let fields = objects.iter().map(|it| {
        let mut fields = Vec::new();
        types.fields(&it.2, &[], &mut fields);
        fields
    });
    let fields: Vec<_> = fields.collect();
    let random = Random::from_environment();
    let count = edits::count();
    // An object with a pod has most of the fields, and should get only some more of the requests.
    let weighted = (0..objects.len()).flat_map(|it| vec![it; fields[it].len().isqrt()]);
    let weighted: Vec<_> = weighted.collect();
    let play = async |is_update: bool| {
        let chosen = random.pick(&weighted);
        let (collection, object, schema) = &objects[chosen];
        let mut changed = object.clone();
        let path = random.pick(&fields[chosen]);
        types.set(schema, &mut changed, &path, &random);
        let (method, url, media) = if is_update {
            let name = text(&object["metadata"]["name"]);
            ("PATCH", format!("{collection}/{name}?dryRun=All"), "application/merge-patch+json")
        } else {
            ("POST", format!("{collection}?dryRun=All"), JSON)
        };
        let ((hub, own), (real, texts)) = tokio::join!(
            pair.hub.send(method, &url, media, &changed),
            pair.real.send(method, &url, media, &changed)
        );
        let (verdict, mut texts) =
            if hub.code < 300 { ("accepts", texts) } else { ("refuses", own) };
        let kind = text(&object["kind"]);
        let path = path.join(".");
        let why = texts.pop().unwrap_or_default();
        let difference = format!("{method} {kind} .{path}: only the hub {verdict}: {why:.400}");
        (((hub.code < 300) != (real.code < 300)).then_some(difference), real.code < 300)
    };
    let round = |count, is_update| stream::iter(vec![is_update; count]).map(&play).buffered(4);
    let mut results: Vec<_> = round(count - count / 3, false).collect().await;
    for (collection, object, _) in &objects {
        for server in [&pair.hub, &pair.real] {
            let (answer, texts) = server.send("POST", collection, JSON, object).await;
            assert_eq!(answer.code, 201, "{texts:?}");
        }
    }
    results.extend(round(count / 3, true).collect::<Vec<_>>().await);
    let differing: Vec<_> = results.iter().filter_map(|it| it.0.as_deref()).collect();
    eprintln!(
        "of {count} additions to {} fields Kubernetes accepts {}; {} verdicts are equal",
        fields.iter().map(Vec::len).sum::<usize>(),
        results.iter().filter(|it| it.1).count(),
        count - differing.len(),
    );
    edits::assert_listed(differing, &listed("Verdicts that differ"), &random);
}
