//! Sources beyond a plain commit: includes, submodules, signatures and OCI artifacts.

mod cosign;
mod generators;
mod git;
#[cfg(target_os = "linux")]
mod memory;
mod oci;
mod services;
mod tenants;

use std::fs;

use kogge_fetch::archive;
use kogge_testkit::{Api, Hub, registry::Server};

/// A hub with the namespace `kogge-system` for its sources.
struct Sources {
    api: Api,
    running: Hub,
}

fn config_map(name: &str, value: &str) -> String {
    format!(
        "apiVersion: v1\nkind: ConfigMap\nmetadata: {{name: {name}, namespace: default}}\n\
         data: {{a: {value}}}\n"
    )
}

/// Pushes files as the artifact `name`, and returns the fields of an OCIRepository for it.
fn artifact(registry: &Server, name: &str, files: &[(&str, &str)]) -> String {
    let files = files.iter().map(|(path, text)| ((*path).to_owned(), text.as_bytes().to_vec()));
    let layer = archive::write(&files.collect());
    registry.push(name, "latest", ("config", b"{}"), &[("layer", &layer)], &[]);
    format!("url: 'oci://{}/{name}', insecure: true", registry.host())
}

impl Sources {
    /// `None` without kubectl.
    fn start() -> Option<Self> {
        Self::start_with(&[])
    }

    fn start_with(flags: &[&str]) -> Option<Self> {
        Some(Self::of(Hub::or_skip(flags)?))
    }

    fn of(running: Hub) -> Self {
        running.api.apply("apiVersion: v1\nkind: Namespace\nmetadata: {name: kogge-system}");
        Self { api: running.api.clone(), running }
    }

    fn restart_without_cache(&mut self) {
        self.running.process.kill().expect("it ends");
        fs::remove_dir_all(self.running.data().join("hub/git")).expect("the cache exists");
        self.running.restart();
    }

    /// The names of the copies of sources on the hub's disk.
    fn copies(&self) -> Vec<String> {
        let all =
            fs::read_dir(self.running.dir().join("data/hub/git")).into_iter().flatten().flatten();
        all.map(|it| it.file_name().to_string_lossy().into_owned()).collect()
    }

    /// Applies a source. `spec` has the fields other than the interval.
    #[track_caller]
    fn source(&self, kind: &str, name: &str, interval: &str, spec: &str) {
        let object = format!(
            "apiVersion: source.toolkit.fluxcd.io/v1\nkind: {kind}\n\
             metadata: {{name: {name}, namespace: kogge-system}}\n\
             spec: {{interval: {interval}, {spec}}}"
        );
        self.api.apply(&object);
    }

    /// Applies a Kustomization of the source with its name. Only changes start its attempts.
    #[track_caller]
    fn follow(&self, kind: &str, name: &str) {
        let object = format!(
            "apiVersion: kustomize.toolkit.fluxcd.io/v1\nkind: Kustomization\n\
             metadata: {{name: {name}, namespace: kogge-system}}\n\
             spec: {{interval: 1h, path: ./deploy, prune: true, \
             sourceRef: {{kind: {kind}, name: {name}}}}}"
        );
        self.api.apply(&object);
    }

    /// Waits until `Type=Status Reason message` of one of an object's conditions contains `text`.
    #[track_caller]
    fn reports(&self, object: &str, text: &str) -> String {
        let each =
            "jsonpath={range .status.conditions[*]}{.type}={.status} {.reason} {.message};{end}";
        self.api.shows(["get", object, "-n", "kogge-system", "-o", each], text)
    }

    #[track_caller]
    fn get(&self, object: &str, path: &str) -> String {
        self.api.get(format!("{object} -n kogge-system -o jsonpath={{{path}}}"))
    }

    /// Waits until the ConfigMap `name` has the value.
    #[track_caller]
    fn has(&self, name: &str, value: &str) {
        self.api.shows(
            format!("get configmap {name} -o jsonpath=<{{.data.a}}>"),
            &format!("<{value}>"),
        );
    }

    /// Deletes a ConfigMap, and waits until its Kustomization has read the source and restored it.
    #[track_caller]
    fn restores(&self, name: &str, value: &str) {
        self.api.delete(format!("configmap {name}"));
        self.has(name, value);
    }
}
