//! Measures the speed and the memory of a backup, its verification and its restore.
//!
//! `cargo xtask bench backup [OBJECTS]`, by default with 300,000 objects. One child process serves
//! them over HTTP on loopback. It stores no writes, so the restore's rate is the limit of kogge and
//! not of a cluster. Each step runs in a child process of its own, which reports its peak memory.
#![expect(clippy::print_stdout, reason = "a benchmark's result")]

mod objects;
mod server;

use std::{
    io::{BufRead as _, BufReader},
    path::Path,
    process::{Command, Stdio},
};

use anyhow::{Context as _, Result, ensure};
use jiff::Timestamp;
use kogge_backup::{Backup, BackupSpec, Restore, RestoreSpec};
use kogge_bucket::{Keys, Limits, Location, Recipients};
use kogge_client::{Client, Credentials};
use kogge_model::well_known;
use kogge_transfer::{Contents, Restoring, Take};
use tokio::{net::TcpListener, time::Instant};

const NAME: &str = "bench";

#[expect(clippy::disallowed_methods, reason = "a benchmark's clock")]
fn now() -> Timestamp {
    Timestamp::now()
}

#[tokio::main]
async fn main() -> Result<()> {
    let arguments: Vec<String> = std::env::args().skip(1).filter(|it| it != "--bench").collect();
    match arguments.iter().map(String::as_str).collect::<Vec<_>>()[..] {
        [] => run("300000"),
        [objects] => run(objects),
        ["serve", objects] => {
            let objects = objects.parse()?;
            let listener = TcpListener::bind("127.0.0.1:0").await?;
            println!("http://{}", listener.local_addr()?);
            Ok(server::serve(listener, objects).await?)
        }
        [step, mode, server, directory] => measure(step, mode, server, Path::new(directory)).await,
        _ => anyhow::bail!("the only argument is the number of objects"),
    }
}

fn run(objects: &str) -> Result<()> {
    let is_enough = objects.parse().is_ok_and(|it: usize| it > objects::NAMESPACES);
    ensure!(is_enough, "the number of objects must be above {}", objects::NAMESPACES);
    let program = std::env::current_exe()?;
    let mut server =
        Command::new(&program).args(["serve", objects]).stdout(Stdio::piped()).spawn()?;
    let output = server.stdout.take().context("the server has no output")?;
    let steps = || {
        let url = BufReader::new(output).lines().next().context("the server did not start")??;
        for mode in ["plain", "encrypted"] {
            let directory = tempfile::tempdir()?;
            for step in ["backup", "verify", "restore"] {
                let mut child = Command::new(&program);
                let status = child.args([step, mode, &url]).arg(directory.path()).status()?;
                ensure!(status.success(), "the step {step} failed");
            }
        }
        Ok(())
    };
    let result = steps();
    server.kill()?;
    server.wait()?;
    result
}

async fn measure(step: &str, mode: &str, server: &str, directory: &Path) -> Result<()> {
    let (location, keys) = location(directory, mode == "encrypted")?;
    let credentials =
        Credentials { server: server.to_owned(), token: NAME.to_owned(), ..Credentials::default() };
    let client = kogge_client::from_token_without_proxy(&credentials).await?;
    let start = Instant::now();
    let (objects, note) = match step {
        "backup" => back_up(&client, &location).await?,
        "verify" => {
            let verification = location.open(NAME, keys).await?.verify(&Limits::default()).await?;
            ensure!(verification.is_ok(), "{:?}", verification.problems);
            (verification.objects as u64, String::new())
        }
        _ => restore(&client, &location, keys).await?,
    };
    let took = start.elapsed();
    let (_, peak) = kogge_testkit::usage::memory_mib(std::process::id())?;
    let rate = u128::from(objects) * 1000 / took.as_millis().max(1);
    println!(
        "{step:7} {mode:9} {objects} objects in {took:.1?}: {rate} objects/s, peak {peak} MiB{note}"
    );
    Ok(())
}

/// The first step creates the key.
fn location(directory: &Path, is_encrypted: bool) -> Result<(Location, Keys)> {
    let location = Location::from_url(&directory.join("bucket").to_string_lossy())?;
    let mut keys = Keys::default();
    let file = directory.join("key");
    if !is_encrypted {
        return Ok((location, keys));
    }
    if file.exists() {
        keys.add(&std::fs::read_to_string(file)?)?;
        return Ok((location, keys));
    }
    let key = kogge_bucket::generate_key()?;
    std::fs::write(file, &key.file)?;
    Ok((location.with_recipients(Recipients::parse(&key.recipient)?), keys))
}

async fn back_up(client: &Client, location: &Location) -> Result<(u64, String)> {
    let mut backup = Backup::new(NAME, BackupSpec::default());
    backup.metadata.annotations.insert(well_known::CLUSTER_LABEL.into(), NAME.into());
    let taken = kogge_transfer::take(client, location, Take::new(backup, now)).await?;
    ensure!(taken.errors.is_empty(), "{:?}", taken.errors);
    let size = taken.backup.size().unwrap_or(0) >> 20;
    let progress = taken.backup.status.progress.unwrap_or_default();
    Ok((progress.items_backed_up, format!(", file {size} MiB")))
}

async fn restore(client: &Client, location: &Location, keys: Keys) -> Result<(u64, String)> {
    let contents = Contents::open(&location.open(NAME, keys).await?, &Limits::default()).await?;
    let spec = RestoreSpec { backup_name: NAME.into(), ..RestoreSpec::default() };
    let options = Restoring::new(Restore::new(NAME, spec), now);
    let restored = kogge_transfer::restore(client, &contents, &options).await?;
    restored.store(location).await?;
    let counts = &restored.report.counts;
    ensure!(counts.created == counts.total(), "not all objects were created: {counts:?}");
    Ok((counts.created, String::new()))
}
