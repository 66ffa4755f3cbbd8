//! The folder for binaries that are built or downloaded once. All clones share it.

use std::env;
use std::path::PathBuf;

/// `$XDG_CACHE_HOME/kogge`, or `~/.cache/kogge`. If neither variable is set, a folder in the
/// temporary directory.
pub fn root() -> PathBuf {
    let variable = |name| env::var_os(name).filter(|it| !it.is_empty()).map(PathBuf::from);
    variable("XDG_CACHE_HOME")
        .or_else(|| variable("HOME").map(|home| home.join(".cache")))
        .unwrap_or_else(env::temp_dir)
        .join("kogge")
}
