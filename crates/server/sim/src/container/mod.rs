//! The inside of a simulated container: a log, a few programs, and files in memory.
//!
//! Nothing here starts a process or touches a file of the machine. Reading order: `sandbox` (the
//! state of a running pod), `log`, `stdio`, `shell`, `programs`, `files`, `archive`.

mod archive;
mod files;
mod log;
mod programs;
mod sandbox;
mod shell;
mod stdio;

pub(crate) use self::{
    log::{Log, LogOptions},
    sandbox::{Sandbox, Sandboxes},
    shell::exec,
    stdio::{Channel, Pipes, Stdio},
};
