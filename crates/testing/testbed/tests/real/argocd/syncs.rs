//! The cases of Argo CD's own tests for hooks and waves, restated. `syncs.txt` has their results.
//!
//! All cases run side by side, in three rounds: a first commit, a second one, and the deletion.

use std::{collections::BTreeMap, fs};

use anyhow::{Result, ensure};
use serde_json::{Value, json};

use super::{Repository, Tool, apply_all, items, text};
use crate::fleet::{Fleet, wait};

const RESULTS: &str = include_str!("syncs.txt");

const WATCH: &str = r#"kubectl get pods -A -l role --watch --output-watch-events -o 'jsonpath={.type},{.object.metadata.namespace},{.object.metadata.labels.role},{.object.spec.restartPolicy},{.object.status.phase},{.object.status.containerStatuses[0].ready},{.object.metadata.deletionTimestamp}{"\n"}'"#;

struct Case {
    name: &'static str,
    first: Vec<Value>,
    /// The objects after the second commit.
    second: Option<Vec<Value>>,
}

fn case(name: &'static str, first: Vec<Value>) -> Case {
    Case { name, first, second: None }
}

impl Case {
    fn then(self, second: Vec<Value>) -> Self {
        Self { second: Some(second), ..self }
    }
}

fn settings(version: &str) -> Value {
    json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "settings"},
        "data": {"version": version}})
}

/// A pod that runs a script once.
fn task(name: &str, script: &str) -> Value {
    json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name, "labels": {"role": name}},
        "spec": {"restartPolicy": "Never", "terminationGracePeriodSeconds": 1,
            "containers": [{"name": "main", "image": "busybox:1", "command": ["sh", "-c", script]}]}})
}

/// A pod that keeps running.
fn server(name: &str) -> Value {
    with(task(name, "sleep inf"), "/spec/restartPolicy", json!("Always"))
}

fn with(mut object: Value, pointer: &str, value: Value) -> Value {
    *pointer.split('/').skip(1).fold(&mut object, |parent, name| &mut parent[name]) = value;
    object
}

fn marked(mut object: Value, annotation: &str, value: &str) -> Value {
    object["metadata"]["annotations"][format!("argocd.argoproj.io/{annotation}")] = value.into();
    object
}

fn hook(kind: &str, script: &str) -> Value {
    marked(task("hook", script), "hook", kind)
}

fn wave(number: &str, object: Value) -> Value {
    marked(object, "sync-wave", number)
}

fn unnamed(mut object: Value) -> Value {
    object["metadata"].as_object_mut().map(|it| it.remove("name"));
    with(object, "/metadata/generateName", json!("hook-"))
}

fn job(name: &str, script: &str) -> Value {
    let pod = task(name, script);
    let template = json!({"metadata": {"labels": {"role": name}}, "spec": pod["spec"]});
    json!({"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": name},
        "spec": {"backoffLimit": 0, "template": template}})
}

/// A Deployment whose pod is never ready.
fn unready(deadline: u32) -> Value {
    let mut pod = server("web")["spec"].take();
    pod["containers"][0]["readinessProbe"] = json!({"exec": {"command": ["false"]}});
    json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "web"},
        "spec": {"progressDeadlineSeconds": deadline, "selector": {"matchLabels": {"role": "web"}},
            "template": {"metadata": {"labels": {"role": "web"}}, "spec": pod}}})
}

fn hook_cases() -> Vec<Case> {
    let web = || server("web");
    let rescue = |script| marked(task("rescue", script), "hook", "SyncFail");
    let policy = |name, script| marked(hook("Sync", script), "hook-delete-policy", name);
    let invalid =
        with(marked(task("invalid", "true"), "hook", "Sync"), "/spec/dnsPolicy", json!("x"));
    let expiring = with(job("hook", "true"), "/spec/ttlSecondsAfterFinished", json!(0));
    let of_helm = json!({"helm.sh/hook": "pre-install,pre-upgrade"});
    let migration = with(job("hook", "true"), "/metadata/annotations", of_helm);
    vec![
        case("pre-sync", vec![hook("PreSync", "true"), web(), settings("1")]).then(vec![
            hook("PreSync", "true"),
            web(),
            settings("2"),
        ]),
        case("sync", vec![hook("Sync", "true"), settings("1")]),
        case("post-sync", vec![hook("PostSync", "true"), web()]),
        case("pre-sync-fails", vec![hook("PreSync", "false"), web()])
            .then(vec![hook("PreSync", "true"), web()]),
        case("sync-fails", vec![hook("Sync", "false"), settings("1")]),
        case("post-sync-fails", vec![hook("PostSync", "false"), web()]),
        case("pod-fails", vec![hook("PostSync", "true"), task("work", "false")]),
        case("rescue", vec![hook("PostSync", "false"), rescue("true"), web()]),
        case("rescue-fails", vec![hook("PostSync", "false"), rescue("false"), web()]),
        case("invalid-hook", vec![hook("Sync", "sleep 3"), invalid, settings("1")]),
        case("on-success", vec![policy("HookSucceeded", "true"), settings("1")]),
        case("on-success-fails", vec![policy("HookSucceeded", "false"), settings("1")]),
        case("on-failure", vec![policy("HookFailed", "true"), settings("1")]),
        case("on-failure-fails", vec![policy("HookFailed", "false"), settings("1")]),
        case("skip", vec![hook("Skip", "true"), web()]),
        case("unnamed-hook", vec![unnamed(hook("PreSync,PostSync", "true")), web()]),
        case("unnamed-object", vec![unnamed(web()), settings("1")]),
        case("expiring-job", vec![marked(expiring, "hook", "Sync"), settings("1")]),
        case("helm-hook", vec![migration, web()]),
        case("pre-delete", vec![hook("PreDelete", "true"), web()]),
        case("post-delete", vec![hook("PostDelete", "true"), web()]),
    ]
}

fn wave_cases() -> Vec<Case> {
    let web = || server("web");
    // It ignores the signal to stop, so it outlives a pod that is deleted at the same time.
    let slow = with(server("slow"), "/spec/terminationGracePeriodSeconds", json!(10));
    let pair = || vec![wave("-1", web()), wave("1", slow.clone()), settings("1")];
    let kept = marked(web(), "sync-options", "Prune=false");
    vec![
        case("prune-order", pair()).then(vec![settings("1")]),
        case("delete-order", pair()),
        case("wave-fails", vec![job("work", "false"), wave("1", web())])
            .then(vec![settings("1"), wave("1", web())]),
        case("progressing", vec![unready(3600)]),
        case("degraded", vec![unready(1)]),
        case("not-pruned", vec![kept, settings("1")]).then(vec![settings("2")]),
    ]
}

pub fn compare(fleet: &Fleet) -> Result<()> {
    let cases: Vec<Case> = hook_cases().into_iter().chain(wave_cases()).collect();
    let repository = Repository { fleet, name: "syncs" };
    let write = |name: &str, objects: &[Value]| {
        let documents: Vec<String> = objects.iter().map(Value::to_string).collect();
        repository.write(&format!("{name}/all.yaml"), &documents.join("\n---\n"))
    };
    cases.iter().try_for_each(|it| write(it.name, &it.first))?;
    repository.commit("")?;
    let applications: Vec<Value> = cases.iter().map(|it| automated(&repository, it.name)).collect();
    for tool in Tool::BOTH {
        let cluster = tool.cluster();
        fleet.on(cluster, &format!("setsid -f {WATCH} </dev/null >pods-{cluster}.log 2>&1"))?;
        tool.run(fleet, &apply_all(&applications))?;
    }
    let mut rounds = Rounds { fleet, seen: [0, 0], differences: Vec::new() };
    rounds.judge("first", cases.iter())?;

    for it in &cases {
        it.second.as_ref().map_or(Ok(()), |objects| write(it.name, objects))?;
    }
    repository.commit("")?;
    Tool::BOTH.iter().try_for_each(|it| it.refresh(fleet))?;
    rounds.judge("second", cases.iter().filter(|it| it.second.is_some()))?;

    let deleted = || cases.iter().filter(|it| it.name.contains("delete"));
    let names = deleted().map(|it| it.name).collect::<Vec<_>>().join(" ");
    for tool in Tool::BOTH {
        tool.run(fleet, &format!("kubectl delete applications -n argocd --wait=false {names}"))?;
    }
    rounds.judge("deletion", deleted())?;
    ensure!(rounds.differences.is_empty(), "{}", rounds.differences.join("\n"));
    Ok(())
}

fn automated(repository: &Repository<'_>, name: &str) -> Value {
    let mut application = repository.application(name);
    application["metadata"]["finalizers"] = json!(["resources-finalizer.argocd.argoproj.io"]);
    application["spec"]["syncPolicy"] = json!({"automated": {"prune": true},
        "retry": {"limit": 0}, "syncOptions": ["CreateNamespace=true"]});
    application
}

struct Rounds<'a> {
    fleet: &'a Fleet,
    /// For each tool, the number of events of pods that belong to earlier rounds.
    seen: [usize; 2],
    differences: Vec<String>,
}

impl Rounds<'_> {
    fn judge<'c>(&mut self, round: &str, cases: impl Iterator<Item = &'c Case>) -> Result<()> {
        let names: Vec<&str> = cases.map(|it| it.name).collect();
        let settled = wait("both tools have the expected results", || {
            let mut wrong = Vec::new();
            for (tool, seen) in Tool::BOTH.into_iter().zip(self.seen) {
                let found = Found::read(self.fleet, tool, seen)?;
                for name in &names {
                    let result = found.result(name);
                    if Some(result.as_str()) != expected(tool, round, name) {
                        wrong.push(format!("{tool:?} {round} {name}: {result}"));
                    }
                }
            }
            ensure!(wrong.is_empty(), "\n{}", wrong.join("\n"));
            Ok(())
        });
        self.differences.extend(settled.err().map(|it| format!("{it:#}")));
        for (tool, seen) in Tool::BOTH.into_iter().zip(&mut self.seen) {
            *seen = events(self.fleet, tool)?.len();
        }
        Ok(())
    }
}

fn expected(tool: Tool, round: &str, name: &str) -> Option<&'static str> {
    let find = |start: String| RESULTS.lines().find_map(|it| it.strip_prefix(&start));
    find(format!("{tool:?} {round} {name}: ")).or_else(|| find(format!("{round} {name}: ")))
}

/// The starts, ends and deletions of pods in their order, each with its namespace.
fn events(fleet: &Fleet, tool: Tool) -> Result<Vec<(String, String)>> {
    let file = fleet.testbed.site.dir().join(format!("pods-{}.log", tool.cluster()));
    let mut last = BTreeMap::new();
    let mut all = Vec::new();
    for line in fs::read_to_string(file)?.lines() {
        let fields: Vec<&str> = line.split(',').collect();
        let [change, namespace, role, restarts, phase, ready, deleted] = fields[..] else {
            continue;
        };
        let event = match (change, phase) {
            ("ADDED", _) => format!("+{role}"),
            ("DELETED", _) => format!("-{role}"),
            _ if !deleted.is_empty() => continue,
            (_, "Succeeded" | "Failed") => format!("{role}={phase}"),
            _ if restarts == "Always" && ready == "true" => format!("{role}=Ready"),
            _ => continue,
        };
        if last.insert(format!("{namespace}/{role}"), event.clone()).as_ref() != Some(&event) {
            all.push((namespace.to_owned(), event));
        }
    }
    Ok(all)
}

struct Found {
    applications: Vec<Value>,
    settings: Vec<Value>,
    events: Vec<(String, String)>,
}

impl Found {
    fn read(fleet: &Fleet, tool: Tool, seen: usize) -> Result<Self> {
        let list = "kubectl get configmaps -A --field-selector metadata.name=settings -o json";
        Ok(Self {
            applications: tool.applications(fleet)?,
            settings: items(&fleet.on(tool.cluster(), list)?)?,
            events: events(fleet, tool)?.split_off(seen),
        })
    }

    fn result(&self, name: &str) -> String {
        let application = self.applications.iter().find(|it| it["metadata"]["name"] == name);
        let mut words = application.map_or(vec!["gone"], |it| {
            let status = &it["status"];
            let phase = status["operationState"]["phase"].as_str().unwrap_or("NoSync");
            vec![phase, text(&status["sync"]["status"]), text(&status["health"]["status"])]
        });
        let settings = self.settings.iter().find(|it| it["metadata"]["namespace"] == name);
        let version = settings.map(|it| format!("settings={}", text(&it["data"]["version"])));
        words.extend(version.as_deref());
        let own = self.events.iter().filter(|(namespace, _)| namespace == name);
        words.extend(own.map(|(_, event)| event.as_str()));
        words.join(" ")
    }
}
