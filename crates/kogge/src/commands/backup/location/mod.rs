//! `kogge backup location`: the directories and buckets in which the hub stores backups.

mod setup;

use std::{
    io::Write,
    path::{Path, PathBuf},
};

use anyhow::{Context as _, ensure};
use kogge_api::{
    Condition,
    condition::KEY_ON_CLUSTERS,
    velero::{PREFIX_PER_CLUSTER, READ_ONLY_MODE},
};
use kogge_backup::Location;
use kogge_model::{command, object, terminal::printable, text::Table};
use serde_json::{Value, json};

use self::setup::is_encrypted;
pub use self::setup::{Settings, write};
use super::{
    Output,
    access::{
        hub::{Hub, Kind},
        store,
    },
};
use crate::kubeconfig::Target;

/// Add and list the directories and buckets that store backups
#[derive(Debug, clap::Args)]
pub struct Args {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, clap::Subcommand)]
enum Command {
    /// Add a location, or replace its settings, and test it
    ///
    /// The hub lists the backups that the location has, also those of Velero.
    Add(Box<AddArgs>),
    /// List the locations, with the reason if one is unavailable
    List(Output),
    /// Write a new private age key to a file, and print its public key
    Keygen {
        /// File for the private key. Without it, nobody can read the encrypted backups
        file: PathBuf,
    },
}

#[derive(Debug, clap::Args)]
struct AddArgs {
    /// Name of the location
    #[arg(value_parser = super::name)]
    name: String,
    /// Directory on the hub's machine, s3://BUCKET/PREFIX, gs://BUCKET/PREFIX or
    /// azure://ACCOUNT/CONTAINER/PREFIX
    #[arg(id = store::URL, value_name = "URL")]
    url: String,
    /// Make it the default location. The first one is the default anyway
    #[arg(long)]
    default: bool,
    /// ReadOnly allows restores, but no new backups and no deletions
    #[arg(long, value_name = "MODE", value_parser = ["ReadWrite", READ_ONLY_MODE])]
    access_mode: Option<String>,
    #[command(flatten)]
    settings: Settings,
}

pub async fn run(args: &Args, target: &Target, out: &mut dyn Write) -> anyhow::Result<()> {
    match &args.command {
        Command::Add(args) => add(args, &Hub::connect(target).await?, out).await,
        Command::List(output) => {
            let all = Hub::connect(target).await?.list(Kind::Location, "").await?;
            output.write(&all, &table(&all), out)
        }
        Command::Keygen { file } => keygen(file, out),
    }
}

/// Returns the name of the location for a URL, and adds the location if the hub lacks it.
pub async fn for_url(hub: &Hub, url: &str, settings: &Settings) -> anyhow::Result<String> {
    let all = hub.list(Kind::Location, "").await?;
    let spec = settings.store.spec(url)?;
    let is_same = |location: &&Value| {
        let server = &spec["config"]["s3Url"];
        let own = &location["spec"]["config"]["s3Url"];
        store::url_of(&location["spec"]) == store::url_of(&spec)
            && (server.is_null() || server == own)
    };
    if let Some(found) = all.iter().find(is_same) {
        let name = object::name(found);
        ensure!(
            settings.agree_with(hub, found, url).await?,
            "location {name} has this URL with other settings; to replace them, run: {}",
            command!("kogge backup location add {} URL FLAGS", name)
        );
        return Ok(name.to_owned());
    }
    let names = (2..).map(|it| format!("location-{it}"));
    let is_free = |name: &String| all.iter().all(|it| object::name(it) != name);
    let name = ["default".to_owned()].into_iter().chain(names).find(is_free).unwrap_or_default();
    let mut objects = settings.objects(&name, url)?;
    objects.location["spec"]["default"] = (!all.iter().any(is_for_objects)).into();
    refuse_nested(&spec, &all)?;
    eprintln!("{}", write(hub, &objects, None).await?);
    Ok(name)
}

async fn add(args: &AddArgs, hub: &Hub, out: &mut dyn Write) -> anyhow::Result<()> {
    let mut objects = args.settings.objects(&args.name, &args.url)?;
    let all = hub.list(Kind::Location, "").await?;
    let (old, others): (Vec<_>, Vec<_>) = all.iter().partition(|it| object::name(it) == args.name);
    let was_default = old.first().is_some_and(|it| it["spec"]["default"] == true);
    ensure!(
        old.iter().copied().all(is_for_objects),
        "to change location {}, run: kogge backup volumes",
        args.name
    );
    let spec = &mut objects.location["spec"];
    ensure!(
        old.iter().all(|it| !is_encrypted(&it["spec"])) || is_encrypted(spec),
        "location {} encrypts its backups; set --key-file or --recipient again",
        args.name
    );
    spec["default"] =
        (args.default || was_default || !others.iter().copied().any(is_for_objects)).into();
    if let Some(mode) = &args.access_mode {
        spec["accessMode"] = mode.as_str().into();
    }
    if old.iter().all(|it| store::url_of(&it["spec"]) != store::url_of(spec)) {
        refuse_nested(spec, others.iter().copied())?;
    }
    let done = write(hub, &objects, old.first().copied()).await?;
    for other in others.into_iter().filter(|it| args.default && it["spec"]["default"] == true) {
        hub.merge(Kind::Location, object::name(other), &json!({"spec": {"default": false}}))
            .await?;
    }
    Ok(writeln!(out, "{done}")?)
}

/// Whether the hub may store its own backups there, unlike the location of `kogge backup volumes`.
pub fn is_for_objects(location: &Value) -> bool {
    object::annotation(location, PREFIX_PER_CLUSTER).is_none()
}

/// A location refuses foreign folders, so one location inside another would stop its backups.
pub fn refuse_nested<'a>(
    spec: &Value,
    others: impl IntoIterator<Item = &'a Value>,
) -> anyhow::Result<()> {
    let url = store::url_of(spec);
    let is_inside =
        |inner: &str, outer: &str| inner != outer && Path::new(inner).starts_with(outer);
    for other in others {
        let own = store::url_of(&other["spec"]);
        let has_same_server = spec["config"]["s3Url"] == other["spec"]["config"]["s3Url"];
        ensure!(
            !(has_same_server && (is_inside(&url, &own) || is_inside(&own, &url))),
            "location {} is {}, and a location cannot lie inside another; choose a place beside it",
            object::name(other),
            printable(&own)
        );
    }
    Ok(())
}

fn table(locations: &[Value]) -> String {
    if locations.is_empty() {
        return "The hub has no location. To add one, run: kogge backup location add NAME URL\n"
            .to_owned();
    }
    let titles = ["NAME", "URL", "PHASE", "ACCESS", "ENCRYPTED", "DEFAULT", "PROBLEM"];
    let mut rows = vec![titles.map(str::to_owned).to_vec()];
    for it in locations {
        let spec = &it["spec"];
        let yes = |it: bool| if it { "yes" } else { "no" };
        let cells = [
            object::name(it),
            &store::url_of(spec),
            it["status"]["phase"].as_str().unwrap_or("Unknown"),
            spec["accessMode"].as_str().unwrap_or("ReadWrite"),
            yes(is_encrypted(spec)),
            yes(spec["default"] == true),
            &problem(it),
        ];
        rows.push(cells.map(printable).to_vec());
    }
    Table::KUBECTL.format(&rows)
}

fn problem(location: &Value) -> String {
    let status = Location::from_value(location).map(|it| it.status).unwrap_or_default();
    let is_fault = |it: &Condition| it.is_true() == (it.kind == KEY_ON_CLUSTERS);
    let faults = status.conditions.into_iter().filter(is_fault).map(|it| it.message);
    let cause = object::text(location, "/status/message").to_owned();
    [cause].into_iter().chain(faults).filter(|it| !it.is_empty()).collect::<Vec<_>>().join("; ")
}

fn keygen(file: &Path, out: &mut dyn Write) -> anyhow::Result<()> {
    let key = kogge_bucket::generate_key()?;
    let path = file.display().to_string();
    kogge_files::create(file, key.file.as_bytes())
        .with_context(|| format!("could not create {path}"))?;
    eprintln!(
        "The private key is in {}. Keep a copy away from the hub: nobody can restore without it.",
        command!("{}", path)
    );
    Ok(writeln!(out, "{}", key.recipient)?)
}
