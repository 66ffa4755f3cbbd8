//! Finds the program `helm`, and checks its version.

use std::{
    ffi::OsString,
    path::{Path, PathBuf},
    time::Duration,
};

use tokio::{process::Command, time::timeout};

/// Helm 3 has no server-side apply, and its `--wait` looks for pods on the hub.
const OLDEST_MAJOR: u32 = 4;
const VERSION_TIMEOUT: Duration = Duration::from_secs(30);

const INSTALL: &str = "to install it, run on the hub's machine: curl -fsSL \
                       https://raw.githubusercontent.com/helm/helm/main/scripts/get-helm-4 | bash";

/// A `helm` that is new enough.
#[derive(Clone, Debug)]
pub struct Program(PathBuf);

impl Program {
    /// Searches the hub's PATH. The error has the command that installs Helm.
    pub async fn find() -> Result<Self, String> {
        Self::find_on(std::env::var_os("PATH").unwrap_or_default()).await
    }

    async fn find_on(path: OsString) -> Result<Self, String> {
        let found = std::env::split_paths(&path).map(|it| it.join("helm")).find(|it| it.is_file());
        let Some(program) = found.and_then(|it| std::path::absolute(it).ok()) else {
            return Err(format!(
                "the hub needs Helm {OLDEST_MAJOR}, and has no helm on its PATH; {INSTALL}"
            ));
        };
        let mut command = Command::new(&program);
        command.args(["version", "--template={{.Version}}"]).kill_on_drop(true);
        command.env_clear().env("PATH", path);
        let output = timeout(VERSION_TIMEOUT, command.output()).await.ok().and_then(Result::ok);
        let version = output.map(|it| String::from_utf8_lossy(&it.stdout).trim().to_owned());
        let version = version.filter(|it| !it.is_empty()).unwrap_or_else(|| "unknown".to_owned());
        let major =
            version.trim_start_matches('v').split('.').next().and_then(|it| it.parse().ok());
        if major.is_none_or(|it: u32| it < OLDEST_MAJOR) {
            let program = program.display();
            return Err(format!(
                "the hub needs Helm {OLDEST_MAJOR}, and the version of {program} is {version}; {INSTALL}"
            ));
        }
        Ok(Self(program))
    }

    pub fn path(&self) -> &Path {
        &self.0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn missing_or_old_helm_is_named_with_the_command_that_installs_it() {
        let dir = tempfile::tempdir().unwrap();
        let find = async || Program::find_on(dir.path().into()).await.unwrap_err();
        assert!(find().await.contains("no helm on its PATH; to install it, run"));
        std::os::unix::fs::symlink("/bin/echo", dir.path().join("helm")).unwrap();
        let error = find().await;
        assert!(
            error.contains("needs Helm 4, and the version of") && error.ends_with("| bash"),
            "{error}"
        );
    }
}
