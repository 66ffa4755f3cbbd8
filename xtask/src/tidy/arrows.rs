//! Checks the dependencies between crates: each ring may use only the rings below.
//!
//! Dev-dependencies are exempt, since a test may use any crate.

use super::Finding;

/// The crates of ring 0, each with the crates of ring 0 that it may use.
const CORE: &[(&str, &[&str])] = &[
    ("model", &[]),
    ("placement", &["model", "scheduling"]),
    ("scheduling", &["model"]),
    ("autoscale", &["model", "scheduling"]),
    ("gossip", &["model"]),
    ("sync", &["model"]),
    ("checks", &["model", "sync"]),
    ("cost", &["model"]),
    ("backup", &["model"]),
    ("goyaml", &[]),
    ("sops", &["goyaml"]),
    ("cel", &[]),
    ("health", &["cel", "model", "sync"]),
    ("derive", &[]),
];

/// The crates above, each with the crates that it may use besides ring 0. The binary and xtask may
/// use all.
const ABOVE: &[(&str, &[&str])] = &[
    ("api", &[]),
    ("files", &[]),
    ("fetch", &[]),
    ("metrics", &[]),
    ("store", &[]),
    ("archive", &["files"]),
    ("apiserver", &["fetch", "files", "metrics", "store"]),
    ("net", &["api", "files"]),
    ("client", &["api", "fetch", "net"]),
    ("why", &["client"]),
    ("plan", &["api", "client"]),
    ("survey", &["api", "client"]),
    ("bucket", &["fetch", "files"]),
    ("transfer", &["bucket", "client"]),
    ("git", &["api", "fetch"]),
    ("charts", &["fetch", "git"]),
    ("notify", &["api"]),
    ("release", &["api", "client", "fetch", "git"]),
    ("agent", &["api", "files", "client", "metrics", "net"]),
    ("sim", &["api", "apiserver", "client", "store"]),
    ("engine", &["api", "apiserver", "client", "files", "metrics"]),
    (
        "flux",
        &[
            "agent",
            "api",
            "apiserver",
            "charts",
            "client",
            "engine",
            "fetch",
            "git",
            "metrics",
            "notify",
            "release",
        ],
    ),
    (
        "backup-controllers",
        &["api", "apiserver", "bucket", "client", "engine", "store", "transfer"],
    ),
    (
        "hub",
        &[
            "agent",
            "api",
            "apiserver",
            "archive",
            "backup-controllers",
            "client",
            "engine",
            "files",
            "flux",
            "metrics",
            "net",
            "notify",
            "plan",
            "release",
            "store",
        ],
    ),
    ("web", &["client", "net", "plan", "survey", "why"]),
    ("join", &["agent", "api", "client", "hub"]),
    ("migrate", &["agent", "api", "client", "git", "hub", "join", "release"]),
    ("doctor", &["agent", "api", "client", "hub", "join", "release"]),
    ("fuzz", &["apiserver", "bucket", "git"]),
    ("testbed", &["testkit"]),
    ("testkit", &[]),
];

/// Dependencies that do IO, or read clocks or random numbers. Ring 0 may not use them.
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
    let Some(rule) = rule(name) else {
        findings.push(Finding::Fault(format!("{path}: crate {name} has no place in the rings")));
        return;
    };
    for dependency in dependencies(manifest) {
        if !rule.allows(&dependency) {
            findings.push(Finding::Fault(format!("{path}: {name} must not use {dependency}")));
        }
    }
}

/// The dependencies that a crate may have.
enum Rule {
    Core(&'static [&'static str]),
    Above(&'static [&'static str]),
    Anything,
}

fn rule(name: &str) -> Option<Rule> {
    let find = |table: &[(&str, &'static [&'static str])]| {
        table.iter().find(|(it, _)| *it == name).map(|(_, below)| *below)
    };
    let free = (name == "kogge").then_some(Rule::Anything);
    free.or_else(|| find(CORE).map(Rule::Core)).or_else(|| find(ABOVE).map(Rule::Above))
}

impl Rule {
    fn allows(&self, dependency: &str) -> bool {
        let ours = dependency.strip_prefix("kogge-");
        match (self, ours) {
            (Self::Anything, _) | (Self::Above(_), None) => true,
            (Self::Core(_), None) => !OUTSIDE.contains(&dependency),
            (Self::Core(below), Some(ours)) => below.contains(&ours),
            (Self::Above(below), Some(ours)) => {
                below.contains(&ours) || CORE.iter().any(|(it, _)| *it == ours)
            }
        }
    }
}

/// Reads the names under `[dependencies]`, also for a single target or in a table of their own.
/// Expects one dependency a line, as in all manifests of this repository.
fn dependencies(manifest: &str) -> Vec<String> {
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
        check_crate("kogge", uses_hub, &[]);
        check_crate("agent", "[dependencies]\nkogge-sync.workspace = true\n", &[]);
    }

    #[test]
    fn tests_may_use_any_crate() {
        check_crate("model", "[dev-dependencies]\ntokio.workspace = true\n", &[]);
        check_crate("model", "[dev-dependencies.tokio]\nversion = \"1\"\n", &[]);
    }

    #[test]
    fn a_new_crate_needs_a_place() {
        check_crate("harbour", "", &["crate harbour has no place in the rings"]);
    }
}
