//! The namespaces and mounts of a container, over this machine's own files.

use std::{
    path::{Path, PathBuf},
    process::Command,
};

use kogge_testkit::programs::kogge_path;
use serde_json::Value;

pub const PATH: &str = "/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

/// Directories that start empty, so that mount points can be created in them.
const EMPTIED: [&str; 3] = ["/usr/local/bin", "/var/lib", "/run"];

/// Returns a command that runs its further arguments in a container. Each mount has a source, a
/// target, and whether it is read-only. `security` is the pod's securityContext.
pub fn command(mut mounts: Vec<(PathBuf, &str, bool)>, security: &Value) -> Command {
    let mut script = vec!["set -e".to_owned()];
    script.extend(EMPTIED.map(|it| format!("mount -n -t tmpfs -o mode=755 tmpfs {it}")));
    script.push("touch /usr/local/bin/kogge".to_owned());
    script.push(bind(&kogge_path(), "/usr/local/bin/kogge", true));
    // The sources are below /tmp.
    mounts.sort_by_key(|it| it.1 == "/tmp");
    for (source, target, is_read_only) in &mounts {
        script.extend([format!("mkdir -p {target}"), bind(source, target, *is_read_only)]);
    }
    let read_only = EMPTIED.iter().chain(&["/"]);
    script.extend(read_only.map(|it| format!("mount -n -o remount,bind,ro {it}")));
    let [user, group, groups] = ["runAsUser", "runAsGroup", "fsGroup"].map(|it| &security[it]);
    script.push(format!(
        "exec setpriv --reuid {user} --regid {group} --groups {groups} --no-new-privs \
         --pdeathsig KILL \"$@\""
    ));
    let mut command = Command::new("unshare");
    command.args(["--mount", "--pid", "--kill-child", "--mount-proc", "sh", "-c"]);
    command.arg(script.join("\n")).arg("container");
    command.env_clear().env("PATH", PATH).current_dir("/");
    command
}

fn bind(source: &Path, target: &str, is_read_only: bool) -> String {
    let mode = if is_read_only { "ro" } else { "rw" };
    format!("mount -n --bind -o {mode} '{}' {target}", source.display())
}
