//! Helm, the charts of the built binary, and pods without a kubelet.

mod balancers;
mod pod;
pub mod read_only;
mod sandbox;
pub mod scenario;
mod tests;

use std::{
    env,
    path::{Path, PathBuf},
    process::Command,
};

use kogge_testkit::{
    TempDir,
    kubectl::{helm_or_skip, path_with_helm},
    programs::kogge_path,
};

/// The root of the repository.
pub const ROOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../..");

/// A user's shell with kogge, helm and kubectl, in an empty home directory.
pub struct Shell {
    home: TempDir,
    pub kubeconfig: PathBuf,
}

impl Shell {
    pub fn or_skip() -> Option<Self> {
        helm_or_skip()?;
        let home = tempfile::tempdir().unwrap();
        Some(Self { kubeconfig: home.path().join("none"), home })
    }

    pub fn home(&self) -> &Path {
        self.home.path()
    }

    pub fn run(&self, line: &str) -> Result<String, String> {
        let built = kogge_path().with_file_name("");
        let others = path_with_helm();
        let path = env::join_paths([built].into_iter().chain(env::split_paths(&others))).unwrap();
        let mut command = Command::new("sh");
        command.args(["-ec", line]).current_dir(self.home()).env_clear().env("PATH", path);
        command.env("HOME", self.home()).env("KUBECONFIG", &self.kubeconfig).env("ROOT", ROOT);
        output(&mut command)
    }

    #[track_caller]
    pub fn ok(&self, line: &str) -> String {
        self.run(line).unwrap_or_else(|error| panic!("{line}: {error}"))
    }
}

/// Returns the output of a command, or both outputs if it fails.
fn output(command: &mut Command) -> Result<String, String> {
    let output = command.output().unwrap();
    let [out, error] = [output.stdout, output.stderr].map(|it| String::from_utf8(it).unwrap());
    if output.status.success() { Ok(out) } else { Err(out + &error) }
}
