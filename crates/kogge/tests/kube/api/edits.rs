//! Random edits of published manifests, as dry runs.

use std::{
    collections::{BTreeMap, BTreeSet},
    env, fs,
    path::Path,
};

use futures::{StreamExt as _, stream};
use kogge_model::yaml::{Reading, documents};
use kogge_testkit::apps;
use serde_json::{Value, json};

use super::{
    Pair, listed,
    server::{JSON, NAMESPACE},
};
use crate::writes::Random;

/// The number of random requests.
pub fn count() -> usize {
    env::var("KOGGE_EDITS").map_or(1000, |it| it.parse().unwrap())
}

/// Fails for a difference that has none of the `listed` texts.
#[track_caller]
pub fn assert_listed(mut differences: Vec<&str>, listed: &BTreeSet<&str>, random: &Random) {
    differences.retain(|line| !listed.iter().any(|it| line.contains(it)));
    assert!(differences.is_empty(), "with the seed {}:\n{}", random.seed(), differences.join("\n"));
}

fn read(folder: &Path, all: &mut Vec<Value>) {
    let mut paths: Vec<_> = fs::read_dir(folder).unwrap().map(|it| it.unwrap().path()).collect();
    paths.sort();
    for path in paths {
        if path.is_dir() {
            read(&path, all);
        } else if path.extension().is_some_and(|it| it == "yaml") {
            let found = documents(&fs::read_to_string(path).unwrap_or_default(), Reading::Kubectl)
                .unwrap_or_default();
            all.extend(
                found
                    .into_iter()
                    .map(|it| it.value)
                    .filter(|it| it["metadata"]["name"].is_string()),
            );
        }
    }
}

/// The JSON pointers of all values.
fn pointers(value: &Value, path: &str, all: &mut Vec<String>) {
    let fields = value.as_object().into_iter().flatten().map(|it| (it.0.replace('/', "~1"), it.1));
    let items =
        value.as_array().into_iter().flatten().enumerate().map(|it| (it.0.to_string(), it.1));
    for (name, inner) in fields.chain(items) {
        let path = format!("{path}/{name}");
        pointers(inner, &path, all);
        all.push(path);
    }
}

/// Changes one value, and returns a description.
fn edit(object: &mut Value, random: &Random) -> String {
    let mut all = Vec::new();
    pointers(object, "", &mut all);
    all.retain(|it| {
        !["/apiVersion", "/kind", "/metadata", "/metadata/namespace"].contains(&it.as_str())
    });
    let pointer = random.pick(&all);
    let value = object.pointer_mut(&pointer).unwrap();
    let choices = match &*value {
        Value::String(it) => json!([
            null,
            "",
            "Not Valid!",
            "other",
            "-1",
            "0",
            it.to_uppercase(),
            format!("{it} "),
            format!("../{it}"),
            format!("/{it}"),
            "x".repeat(300),
            7
        ]),
        Value::Number(_) => json!([null, 0, -1, 1, 70_000, 3_000_000_000_u64, "name", 1.5]),
        Value::Bool(it) => json!([null, !it, "true"]),
        Value::Array(it) => json!([null, [], it.iter().chain(it).collect::<Vec<_>>(), [{}]]),
        _ => json!([null, {}]),
    };
    *value = random.pick(choices.as_array().unwrap());
    let text = format!("{pointer} = {:.40}", value.to_string());
    format!("{} {text}", object["kind"].as_str().unwrap())
}

#[tokio::test]
async fn edited_manifests_get_the_answers_of_kubernetes() {
    let (Some(folder), mut manifests) = (apps::or_skip(), Vec::new()) else { return };
    let Some(pair) = Pair::or_skip().await else { return };
    read(&folder, &mut manifests);
    let mut served = Vec::new();
    let mut paths = BTreeMap::new();
    for mut it in manifests {
        it["metadata"]["namespace"] = NAMESPACE.into();
        let kind = format!("{} {}", it["apiVersion"], it["kind"]);
        if !paths.contains_key(&kind) {
            paths.insert(kind.clone(), pair.real.collection(&it).await);
        }
        served.extend(paths[&kind].as_ref().map(|path| (format!("{path}?dryRun=All"), it)));
    }
    let random = Random::from_environment();
    let count = count();
    let play = async |_| {
        let (path, mut object) = random.pick(&served);
        let edit = edit(&mut object, &random);
        let ((hub, _), (real, texts)) = tokio::join!(
            pair.hub.send("POST", &path, JSON, &object),
            pair.real.send("POST", &path, JSON, &object)
        );
        let difference =
            hub.difference(&real).map(|it| format!("{edit}: {it}: {:.400}", texts.join("; ")));
        (difference, (hub.code < 300) == (real.code < 300), real.code < 300)
    };
    let results: Vec<_> = stream::iter(0..count).map(play).buffered(4).collect().await;
    let number = |is_counted: fn(&&(Option<String>, bool, bool)) -> bool| {
        results.iter().filter(is_counted).count()
    };
    let equal = number(|it| it.0.is_none());
    let verdicts = number(|it| it.1);
    let accepted = number(|it| it.2);
    eprintln!(
        "of {count} edits of {} manifests Kubernetes accepts {accepted}; {verdicts} verdicts and {equal} answers are equal",
        served.len()
    );
    let differences = results.iter().filter_map(|it| it.0.as_deref()).collect();
    assert_listed(differences, &listed("Fields that differ"), &random);
}
