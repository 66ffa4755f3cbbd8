//! The sync of an Application: its waves and hooks, its options, and its approval.

mod hooks;
mod manual;
mod options;
mod removal;
mod stages;

use std::collections::BTreeSet;

use kogge_model::object;
use kogge_rig::{
    Rig,
    instances::{kustomization, policy},
};
use serde_json::Value;

use crate::{going_back::web, shop::Shop};

const HEALING: &str = "syncPolicy: {automated: {prune: true, selfHeal: true}}";
const INSTANCE: &str = "kustomization app.member1 -n kogge-system";

/// The Application `app`, with a log of the Jobs and the versions of `web` on its first cluster.
struct App {
    shop: Shop,
    seen: BTreeSet<String>,
    log: Vec<String>,
}

/// A Job that takes ten seconds. `marks` has annotations of Argo CD, such as `hook=PreSync sync-wave=1`.
fn job(name: &str, version: &str, marks: &str) -> String {
    let code = u8::from(version.starts_with("bad"));
    let job = format!(
        "---
apiVersion: batch/v1
kind: Job
metadata: {{name: {name}, namespace: default}}
spec:
  backoffLimit: 0
  template:
    metadata: {{annotations: {{kogge.dev/sim-duration: 10s, kogge.dev/sim-exit-code: '{code}'}}}}
    spec: {{restartPolicy: Never, containers: [{{name: job, image: '{name}:{version}'}}]}}
"
    );
    marked(&job, marks)
}

fn marked(manifest: &str, marks: &str) -> String {
    let pairs = marks.split(' ').filter_map(|it| it.split_once('='));
    let all: Vec<_> =
        pairs.map(|(key, value)| format!("argocd.argoproj.io/{key}: '{value}'")).collect();
    manifest.replacen(
        "namespace: default",
        &format!("namespace: default, annotations: {{{}}}", all.join(", ")),
        1,
    )
}

/// A version of `web` with its migration.
fn release(version: &str) -> String {
    job("migrate", version, "hook=PreSync") + &web(version)
}

impl App {
    /// `spec` has further fields of the Application.
    fn with(objects: &str, spec: &str) -> Self {
        Self::on(Rig::up(1), objects, spec)
    }

    fn on(rig: Rig, objects: &str, spec: &str) -> Self {
        let shop = Shop::on(rig, &[("app", objects.to_owned())]);
        let app = Self { shop, seen: BTreeSet::new(), log: Vec::new() };
        app.shop.hub.apply(policy("app", "", ""));
        app.set(spec);
        app
    }

    fn set(&self, spec: &str) {
        let source = format!("source: {{repoURL: '{}', path: app}}", self.shop.repository.url());
        let more = format!(
            "deletionPolicy: Delete, application: {{spec: {{project: default, {source}, \
             destination: {{namespace: shop}}, {spec}}}}}"
        );
        let prune = format!("interval: 1m, prune: {}", spec.contains("prune: true"));
        let manifest = kustomization("app", "shop", "app", &more);
        self.shop.hub.apply(manifest.replace("interval: 10m, prune: true", &prune));
    }

    fn commit(&self, objects: &str) {
        self.shop.commit("app", objects);
    }

    /// Lets time pass, and returns the news since the last call: `+` for a new Job, and `-` for its end.
    fn watch(&mut self, seconds: u64) -> String {
        for _ in 0..seconds {
            self.tick();
        }
        std::mem::take(&mut self.log).join(" ")
    }

    /// Lets time pass until the log has an entry.
    #[track_caller]
    fn until(&mut self, entry: &str) {
        for _ in 0..200 {
            if self.log.iter().any(|it| it == entry) {
                return;
            }
            self.tick();
        }
        panic!("{entry} is not in {:?}; {}", self.log, self.status("conditions[*].message"));
    }

    fn tick(&mut self) {
        self.shop.rig.pass_seconds(1);
        for kind in ["jobs", "deployments"] {
            let list: Value =
                serde_json::from_str(&self.shop.cluster.get(format!("{kind} -o json"))).unwrap();
            let mut news = Vec::new();
            for live in object::items(&list, "/items") {
                let image =
                    live["spec"]["template"]["spec"]["containers"][0]["image"].as_str().unwrap();
                let has_ended =
                    object::is_true(live, "Complete") || object::is_true(live, "Failed");
                let start = if kind == "jobs" { "+" } else { "" };
                for sign in [start].into_iter().chain(has_ended.then_some("-")) {
                    let generation = if kind == "jobs" {
                        ""
                    } else {
                        &live["metadata"]["generation"].to_string()
                    };
                    if self.seen.insert(format!("{sign}{}{generation}", object::uid(live))) {
                        news.push(format!("{sign}{image}"));
                    }
                }
            }
            // An end comes before the start that it causes.
            news.sort_by_key(|it| !it.starts_with('-'));
            self.log.extend(news);
        }
    }

    fn status(&self, path: &str) -> String {
        self.shop.hub.get(format!("{INSTANCE} -o jsonpath={{.status.{path}}}"))
    }

    #[track_caller]
    fn shows(&self, text: &str) {
        self.shop.shows_ready("app.member1", text);
    }
}
