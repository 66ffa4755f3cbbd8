//! Commands that fail on a file with a secret. None has a secret among its arguments.

use std::{fs, path::Path, process::Command};

use super::{Shown, fleet::Audited, marked};

/// A command, its file, and a text in its error.
type Failing = (&'static str, &'static str, &'static str);

const HEAD: &str = "apiVersion: v1\nkind: Secret\nmetadata: {name: typed, namespace: default}\n";

/// Files that follow [`HEAD`].
const MANIFESTS: [Failing; 15] = [
    ("kubectl create", "dta: {a: unknown-MARK}\n", "unknown field"),
    ("kubectl create", "stringData: {a: {b: map-MARK}}\n", "stringData"),
    ("kubectl create", "data: {a: no base64 MARK}\n", "base64"),
    ("kubectl create", "stringData: {'not a key': key-MARK}\n", "not a key"),
    (
        "kubectl create",
        "type: kubernetes.io/dockerconfigjson\nstringData: {.dockerconfigjson: '{docker-MARK'}\n",
        "dockerconfigjson",
    ),
    ("kubectl create", "type: kubernetes.io/tls\nstringData: {tls.key: tls-MARK}\n", "tls.crt"),
    ("kubectl create", "stringData: {a: long-MARK-LONG}\n", "Too long"),
    ("kubectl apply --server-side", "stringData: {a: {b: applied-map-MARK}}\n", "stringData"),
    ("kubectl apply --server-side", "stringData: [applied-list-MARK]\n", "stringData"),
    ("kubectl apply --server-side", "dta: {a: applied-unknown-MARK}\n", "dta"),
    ("kogge apply", "stringData:\n  a: \"quote-MARK\n", "line"),
    ("kogge apply", "stringData:\n\ta: tab-MARK\n", "line"),
    ("kogge apply", "stringData:\na: indentation-MARK\n", "not declared"),
    ("kogge apply", "stringData: {a: {b: ours-map-MARK}}\n", "stringData"),
    ("kogge apply", "data: {a: ours no base64 MARK}\n", "data"),
];

/// Changes of the immutable Secret `fixed`.
const CHANGES: [Failing; 3] = [
    (
        "kubectl apply --server-side --force-conflicts",
        "stringData: {a: changed-MARK}\n",
        "immutable",
    ),
    ("kubectl replace", "stringData: {a: replaced-MARK}\n", "immutable"),
    ("kogge apply --force-conflicts", "stringData: {a: ours-changed-MARK}\n", "immutable"),
];

const TEST: &str = r#"[{"op": "test", "path": "/data/a", "value": "test-MARK"}]"#;

/// Runs every command against the hub, and returns all output.
#[track_caller]
pub fn run(hub: &Audited, dir: &Path) -> Vec<Shown> {
    let mut runs = Vec::new();
    let head = HEAD.replace("typed", "fixed");
    let fixed = marked(&format!("{head}immutable: true\nstringData: {{a: fixed-MARK}}\n"));
    hub.apply(&fixed);
    let changes = CHANGES.iter().map(|it| (head.as_str(), it));
    for (head, (command, text, expected)) in MANIFESTS.iter().map(|it| (HEAD, it)).chain(changes) {
        let file = dir.join("typed.yaml");
        let text = marked(text).replace("LONG", &"a".repeat(1024 * 1024 + 1));
        fs::write(&file, format!("{head}{text}")).expect("written");
        let mut command = hub.command(command);
        command.arg("-f").arg(&file);
        runs.push(fails(command, expected));
    }
    let file = dir.join("patch.json");
    fs::write(&file, marked(TEST)).expect("written");
    let mut patch = hub.command("kubectl patch secret fixed --type=json");
    patch.arg("--patch-file").arg(&file);
    runs.push(fails(patch, "request"));
    all_failed(runs)
}

/// Returns the output of commands that must all have failed.
#[track_caller]
pub fn all_failed(runs: Vec<Result<Shown, String>>) -> Vec<Shown> {
    let (shown, surprises): (Vec<_>, Vec<_>) = runs.into_iter().partition(Result::is_ok);
    let surprises: Vec<String> = surprises.into_iter().filter_map(Result::err).collect();
    assert!(surprises.is_empty(), "{}", surprises.join("\n"));
    shown.into_iter().flatten().collect()
}

/// Runs a command that must fail with `expected` in its output. Returns the output, or an error if the
/// command does something else.
pub fn fails(mut command: Command, expected: &str) -> Result<Shown, String> {
    let output = command.output().expect("it runs");
    let text = [&output.stdout, &output.stderr].map(|it| String::from_utf8_lossy(it));
    let text = text.concat();
    let args: Vec<_> = command.get_args().map(|it| it.to_string_lossy()).collect();
    let args = args.join(" ");
    if output.status.success() {
        return Err(format!("{args} does not fail: {text}"));
    }
    if !text.contains(expected) {
        return Err(format!("{args} fails without {expected:?}: {text}"));
    }
    Ok(Shown::new(args, text))
}
