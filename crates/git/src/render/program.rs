//! Starts a program that runs for long, such as Helm, with the limits and the confinement of
//! kustomize.

use std::{
    ffi::OsString,
    fs::File,
    io,
    path::PathBuf,
    process::{Child, ExitStatus, Stdio},
    time::Duration,
};

use super::{
    confine::{self, Confinement},
    process,
};

pub struct Start {
    pub program: PathBuf,
    pub arguments: Vec<String>,
    /// The whole environment.
    pub environment: Vec<(&'static str, OsString)>,
    /// The working directory, and the only one that the program may use.
    pub place: PathBuf,
    /// The only TCP port that it may connect to. `None` for all.
    pub port: Option<u16>,
    /// Gets its standard error. Its output is discarded.
    pub errors: File,
    /// Limits only its CPU time. The caller ends it.
    pub timeout: Duration,
}

/// A running program. Dropping this ends it, and all processes that it started.
pub struct Confined {
    child: Child,
    has_ended: bool,
}

impl Confined {
    /// Blocks for a moment.
    pub fn start(start: Start) -> io::Result<Self> {
        let Start { program, arguments, environment, place, port, errors, timeout } = start;
        let mut command = process::command(&program, environment, timeout);
        command.args(arguments).stdout(Stdio::null()).stderr(errors);
        let confinement = Confinement { place: &place, network: port.is_none(), port, keys: false };
        let child = confine::spawn(command, &program, &confinement)?.child;
        Ok(Self { child, has_ended: false })
    }

    /// `None` while the program runs.
    pub fn status(&mut self) -> io::Result<Option<ExitStatus>> {
        let status = self.child.try_wait()?;
        self.has_ended = status.is_some();
        Ok(status)
    }
}

impl Drop for Confined {
    fn drop(&mut self) {
        // Another process may have the ID of one that has ended.
        if !self.has_ended {
            process::end(&mut self.child);
        }
    }
}
