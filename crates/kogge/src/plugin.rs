//! kogge as a plugin of kubectl, which starts it through a link named `kubectl-kogge`.

use std::{env, ffi::OsString, path::Path};

/// Returns whether kubectl's link has started this process.
pub fn is_active() -> bool {
    env::args_os().next().is_some_and(|it| Path::new(&it).ends_with("kubectl-kogge"))
}

/// The arguments of this process. The first one is the command as its user typed it.
pub fn arguments() -> Vec<OsString> {
    let mut arguments: Vec<_> = env::args_os().collect();
    if is_active() {
        arguments[0] = "kubectl kogge".into();
    }
    as_kubectl(arguments)
}

/// Accepts kubectl's values of `--dry-run`. Every dry run of kogge asks the server.
fn as_kubectl(arguments: Vec<OsString>) -> Vec<OsString> {
    let convert =
        |argument: OsString| match argument.to_str().and_then(|it| it.strip_prefix("--dry-run=")) {
            Some("client" | "server" | "true") => Some("--dry-run".into()),
            Some("none" | "false") => None,
            _ => Some(argument),
        };
    arguments.into_iter().filter_map(convert).collect()
}
