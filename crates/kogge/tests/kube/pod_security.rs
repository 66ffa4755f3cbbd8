//! Compares the Pod Security evaluator with the fixtures of Kubernetes' own admission plugin.
//!
//! The fixtures stay in Go's module cache, where `cargo xtask kube` puts them.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use kogge_checks::Object;
use kogge_checks::security::pod_security::{Control, evaluate};
use kogge_checks::security::{Level, Policy, Template, Version};
use kogge_model::yaml::{Reading, documents};
use kogge_testkit::{kubectl, skip};
use serde_json::Value;

/// The folder with `LEVEL/VERSION/{pass,fail}/CONTROL0.yaml`.
fn fixtures() -> Option<PathBuf> {
    let mut go = Command::new("go");
    go.args(["mod", "download", "-json", "k8s.io/pod-security-admission"]);
    let output = go.current_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/../../tests/kube")).output();
    let module = output.ok().and_then(|it| serde_json::from_slice::<Value>(&it.stdout).ok());
    let folder = module.and_then(|it| Some(Path::new(it["Dir"].as_str()?).join("test/testdata")));
    skip::unless(folder, "Go could not provide k8s.io/pod-security-admission")
}

fn files(folder: &Path) -> impl Iterator<Item = PathBuf> + use<> {
    fs::read_dir(folder).expect("a folder of fixtures").map(|it| it.expect("an entry").path())
}

fn pod(file: &Path) -> Object {
    let text = fs::read_to_string(file).expect("a fixture");
    documents(&text, Reading::Kubectl).expect("valid YAML").remove(0).value.into()
}

/// Whether the file is named after the control, or after the one that the control replaces.
fn is_named_after(file: &Path, control: &Control) -> bool {
    let name = file.file_stem().and_then(|it| it.to_str()).expect("a name");
    let name = name.trim_end_matches(|it: char| it.is_ascii_digit());
    control.replaces.into_iter().chain([control.id]).any(|it| it.eq_ignore_ascii_case(name))
}

#[test]
fn every_verdict_equals_that_of_kubernetes() {
    let Some(root) = fixtures() else { return };
    let mut count = 0;
    let mut wrong = Vec::new();
    for level in [Level::Baseline, Level::Restricted] {
        for folder in files(&root.join(level.to_string())) {
            let version = folder.file_name().and_then(|it| it.to_str()?.parse().ok());
            let policy = Policy { level, version: version.expect("a version") };
            let breaches = |file: &Path| evaluate(Template::of(&pod(file)).expect("a pod"), policy);
            let all = |verdict| files(&folder.join(verdict));
            count += all("pass").chain(all("fail")).count();
            wrong.extend(all("pass").filter(|file| !breaches(file).is_empty()));
            wrong.extend(
                all("fail")
                    .filter(|file| !breaches(file).iter().any(|(it, _)| is_named_after(file, it))),
            );
        }
    }
    assert_eq!((count, wrong), (4537, Vec::new()));
}

#[test]
fn kubectl_fixes_each_fixture_with_the_proposed_patch() {
    let (Some(root), Some(kubectl)) = (fixtures(), kubectl::or_skip(kubectl::Version::V1_37))
    else {
        return;
    };
    let policy = Policy { level: Level::Restricted, version: Version::LATEST };
    let mut fixed = 0;
    for file in files(&root.join(format!("restricted/{}/fail", policy.version))) {
        let before = pod(&file);
        let template = Template::of(&before).expect("a pod");
        let patches = evaluate(template, policy).into_iter().map(|(_, it)| it.patch);
        // A forbidden volume has no patch.
        let Some(patches) = patches.collect::<Option<Vec<_>>>() else { continue };
        let mut command = Command::new(&kubectl);
        command.args([
            "patch",
            "--local",
            "-o",
            "json",
            "-p",
            &template.patch(patches).to_string(),
        ]);
        let output = command.arg("-f").arg(&file).output().expect("kubectl runs");
        assert!(output.status.success(), "{}: {output:?}", file.display());
        let after = Object::from(serde_json::from_slice::<Value>(&output.stdout).expect("JSON"));
        let left = evaluate(Template::of(&after).expect("a pod"), policy);
        assert!(left.is_empty(), "{}: {left:?}", file.display());
        fixed += 1;
    }
    assert!(fixed > 50, "only {fixed} fixtures have a patch");
}
