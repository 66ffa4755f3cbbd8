//! `kogge backup schedule`: creates or replaces a Schedule.

use std::{io::Write, str::FromStr as _};

use anyhow::{Context as _, bail};
use jiff::{Timestamp, tz::TimeZone};
use kogge_api::Schedule as Cron;
use kogge_backup::{Keep, Schedule, ScheduleSpec, names};
use kogge_client::Apply;

use super::{
    access::hub::{Hub, Kind},
    request::Request,
};
use crate::{clock, commands::follow::warn_in_recovery, kubeconfig::Target};

const APPLY: Apply<'_> = Apply { manager: "kogge-backup", force: true, dry_run: false };

/// Take backups at regular times, or replace the settings of a schedule
///
/// To list or delete schedules, use `kubectl -n kogge-system get schedules`. Their backups stay.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// Name of the schedule. Its backups are named NAME-YYYYMMDDhhmmss. The word list, without
    /// --schedule, lists the schedules
    #[arg(value_parser = super::name)]
    name: String,
    /// Cron expression, such as "0 3 * * *", @daily or "@every 6h"
    #[arg(long, value_name = "CRON", value_parser = cron)]
    schedule: Option<String>,
    /// Time zone of the cron expression, such as Europe/Berlin [default: UTC]
    #[arg(long, value_name = "ZONE", value_parser = zone)]
    time_zone: Option<String>,
    /// Backups to keep, such as last=3,daily=7,weekly=4,monthly=12. The hub deletes the others
    #[arg(long, value_name = "COUNTS", value_parser = Keep::from_str, conflicts_with = "ttl")]
    keep: Option<Keep>,
    /// Take no backups until the command runs again without this flag
    #[arg(long)]
    paused: bool,
    #[command(flatten)]
    request: Request,
}

pub async fn run(args: &Args, target: &Target, out: &mut dyn Write) -> anyhow::Result<()> {
    let Some(cron) = &args.schedule else {
        if args.name == "list" {
            return list(&Hub::connect(target).await?, out).await;
        }
        let message = "a schedule needs --schedule <CRON>\n";
        clap::Error::raw(clap::error::ErrorKind::MissingRequiredArgument, message).exit()
    };
    let hub = Hub::connect(target).await?;
    let zone = args.time_zone.as_ref().map(|it| format!("CRON_TZ={it} ")).unwrap_or_default();
    let spec = ScheduleSpec {
        template: args.request.spec()?,
        schedule: zone + cron,
        paused: args.paused,
        ..ScheduleSpec::default()
    };
    let mut schedule = Schedule::new(&args.name, spec);
    schedule.metadata.annotations = args.request.annotations(&hub);
    schedule.metadata.annotations.extend(args.keep.map(|it| (names::KEEP.into(), it.to_string())));
    if let Some(error) = schedule.validate().first() {
        bail!("{error}");
    }
    let text = summary(&schedule, clock::now())?;
    schedule.spec.template.storage_location = args.request.prepare(&hub).await?;
    let mut object = schedule.to_value();
    object.as_object_mut().and_then(|it| it.remove("status"));
    // An empty template is required too, and `paused` may belong to another field manager.
    object["spec"]["template"] = serde_json::to_value(&schedule.spec.template)?;
    object["spec"]["paused"] = args.paused.into();
    let written = hub.client.apply(&Kind::Schedule.resource(), &object, APPLY).await;
    written.with_context(|| format!("could not write schedule {}", args.name))?;
    if schedule.annotation(names::CLUSTERS).is_some_and(|it| it != "*" && it.contains(['=', '*'])) {
        eprintln!(
            "note: a cluster that matches later needs the right too: kogge backup grant --cluster NAME"
        );
    }
    warn_in_recovery(&hub.client).await;
    Ok(writeln!(out, "{text}")?)
}

async fn list(hub: &Hub, out: &mut dyn Write) -> anyhow::Result<()> {
    let all = hub.list(Kind::Schedule, "").await?;
    if all.is_empty() {
        eprintln!("There is no schedule.");
    }
    for schedule in all.iter().flat_map(Schedule::from_value) {
        let text = summary(&schedule, clock::now());
        writeln!(
            out,
            "{}",
            text.unwrap_or_else(|error| format!("Schedule {}: {error:#}", schedule.name()))
        )?;
    }
    Ok(())
}

fn summary(schedule: &Schedule, now: Timestamp) -> anyhow::Result<String> {
    let name = schedule.name();
    let next = next_time(schedule.cron(), schedule.time_zone()?, now)?;
    if schedule.spec.paused {
        return Ok(format!("Schedule {name} is paused."));
    }
    Ok(format!("Schedule {name} takes its next backup at {next}."))
}

/// The next time of an expression in UTC, for people.
pub fn next_run(cron: &str) -> anyhow::Result<String> {
    next_time(cron, TimeZone::UTC, clock::now())
}

fn next_time(cron: &str, zone: TimeZone, now: Timestamp) -> anyhow::Result<String> {
    let next = Cron::parse(cron)?
        .next(now, &zone)
        .context("--schedule matches no day of the next years")?;
    Ok(next.to_zoned(zone).strftime("%Y-%m-%d %H:%M %Z").to_string())
}

fn cron(text: &str) -> Result<String, String> {
    if text.starts_with("CRON_TZ=") || text.starts_with("TZ=") {
        return Err("set the time zone with --time-zone".to_owned());
    }
    plain_cron(text)
}

/// Parses an expression without a time zone that has a next run.
pub fn plain_cron(text: &str) -> Result<String, String> {
    next_run(text).map(|_| text.to_owned()).map_err(|it| it.to_string())
}

fn zone(text: &str) -> Result<String, &'static str> {
    let zone = TimeZone::get(text).map(|_| text.to_owned());
    zone.map_err(|_| "it must be a time zone such as Europe/Berlin")
}
