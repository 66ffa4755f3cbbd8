//! Runs kustomize, or the copy in kubectl, on copies of the files in a private directory.

use std::ffi::OsString;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use serde_json::Value;
use tempfile::TempDir;

use super::build_files::{BuildFiles, Reach, original_from, original_path};
use super::confine::{CONFINED, Confinement};
use super::mentions::Kind;
use super::process::{self, Stopped};
use super::{BuildError, Built, Options, RenderedObject, origin, scalars, secrets};
use crate::path::{join, normal};
use crate::queue::{BUILDS, SMALL, UNPACKING};

/// The subdirectory with the repository's files.
const REPOSITORY: &str = "repository";
/// A file system in memory, on Linux.
const MEMORY: &str = "/dev/shm";

pub(super) fn build(files: &BuildFiles, options: &Options) -> Result<Built, BuildError> {
    let contents = files.contents(options.decryption.decryptor(options.access).as_ref())?;
    let has_decrypted = !contents.decrypted.is_empty();
    // Remote bases are cloned into the directory, and may not fit into memory.
    let place = private_directory(
        has_decrypted && !(files.reach == Reach::Network && files.needs_network()),
    )?;
    let mut has_secrets = has_decrypted;
    for (file, content) in contents.files {
        has_secrets = has_secrets || secrets::may_hold(&String::from_utf8_lossy(&content));
        let path = place.path().join(REPOSITORY).join(file);
        if let Some(directory) = path.parent() {
            fs::create_dir_all(directory)?;
        }
        fs::write(path, content)?;
    }
    let directory = join(REPOSITORY, &files.directory);
    let run = Run { place: place.path(), files, options, has_secrets };
    let values = run.build(&place.path().join(&directory)).map_err(|error| match error {
        BuildError::Kustomize { .. } => files.malformed().unwrap_or(error),
        error => error,
    })?;
    let object = |mut value: Value| {
        let file = origin::of(&value).and_then(|it| normal(&join(&directory, &it)));
        let file = file.as_deref().and_then(|it| it.strip_prefix(REPOSITORY)?.strip_prefix('/'));
        let file = file.map_or_else(|| files.shown.clone(), |it| original_path(it).to_owned());
        if files.keeps_origins {
            origin::map_path(&mut value, |it| original_from(&files.directory, it));
        } else {
            origin::remove(&mut value);
        }
        RenderedObject { value, file, line: 0 }
    };
    let objects = values.into_iter().map(object).collect();
    Ok(Built { objects, has_secret_patches: contents.decrypted.contains(&Kind::Yaml) })
}

/// Creates a directory that no other user can read. It is removed when the result is dropped.
fn private_directory(prefers_memory: bool) -> io::Result<TempDir> {
    let mut builder = tempfile::Builder::new();
    #[cfg(unix)]
    builder.permissions(std::os::unix::fs::PermissionsExt::from_mode(0o700));
    let in_memory = prefers_memory.then(|| builder.tempdir_in(MEMORY).ok()).flatten();
    in_memory.map_or_else(|| builder.tempdir(), Ok)
}

/// The variables that configure a proxy.
const PROXY: [&str; 6] =
    ["HTTPS_PROXY", "HTTP_PROXY", "NO_PROXY", "https_proxy", "http_proxy", "no_proxy"];

struct Run<'a> {
    /// The private directory. Errors do not contain its path.
    place: &'a Path,
    files: &'a BuildFiles,
    options: &'a Options,
    /// An error of kustomize may contain a secret.
    has_secrets: bool,
}

impl Run<'_> {
    fn build(&self, directory: &Path) -> Result<Vec<Value>, BuildError> {
        let program = self.program()?;
        let is_kubectl =
            program.file_name().is_some_and(|it| it.to_string_lossy().starts_with("kubectl"));
        let command = if is_kubectl { "kustomize" } else { "build" };
        let output = self.run(&program, vec![command.into(), directory.into()])?;
        let refused = |error| {
            let reason = if self.has_secrets { String::new() } else { format!(": {error}") };
            self.refused(format!("could not read its output{reason}"))
        };
        let _permit = (output.len() > SMALL).then(|| UNPACKING.acquire(&self.options.owner));
        let documents = scalars::objects(&output).map_err(refused)?;
        Ok(documents.into_iter().map(|it| it.value).collect())
    }

    fn program(&self) -> Result<PathBuf, BuildError> {
        if let Some(program) = &self.options.kustomize {
            return Ok(std::path::absolute(program)?);
        }
        let path = std::env::var_os("PATH").unwrap_or_default();
        let on_path = |name: &str| {
            std::env::split_paths(&path).map(|it| it.join(name)).find(|it| it.is_file())
        };
        let found = on_path("kustomize").or_else(|| on_path("kubectl"));
        let missing = || BuildError::NoKustomize { file: self.files.shown.clone() };
        Ok(std::path::absolute(found.ok_or_else(missing)?)?)
    }

    /// The environment of the program. Env files and remote bases can read it.
    fn environment(&self) -> Vec<(&'static str, OsString)> {
        let place = self.place.as_os_str();
        let network = self.files.needs_network();
        let protocols = if network { "https:http:ssh" } else { "none" };
        let mut environment = vec![
            ("HOME", place.to_owned()),
            ("TMPDIR", place.to_owned()),
            // A small build spends a fifth of its time on Go's threads and its garbage collector.
            ("GOMAXPROCS", "1".into()),
            ("GOGC", "300".into()),
            ("GIT_TERMINAL_PROMPT", "0".into()),
            // `file` is missing, since it would allow access to the repositories of this machine.
            ("GIT_ALLOW_PROTOCOL", protocols.into()),
        ];
        if !network {
            // No server has the port 0. This helps on a machine that cannot limit connections.
            let names = PROXY.into_iter().filter(|it| !it.eq_ignore_ascii_case("no_proxy"));
            environment.extend(names.map(|it| (it, "http://127.0.0.1:0".into())));
        }
        let proxy: &[&str] = if network { &PROXY } else { &[] };
        let inherited = ["PATH"].iter().chain(proxy);
        environment.extend(inherited.filter_map(|it| Some((*it, std::env::var_os(it)?))));
        environment
    }

    /// Runs the program within its limits and returns its output.
    fn run(&self, program: &Path, arguments: Vec<OsString>) -> Result<String, BuildError> {
        let timeout = self.options.timeout;
        let network = self.files.needs_network();
        let _permit = BUILDS.acquire(&self.options.owner);
        let confinement = Confinement { place: self.place, network, port: None, keys: network };
        let ended = process::run(program, arguments, self.environment(), &confinement, timeout);
        let printed = ended.map_err(|stopped| {
            self.refused(match stopped {
                Stopped::NotStarted(error) => {
                    format!("could not start {}: {error}", program.display())
                }
                Stopped::Timeout => format!("it took longer than {} s", timeout.as_secs()),
                Stopped::TooMuchOutput => {
                    format!("it printed more than {} MiB", process::OUTPUT >> 20)
                }
            })
        })?;
        if printed.status.success() {
            return Ok(printed.output);
        }
        if printed.errors.contains("out of memory") {
            let limit = process::MEMORY >> 30;
            return Err(self.refused(format!("it needs more than {limit} GiB of memory")));
        }
        let error = self.readable(&printed.errors);
        let error = if self.has_secrets { secrets::explain(&error) } else { error };
        // The exit codes of a shell for a program that it cannot execute or find.
        let is_missing = matches!(printed.status.code(), Some(126 | 127));
        let cause = if is_missing && printed.is_confined { CONFINED } else { "" };
        Err(self.refused(error + cause))
    }

    fn refused(&self, reason: String) -> BuildError {
        BuildError::Kustomize { file: self.files.shown.clone(), reason }
    }

    /// The errors with paths of the repository, and without kubectl's log prefix and deprecation
    /// warnings.
    fn readable(&self, errors: &str) -> String {
        let mut text = errors.to_owned();
        let resolved = self.place.canonicalize().unwrap_or_else(|_| self.place.to_owned());
        for place in [self.place, &resolved] {
            text = text.replace(&format!("{}/", place.join(REPOSITORY).display()), "");
        }
        if let Some((_, quoted)) = text.split_once("\"command failed\" err=") {
            text = serde_json::from_str(quoted.trim()).unwrap_or_else(|_| quoted.trim().to_owned());
        }
        let ends_word = |c: char| c.is_whitespace() || "'\"`()".contains(c);
        let text: String = text.split_inclusive(ends_word).map(original_path).collect();
        let lines = text
            .lines()
            .map(|it| it.trim().trim_start_matches("Error: ").trim_start_matches("error: "));
        lines
            .filter(|it| !matches!(*it, "" | "<" | ">") && !it.starts_with("# Warning"))
            .collect::<Vec<_>>()
            .join("; ")
    }
}
