//! A Git repository in which each directory has a Secret that cannot be built or applied.

use std::path::Path;

use jiff::Timestamp;
use kogge_git::{Author, init_with};

use super::marked;

/// A file, its content, and a text in the error. The directory has the name of the Kustomization.
type Broken = (&'static str, &'static str, &'static str);

const HEAD: &str =
    "apiVersion: v1\nkind: Secret\nmetadata: {name: DIRECTORY, namespace: default}\n";

/// Files that kustomize refuses.
const GENERATORS: [Broken; 5] = [
    (
        "literal/kustomization.yaml",
        "secretGenerator: [{name: a, literals: [literal-MARK]}]\n",
        "BuildFailed",
    ),
    (
        "environment/kustomization.yaml",
        "secretGenerator: [{name: a, literals: [a=environment-MARK], envs: [missing.env]}]\n",
        "BuildFailed",
    ),
    (
        "field/kustomization.yaml",
        "secretGenerator: [{name: a, literal: [a=field-MARK]}]\n",
        "BuildFailed",
    ),
    (
        "patch/kustomization.yaml",
        "resources: []\npatches: [{patch: 'stringData: {a: patch-MARK'}]\n",
        "BuildFailed",
    ),
    (
        "twice/kustomization.yaml",
        "secretGenerator: [{name: a, literals: [a=twice-MARK, a=again-MARK]}]\n",
        "BuildFailed",
    ),
];

/// Manifests, without their first lines.
const MANIFESTS: [Broken; 8] = [
    ("quote/a.yaml", "stringData:\n  a: \"quote-MARK\n", "BuildFailed"),
    ("tab/a.yaml", "stringData:\n\ta: tab-MARK\n", "BuildFailed"),
    ("colon/a.yaml", "stringData:\n  a: colon-MARK: b\n", "BuildFailed"),
    ("indentation/a.yaml", "stringData:\na: indentation-MARK\n", "Failed"),
    ("map/a.yaml", "stringData:\n  a: {b: map-MARK}\n", "Failed"),
    ("list/a.yaml", "stringData: [list-MARK]\n", "Failed"),
    ("encoding/a.yaml", "data: {a: encoding MARK}\n", "Failed"),
    (
        "docker/a.yaml",
        "type: kubernetes.io/dockerconfigjson\nstringData: {.dockerconfigjson: '{docker-MARK'}\n",
        "Failed",
    ),
];

/// Makes the repository, and returns the objects that follow it.
pub fn create(path: &Path) -> String {
    let head = |file: &str| HEAD.replace("DIRECTORY", directory(file));
    let generators = GENERATORS.iter().map(|(file, text, _)| (*file, marked(text)));
    let manifests = MANIFESTS.iter().map(|(file, text, _)| (*file, head(file) + &marked(text)));
    // An environment file with the second line of a key, which has no name.
    let environment = [
        ("lines/kustomization.yaml", "secretGenerator: [{name: a, envs: [a.env]}]\n".to_owned()),
        ("lines/a.env", marked("KEY=lines-MARK\nMARK/second==\n")),
    ];
    let files: Vec<(&str, String)> = generators.chain(manifests).chain(environment).collect();
    let files: Vec<(&str, &str)> =
        files.iter().map(|(file, text)| (*file, text.as_str())).collect();
    let author = Author { name: "test".into(), email: "test@localhost".into() };
    let time = Timestamp::from_second(1_800_000_000).expect("a time");
    init_with(path, &files, "first", &author, time).expect("a repository");

    let mut objects = format!(
        "apiVersion: v1\nkind: Namespace\nmetadata: {{name: kogge-system}}\n---\n\
         apiVersion: source.toolkit.fluxcd.io/v1\nkind: GitRepository\n\
         metadata: {{name: broken, namespace: kogge-system}}\n\
         spec: {{interval: 1m, url: 'file://{}', ref: {{branch: main}}}}\n",
        path.display()
    );
    for (name, _) in failures() {
        objects += &format!(
            "---\napiVersion: kustomize.toolkit.fluxcd.io/v1\nkind: Kustomization\n\
             metadata: {{name: {name}, namespace: kogge-system}}\n\
             spec: {{interval: 1m, path: ./{name}, prune: true, \
             sourceRef: {{kind: GitRepository, name: broken}}}}\n"
        );
    }
    objects
}

fn directory(file: &str) -> &str {
    file.split('/').next().unwrap_or_default()
}

/// Returns each Kustomization, with a text in its error.
pub fn failures() -> impl Iterator<Item = (&'static str, &'static str)> {
    let broken =
        GENERATORS.iter().chain(&MANIFESTS).map(|(file, _, expected)| (directory(file), *expected));
    broken.chain([("lines", "Failed")])
}
