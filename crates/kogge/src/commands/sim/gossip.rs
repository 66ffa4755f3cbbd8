//! `kogge sim gossip`: simulates the gossip of a fleet in virtual time.

use std::io::{self, IsTerminal as _, Write};

use kogge_gossip::{
    SECOND,
    sim::{Figures, Progress, fleet_figures},
};
use serde_json::json;

use crate::output::Output;

/// Simulate the gossip of a fleet and measure its speed and traffic
///
/// Members, network and time are simulated; nothing is sent. One-way latency is 10 to 40 ms. Equal
/// options give equal results.
#[derive(Debug, clap::Args)]
pub(super) struct Args {
    /// Number of members
    #[arg(long, default_value_t = 100, value_parser = clap::value_parser!(u32).range(2..=2_000))]
    members: u32,
    /// Number of members in the simulation of a split network, by far the slowest part [default: as
    /// many as --members, at most 200]
    #[arg(long, value_name = "MEMBERS", value_parser = clap::value_parser!(u32).range(2..=2_000))]
    split_members: Option<u32>,
    /// Share of packets that the network loses, from 0 to 0.9
    #[arg(long, default_value_t = 0.0, value_parser = share)]
    loss: f64,
    /// Seed of the random numbers
    #[arg(long, default_value_t = 1)]
    seed: u64,
    #[command(flatten)]
    output: Output,
}

pub(super) fn run(args: &Args, out: &mut dyn Write) -> anyhow::Result<()> {
    let split = args.split_members.unwrap_or(args.members.min(MAX_SPLIT));
    let members = usize::try_from(args.members)?;
    let split = usize::try_from(split)?;
    let mut status = Status::new();
    let report = |it| status.show(it);
    let figures = fleet_figures(members, split, millionths(args.loss), args.seed, report);
    status.clear();
    args.output.write(&json(&figures), &text(&figures, members), out)
}

/// The largest default of `--split-members`. Larger fleets heal hardly slower than this one.
const MAX_SPLIT: u32 = 200;

/// Moves the cursor to the start of the line and clears the line.
const CLEAR: &str = "\r\x1b[K";

/// A line with the progress of the simulation. It is printed only on a terminal.
struct Status {
    terminal: Option<io::Stderr>,
    line: String,
}

impl Status {
    fn new() -> Self {
        let terminal = Some(io::stderr()).filter(io::Stderr::is_terminal);
        Self { terminal, line: String::new() }
    }

    fn show(&mut self, progress: Progress) {
        let Some(terminal) = &mut self.terminal else { return };
        let line = line(progress);
        if line != self.line {
            // An error here does not affect the result.
            let _ = write!(terminal, "{CLEAR}{line}");
            self.line = line;
        }
    }

    fn clear(&mut self) {
        if let Some(terminal) = &mut self.terminal {
            let _ = write!(terminal, "{CLEAR}");
        }
    }
}

fn line(Progress { stage, name, at }: Progress) -> String {
    format!("[{stage}/{}] {name}: {} s simulated", Progress::STAGES, at / SECOND)
}

fn share(text: &str) -> Result<f64, String> {
    let share: f64 = text.parse().map_err(|_| "it must be a number".to_owned())?;
    if !(0.0..=0.9).contains(&share) {
        return Err("it must be from 0 to 0.9".to_owned());
    }
    Ok(share)
}

#[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "from 0 to 0.9")]
fn millionths(share: f64) -> u64 {
    (share * 1e6).round() as u64
}

fn json(figures: &Figures) -> serde_json::Value {
    json!({
        "timeToAllSeconds": figures.time_to_all_seconds,
        "copiesPerMember": figures.copies_per_member,
        "missed": figures.missed,
        "idleBytesPerSecond": figures.idle_bytes_per_second,
        "firstDetectionSeconds": figures.first_detection_seconds,
        "allKnowSeconds": figures.all_know_seconds,
        "falseDeaths": figures.false_deaths,
        "joinSeconds": figures.join_seconds,
        "healMembers": figures.heal_members,
        "healSeconds": figures.heal_seconds,
    })
}

fn text(figures: &Figures, members: usize) -> String {
    let seconds = |time: Option<f64>| time.map_or("never".to_owned(), |it| format!("{it:.2} s"));
    let healed = seconds(figures.heal_seconds);
    let healed = if figures.heal_members == members {
        healed
    } else {
        format!("{healed} (a fleet of {})", figures.heal_members)
    };
    let lines = [
        ("update received by all after", seconds(figures.time_to_all_seconds)),
        ("copies of it for each member", format!("{:.2}", figures.copies_per_member)),
        ("members that miss it", figures.missed.to_string()),
        ("traffic of an idle member", format!("{:.0} B/s", figures.idle_bytes_per_second)),
        ("failure first detected after", seconds(figures.first_detection_seconds)),
        ("failure known to all after", seconds(figures.all_know_seconds)),
        ("live members declared dead", figures.false_deaths.to_string()),
        ("all members joined after", seconds(figures.join_seconds)),
        ("split of 30 to 70 healed after", healed),
    ];
    lines.map(|(label, figure)| format!("{label:34}{figure}\n")).concat()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn smaller_split_fleet_is_named() {
        let figures = Figures { heal_seconds: Some(2.27), heal_members: 200, ..Figures::default() };
        let last = |members| text(&figures, members).lines().last().map(str::to_owned);
        assert!(last(1_000).is_some_and(|it| it.ends_with("2.27 s (a fleet of 200)")));
        assert!(last(200).is_some_and(|it| it.ends_with("2.27 s")));
    }

    #[test]
    fn status_line_contains_stage_and_time() {
        let progress = Progress { stage: 2, name: "update to all members", at: 41_700_000 };
        assert_eq!(line(progress), "[2/5] update to all members: 41 s simulated");
    }

    #[test]
    fn share_must_be_from_0_to_0_9() {
        assert_eq!(share("0.1"), Ok(0.1));
        assert!(share("1").is_err() && share("-0.1").is_err() && share("x").is_err());
        assert_eq!(millionths(0.1), 100_000);
    }
}
