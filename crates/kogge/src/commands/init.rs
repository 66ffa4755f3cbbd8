//! `kogge init`: writes the files of a new project, `manifests/` and `scripts/apply.sh`.
//!
//! With `--team` it reads the `answers`, and writes the file of a `team`.

mod answers;
mod team;

use std::{
    fs,
    io::{self, IsTerminal as _, Write},
    path::{Path, PathBuf},
};

use anyhow::{Context as _, bail};

use self::answers::{Flags, Team, Terminal};

/// The files: path, mode and content.
pub const FILES: [(&str, u32, &str); 4] = [
    ("manifests/namespace.yaml", 0o644, include_str!("../../templates/namespace.yaml")),
    ("manifests/deployment.yaml", 0o644, include_str!("../../templates/deployment.yaml")),
    ("manifests/service.yaml", 0o644, include_str!("../../templates/service.yaml")),
    ("scripts/apply.sh", 0o755, include_str!("../../templates/apply.sh")),
];

/// Write the files of a new project, or of a new team
///
/// Writes a Namespace, a Deployment and a Service to manifests/, and scripts/apply.sh. Existing
/// files are never overwritten.
///
/// With --team it writes fleet/teams/NAME.yaml instead, with the team's namespace, limits, roles,
/// source, stages and alert. On a terminal it asks for the values that the flags lack.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// Directory to write to; created if it is missing
    #[arg(default_value = ".")]
    directory: PathBuf,
    #[command(flatten)]
    team: Flags,
}

pub fn run(args: &Args, out: &mut dyn Write) -> anyhow::Result<()> {
    if args.team.is_set() {
        let mut input = io::stdin().lock();
        let mut output = io::stderr();
        let is_terminal = input.is_terminal();
        let terminal = is_terminal.then_some(Terminal { input: &mut input, output: &mut output });
        return team::run(&Team::read(&args.team, terminal)?, &args.directory, out);
    }
    write_files(&args.directory)?;
    for (path, ..) in FILES {
        writeln!(out, "{}", args.directory.join(path).display())?;
    }
    writeln!(out, "\nTo apply the manifests to the current context: ./scripts/apply.sh")?;
    Ok(())
}

/// Writes all files. Writes none if one of them exists.
pub fn write_files(directory: &Path) -> anyhow::Result<()> {
    for (path, ..) in FILES {
        let target = directory.join(path);
        if target.exists() {
            bail!("{} already exists; no file was written", target.display());
        }
    }
    for (path, mode, content) in FILES {
        let target = directory.join(path);
        let parent = target.parent().expect("every path here has a directory");
        fs::create_dir_all(parent)
            .with_context(|| format!("could not create {}", parent.display()))?;
        fs::write(&target, content)
            .with_context(|| format!("could not write {}", target.display()))?;
        set_mode(&target, mode)?;
    }
    Ok(())
}

#[cfg(unix)]
fn set_mode(path: &Path, mode: u32) -> anyhow::Result<()> {
    use std::os::unix::fs::PermissionsExt as _;
    fs::set_permissions(path, fs::Permissions::from_mode(mode))
        .with_context(|| format!("could not set the mode of {}", path.display()))
}

#[cfg(not(unix))]
fn set_mode(_path: &Path, _mode: u32) -> anyhow::Result<()> {
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn existing_files_are_not_overwritten() {
        let dir = tempfile::tempdir().expect("temp dir");
        fs::create_dir_all(dir.path().join("manifests")).expect("mkdir");
        fs::write(dir.path().join("manifests/service.yaml"), "mine").expect("write");
        let error = write_files(dir.path()).expect_err("refused");
        assert!(error.to_string().contains("service.yaml already exists"), "{error}");
        assert!(!dir.path().join("scripts").exists());
    }

    #[test]
    fn script_is_executable() {
        use std::os::unix::fs::PermissionsExt as _;
        let dir = tempfile::tempdir().expect("temp dir");
        write_files(dir.path()).expect("written");
        let mode = fs::metadata(dir.path().join("scripts/apply.sh")).expect("there").permissions();
        assert_eq!(mode.mode() & 0o777, 0o755);
    }
}
