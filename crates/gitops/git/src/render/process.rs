//! Runs a program with limits on time, memory and output.
//!
//! A shell sets the limits and then executes the program. They need no privileges and also apply to
//! all processes that the program starts. Without a shell, only time and output are limited.

use std::ffi::OsString;
use std::io::{self, Read};
use std::path::Path;
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::mpsc::{Sender, channel};
use std::thread;
use std::time::Duration;

use super::confine::{self, Confinement, Started};

pub(super) const SHELL: &str = "/bin/sh";
/// The memory of one process, in bytes. kustomize needs about 50 times the size of its input.
pub(super) const MEMORY: u64 = 2 << 30;
/// The memory in bytes above which Go collects garbage more often.
const GO_MEMORY: u64 = MEMORY / 4 * 3;
/// The largest file that a program can write, in bytes. It may need space for a pack of a remote
/// base.
const FILE: u64 = 1 << 30;
/// The largest output of a program, in bytes.
pub(super) const OUTPUT: u64 = 64 << 20;
/// The time in which a program must end after it has closed its output.
const EXIT_TIMEOUT: Duration = Duration::from_secs(5);

/// The result of a program that ended by itself.
pub(super) struct Printed {
    pub status: ExitStatus,
    pub output: String,
    pub errors: String,
    /// Whether the program could read only a part of the machine's files.
    pub is_confined: bool,
}

/// The reason why a program did not end by itself.
pub(super) enum Stopped {
    NotStarted(io::Error),
    Timeout,
    TooMuchOutput,
}

/// Runs `program` with these arguments and this environment. If it exceeds a limit, ends it and all
/// processes that it started.
pub(super) fn run(
    program: &Path,
    arguments: Vec<OsString>,
    environment: Vec<(&'static str, OsString)>,
    confinement: &Confinement<'_>,
    timeout: Duration,
) -> Result<Printed, Stopped> {
    // The shell has its own error for a missing program, so check this first.
    if program.is_absolute() {
        program.metadata().map_err(Stopped::NotStarted)?;
    }
    let mut command = command(program, environment, timeout);
    command.args(arguments).stdout(Stdio::piped()).stderr(Stdio::piped());
    let started = confine::spawn(command, program, confinement).map_err(Stopped::NotStarted)?;
    let Started { mut child, is_confined } = started;
    let result = read(&mut child, timeout);
    let status = result.as_ref().ok().and_then(|_| ended(&mut child));
    if status.is_none() {
        end(&mut child);
    }
    let (output, errors) = result?;
    let status = status.ok_or(Stopped::Timeout)?;
    Ok(Printed { status, output, errors, is_confined })
}

/// The command that starts `program` in a process group of its own, with limits and with only this
/// environment. The caller appends the arguments.
pub(super) fn command(
    program: &Path,
    environment: Vec<(&'static str, OsString)>,
    timeout: Duration,
) -> Command {
    let mut command = limited(program, timeout);
    command.env_clear().envs(environment).env("GOMEMLIMIT", GO_MEMORY.to_string());
    command.stdin(Stdio::null());
    #[cfg(unix)]
    std::os::unix::process::CommandExt::process_group(&mut command, 0);
    command
}

fn limited(program: &Path, timeout: Duration) -> Command {
    if !Path::new(SHELL).exists() {
        return Command::new(program);
    }
    let processors = thread::available_parallelism().map_or(1, usize::from) as u64;
    // Limits the CPU time of a process that left the group and therefore survives the end of the
    // group.
    let seconds = timeout.as_secs().saturating_add(1).saturating_mul(processors);
    // The units are KiB and blocks of 512 bytes. A limit that is already lower stays.
    let limits = [("c", 0), ("d", MEMORY >> 10), ("f", FILE >> 9), ("t", seconds)];
    let limits = limits.map(|(name, limit)| format!("ulimit -{name} {limit} 2>/dev/null; "));
    let mut command = Command::new(SHELL);
    command.arg("-c").arg(limits.concat() + "exec \"$0\" \"$@\"").arg(program);
    command
}

/// Reads the output and the errors of the program until it closes both.
fn read(child: &mut Child, timeout: Duration) -> Result<(String, String), Stopped> {
    let (done, wait) = channel();
    let output = child.stdout.take().map(|it| reader(it, done.clone()));
    let errors = child.stderr.take().map(|it| reader(it, done));
    for _ in 0..2 {
        match wait.recv_timeout(timeout) {
            Ok(true) => {}
            Ok(false) => return Err(Stopped::TooMuchOutput),
            Err(_) => return Err(Stopped::Timeout),
        }
    }
    let text = |reader: Option<thread::JoinHandle<Vec<u8>>>| {
        let bytes = reader.and_then(|it| it.join().ok()).unwrap_or_default();
        String::from_utf8(bytes)
            .unwrap_or_else(|it| String::from_utf8_lossy(it.as_bytes()).into_owned())
    };
    Ok((text(output), text(errors)))
}

/// Reads a pipe and reports whether its content is within the limit.
fn reader(pipe: impl Read + Send + 'static, done: Sender<bool>) -> thread::JoinHandle<Vec<u8>> {
    thread::spawn(move || {
        let mut bytes = Vec::new();
        let read = pipe.take(OUTPUT + 1).read_to_end(&mut bytes);
        let _ = done.send(read.map_or(true, |it| it as u64 <= OUTPUT));
        bytes
    })
}

/// Waits for the exit status of a program that has closed its output.
fn ended(child: &mut Child) -> Option<ExitStatus> {
    let step = Duration::from_millis(1);
    for _ in 0..EXIT_TIMEOUT.as_millis() / step.as_millis() {
        if let Ok(Some(status)) = child.try_wait() {
            return Some(status);
        }
        thread::sleep(step);
    }
    None
}

/// Ends a program and all processes in its group.
pub(super) fn end(child: &mut Child) {
    #[cfg(unix)]
    if let Some(group) = i32::try_from(child.id()).ok().and_then(rustix::process::Pid::from_raw) {
        let _ = rustix::process::kill_process_group(group, rustix::process::Signal::KILL);
    }
    let _ = child.kill();
    let _ = child.wait();
}
