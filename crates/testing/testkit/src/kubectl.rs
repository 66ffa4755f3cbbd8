//! Finds the kubectl and helm that `cargo xtask tools` fetches.

use std::env;
use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::cache;

/// The versions that kogge is tested with: the newest, and the oldest that is supported.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Version {
    V1_37,
    V1_33,
}

impl Version {
    pub const ALL: [Self; 2] = [Self::V1_37, Self::V1_33];

    /// The short form, `1.37`.
    pub fn name(self) -> &'static str {
        match self {
            Self::V1_37 => "1.37",
            Self::V1_33 => "1.33",
        }
    }

    /// The pinned release, `1.37.2`.
    pub const fn release(self) -> &'static str {
        match self {
            Self::V1_37 => "1.37.2",
            Self::V1_33 => "1.33.4",
        }
    }

    /// The path at which `cargo xtask tools` installs it.
    pub fn cached(self) -> PathBuf {
        tools().join(format!("kubectl-{}", self.release())).join("kubectl")
    }
}

/// The release of helm. deploy/Containerfile names the same one.
pub const HELM_RELEASE: &str = "4.1.4";

/// The folder of fetched tools in the cache.
pub fn tools() -> PathBuf {
    cache::root().join("tools")
}

/// Path of kubectl, if `cargo xtask tools` has fetched it.
pub fn path(version: Version) -> Option<PathBuf> {
    Some(version.cached()).filter(|it| it.is_file())
}

/// The folder into which `cargo xtask tools` installs helm.
pub fn helm_folder() -> PathBuf {
    tools().join(format!("helm-{HELM_RELEASE}"))
}

/// Path of helm, if `cargo xtask tools` has fetched it.
pub fn helm() -> Option<PathBuf> {
    Some(helm_folder().join("helm")).filter(|it| it.is_file())
}

/// Path of helm. On `None` the test returns: see [`crate::skip::unless`].
#[track_caller]
pub fn helm_or_skip() -> Option<PathBuf> {
    crate::skip::unless(helm(), "helm is missing; cargo xtask tools fetches it")
}

/// The PATH of a hub that renders and releases: with the tests' own helm and kubectl first.
pub fn path_with_helm() -> OsString {
    let tools = [helm(), path(Version::V1_37)].into_iter().flatten();
    let first = tools.filter_map(|it| it.parent().map(Path::to_owned));
    let others = env::var_os("PATH").unwrap_or_default();
    env::join_paths(first.chain(env::split_paths(&others))).expect("the parts come from a PATH")
}

/// Finds a program in the folders of the PATH.
pub fn on_path(program: &str) -> Option<PathBuf> {
    env::split_paths(&env::var_os("PATH")?).map(|it| it.join(program)).find(|it| it.is_file())
}

/// Path of kubectl. On `None` the test returns: see [`crate::skip::unless`].
#[track_caller]
pub fn or_skip(version: Version) -> Option<PathBuf> {
    let missing = format!("kubectl {} is missing; cargo xtask tools fetches it", version.name());
    crate::skip::unless(path(version), &missing)
}

/// A kubectl command for a kubeconfig. Its home folder is the kubeconfig's, so it uses neither the
/// user's configuration nor the discovery cache of another test.
pub fn command(kubectl: &Path, kubeconfig: &Path) -> Command {
    configure(Command::new(kubectl), kubeconfig)
}

pub(crate) fn configure(mut command: Command, kubeconfig: &Path) -> Command {
    if let Some(home) = kubeconfig.parent() {
        command.env("HOME", home).env("KUBECACHEDIR", home.join("kubectl-cache"));
    }
    command.env("KUBECONFIG", kubeconfig).env_remove("KUBECTL_EXTERNAL_DIFF");
    command
}
