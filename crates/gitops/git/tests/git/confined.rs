//! The confinement of builds: files, programs and connections that a repository cannot use, and
//! limits.

use std::fs;
use std::net::TcpListener;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use insta::assert_snapshot;
use kogge_git::{Access, FetchError, Options, Reference, Remote, render};
use kogge_testkit::skip;

use crate::{
    repo::http::Server,
    repo::render::{has_kustomize, object, refused, rendered, single},
    repo::{Fixture, git, has_git},
};

/// Creates a directory that every user can read. Only the confinement then protects it.
fn open_directory() -> tempfile::TempDir {
    let directory = tempfile::tempdir().unwrap();
    fs::set_permissions(directory.path(), fs::Permissions::from_mode(0o755)).unwrap();
    directory
}

/// Options that run a shell script instead of kustomize.
fn built_by(directory: &Path, script: &str) -> Options {
    Options { kustomize: Some(program(&directory.join("kustomize"), script)), ..Options::default() }
}

/// Creates an executable shell script.
fn program(path: &Path, script: &str) -> PathBuf {
    // Another process writes the script. A fork of another test could otherwise inherit the open
    // file, and the script could not start.
    let write = "printf '%s\\n' '#!/bin/sh' \"$1\" > \"$0\" && chmod 755 \"$0\"";
    let written = Command::new("sh").args(["-c", write]).arg(path).arg(script).status();
    assert!(written.unwrap().success());
    path.to_owned()
}

/// Runs a script instead of kustomize and returns its output.
#[track_caller]
fn printed(script: &str) -> String {
    let directory = open_directory();
    built(&built_by(directory.path(), &printing(script)))
}

/// A script that prints a ConfigMap. Its value `it` is the output of `script`.
fn printing(script: &str) -> String {
    format!(
        "it=$({script})\nprintf 'apiVersion: v1\\nkind: ConfigMap\\nmetadata: {{name: a}}\\ndata: {{it: \"%s\"}}\\n' \"$it\""
    )
}

/// Builds a kustomization and returns the value `it` of the ConfigMap that the build prints.
#[track_caller]
fn built(options: &Options) -> String {
    let fixture = single("k/kustomization.yaml", "resources: []\n");
    let objects = rendered(&fixture, "k", options);
    objects[0].value["data"]["it"].as_str().unwrap().to_owned()
}

#[test]
fn tenants_cannot_fetch_repositories_of_this_machine() {
    let fixture = Fixture::with(&[("a.yaml", "a: 1\n")]);
    let path = fixture.origin().display().to_string();
    for url in [path.clone(), format!("file://{path}"), format!("file://localhost{path}")] {
        let remote = Remote { access: Access::Network, ..Remote::new(url) };
        let error = fixture.cache.fetch(&remote, &Reference::branch("main")).unwrap_err();
        assert!(matches!(error, FetchError::BadUrl { .. }), "{error:?}");
    }
}

#[test]
fn remote_bases_cannot_use_repositories_of_this_machine() {
    if !has_kustomize() || !has_git() {
        return;
    }
    let private = open_directory();
    let other = private.path().join("private");
    fs::create_dir(&other).unwrap();
    fs::write(other.join("kustomization.yaml"), "resources: [a.yaml]\n").unwrap();
    fs::write(other.join("a.yaml"), object("ConfigMap", "private")).unwrap();
    git(&other, &["init", "-q", "-b", "main"]);
    git(&other, &["add", "-A"]);
    git(&other, &["commit", "-qm", "x"]);
    // The repository has a directory with the name of the URL, so that the URL looks like a path.
    let decoy = format!("file:{}/kustomization.yaml", other.display());
    let kustomization = format!("resources: ['file://{}?ref=main']\n", other.display());
    let decoy = decoy.replace("/kustomization.yaml", "?ref=main/kustomization.yaml");
    let fixture = Fixture::with(&[("kustomization.yaml", &kustomization), (&decoy, "")]);
    fixture.commit();
    let built = render(&fixture.tree(""), &Options::default());
    let error = built.map(|it| it.len()).unwrap_err().to_string();
    assert!(error.contains("neither a path of the repository nor an https URL"), "{error}");
}

#[test]
fn generators_cannot_read_files_of_this_machine_in_any_spelling() {
    if !has_kustomize() {
        return;
    }
    let directory = open_directory();
    let secret = directory.path().join("ca.key");
    fs::write(&secret, "hunter2").unwrap();
    for field in ["configMapGenerator", "ConfigMapGenerator", "configmapgenerator"] {
        for files in ["files", "Files", "FILES", "envs", "env", "ENV"] {
            let list = if files.eq_ignore_ascii_case("env") { ["", ""] } else { ["[", "]"] };
            let path = secret.display();
            let kustomization =
                format!("{field}: [{{name: a, {files}: {}{path}{}}}]\n", list[0], list[1]);
            let fixture = single("kustomization.yaml", &kustomization);
            let error = refused(&fixture, "", &Options::default());
            assert!(error.contains("lies outside of the repository"), "{kustomization}: {error}");
        }
    }
}

#[test]
fn env_files_do_not_read_the_environment() {
    if !has_kustomize() {
        return;
    }
    let generator = "configMapGenerator: [{name: a, envs: [x.env]}]\n";
    let fixture = Fixture::with(&[("kustomization.yaml", generator), ("x.env", "PATH\nA=b\n")]);
    let objects = rendered(&fixture, "", &Options::default());
    assert_eq!(objects[0].value["data"], serde_json::json!({"PATH": "", "A": "b"}));
}

/// Whether this machine can confine programs. Assumes that it cannot if a seccomp filter is active.
fn can_confine() -> bool {
    let status = fs::read_to_string("/proc/self/status").unwrap_or_default();
    let found = has_landlock() && !status.contains("Seccomp:\t2");
    skip::unless_given(found.then_some(()), "this machine has no Landlock, or a seccomp filter")
        .is_some()
}

#[cfg(target_os = "linux")]
fn has_landlock() -> bool {
    use landlock::{ABI, Access, AccessFs, Ruleset, RulesetAttr, RulesetStatus};
    let restrict = || {
        let rules = Ruleset::default().handle_access(AccessFs::from_all(ABI::V1))?.create()?;
        rules.restrict_self()
    };
    // A separate thread, since the restriction is permanent.
    let restricted = std::thread::spawn(restrict).join().unwrap();
    restricted.is_ok_and(|it| it.ruleset != RulesetStatus::NotEnforced)
}

#[cfg(not(target_os = "linux"))]
fn has_landlock() -> bool {
    false
}

#[test]
fn kustomize_can_read_only_the_files_of_the_build() {
    if !can_confine() {
        return;
    }
    let directory = open_directory();
    let secret = directory.path().join("ca.key");
    fs::write(&secret, "hunter2").unwrap();
    fs::set_permissions(&secret, fs::Permissions::from_mode(0o666)).unwrap();
    let read = |file: &str| printed(&format!("cat {file} 2>/dev/null || echo refused"));
    assert_eq!(read(&secret.display().to_string()), "refused");
    assert_eq!(read("/proc/self/environ"), "refused");
    assert_eq!(read("/etc/shadow"), "refused");
    assert_eq!(printed("test -s repository/k/kustomization.yaml && echo there"), "there");
    let write = format!("sh -c 'echo x > {}' 2>/dev/null || echo refused", secret.display());
    assert_eq!(printed(&write), "refused");
    assert_eq!(fs::read_to_string(&secret).unwrap(), "hunter2");
    assert_eq!(printed("echo x > $TMPDIR/x && cat $HOME/x"), "x");
}

#[test]
fn kustomize_runs_without_root_privileges() {
    if !can_confine() {
        return;
    }
    assert_ne!(printed("id -u"), "0");
    assert_eq!(printed("grep NoNewPrivs /proc/self/status 2>/dev/null || echo hidden"), "hidden");
}

#[test]
fn kustomize_can_start_programs_in_its_own_directory() {
    if !can_confine() {
        return;
    }
    let linked = open_directory();
    let directory = open_directory();
    program(&directory.path().join("kustomize.1.33"), "echo started");
    fs::write(directory.path().join("ca.key"), "hunter2").unwrap();
    fs::create_dir(directory.path().join("data")).unwrap();
    program(&directory.path().join("data/private"), "echo started");
    let beside = |script: &str| {
        let script = printing(&script.replace("HERE", &directory.path().display().to_string()));
        let mut options = built_by(directory.path(), &script);
        let direct = built(&options);
        let link = linked.path().join("kustomize");
        let _ = fs::remove_file(&link);
        std::os::unix::fs::symlink(directory.path().join("kustomize"), &link).unwrap();
        options.kustomize = Some(link);
        assert_eq!(built(&options), direct, "through a link");
        direct
    };
    assert_eq!(beside("HERE/kustomize.1.33 2>/dev/null || echo refused"), "started");
    assert_eq!(beside("cat HERE/ca.key 2>/dev/null || echo refused"), "refused");
    assert_eq!(beside("HERE/data/private 2>/dev/null || echo refused"), "refused");
}

#[test]
fn kustomize_from_homebrew_can_read_its_libraries() {
    if !can_confine() {
        return;
    }
    let directory = open_directory();
    let packages = directory.path().join("Cellar");
    let programs = packages.join("kustomize/5.7.1/bin");
    let libraries = packages.join("glibc/2.39");
    fs::create_dir_all(&programs).unwrap();
    fs::create_dir_all(&libraries).unwrap();
    fs::write(libraries.join("libc.so.6"), "library").unwrap();
    let read = format!("cat {}/libc.so.6 2>/dev/null || echo refused", libraries.display());
    assert_eq!(built(&built_by(&programs, &printing(&read))), "library");
}

#[test]
fn errors_of_programs_that_cannot_start_mention_the_confinement() {
    if !can_confine() {
        return;
    }
    let directory = open_directory();
    let other = open_directory();
    let version = program(&other.path().join("kustomize"), "echo started");
    let options = built_by(directory.path(), &format!("exec {}", version.display()));
    let error = refused(&single("k/kustomization.yaml", "resources: []\n"), "k", &options);
    assert!(error.contains("The hub confines it"), "{error}");
}

#[test]
fn two_builds_run_at_once_and_waiting_does_not_count_as_time() {
    let directory = open_directory();
    let script = "echo $(date +%s%N; sleep 1; date +%s%N)";
    // The last of eight builds waits for three seconds before it starts.
    let timeout = Duration::from_secs(3);
    let options = Options { timeout, ..built_by(directory.path(), &printing(script)) };
    let times: Vec<(u64, u64)> = std::thread::scope(|scope| {
        let builds: Vec<_> = (0..8).map(|_| scope.spawn(|| built(&options))).collect();
        let times = builds.into_iter().map(|it| it.join().unwrap());
        let parsed = times.map(|it| {
            let (start, end) = it.split_once(' ').unwrap();
            (start.parse().unwrap(), end.parse().unwrap())
        });
        parsed.collect()
    });
    for (now, _) in &times {
        let running = times.iter().filter(|(start, end)| start <= now && now < end).count();
        assert!(running <= 2, "{running} at once: {times:?}");
    }
}

#[test]
fn a_build_without_remote_bases_opens_no_connection() {
    if !can_confine() {
        return;
    }
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = listener.local_addr().unwrap().port();
    let connect = format!(
        "bash -c 'exec 3<>/dev/tcp/127.0.0.1/{port}' 2>/dev/null && echo connected || echo refused"
    );
    assert_eq!(printed(&connect), "refused");
}

#[test]
fn remote_bases_can_be_fetched_within_the_confinement() {
    if !has_kustomize() || !has_git() {
        return;
    }
    let files = [("base/kustomization.yaml", "resources: [a.yaml]\n")];
    let base = Fixture::with(&files);
    base.write("base/a.yaml", &object("ConfigMap", "remote"));
    base.commit();
    let server = Server::start(base.place.path().to_owned(), None);
    let url = format!("{}/origin.git//base?ref=main", server.url);
    std::os::unix::fs::symlink("origin", base.place.path().join("origin.git")).unwrap();
    let fixture = single("kustomization.yaml", &format!("resources: ['{url}']\n"));
    let objects = rendered(&fixture, "", &Options::default());
    assert_eq!(objects[0].value["metadata"]["name"], "remote");
    let tenant = Options { access: Access::Network, ..Options::default() };
    assert!(refused(&fixture, "", &tenant).contains("closed to tenants"));
}

/// Landlock would let `socket` pass, and refuse `connect`. Older kernels behave as this one does.
#[test]
fn kustomize_of_a_tenant_cannot_create_a_socket() {
    if !can_confine() {
        return;
    }
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let directory = open_directory();
    let port = listener.local_addr().unwrap().port();
    let script = format!("exec bash -c 'exec 3<>/dev/tcp/127.0.0.1/{port}'");
    let options = Options { access: Access::Network, ..built_by(directory.path(), &script) };
    let error = refused(&single("kustomization.yaml", "generators: []\n"), "", &options);
    assert!(error.contains("socket: Network is unreachable"), "{error}");
}

#[test]
fn plugin_that_a_build_makes_reaches_no_closed_address() {
    if !has_kustomize() || !can_confine() {
        return;
    }
    let server = kogge_testkit::registry::Server::start();
    server.put("/a", "found");
    let plugin = format!(
        "apiVersion: builtin\nkind: ConfigMapGenerator\nmetadata: {{name: a}}\nfiles: [a={}/a]\n",
        server.url()
    );
    let fixture = Fixture::with(&[
        ("kustomization.yaml", "generators: [made]\n"),
        ("made/kustomization.yaml", "resources: [plugin.yaml]\n"),
        ("made/plugin.yaml", &plugin),
    ]);
    refused(&fixture, "", &Options { access: Access::Network, ..Options::default() });
    refused(&fixture, "", &Options { remote_bases: false, ..Options::default() });
    assert_eq!(server.requests(), []);
    assert_eq!(rendered(&fixture, "", &Options::default())[0].value["data"]["a"], "found");
}

#[test]
fn generators_of_tenants_read_no_url() {
    for field in ["files", "envs"] {
        let generator =
            format!("configMapGenerator: [{{name: a, {field}: ['https://example.invalid/a']}}]\n");
        let tenant = Options { access: Access::Network, ..Options::default() };
        let error = refused(&single("kustomization.yaml", &generator), "", &tenant);
        assert!(error.contains("tenants cannot use in a generator"), "{error}");
    }
}

#[test]
fn a_build_that_exceeds_a_limit_is_ended_with_an_error_about_it() {
    let directory = open_directory();
    let fixture = single("k/kustomization.yaml", "resources: []\n");
    let fail = |script: &str| {
        let options =
            Options { timeout: Duration::from_secs(20), ..built_by(directory.path(), script) };
        refused(&fixture, "k", &options)
    };
    assert_snapshot!(fail("exec cat /dev/zero"), @"k/kustomization.yaml: kustomize: it printed more than 64 MiB");
    assert_snapshot!(fail("exec cat /dev/zero >&2"), @"k/kustomization.yaml: kustomize: it printed more than 64 MiB");
    assert_snapshot!(fail("echo 'fatal error: runtime: out of memory' >&2; exit 2"), @"k/kustomization.yaml: kustomize: it needs more than 2 GiB of memory");
    assert_eq!(printed("ulimit -d"), "2097152");
    assert_eq!(printed("ulimit -c"), "0");
}

#[test]
fn a_program_is_ended_with_its_child_processes() {
    let directory = open_directory();
    let fixture = single("k/kustomization.yaml", "resources: []\n");
    // The child process keeps the output open.
    let mut options = built_by(directory.path(), "sleep 4242 & wait");
    options.timeout = Duration::from_secs(1);
    assert!(refused(&fixture, "k", &options).contains("longer than 1 s"));
    // A killed process ends only when it next gets a core.
    kogge_testkit::wait_until(kogge_testkit::SOON, "the child process has ended", || {
        let processes = fs::read_dir("/proc").unwrap().flatten();
        let mut commands = processes.filter_map(|it| fs::read(it.path().join("cmdline")).ok());
        commands.all(|it| it != b"sleep\x004242\0").then_some(())
    });
}

#[test]
fn errors_never_contain_secrets() {
    if !has_kustomize() {
        return;
    }
    let fail = |kustomization: &str| {
        let fixture = Fixture::with(&[
            ("kustomization.yaml", kustomization),
            ("a.yaml", &object("Secret", "a")),
        ]);
        let error = refused(&fixture, "", &Options::default());
        assert!(!error.contains("hunter2"), "{error}");
        error
    };
    let check = |kustomization: &str, expected: &str| {
        let error = fail(kustomization);
        assert!(error.contains(expected), "{kustomization}: {error}");
    };
    check("secretGenerator: [{name: a, literals: [hunter2]}]\n", "not written as key=value");
    check("SecretGenerator: [{name: a, Literals: [hunter2]}]\n", "not written as key=value");
    check("secretGenerator: [{name: a, literals: [a=hunter2, a=b]}]\n", "the same key twice");
    check(
        "secretGenerator: [{name: a, files: [password=hunter2]}]\n",
        "kustomization.yaml: a path of secretGenerator is not in the repository",
    );
    check(
        "secretGenerator: [{name: a, literals: {password: hunter2}}]\n",
        "wrong type for the field secretGenerator.literals",
    );
    check(
        "resources: [a.yaml]\npatches: [{patch: 'kind: Secret, stringData: hunter2'}]\n",
        "a patch is neither an object nor a list of operations",
    );
    check(
        "secretGenerator: [{name: a, literals: [a=hunter2]}]\nnamePrefx: x\n",
        "unknown field namePrefx",
    );
}
