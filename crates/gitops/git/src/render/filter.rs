//! Tests system calls in a child process before this process makes them.
//!
//! A seccomp filter may kill a process that makes a system call outside of its list.
//! `SystemCallFilter=` of systemd does so by default, and `@system-service` of older versions lacks
//! Landlock. Without the test, the first build could end the hub.

use std::io::{self, ErrorKind};
use std::process::{Command, ExitCode, Stdio};
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::{env, fs};

use super::confine;

/// The argument with which a program starts itself for a test.
const ARGUMENT: &str = "try-system-calls";

/// Whether this program handles the argument. Another program would start its normal work.
static CAN_TEST: AtomicBool = AtomicBool::new(false);

/// System calls that are needed together.
#[derive(Clone, Copy)]
pub(super) enum Calls {
    /// Confine a thread.
    Landlock,
    /// Change the owner of files, and run a program as another user.
    User,
    /// Forbid the sockets of a thread.
    Seccomp,
}

impl Calls {
    const ALL: [Self; 3] = [Self::Landlock, Self::User, Self::Seccomp];

    fn name(self) -> &'static str {
        match self {
            Self::Landlock => "landlock",
            Self::User => "user",
            Self::Seccomp => "seccomp",
        }
    }
}

/// Makes the system calls that the arguments name, if this process was started for a test.
pub(super) fn run_requested_test() -> Option<ExitCode> {
    CAN_TEST.store(true, Relaxed);
    let mut arguments = env::args_os().skip(1);
    if arguments.next()? != ARGUMENT {
        return None;
    }
    let name = arguments.next()?;
    let calls = Calls::ALL.into_iter().find(|it| name == it.name())?;
    Some(if confine::survives(calls) { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

/// Whether a process can make these system calls without being killed by a filter.
pub(super) fn allows(calls: Calls) -> io::Result<bool> {
    static LANDLOCK: OnceLock<bool> = OnceLock::new();
    static USER: OnceLock<bool> = OnceLock::new();
    static SECCOMP: OnceLock<bool> = OnceLock::new();
    let known = match calls {
        Calls::Landlock => &LANDLOCK,
        Calls::User => &USER,
        Calls::Seccomp => &SECCOMP,
    };
    if let Some(known) = known.get() {
        return Ok(*known);
    }
    // Errors, such as too many processes, are not cached.
    let allowed = !is_filtered() || test(calls)?;
    Ok(*known.get_or_init(|| allowed))
}

fn is_filtered() -> bool {
    fs::read_to_string("/proc/self/status").map_or(true, |it| it.contains("Seccomp:\t2"))
}

fn test(calls: Calls) -> io::Result<bool> {
    if !CAN_TEST.load(Relaxed) {
        return Ok(false);
    }
    // The file at the program's path may be another version by now.
    let mut program = Command::new("/proc/self/exe");
    program.args([ARGUMENT, calls.name()]).env_clear();
    program.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
    match program.status() {
        Ok(status) => Ok(status.success()),
        // There is no /proc.
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(false),
        Err(error) => Err(error),
    }
}
