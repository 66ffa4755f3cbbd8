//! Shows that long work goes on.

use std::{
    io::{self, IsTerminal as _},
    time::Duration,
};

use tokio::time::sleep;

const SECOND: Duration = Duration::from_secs(1);

/// Runs `work`. From its second second on, a line on standard error counts the time.
pub async fn show<T>(label: &str, work: impl Future<Output = T>) -> T {
    let mut work = std::pin::pin!(work);
    let mut seconds = 0;
    let is_shown = |seconds: u64| seconds >= 2 && io::stderr().is_terminal();
    let result = loop {
        tokio::select! {
            result = &mut work => break result,
            () = sleep(SECOND) => seconds += 1,
        }
        if is_shown(seconds) {
            std::eprint!("\r{label}: {seconds} s");
        }
    };
    if is_shown(seconds) {
        std::eprint!("\r\x1b[K");
    }
    result
}

/// Runs `work`, and prints its `state` every few seconds, also without a terminal. It prints whole
/// lines, which overwrite no prompt of a credential plugin.
pub async fn lines<T>(state: impl Fn() -> Option<String>, work: impl Future<Output = T>) -> T {
    let mut work = std::pin::pin!(work);
    let mut pause = 3 * SECOND;
    loop {
        tokio::select! {
            result = &mut work => return result,
            () = sleep(pause) => pause = 5 * SECOND,
        }
        if let Some(line) = state() {
            eprintln!("{line}");
        }
    }
}
