//! The output of commands that change something.

use std::io::{self, ErrorKind, Write};

/// Discards the output after its reader has left, as `head` does. The command then runs to its end,
/// and its exit code tells whether the change succeeded.
pub struct IgnoreClosedPipe<W>(pub W);

impl<W: Write> Write for IgnoreClosedPipe<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        match self.0.write(bytes) {
            Err(error) if error.kind() == ErrorKind::BrokenPipe => Ok(bytes.len()),
            written => written,
        }
    }

    fn flush(&mut self) -> io::Result<()> {
        match self.0.flush() {
            Err(error) if error.kind() == ErrorKind::BrokenPipe => Ok(()),
            flushed => flushed,
        }
    }
}

#[cfg(test)]
mod tests {
    use clap::Parser as _;

    use super::*;
    use crate::cli::Cli;

    /// Runs a command whose reader has left.
    async fn run(arguments: &[&str]) -> anyhow::Result<()> {
        let (reader, mut writer) = io::pipe().unwrap();
        drop(reader);
        Cli::parse_from([&["kogge"], arguments].concat()).run(&mut writer).await
    }

    #[tokio::test]
    async fn closed_pipe_ends_only_a_command_that_changes_nothing() {
        let dir = tempfile::tempdir().unwrap();
        run(&["init", dir.path().to_str().unwrap()]).await.unwrap();
        assert!(crate::is_closed_pipe(&run(&["reference"]).await.unwrap_err()));
    }

    #[test]
    fn other_errors_still_fail() {
        let full: &mut [u8] = &mut [];
        assert!(writeln!(IgnoreClosedPipe(full), "text").is_err());
    }
}
