//! Skips tests whose tools are missing, and counts them. Under [`REQUIRE`] such a test fails.

use std::env;
use std::fs::OpenOptions;
use std::io::Write as _;

/// Environment variable. If it is 1, as in CI, a test that would be skipped fails instead.
pub const REQUIRE: &str = "KOGGE_REQUIRE_KUBE";

/// Environment variable with a file to which each skipped test adds a line. The judges set it, and
/// count the lines.
pub const SKIPPED: &str = "KOGGE_SKIPPED";

/// The start of the line that a skipped test prints.
pub const MARK: &str = "SKIPPED ";

/// Returns the tool that a test needs. On `None` the test counts as skipped, and should return.
///
/// # Panics
/// If the tool is missing and [`REQUIRE`] is 1.
#[track_caller]
pub fn unless<T>(found: Option<T>, missing: &str) -> Option<T> {
    if found.is_none() {
        let test = std::thread::current().name().unwrap_or("a test").to_owned();
        let required = env::var(REQUIRE).is_ok_and(|it| it == "1");
        assert!(!required, "{test} cannot run: {missing} (and {REQUIRE}=1 forbids skipping)");
        record(&format!("{MARK}{test}: {missing}\n"));
    }
    found
}

/// Like [`unless`], for data that a clone of the repository cannot download. Such a test is skipped
/// even if [`REQUIRE`] is 1.
pub fn unless_given<T>(found: Option<T>, missing: &str) -> Option<T> {
    if found.is_none() {
        let test = std::thread::current().name().unwrap_or("a test").to_owned();
        record(&format!("{MARK}{test}: {missing}\n"));
    }
    found
}

/// Prints a line and adds it to the list. It bypasses the test harness, which hides the output of
/// tests that pass.
fn record(line: &str) {
    // If standard error or the list is gone, nothing can report it.
    let _ = std::io::stderr().write_all(line.as_bytes());
    if let Some(list) = env::var_os(SKIPPED) {
        let opened = OpenOptions::new().create(true).append(true).open(list);
        let _ = opened.and_then(|mut file| file.write_all(line.as_bytes()));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_tool_that_is_there_is_returned() {
        assert_eq!(unless(Some(7), "seven is missing"), Some(7));
    }
}
