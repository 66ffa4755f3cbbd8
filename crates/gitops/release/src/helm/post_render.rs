//! Applies `postRenderers`, `commonMetadata` and the origin labels to the objects that Helm renders.
//!
//! A post-renderer of Helm is a plugin. This one only hands the objects to the hub in a file, and
//! reads the result from a named pipe. The hub renders them like the files of a Kustomization.

use std::{collections::BTreeMap, fmt::Display, fs, io, path::Path};

use kogge_api::flux::HelmRelease;
use kogge_git::{Access, Confined, Directory, Options};
use kogge_model::{
    chain,
    well_known::UNSTAGED_HOOKS,
    yaml::{self, Reading},
};
use serde_json::{Value, json};
use tokio::{io::AsyncWriteExt as _, net::unix::pipe, time::sleep};

use super::{Job, process::POLL_INTERVAL};
use crate::{
    hooks::{as_rollback, is_hook},
    origin_labels,
};

/// The directory of plugins, and the name of the only one.
pub(super) const PLUGINS: &str = "plugins";
pub(super) const PLUGIN: &str = "kogge";

/// Files in Helm's working directory.
pub(super) const RENDERED: &str = "rendered.yaml";
const ANSWER: &str = "answer";

/// The shortest `ttlSecondsAfterFinished` of a hook. Helm fails if it finds a Job already deleted.
const SHORTEST_HOOK_TTL: i64 = 60;

pub(super) fn install_plugin(place: &Path) -> io::Result<()> {
    let script = format!("cat >{RENDERED} && mkfifo {ANSWER} && cat {ANSWER}");
    let plugin = json!({"apiVersion": "v1", "type": "postrenderer/v1", "name": PLUGIN,
        "version": "1.0.0", "runtime": "subprocess",
        "runtimeConfig": {"platformCommand": [{"command": "/bin/sh", "args": ["-c", script]}]}});
    let directory = place.join(PLUGINS).join(PLUGIN);
    fs::create_dir_all(&directory)?;
    fs::write(directory.join("plugin.yaml"), plugin.to_string())
}

/// The objects of a Helm that waits for the answer of its plugin.
pub(super) struct Render {
    pub objects: Vec<Value>,
    pipe: pipe::Sender,
}

fn failed(error: impl Display) -> String {
    format!("could not post-render the chart: {error}")
}

/// `None` if Helm ends before it has rendered the chart.
pub(super) async fn receive(
    helm: &mut Confined,
    place: &Path,
    job: &Job,
) -> Result<Option<Render>, String> {
    let pipe = loop {
        // This fails until the plugin reads the pipe.
        match pipe::OpenOptions::new().open_sender(place.join(ANSWER)) {
            Ok(pipe) => break pipe,
            Err(_) if helm.status().map_err(failed)?.is_some() => return Ok(None),
            Err(_) => sleep(POLL_INTERVAL).await,
        }
    };
    let file = place.join(RENDERED);
    let release = job.release.clone();
    let objects = tokio::task::spawn_blocking(move || {
        let rendered = fs::read_to_string(file).map_err(failed)?;
        post_render(&release, &kogge_git::repair_folded(&rendered)).map_err(failed)
    });
    Ok(Some(Render { objects: objects.await.map_err(failed)??, pipe }))
}

/// Lets Helm go on, with the objects that the job's guard returns.
pub(super) async fn answer(Render { objects, mut pipe }: Render, job: &Job) -> Result<(), String> {
    let it = job.release.clone();
    let guard = job.guard.clone();
    let is_undo = job.is_undo;
    let is_remote = job.is_remote;
    let result = tokio::task::spawn_blocking(move || {
        let (mut hooks, others): (Vec<_>, _) = objects.into_iter().partition(is_hook);
        if is_undo {
            hooks = as_rollback(hooks, &it.spec);
        }
        if !is_remote && it.has_unstaged_hooks() {
            // A Job needs the other hooks on its cluster, such as its ServiceAccount.
            for hook in &mut hooks {
                hook["metadata"]["annotations"][UNSTAGED_HOOKS] = "true".into();
            }
        }
        Ok::<_, String>(for_helm([guard(others, &hooks)?, hooks].concat()))
    });
    let result = result.await.map_err(failed)??;
    pipe.write_all(result.as_bytes()).await.map_err(failed)
}

pub(super) fn post_render(release: &HelmRelease, rendered: &str) -> Result<Vec<Value>, String> {
    let strategy = release.spec.post_render_strategy.as_str();
    if !["nohooks", "separate"].contains(&strategy) {
        return transform(release, rendered.to_owned());
    }
    let all = yaml::objects(rendered, Reading::Helm).map_err(|it| it.to_string())?;
    let (mut hooks, others): (Vec<Value>, Vec<Value>) =
        all.into_iter().map(|it| it.value).partition(is_hook);
    if strategy == "separate" {
        hooks = transform(release, to_text(&hooks))?;
    }
    Ok([transform(release, to_text(&others))?, hooks].concat())
}

fn for_helm(mut objects: Vec<Value>) -> String {
    let jobs = objects.iter_mut().filter(|it| it["kind"] == "Job" && is_hook(it));
    for ttl in jobs.filter_map(|it| it.pointer_mut("/spec/ttlSecondsAfterFinished")) {
        if ttl.as_i64().is_some_and(|it| it < SHORTEST_HOOK_TTL) {
            *ttl = SHORTEST_HOOK_TTL.into();
        }
    }
    to_text(&objects)
}

fn transform(release: &HelmRelease, mut text: String) -> Result<Vec<Value>, String> {
    let strict = || Options {
        access: Access::Network,
        owner: release.metadata.namespace.clone(),
        ..Options::default()
    };
    if !release.spec.post_renderers.is_empty() {
        // kustomize refuses equal keys, and rewrites dates.
        text = to_text(&read(&text, &strict())?);
    }
    for renderer in &release.spec.post_renderers {
        let patches = renderer.kustomize.patches.clone();
        let images = renderer.kustomize.images.clone();
        text = to_text(&render(text, &Options { patches, images, ..strict() })?);
    }
    let mut common = release.spec.common_metadata.clone().unwrap_or_default();
    common.labels.extend(origin_labels(release));
    read(&text, &Options { labels: common.labels, annotations: common.annotations, ..strict() })
}

fn read(text: &str, options: &Options) -> Result<Vec<Value>, String> {
    let objects =
        kogge_git::render_chart_output(RENDERED, text, options).map_err(|it| chain(&it))?;
    Ok(objects.into_iter().map(|it| it.value).collect())
}

fn render(text: String, options: &Options) -> Result<Vec<Value>, String> {
    let files = BTreeMap::from([(RENDERED.to_owned(), text.into_bytes())]);
    let directory = Directory::of(&files).map_err(|it| chain(&it))?;
    let tree = directory.tree("").map_err(|it| chain(&it))?;
    let objects = kogge_git::render(&tree, options);
    // The error starts with the directory, which means nothing here.
    let objects = objects.map_err(|it| chain(&it).trim_start_matches(".: ").to_owned())?;
    Ok(objects.into_iter().map(|it| it.value).collect())
}

/// The text is never empty, since Helm takes that for a failure.
fn to_text(objects: &[Value]) -> String {
    format!("---\n{}", objects.iter().map(yaml::to_string).collect::<Vec<_>>().join("---\n"))
}

#[cfg(test)]
mod tests {
    use kogge_model::object;

    use super::*;

    #[track_caller]
    fn check(strategy: &str, labelled: &[&str]) {
        let rendered = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: plain}\ndata: {a: 'yes'}\n---\n\
            apiVersion: v1\nkind: Pod\nmetadata: {name: hook, annotations: {helm.sh/hook: test}}\n";
        let it = json!({"metadata": {"name": "web", "namespace": "shop"},
            "spec": {"postRenderStrategy": strategy, "commonMetadata": {"labels": {"team": "a"}}}});
        let text = for_helm(post_render(&serde_json::from_value(it).unwrap(), rendered).unwrap());
        let all = yaml::objects(&text, Reading::Kubectl).unwrap();
        assert_eq!((all.len(), &all[0].value["data"]["a"]), (2, &json!("yes")));
        let has_labels = |it: &&Value| {
            kogge_api::placing::origin(it) == Some(("shop", "web"))
                && object::label(it, "team") == Some("a")
        };
        let found = all.iter().map(|it| &it.value).filter(has_labels).map(object::name);
        assert_eq!(found.collect::<Vec<_>>(), labelled);
    }

    #[test]
    fn last_of_equal_keys_wins_and_a_date_stays_as_it_is() {
        let rendered =
            "{apiVersion: v1, kind: ConfigMap, metadata: {name: a, annotations: {port: 1.10}},
            data: {a: first, since: 2024-01-01, a: last}}";
        let objects = post_render(&HelmRelease::default(), rendered).unwrap();
        assert_eq!(objects[0]["data"], json!({"a": "last", "since": "2024-01-01"}));
        assert_eq!(object::annotation(&objects[0], "port"), Some("1.10"));
    }

    #[test]
    fn finished_hook_stays_until_helm_has_seen_it() {
        let job = |annotations| {
            json!({"kind": "Job", "metadata": {"annotations": annotations},
                "spec": {"ttlSecondsAfterFinished": 0}})
        };
        assert!(for_helm(vec![job(json!({"helm.sh/hook": "test"}))]).contains("Finished: 60"));
        assert!(for_helm(vec![job(json!({}))]).contains("Finished: 0"));
    }

    #[test]
    fn hooks_get_the_labels_unless_the_strategy_leaves_them_out() {
        check("", &["plain", "hook"]);
        check("separate", &["plain", "hook"]);
        check("nohooks", &["plain"]);
    }
}
