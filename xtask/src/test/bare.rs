//! A machine without tools, for the first tier. So that tier runs the same tests everywhere, and CI
//! notices a test that needs more.

use std::ffi::OsString;
use std::fs;
use std::os::unix::fs::symlink;

use kogge_testkit::kubectl::on_path;
use tempfile::TempDir;

/// The programs that every Unix has, as far as tests use them.
const PROGRAMS: &str = "cat chmod cp date dd dirname echo env false grep head ln ls mkdir mv printf rm sed sh \
                        sleep tail touch tr true wc yes";

/// An empty home directory, and a PATH with only the [`PROGRAMS`].
pub struct Bare(TempDir);

impl Bare {
    pub fn new() -> anyhow::Result<Self> {
        let dir = tempfile::tempdir()?;
        for folder in ["bin", "user"] {
            fs::create_dir(dir.path().join(folder))?;
        }
        for name in PROGRAMS.split(' ') {
            if let Some(program) = on_path(name) {
                symlink(program, dir.path().join("bin").join(name))?;
            }
        }
        Ok(Self(dir))
    }

    pub fn variables(&self) -> Vec<(&'static str, OsString)> {
        let path = |folder: &str| self.0.path().join(folder).into_os_string();
        vec![("PATH", path("bin")), ("HOME", path("user")), ("XDG_CACHE_HOME", path("user/.cache"))]
    }
}
