//! Runs the scripts of `tests/console`, which drive Chromium with Playwright.

use std::{
    env,
    path::{Path, PathBuf},
    process::Command,
};

use crate::kubectl::{self, Version};

/// The npm package that `cargo xtask tools` downloads. It has no dependencies and no browser.
pub const PLAYWRIGHT: &str = "playwright-core@1.66.1";

pub const MISSING: &str = "it needs node, chromium (or $CHROMIUM), and cargo xtask tools";

pub fn playwright() -> PathBuf {
    kubectl::tools().join(PLAYWRIGHT)
}

/// Returns the command for a script that uses this `kogge`. `None` if a tool is [`MISSING`].
pub fn script(name: &str, kogge: &Path) -> Option<Command> {
    let browsers = ["chromium", "chromium-browser", "google-chrome"];
    let chromium = env::var_os("CHROMIUM").map(PathBuf::from);
    let mut command = Command::new(on_path("node")?);
    command.arg(Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../tests/console").join(name));
    command.env("CHROMIUM", chromium.or_else(|| browsers.into_iter().find_map(on_path))?);
    command.env("PLAYWRIGHT", Some(playwright()).filter(|it| it.exists())?);
    command.env("KUBECTL", kubectl::path(Version::V1_37)?).env("KOGGE_BINARY", kogge);
    Some(command)
}

fn on_path(program: &str) -> Option<PathBuf> {
    env::split_paths(&env::var_os("PATH")?).map(|it| it.join(program)).find(|it| it.is_file())
}
