//! The commands and files that `kogge up` and `kogge init` give to users, used unchanged.

use std::{
    fs,
    os::unix::fs::{PermissionsExt as _, symlink},
    path::{Path, PathBuf},
    process::{Command, Output},
};

use kogge_testkit::{
    Api, Process, SOON, Setup, kogge,
    kubectl::{self, Version},
    wait_until,
};

/// Creates a directory with only these programs, for `PATH`.
fn folder(dir: &Path, programs: &[&Path]) -> PathBuf {
    fs::create_dir_all(dir).expect("made");
    for program in programs {
        symlink(program, dir.join(program.file_name().expect("a file"))).expect("linked");
    }
    dir.to_owned()
}

/// Returns the commands that `up` printed.
fn printed(fleet: &Process) -> Vec<String> {
    let log = fleet.log();
    let lines = log.lines().skip_while(|it| *it != "Try:").skip(1);
    lines.map_while(|it| it.strip_prefix("  ")).map(str::to_owned).collect()
}

fn text(output: &Output) -> String {
    let [out, err] = [&output.stdout, &output.stderr].map(|it| String::from_utf8_lossy(it));
    format!("{out}{err}")
}

/// Runs a program in another directory, for a user without a kubeconfig.
fn run(program: &str, args: &[&str], dir: &Path, path: &Path, more: &[(&str, &Path)]) -> Output {
    let mut command = Command::new(program);
    command.args(args).current_dir(dir).env_remove("KUBECONFIG").env("HOME", dir);
    command.env("PATH", path).envs(more.iter().copied());
    command.output().expect("it starts")
}

#[track_caller]
fn check_commands(lines: &[String], dir: &Path, path: &Path) {
    assert_eq!(lines.len(), 7, "{lines:?}");
    for line in lines {
        let output = run("/bin/sh", &["-c", line], dir, path, &[]);
        assert!(output.status.success(), "{line}: {}", text(&output));
        assert!(!output.stdout.is_empty(), "{line} prints nothing");
    }
}

#[test]
fn printed_commands_work_when_pasted() {
    let Some(binary) = kubectl::or_skip(Version::V1_37) else { return };
    let dir = tempfile::tempdir().expect("temp dir");
    let elsewhere = folder(&dir.path().join("elsewhere"), &[]);
    // A path that needs quotes in a shell.
    let data = dir.path().join("a fleet's data");
    let with = folder(&dir.path().join("with"), &[&binary]);
    let mut fleet = Setup::new(&[]).with_data(&data).env("PATH", &with).fleet();
    let lines = printed(&fleet.process);
    assert!(lines[0].starts_with("kubectl "), "{lines:?}");
    check_commands(&lines, &elsewhere, &with);
    fleet.process.terminate().expect("signalled");
    wait_until(SOON, "up stops", || fleet.process.status().expect("a status"));

    let without = folder(&dir.path().join("without"), &[]);
    let fleet = Setup::new(&[]).with_data(&data).env("PATH", &without).fleet();
    let lines = printed(&fleet.process);
    assert!(lines.iter().all(|it| it.contains("kogge")), "{lines:?}");
    check_commands(&lines, &elsewhere, &without);
}

#[test]
fn printed_commands_work_with_one_member() {
    let Some(binary) = kubectl::or_skip(Version::V1_37) else { return };
    let dir = tempfile::tempdir().expect("temp dir");
    let path = folder(&dir.path().join("path"), &[&binary]);
    let args = ["--members", "1"];
    let fleet = Setup::new(&args).with_data(&dir.path().join("data")).env("PATH", &path).fleet();
    check_commands(&printed(&fleet.process), dir.path(), &path);
}

/// Creates a project with `kogge init`, and renames its objects.
fn project(dir: &Path, name: &str) -> PathBuf {
    let project = dir.join(name);
    let output = kogge().arg("init").arg(&project).output().expect("kogge runs");
    assert!(output.status.success(), "{}", text(&output));
    let mut found = Vec::new();
    for folder in ["manifests", "scripts"] {
        for entry in fs::read_dir(project.join(folder)).expect("read") {
            let path = entry.expect("read").path();
            found.push(path.strip_prefix(&project).expect("below").display().to_string());
            let content = fs::read_to_string(&path).expect("read");
            fs::write(&path, content.replace("my-project", name)).expect("written");
        }
    }
    found.sort();
    let layout = ["deployment", "namespace", "service"].map(|it| format!("manifests/{it}.yaml"));
    assert_eq!(found, [&layout[..], &["scripts/apply.sh".to_owned()]].concat());
    project
}

/// Runs `./scripts/apply.sh`, and waits for the objects on every member.
#[track_caller]
fn applied(project: &Path, path: &Path, more: &[(&str, &Path)], fleet: &Api) {
    let name = project.file_name().and_then(|it| it.to_str()).expect("a name");
    let output = run("./scripts/apply.sh", &[], project, path, more);
    assert!(output.status.success(), "{}", text(&output));
    for member in ["member1", "member2", "member3"] {
        let args = ["get", "deploy,svc", "-n", name, "--context", member];
        fleet.shows(args, "service/web");
        fleet.shows(args, "deployment.apps/web");
    }
}

#[test]
fn script_of_init_applies_manifests_to_every_cluster() {
    let dir = tempfile::tempdir().expect("temp dir");
    let xdg = dir.path().join("xdg");
    let data = xdg.join("kogge");
    fs::create_dir_all(&data).expect("made");
    let kubeconfig = data.join("kubeconfig");
    let Some(fleet) = Api::or_skip(kubeconfig.clone()) else { return };
    let tools: Vec<PathBuf> = ["sh", "dirname"]
        .iter()
        .map(|it| ["/bin", "/usr/bin"].map(|bin| Path::new(bin).join(it)))
        .filter_map(|them| them.into_iter().find(|it| it.exists()))
        .collect();
    let with = |name: &str, program: &Path| {
        let programs: Vec<&Path> = tools.iter().map(PathBuf::as_path).chain([program]).collect();
        folder(&dir.path().join(name), &programs)
    };
    let kubectl = with("kubectl-bin", &fleet.kubectl_binary);
    let own = with("kogge-bin", Path::new(env!("CARGO_BIN_EXE_kogge")));
    let running = Setup::new(&[]).with_data(&data).fleet();

    let named = [("KUBECONFIG", kubeconfig.as_path())];
    applied(&project(dir.path(), "shop"), &kubectl, &named, &fleet);
    // Without a kubeconfig, the script uses the fleet of `up`.
    let unnamed = [("XDG_DATA_HOME", xdg.as_path())];
    applied(&project(dir.path(), "second"), &kubectl, &unnamed, &fleet);
    let third = project(dir.path(), "third");
    applied(&third, &own, &unnamed, &fleet);
    applied(&data.join("my-project"), &kubectl, &[], &fleet);

    // The script applies later changes too.
    let file = third.join("manifests/deployment.yaml");
    let content = fs::read_to_string(&file).expect("read");
    fs::write(&file, content.replace("nginx:1.29", "nginx:1.30")).expect("written");
    applied(&third, &own, &unnamed, &fleet);
    let image = ["get", "deploy", "web", "-n", "third", "--context", "member3", "-o", "yaml"];
    fleet.shows(image, "image: nginx:1.30");
    drop(running);
}

#[test]
fn edits_reach_watchers_and_members() {
    let dir = tempfile::tempdir().expect("temp dir");
    let data = dir.path().join("fleet");
    let kubeconfig = data.join("kubeconfig");
    if Api::or_skip(kubeconfig.clone()).is_none() {
        return;
    }
    let running = Setup::new(&[]).with_data(&data).fleet();
    for version in Version::ALL {
        let Some(binary) = kubectl::or_skip(version) else { return };
        let fleet = Api::at(kubeconfig.clone()).with_kubectl(&binary);
        check_edit_and_watch(&fleet, version.name(), dir.path());
    }
    drop(running);
}

/// Uses an object that is not in Git, so that the hub does not revert the change.
fn check_edit_and_watch(fleet: &Api, name: &str, dir: &Path) {
    let namespace = format!("v{}", name.replace('.', "-"));
    let of = |args: &str| -> Vec<String> {
        args.split(' ').chain(["-n", &namespace]).map(str::to_owned).collect()
    };
    let ok = |args: &str| {
        let args = of(args);
        fleet.kubectl(args.iter().map(String::as_str).collect::<Vec<_>>()).ok()
    };
    fleet.kubectl(["create", "namespace", &namespace]).ok();
    ok("create deployment web --image=nginx:1");
    ok("rollout status deploy/web --timeout=60s");
    ok("wait --for=condition=Available deploy/web --timeout=60s");

    let command = |args: &str| {
        let mut command = fleet.kubectl_command();
        command.args(of(args));
        command
    };
    let log = dir.join(format!("{name}-watch.log"));
    let leash = kogge_testkit::process::Leash::Watchdog;
    let mut watch = Process::spawn("watch", command("get deploy web -w -o wide"), &log, leash)
        .expect("kubectl starts");
    watch.wait_log("nginx:1", SOON);

    let editor = dir.join("editor");
    fs::write(&editor, "#!/bin/sh\nsed -i 's/image: nginx:1/image: nginx:2/' \"$1\"\n")
        .expect("written");
    fs::set_permissions(&editor, fs::Permissions::from_mode(0o755)).expect("set");
    let edited = command("edit deploy/web").env("EDITOR", &editor).output().expect("it starts");
    assert!(edited.status.success(), "{}", text(&edited));
    assert!(text(&edited).contains("deployment.apps/web edited"), "{}", text(&edited));
    watch.wait_log("nginx:2", SOON);
    ok("rollout status deploy/web --timeout=60s");
    let image = ["get", "deploy", "web", "-n", &namespace, "--context", "member2", "-o", "yaml"];
    fleet.shows(image, "image: nginx:2");
}
