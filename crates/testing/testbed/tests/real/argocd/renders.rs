//! Compares the objects that both tools render, and the Applications that their sets generate.

use anyhow::{Result, ensure};
use serde_json::{Value, json};

use super::{Repository, Tool, items, text};
use crate::fleet::{Fleet, wait};

const NAME: &str = "renders";

/// The labels and annotations with which the tools mark their objects.
const MARKS: [&str; 4] =
    ["kogge.dev/", "kustomize.toolkit.fluxcd.io/", "argocd.argoproj.io/", "kubectl.kubernetes.io/"];

pub fn compare_objects(fleet: &Fleet) -> Result<()> {
    let repository = Repository { fleet, name: NAME };
    repository.unpack(include_str!("renders.txt"))?;
    repository.commit("")?;
    apply_file(fleet, "applications.yaml")?;
    wait_until_equal(12, |tool| {
        let list = "kubectl get namespaces,configmaps,deployments -A -o json";
        let mut all = items(&fleet.on(tool.cluster(), list)?)?;
        all.retain(|it| {
            let name = &it["metadata"]["name"];
            let namespace = it["metadata"].get("namespace").unwrap_or(name);
            text(namespace).starts_with("render-") && name != "kube-root-ca.crt"
        });
        Ok(all)
    })
}

pub fn compare_sets(fleet: &Fleet) -> Result<()> {
    apply_file(fleet, "sets.yaml")?;
    wait_until_equal(15, |tool| {
        let mut all = tool.applications(fleet)?;
        all.retain(|it| text(&it["metadata"]["name"]).starts_with("set-"));
        Ok(all)
    })
}

fn apply_file(fleet: &Fleet, file: &str) -> Result<()> {
    let script = format!("kubectl apply -f git/{NAME}/{file}");
    Tool::BOTH.iter().try_for_each(|it| it.run(fleet, &script).map(drop))
}

fn wait_until_equal(count: usize, read: impl Fn(Tool) -> Result<Vec<Value>>) -> Result<()> {
    wait("both tools have the same objects", || {
        let theirs: Vec<Value> = read(Tool::ArgoCd)?.iter().map(content).collect();
        let ours: Vec<Value> = read(Tool::Kogge)?.iter().map(content).collect();
        let only = |all: &[Value], others: &[Value]| {
            let own = all.iter().filter(|it| !others.contains(it));
            own.map(Value::to_string).collect::<Vec<_>>().join("\n")
        };
        ensure!(
            theirs == ours && theirs.len() == count,
            "Argo CD has {} of {count}, and alone has:\n{}\nkogge alone has:\n{}",
            theirs.len(),
            only(&theirs, &ours),
            only(&ours, &theirs)
        );
        Ok(())
    })
}

fn content(object: &Value) -> Value {
    let metadata = &object["metadata"];
    let unmarked = |field: &str| {
        let mut map = metadata[field].as_object().cloned().unwrap_or_default();
        map.retain(|key, _| !MARKS.iter().any(|it| key.starts_with(it)));
        map
    };
    json!({"name": metadata["name"], "namespace": metadata["namespace"],
        "labels": unmarked("labels"), "annotations": unmarked("annotations"),
        "data": object["data"], "spec": object["spec"]})
}
