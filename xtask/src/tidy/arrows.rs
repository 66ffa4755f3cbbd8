//! Checks the dependencies between crates: pure crates use only pure ones, `base` only itself, and
//! each other crate only those of its line.
//!
//! Dev-dependencies are exempt, since a test may use any crate.

use super::Finding;

/// The crates without IO. Each may use those before it.
const PURE: &str = "derive goyaml model cel gotemplate api schema cloud scheduling autoscale gossip placement \
                    sync health dns why plan sops argo notify backup cost checks";

/// The other crates, each with the crates that it may use besides the pure ones. The binary and
/// xtask may use all.
const WITH_IO: &[(&str, &str)] = &[
    ("files", ""),
    ("fetch", ""),
    ("identity", "fetch files"),
    ("metrics", ""),
    ("client", "fetch files"),
    ("rpc", ""),
    ("store", ""),
    ("etcd", "client files rpc store"),
    ("apiserver", "fetch files metrics store"),
    ("engine", "apiserver client files metrics"),
    ("sim", "apiserver client store"),
    ("archive", "files store"),
    ("interpreter", ""),
    ("net", "files"),
    ("content", "client"),
    ("agent", "client content files metrics net"),
    ("owners", "apiserver client engine fetch"),
    ("protocol", "agent client"),
    ("provider", "client"),
    ("aws", "fetch identity provider"),
    ("cluster-api", "client provider"),
    ("grpc", "client fetch files provider rpc"),
    ("git", "fetch identity"),
    ("cosign", "fetch"),
    ("charts", "cosign fetch git identity"),
    ("release", "client fetch git"),
    ("argo-render", "charts fetch git release"),
    ("flux-core", "client content cosign engine fetch git identity owners release"),
    ("flux-sources", "charts client cosign engine fetch flux-core git identity owners"),
    ("flux-removal", "client engine flux-core owners"),
    ("flux-instances", "client engine flux-core flux-removal flux-sources git owners release"),
    (
        "flux-kustomizations",
        "apiserver argo-render charts client engine fetch flux-core flux-instances flux-removal \
         flux-sources git owners release",
    ),
    (
        "flux-releases",
        "apiserver charts client engine flux-core flux-instances flux-removal flux-sources \
         metrics owners release",
    ),
    (
        "flux",
        "client engine fetch flux-core flux-instances flux-kustomizations flux-releases \
         flux-removal flux-sources git owners release",
    ),
    ("bucket", "fetch files identity"),
    ("transfer", "bucket client"),
    ("backup-controllers", "apiserver bucket client engine store transfer"),
    ("view", "agent apiserver archive client engine metrics store"),
    ("state", "agent apiserver client engine files interpreter net owners view"),
    ("members", "agent apiserver client engine net owners protocol state view"),
    ("controllers", "agent apiserver client engine interpreter owners state view"),
    ("stages", "agent client engine flux owners state"),
    (
        "admission",
        "agent apiserver backup-controllers client controllers engine flux interpreter members \
         owners protocol release state",
    ),
    (
        "plans",
        "admission agent apiserver client controllers engine flux owners stages state store \
         view",
    ),
    (
        "serving",
        "admission agent apiserver archive client controllers engine flux members metrics net \
         owners plans protocol state view",
    ),
    (
        "hub",
        "admission agent apiserver archive backup-controllers client controllers engine flux \
         members metrics owners plans protocol serving stages state store view",
    ),
    ("join", "agent client content protocol"),
    (
        "migrate",
        "agent argo-render charts client engine fetch flux git hub join owners protocol release",
    ),
    ("doctor", "agent client engine join protocol release"),
    ("survey", "client"),
    ("web", "client survey"),
    ("testkit", "client"),
    ("rig", "agent apiserver client engine git hub members owners sim store testkit"),
    ("testbed", "testkit"),
    ("provider-suite", "provider"),
    ("fuzz", "apiserver bucket git"),
];

/// The crates in the folder `base`. They use no others.
const BASE: &str = "derive goyaml gotemplate cel model api files fetch identity metrics client";

/// Dependencies that do IO, or read clocks or random numbers. Pure crates may not use them.
const OUTSIDE: [&str; 11] = [
    "getrandom",
    "hyper",
    "k8s-openapi",
    "kube",
    "rand",
    "redb",
    "reqwest",
    "rustls",
    "tempfile",
    "tokio",
    "uuid",
];

pub fn check(path: &str, manifest: &str, findings: &mut Vec<Finding>) {
    let folder = path.strip_prefix("crates/").and_then(|it| it.strip_suffix("/Cargo.toml"));
    let Some(name) = folder.and_then(|it| it.rsplit('/').next()) else { return };
    let mut fault = |what: String| findings.push(Finding::Fault(format!("{path}: {what}")));
    if name == "kogge" {
        return;
    }
    if !has(PURE, name) && WITH_IO.iter().all(|(listed, _)| *listed != name) {
        return fault(format!("crate {name} has no place in the layers"));
    }
    for dependency in dependencies(manifest).iter().filter(|it| !allows(name, it)) {
        fault(format!("{name} must not use {dependency}"));
    }
}

fn has(names: &str, name: &str) -> bool {
    names.split(' ').any(|it| it == name)
}

fn allows(name: &str, dependency: &str) -> bool {
    let with_io = WITH_IO.iter().find(|(listed, _)| *listed == name);
    match (dependency.strip_prefix("kogge-"), with_io) {
        // It parses and formats UUIDs, and makes none.
        (None, _) if name == "schema" && dependency == "uuid" => true,
        (None, _) => with_io.is_some() || !OUTSIDE.contains(&dependency),
        (Some(ours), _) if has(BASE, name) && !has(BASE, ours) => false,
        (Some(ours), Some((_, below))) => has(below, ours) || has(PURE, ours),
        (Some(ours), None) => PURE.split(' ').take_while(|it| *it != name).any(|it| it == ours),
    }
}

/// Reads the names under `[dependencies]`, also for a single target or in a table of their own.
/// Expects one dependency a line, as in all manifests of this repository.
pub(super) fn dependencies(manifest: &str) -> Vec<String> {
    let mut names = Vec::new();
    let mut inside = false;
    for line in manifest.lines().map(str::trim).filter(|it| !it.starts_with('#')) {
        if let Some(section) = line.strip_prefix('[').and_then(|it| it.strip_suffix(']')) {
            let own_table = section.split_once("dependencies.");
            inside = section.ends_with("dependencies") && !section.contains("dev-");
            if let (Some((before, name)), false) = (own_table, section.contains("dev-"))
                && (before.is_empty() || before.ends_with(['.', '-']))
            {
                names.push(name.to_owned());
            }
        } else if inside && let Some((name, _)) = line.split_once(['=', '.']) {
            names.push(name.trim().to_owned());
        }
    }
    names
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn check_crate(name: &str, manifest: &str, expected: &[&str]) {
        let mut findings = Vec::new();
        check(&format!("crates/{name}/Cargo.toml"), manifest, &mut findings);
        let path = format!("crates/{name}/Cargo.toml: ");
        let found: Vec<String> = findings
            .into_iter()
            .map(|it| match it {
                Finding::Fault(text) | Finding::Warning(text) => text.replace(&path, ""),
            })
            .collect();
        assert_eq!(found, expected);
    }

    #[test]
    fn the_core_does_no_io() {
        check_crate("sync", "[dependencies]\nserde.workspace = true\n", &[]);
        check_crate("sync", "[dependencies]\ntokio = \"1\"\n", &["sync must not use tokio"]);
        check_crate("sync", "[dependencies.kube]\nversion = \"5\"", &["sync must not use kube"]);
    }

    #[test]
    fn arrows_point_down_only() {
        let uses_hub = "[dependencies]\nkogge-hub.workspace = true\n";
        check_crate("agent", uses_hub, &["agent must not use kogge-hub"]);
        check_crate("model", uses_hub, &["model must not use kogge-hub"]);
        check_crate(
            "hub",
            "[dependencies]\nkogge-sim.workspace = true",
            &["hub must not use kogge-sim"],
        );
        check_crate("flux", uses_hub, &["flux must not use kogge-hub"]);
        check_crate("kogge", uses_hub, &[]);
        check_crate("agent", "[dependencies]\nkogge-sync.workspace = true\n", &[]);
        let uses_sync = "[dependencies]\nkogge-sync.workspace = true\n";
        check_crate("client", uses_sync, &["client must not use kogge-sync"]);
        check_crate("api", uses_sync, &["api must not use kogge-sync"]);
    }

    #[test]
    fn tests_may_use_any_crate() {
        check_crate("model", "[dev-dependencies]\ntokio.workspace = true\n", &[]);
        check_crate("model", "[dev-dependencies.tokio]\nversion = \"1\"\n", &[]);
    }

    #[test]
    fn a_new_crate_needs_a_place() {
        check_crate("harbour", "", &["crate harbour has no place in the layers"]);
    }
}
