//! Runs the scripts of `tests/console`, which drive Chromium with Playwright.

use std::{
    env,
    path::{Path, PathBuf},
    process::Command,
};

use crate::{
    Printed,
    kubectl::{self, Version, on_path},
    programs::kogge_path,
    skip,
};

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

/// Runs a script. Without Chromium the test counts as skipped.
pub fn run(name: &str, kubeconfig: Option<&Path>) {
    let Some(mut command) = skip::unless(script(name, &kogge_path()), MISSING) else {
        return;
    };
    let printed = Printed::of(command.envs(kubeconfig.map(|it| ("KUBECONFIG", it))));
    eprintln!("{}{}", printed.out, printed.err);
    assert!(printed.is_success, "{name} failed");
}
