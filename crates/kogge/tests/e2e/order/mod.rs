//! The order of arrival decides nothing. The steps of a test share one fleet, and run at the same
//! time.

mod backups;
mod git;
mod policies;
mod releases;

use std::{fs, thread};

use kogge_testkit::{Api, SOON, wait_until};

const MEMBERS: [&str; 2] = ["member1", "member2"];

fn run_all<T: Sync>(shared: &T, steps: &[fn(&T)]) {
    thread::scope(|scope| {
        for step in steps {
            scope.spawn(|| step(shared));
        }
    });
}

fn namespace(name: &str) -> String {
    format!("apiVersion: v1\nkind: Namespace\nmetadata: {{name: {name}}}\n---\n")
}

fn config_map(namespace: &str, name: &str, value: &str) -> String {
    format!(
        "apiVersion: v1\nkind: ConfigMap\nmetadata: {{name: {name}, namespace: {namespace}}}\n\
         data: {{value: '{value}'}}\n---\n"
    )
}

/// Without a namespace the policy is cluster-wide.
fn policy(namespace: &str, name: &str, selector: &str, placement: &str) -> String {
    let (scope, namespace) = if namespace.is_empty() {
        ("Cluster", "")
    } else {
        ("", &*format!(", namespace: {namespace}"))
    };
    format!(
        "apiVersion: policy.karmada.io/v1alpha1\nkind: {scope}PropagationPolicy\n\
         metadata: {{name: {name}{namespace}}}\n\
         spec: {{resourceSelectors: [{selector}], placement: {{{placement}}}}}\n---\n"
    )
}

const CONFIG_MAPS: &str = "{apiVersion: v1, kind: ConfigMap}";

fn on(clusters: &str) -> String {
    format!("clusterAffinity: {{clusterNames: [{clusters}]}}")
}

/// Writes a file beside the kubeconfig, and returns its path.
fn file(hub: &Api, name: &str, text: &str) -> String {
    let path = hub.kubeconfig.with_file_name(name);
    fs::write(&path, text).unwrap();
    path.display().to_string()
}

/// Waits until exactly these clusters have an object, such as `-n shop cm/web`.
#[track_caller]
fn runs_on(hub: &Api, object: &str, want: &[&str]) {
    wait_until(SOON, &format!("{object} is on {want:?}"), || {
        let has = |name: &&str| hub.member(name).try_get(object).is_ok();
        MEMBERS.into_iter().filter(has).eq(want.iter().copied()).then_some(())
    });
}
