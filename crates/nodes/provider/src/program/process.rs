//! Runs one call of the program.
//!
//! The program may leave processes behind, such as a virtual machine, which still hold its pipes. So
//! a call ends with the program, and not with its output.

use std::{
    io,
    path::Path,
    process::{Output, Stdio},
    time::Duration,
};

use rustix::process::{Pid, Signal, kill_process_group};
use tokio::{
    io::{AsyncRead, AsyncReadExt as _, AsyncWriteExt as _},
    process::Command,
};

use crate::{Error, ErrorKind};

const MAX_OUTPUT: usize = 32 << 20;

/// Only the end of the standard error is kept.
const KEPT_ERRORS: usize = 4096;

/// The time for which the pipes are read after the end of the program.
const LAST_READ_TIME: Duration = Duration::from_millis(250);

/// Kills a program and its children if the call is given up.
struct Running(Option<Pid>);

impl Drop for Running {
    fn drop(&mut self) {
        if let Some(group) = self.0 {
            let _ = kill_process_group(group, Signal::KILL);
        }
    }
}

pub(super) async fn run(path: &Path, verb: &str, input: &[u8]) -> Result<Output, Error> {
    let failed = |error: io::Error| {
        let is_setting = matches!(
            error.kind(),
            io::ErrorKind::NotFound | io::ErrorKind::PermissionDenied | io::ErrorKind::FileTooLarge
        );
        let kind = if is_setting { ErrorKind::Invalid } else { ErrorKind::Unavailable };
        let fix = "check the file, its mode and its first line";
        Error::new(kind, format!("could not run {} {verb}: {error}; {fix}", path.display()))
    };
    let mut command = Command::new(path);
    command.arg(verb).env_remove("KOGGE_TOKEN").process_group(0);
    command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut child = command.spawn().map_err(failed)?;
    let mut running = Running(child.id().and_then(|id| Pid::from_raw(id.try_into().ok()?)));
    if let Some(mut stdin) = child.stdin.take() {
        // The pipe holds the input, and a program need not read it.
        let _ = stdin.write_all(input).await;
    }
    let mut stdout = Vec::new();
    let mut stderr = Vec::new();
    let out = child.stdout.take();
    let err = child.stderr.take();
    let status = {
        let reading = async {
            tokio::try_join!(read(out, &mut stdout, false), read(err, &mut stderr, true)).map(drop)
        };
        tokio::pin!(reading);
        tokio::select! {
            done = &mut reading => {
                done.map_err(failed)?;
                child.wait().await
            }
            status = child.wait() => {
                running.0 = None;
                let done = tokio::time::timeout(LAST_READ_TIME, reading).await;
                done.unwrap_or(Ok(())).and(status)
            }
        }
    };
    running.0 = None;
    Ok(Output { status: status.map_err(failed)?, stdout, stderr })
}

async fn read(
    pipe: Option<impl AsyncRead + Unpin>,
    bytes: &mut Vec<u8>,
    keeps_end: bool,
) -> io::Result<()> {
    let Some(mut pipe) = pipe else { return Ok(()) };
    loop {
        bytes.reserve(1 << 16);
        if pipe.read_buf(bytes).await? == 0 {
            return Ok(());
        }
        if keeps_end {
            bytes.drain(..bytes.len().saturating_sub(KEPT_ERRORS));
        } else if bytes.len() > MAX_OUTPUT {
            let message = "it prints more than 32 MiB";
            return Err(io::Error::new(io::ErrorKind::FileTooLarge, message));
        }
    }
}
