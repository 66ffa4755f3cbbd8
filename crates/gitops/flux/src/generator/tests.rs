//! The rules of copies, of `pathPattern` and of revisions, on files in memory.

use jiff::Timestamp;
use kogge_api::{
    Awaited, condition, find_condition,
    flux::{
        Artifact, ArtifactGenerator, ArtifactGeneratorSpec, CopyOperation, ExternalArtifactStatus,
    },
    kind::EXTERNAL_ARTIFACT,
};
use kogge_flux_core::artifacts::sources::{SourceFiles, Unavailable};
use kogge_git::{File, Listing};
use kogge_model::ObjectKey;
use serde_json::{Value, json};

use super::{
    copy::{self, Sources},
    decide,
    failure::Budget,
    inputs,
    outputs::{self, Output},
};

/// The source `s`.
fn sources() -> Sources {
    let packed = kogge_fetch::archive::write(&[("web/Chart.yaml".to_owned(), Vec::new())].into());
    let files: [(&str, &[u8]); 8] = [
        (".sourceignore", b"*.yaml"),
        ("apps/Auth/prod/a.yaml", b"a: {b: 1, c: [1, 2]}\nkeep: true\n"),
        ("apps/web/README.md", b"notes"),
        ("apps/web/prod/a.yaml", b"a: {c: [3]}\n---\na: {d: null}\n"),
        ("apps/web/test/a.yaml", b"password: [secret"),
        ("apps/x.yaml", b"x: 1"),
        ("charts/old/web.tgz", &packed),
        ("charts/notes.txt", b""),
    ];
    let files = files.map(|(path, content)| (path.to_owned(), File::new(content.to_vec())));
    [("s".to_owned(), files.into())].into()
}

/// Each operation is `FROM TO`, then a strategy or patterns to exclude.
fn run(operations: &[&str]) -> Result<Listing, String> {
    let read = |line: &&str| {
        let words: Vec<&str> = line.split(' ').collect();
        let strategy = words.get(2).and_then(|it| serde_json::from_value(json!(it)).ok());
        let exclude = words.iter().skip(2 + usize::from(strategy.is_some()));
        CopyOperation {
            from: format!("@{}", words[0]),
            to: format!("@artifact{}", words[1]),
            exclude: exclude.map(ToString::to_string).collect(),
            strategy,
            optional: false,
        }
    };
    copy::run(&operations.iter().map(read).collect::<Vec<_>>(), &sources(), &mut Budget::default())
}

#[track_caller]
fn check(operations: &[&str], want: &str) {
    let found = run(operations).map(|it| it.into_keys().collect::<Vec<_>>().join(" "));
    assert_eq!(found.unwrap_or_else(|error| error), want);
}

#[test]
fn files_and_directories_are_copied_as_by_cp() {
    check(&["s/apps/x.yaml /a/y.yaml"], "a/y.yaml");
    check(&["s/apps/x.yaml /a/"], "a/x.yaml");
    check(&["s/apps/x.yaml /a/y.yaml", "s/./apps/x.yaml /a"], "a/x.yaml a/y.yaml");
    check(&["s/apps/web/prod/ /a"], "a/prod/a.yaml");
    check(&["s/ / apps"], "charts/notes.txt charts/old/web.tgz");
}

#[test]
fn only_a_glob_of_a_whole_directory_loses_its_path() {
    check(&["s/apps/web/** /a/"], "a/README.md a/prod/a.yaml a/test/a.yaml");
    check(&["s/apps/*.yaml /a/"], "a/apps/x.yaml");
    check(&["s/apps/*/test/** /"], "apps/web/test/a.yaml");
    check(&["s/**/*.yaml /"], "apps/x.yaml");
}

#[test]
fn excludes_match_names_and_paths_from_the_root_or_the_glob() {
    for exclude in ["test", "test/**", "apps/web/test", "**/test/**", "{test,none}/*.yaml"] {
        check(&[&format!("s/apps/web/** / *.md {exclude}")], "prod/a.yaml");
        check(&[&format!("s/apps/web / *.md {exclude}")], "web/prod/a.yaml");
    }
    check(&["s/apps/x.yaml / x.*"], "");
}

#[test]
fn archives_are_extracted_at_any_depth() {
    check(&["s/charts/old/web.tgz /a Extract"], "a/web/Chart.yaml");
    check(&["s/charts/** / Extract"], "web/Chart.yaml");
    check(&["s/**/*.tgz / Extract"], "web/Chart.yaml");
}

#[test]
fn merge_joins_maps_and_replaces_lists() {
    let files = run(&["s/apps/Auth/prod/a.yaml /", "s/apps/web/prod/** / Merge"]).unwrap();
    let text = String::from_utf8(files["a.yaml"].read("").unwrap()).unwrap();
    let found = kogge_model::yaml::documents(&text, kogge_model::yaml::Reading::Kubectl).unwrap();
    assert_eq!(found[0].value, json!({"a": {"b": 1, "c": [3], "d": null}, "keep": true}));
}

#[test]
fn faults_of_a_copy_name_their_operation() {
    for (operation, want) in [
        ("t/a /", ".from: spec.sources has no alias t"),
        ("s/../a /", ".from: @s/../a leaves its root"),
        ("s/apps /../a", ".to: @artifact/../a leaves its root"),
        ("s/apps / [a", r#".exclude: "[a" is not a valid glob: a bracket is not closed"#),
        ("s/app /", " from @s/app: the source has no such file or directory"),
        ("s/*.json /", " from @s/*.json: no file matches"),
        ("s/apps/*.yaml / x*", " from @s/apps/*.yaml: exclude leaves out all files that match"),
        ("s/apps /a.yaml", " from @s/apps: a.yaml would be both a file and a directory"),
        (
            "s/apps / Extract",
            " from @s/apps: the strategy Extract needs an archive, not a directory",
        ),
        (
            "s/apps/web/test/** / Merge",
            " from @s/apps/web/test/**: could not merge apps/web/test/a.yaml: line 1 is not valid YAML",
        ),
    ] {
        check(&["s/apps/x.yaml /a.yaml", operation], &format!("copy[1]{want}"));
    }
}

#[test]
fn optional_copy_may_match_no_file() {
    for from in ["@s/missing", "@s/*.missing"] {
        let to = "@artifact/".into();
        let copy = CopyOperation { from: from.into(), to, optional: true, ..Default::default() };
        assert!(copy::run(&[copy], &sources(), &mut Budget::default()).unwrap().is_empty());
    }
}

#[test]
fn build_ends_with_its_budget() {
    let mut budget = Budget::default();
    budget.spend_bytes(usize::try_from(budget.bytes()).unwrap() - 100).unwrap();
    let packed = sources()["s"]["charts/old/web.tgz"].read("").unwrap();
    let error = copy::unpack(&packed, &mut budget).unwrap_err();
    assert_eq!(error, "it unpacks to more than 100 bytes");
    while budget.spend_steps(1000).is_ok() {}
    let all = CopyOperation { from: "@s/".into(), to: "@artifact/".into(), ..Default::default() };
    assert!(copy::run(&[all], &sources(), &mut budget).unwrap_err().contains("too many files"));
}

fn expand(pattern: &str, artifact: &Value) -> Result<Vec<Output>, String> {
    let spec =
        json!({"sources": [{"alias": "s"}], "pathPattern": pattern, "artifacts": [artifact]});
    let spec: ArtifactGeneratorSpec = serde_json::from_value(spec).unwrap();
    outputs::validate(&spec)?;
    outputs::expand(&spec, &sources())
}

#[test]
fn path_pattern_gives_an_artifact_for_each_directory() {
    let artifact = json!({"name": "{app}.{env}", "copy": [{"from": "@s/apps/{app}/{env}/**"}]});
    let found = expand("@s/apps/{app}/{env}", &artifact).unwrap();
    let names: Vec<&str> = found.iter().map(|it| it.spec.name.as_str()).collect();
    assert_eq!(names, ["auth.prod", "web.prod", "web.test"]);
    assert_eq!(found[0].spec.copy[0].from, "@s/apps/Auth/prod/**");
    assert_eq!(json!(found[0].labels), json!({"app": "auth", "env": "prod"}));
}

#[test]
fn faults_of_a_spec_are_named() {
    for (pattern, name, want) in [
        ("", "{app}", "spec.artifacts[0].name: a lowercase RFC 1123 subdomain"),
        ("@t/{app}", "a", "spec.pathPattern: spec.sources has no alias t"),
        ("@s/{a}/{a}", "a", "spec.pathPattern: {a} is used twice"),
        ("@s/{a-b}", "a", "spec.pathPattern: {a-b} must be a label key"),
        ("@s/{a", "a", "spec.pathPattern: {a has a brace without a partner"),
        ("@s/apps/{a}", "{b}", "directory apps/Auth: it has no capture {b} for {b}"),
        ("@s/apps/{a}", "a", "apps/Auth and apps/web both give the artifact a"),
    ] {
        let error = expand(pattern, &json!({"name": name})).unwrap_err();
        assert!(error.starts_with(want), "{error}");
    }
    let error = expand("", &json!({"name": "a", "revision": "@t"})).unwrap_err();
    assert_eq!(error, "spec.artifacts[0].revision: spec.sources has no alias t");
}

/// The artifact in the namespace `home`, from a source in `team` at a commit.
fn artifact(fields: &Value, commit: &str) -> Artifact {
    let output = expand("", fields).unwrap().remove(0);
    let key = ObjectKey::new("", "GitRepository", "team", "s");
    let source = SourceFiles::read(&key, &json!({"status": {"artifact": {"revision": commit}}}));
    decide::artifact(&output, "home", &[("s".to_owned(), source.unwrap())].into(), "sha1:1".into())
}

#[test]
fn equal_files_keep_their_revision_and_their_time() {
    let fields = json!({"name": "a", "originRevision": "@s"});
    let [early, late] = [1, 2].map(|it| Timestamp::from_second(it).unwrap());
    let first = decide::artifact_status(
        ExternalArtifactStatus::default(),
        artifact(&fields, "first"),
        true,
        early,
    );
    let after = |was_lost| {
        decide::artifact_status(first.clone(), artifact(&fields, "second"), was_lost, late)
            .artifact
            .unwrap()
    };
    assert_eq!(after(false).revision, first.artifact.as_ref().unwrap().revision);
    assert_eq!(after(false).metadata["org.opencontainers.image.revision"], "second");
    assert_eq!([false, true].map(|it| after(it).last_update_time), [Some(early), Some(late)]);
    assert_eq!(artifact(&json!({"name": "a", "revision": "@s"}), "first").revision, "first");
}

#[test]
fn artifact_keeps_the_namespaces_of_its_files() {
    let made = artifact(&json!({"name": "a", "copy": [{"from": "@s/"}]}), "first");
    let output = expand("", &json!({"name": "a"})).unwrap().remove(0);
    let mut object = decide::artifact_object(&ArtifactGenerator::default(), &output);
    object["status"] = json!({"artifact": made});
    let source = SourceFiles::read(&EXTERNAL_ARTIFACT.key("home", "a"), &object).unwrap();
    assert_eq!(source.namespaces().collect::<Vec<_>>(), ["home", "team"]);
}

/// A stage stops for a source that the hub cannot fetch. For other failures it may roll back.
#[test]
fn wait_for_an_artifact_reaches_the_condition() {
    let source = ObjectKey::new("source.toolkit.fluxcd.io", "GitRepository", "shop", "code");
    let why = Unavailable::NoArtifact("it has no artifact".to_owned());
    let outcome = decide::Outcome::Failed(inputs::unavailable(&source, why.message()));
    let plan = decide(&ArtifactGenerator::default(), &outcome, Timestamp::UNIX_EPOCH);
    let ready = find_condition(&plan.status.conditions, condition::READY).unwrap();
    assert_eq!(ready.details().awaits, Some(Awaited::Artifact));
}
