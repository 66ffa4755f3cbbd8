//! Argo CD's CRDs, field by field.
//!
//! Each field of a spec is set once, in an object of its own. The hub must report exactly the fields of
//! `STOPS` as not supported.

use std::collections::BTreeSet;

use anyhow::{Result, ensure};
use serde_json::{Value, json};

use super::{Repository, THEIRS, Tool, apply_all, items, text};
use crate::fleet::{Fleet, wait};

/// Some stop their object only with a value that kogge does not know, such as the sample's.
const STOPS: [&str; 16] = [
    "AppProject.destinationServiceAccounts",
    "AppProject.permitOnlyProjectScopedClusters",
    "AppProject.signatureKeys",
    "AppProject.sourceIntegrity",
    "Application.ignoreDifferences.jqPathExpressions",
    "Application.source.helm.version",
    "Application.source.kustomize.version",
    "Application.source.plugin",
    "Application.source.tagPrefix",
    "Application.sourceHydrator",
    "Application.syncPolicy.syncOptions",
    "ApplicationSet.generators.clusterDecisionResource",
    "ApplicationSet.generators.plugin",
    "ApplicationSet.generators.pullRequest",
    "ApplicationSet.generators.scmProvider",
    "ApplicationSet.strategy.deletionOrder",
];

/// The fields that are not tried part by part, since they repeat others or stop their object as a whole.
const WHOLE: [&str; 10] = [
    "clusterDecisionResource",
    "destinationServiceAccounts",
    "plugin",
    "pullRequest",
    "scmProvider",
    "signatureKeys",
    "sourceHydrator",
    "sourceIntegrity",
    "syncWindows",
    "template",
];
/// These have the fields of `source` and of the other generators.
const REPEATED: [&str; 3] = ["sources", "matrix", "merge"];

/// A value with the required fields of its schema, or with its first field.
fn sample(schema: &Value) -> Value {
    match text(&schema["type"]) {
        _ if schema["enum"].is_array() => schema["enum"][0].clone(),
        "boolean" => json!(true),
        "integer" => json!(1),
        "array" => json!([sample(&schema["items"])]),
        "string" => json!("1"),
        _ if schema["x-kubernetes-int-or-string"] == true => json!(1),
        _ => match schema["properties"].as_object() {
            Some(fields) if schema["required"].is_null() => {
                let first = fields.iter().take(1);
                first.map(|(name, it)| (name.clone(), sample(it))).collect()
            }
            Some(_) => required(schema),
            None if schema["additionalProperties"]["type"] == "boolean" => json!({"key": true}),
            None => json!({"key": "1"}),
        },
    }
}

fn required(schema: &Value) -> Value {
    let names = schema["required"].as_array().into_iter().flatten().map(text);
    names.map(|it| (it, sample(&schema["properties"][it]))).collect()
}

/// The path of each field below a schema, with a value that has it. `base` has the other fields.
fn variants(schema: &Value, base: &Value) -> Vec<(String, Value)> {
    if schema["type"] == "array" {
        let all = variants(&schema["items"], &Value::Null).into_iter();
        return all.map(|(path, item)| (path, json!([item]))).collect();
    }
    let Some(fields) = schema["properties"].as_object() else {
        return vec![(String::new(), if base.is_null() { sample(schema) } else { base.clone() })];
    };
    let mut all = Vec::new();
    for (name, field) in fields.iter().filter(|(name, _)| !REPEATED.contains(&name.as_str())) {
        let found = match &base[name] {
            _ if !WHOLE.contains(&name.as_str()) => variants(field, &base[name]),
            Value::Null => vec![(String::new(), sample(field))],
            given => vec![(String::new(), given.clone())],
        };
        for (path, value) in found {
            let mut object = if base.is_null() { required(schema) } else { base.clone() };
            object[name] = value;
            all.push((format!(".{name}{path}"), object));
        }
    }
    all
}

/// For each field of a kind, its name and an object that has it.
fn probes(fleet: &Fleet, kind: &str, base: &Value) -> Result<Vec<(String, Value)>> {
    let get = format!("kubectl get crd {}s.argoproj.io -o json", kind.to_lowercase());
    let definition: Value = serde_json::from_str(&fleet.on(THEIRS, &get)?)?;
    let schema = &definition["spec"]["versions"][0]["schema"]["openAPIV3Schema"];
    let all = variants(&schema["properties"]["spec"], base).into_iter().enumerate();
    let probe = |(number, (path, spec)): (usize, (String, Value))| {
        let name = format!("field-{}-{number}", kind.to_lowercase());
        let object = json!({"apiVersion": "argoproj.io/v1alpha1", "kind": kind,
            "metadata": {"name": name, "namespace": "argocd"}, "spec": spec});
        (format!("{kind}{path}"), object)
    };
    Ok(all.map(probe).collect())
}

pub fn try_each(fleet: &Fleet) -> Result<()> {
    let repository = Repository { fleet, name: "fields" };
    repository.write("empty/README", "no objects")?;
    repository.commit("")?;
    let application = repository.application("empty");
    let project =
        json!({"sourceRepos": ["*"], "destinations": [{"server": "*", "namespace": "*"}]});
    let set = json!({"generators": [{"list": {"elements": []}}],
        "template": {"metadata": {"name": "unused"}, "spec": application["spec"]}});
    let mut all = probes(fleet, "Application", &application["spec"])?;
    all.extend(probes(fleet, "ApplicationSet", &set)?);
    let mut objects: Vec<Value> = all.iter().map(|(_, it)| it.clone()).collect();
    for (path, project) in probes(fleet, "AppProject", &project)? {
        let mut user = application.clone();
        user["metadata"] = project["metadata"].clone();
        user["spec"]["project"] = project["metadata"]["name"].clone();
        objects.extend([project, user.clone()]);
        all.push((path, user));
    }
    objects.chunks(50).try_for_each(|it| fleet.hub(&apply_all(it)).map(drop))?;
    eprintln!("{} fields", all.len());
    wait("the hub has judged each field", || {
        let list = "kubectl get applications,applicationsets -n argocd -o json";
        let stored = items(&fleet.hub(list)?)?;
        let mut stopped = BTreeSet::new();
        for (path, probe) in &all {
            let found =
                stored.iter().find(|it| it["metadata"]["name"] == probe["metadata"]["name"]);
            let status = found.map(|it| &it["status"]).filter(|it| it.is_object());
            ensure!(status.is_some(), "{path} has no status");
            let conditions = status.map(|it| it["conditions"].to_string()).unwrap_or_default();
            if ["not supported", "does not run"].iter().any(|it| conditions.contains(it)) {
                stopped.insert(path.as_str());
            }
        }
        ensure!(stopped == BTreeSet::from(STOPS), "these stop their object: {stopped:#?}");
        Ok(())
    })
}

/// The real API server refuses a field that the CRD lacks, and a value of the wrong type.
pub fn validate_statuses(fleet: &Fleet) -> Result<()> {
    let list = "kubectl get applications,applicationsets -n argocd -o json";
    let mut all = items(&Tool::Kogge.run(fleet, list)?)?;
    for object in &mut all {
        object["metadata"] = json!({"name": object["metadata"]["name"], "namespace": "default"});
    }
    all.chunks(20).try_for_each(|it| fleet.on(THEIRS, &apply_all(it)).map(drop))?;
    // Only sets have a subresource for the status.
    all.retain(|it| it["kind"] == "ApplicationSet");
    let flags = "apply --server-side --subresource=status";
    fleet.on(THEIRS, &apply_all(&all).replacen("apply", flags, 1)).map(drop)
}
