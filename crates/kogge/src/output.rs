//! The formats of output, and the output of commands that change something.

use std::io::{self, ErrorKind, Write};

use serde::Serialize;

/// The flag of a command that prints a text or its data.
#[derive(Clone, Copy, Debug, clap::Args)]
#[group(skip)]
pub struct Output {
    /// Output format
    #[arg(short, long, value_enum, default_value_t = Format::Text)]
    output: Format,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
enum Format {
    #[value(aliases = TEXT_ALIASES)]
    Text,
    Json,
    Yaml,
}

/// kubectl's names for text, in a command that has no further columns.
pub const TEXT_ALIASES: [&str; 2] = ["wide", "table"];

impl Output {
    /// Whether programs read the output.
    pub fn is_data(self) -> bool {
        self.output != Format::Text
    }

    /// Returns `text`, or the JSON in the selected format.
    pub fn choose(self, text: impl FnOnce() -> String, json: impl FnOnce() -> String) -> String {
        match self.output {
            Format::Text => text(),
            Format::Json => json(),
            Format::Yaml => yaml(&json()),
        }
    }

    /// Writes `text`, or `value` in the selected format.
    pub fn write(
        self,
        value: &impl Serialize,
        text: &str,
        out: &mut dyn Write,
    ) -> anyhow::Result<()> {
        let json = if self.is_data() {
            serde_json::to_string_pretty(value)? + "\n"
        } else {
            String::new()
        };
        out.write_all(self.choose(|| text.to_owned(), || json).as_bytes())?;
        Ok(out.flush()?)
    }
}

/// Converts a command's own JSON.
pub fn yaml(json: &str) -> String {
    serde_json::from_str(json)
        .map_or_else(|_| json.to_owned(), |it| kogge_model::yaml::to_string(&it))
}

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
