//! `kogge reference`: prints docs/reference.md, the list of all ports, files, variables and flags.
//!
//! The flags come from the command line's definition. Ports, files and variables have a table in
//! their module. Tests compare the page with this output, and the tables with the code and with
//! real data directories.

mod files;
mod flags;
mod ports;
mod variables;

use std::io::Write;

use clap::Command;

/// Print the reference of all ports, files, variables and flags as Markdown
#[derive(Debug, clap::Args)]
pub struct Args {}

const REGENERATE: &str = "cargo run -- reference > docs/reference.md";

/// Prints the page for `kogge`, the whole command line.
pub fn run(kogge: Command, out: &mut dyn Write) -> anyhow::Result<()> {
    Ok(out.write_all(page(kogge).as_bytes())?)
}

fn page(kogge: Command) -> String {
    let head = format!(
        "# Reference\n\n<!-- Generated. To update it, run: {REGENERATE} -->\n\n\
         This page lists kogge's [ports](#ports), [files](#files), [environment \
         variables](#environment-variables), [exit codes](#exit-codes) and [commands](#commands).\n"
    );
    [
        head,
        ports::section(),
        files::section(),
        variables::section(),
        exit_codes(),
        flags::section(kogge),
    ]
    .join("\n")
}

fn exit_codes() -> String {
    let rows = [
        [
            "0",
            "success. `rollout status` without `--watch` also ends so for a rollout that has stopped",
        ],
        [
            "1",
            "an error, an incomplete answer, or a failure of the work itself: of `doctor`, a rollout or a backup",
        ],
        ["2", "wrong arguments"],
        [
            "3",
            "findings: problems of `check`, changes or harm with `plan --exit-code`, workloads that a `drain` leaves at risk, a blocked `upgrade plan`",
        ],
        ["4", "`check` could not assess everything"],
    ];
    format!("## Exit codes\n\n{}", table(["code", "meaning"], rows))
}

/// Formats a table. A cell may contain Markdown.
fn table<const N: usize>(
    header: [&str; N],
    rows: impl IntoIterator<Item = [impl AsRef<str>; N]>,
) -> String {
    let mut text = format!("| {} |\n|{}\n", header.join(" | "), "---|".repeat(N));
    for row in rows {
        text += &format!("| {} |\n", row.map(|it| it.as_ref().replace('|', "\\|")).join(" | "));
    }
    text
}

#[cfg(test)]
mod tests;
