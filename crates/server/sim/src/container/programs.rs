//! The programs of a simulated container, except for its shell.

use std::{collections::BTreeSet, time::Duration};

use super::{
    archive,
    files::{Entry, Files, normalize},
    sandbox::Sandbox,
    stdio::{Channel, Stdio},
};

const NAMES: [&str; 11] =
    ["cat", "echo", "false", "hostname", "ls", "pwd", "sh", "sleep", "tar", "test", "true"];
/// Exit codes, as a shell reports them.
const NOT_FOUND: u8 = 127;
const INTERRUPTED: u8 = 130;

/// Returns the name of a program without its directory, and its arguments.
pub(super) fn split(command: &[String]) -> (&str, Vec<&str>) {
    let mut words = command.iter().map(String::as_str);
    (words.next().and_then(|it| it.rsplit('/').next()).unwrap_or_default(), words.collect())
}

/// Runs a program and returns its exit code.
pub(super) async fn run(name: &str, args: &[&str], sandbox: &Sandbox, stdio: &mut Stdio) -> u8 {
    let (code, message) = if NAMES.contains(&name) {
        match dispatch(name, args, sandbox, stdio).await {
            Ok(code) => return code,
            Err(message) => (1, message),
        }
    } else {
        (NOT_FOUND, format!("not found. A simulated container has: {}", NAMES.join(" ")))
    };
    stdio.send(Channel::Stderr, format!("{name}: {message}\n").into()).await;
    code
}

async fn dispatch(
    name: &str,
    args: &[&str],
    sandbox: &Sandbox,
    stdio: &mut Stdio,
) -> Result<u8, String> {
    let files = &sandbox.files;
    let has_options = args.iter().any(|it| it.starts_with('-') && *it != "-");
    match (name, args) {
        ("true", _) => {}
        ("false", _) => return Ok(1),
        ("echo", ["-n", words @ ..]) => stdio.write(words.join(" ")).await,
        ("echo", words) => stdio.write(words.join(" ") + "\n").await,
        ("hostname", []) => stdio.write(format!("{}\n", sandbox.hostname)).await,
        ("pwd", []) => stdio.write("/\n").await,
        ("cat", []) => cat(&["-"], files, stdio).await?,
        ("cat", paths) if !has_options => cat(paths, files, stdio).await?,
        ("ls", []) => stdio.write(list("/", files)?).await,
        ("ls", [path]) if !has_options => stdio.write(list(path, files)?).await,
        ("sleep", [seconds]) => return sleep(seconds, stdio).await,
        ("tar", _) => archive::tar(args, files, stdio).await?,
        ("test", [test @ ("-d" | "-e" | "-f"), path]) => match (*test, files.get(path)) {
            ("-e", Ok(_)) | ("-d", Ok(Entry::Directory)) | ("-f", Ok(Entry::File(_))) => {}
            _ => return Ok(1),
        },
        ("sh", _) => return Err("a shell in a shell is not simulated".to_owned()),
        _ => return Err(format!("the arguments {args:?} are not simulated")),
    }
    Ok(0)
}

async fn cat(paths: &[&str], files: &Files, stdio: &mut Stdio) -> Result<(), String> {
    for path in paths {
        if *path == "-" {
            while let Some(chunk) = stdio.read().await {
                stdio.write(chunk).await;
            }
        } else if let Entry::File(content) = files.get(path)? {
            stdio.write(content).await;
        } else {
            return Err(format!("{path}: is a directory"));
        }
    }
    Ok(())
}

fn list(path: &str, files: &Files) -> Result<String, String> {
    if files.get(path)? != Entry::Directory {
        return Ok(format!("{path}\n"));
    }
    let root = normalize(path);
    let tree = files.tree(path)?;
    let below = tree.iter().filter_map(|(it, _)| it.strip_prefix(&root));
    let names: BTreeSet<&str> =
        below.filter_map(|it| it.split('/').find(|name| !name.is_empty())).collect();
    Ok(names.into_iter().flat_map(|it| [it, "\n"]).collect())
}

async fn sleep(seconds: &str, stdio: &mut Stdio) -> Result<u8, String> {
    let time = seconds.parse().ok().and_then(|it| Duration::try_from_secs_f64(it).ok());
    let time = time.ok_or_else(|| format!("{seconds:?} is not a number of seconds"))?;
    Ok(tokio::time::timeout(time, stdio.interrupt()).await.map_or(0, |()| INTERRUPTED))
}
