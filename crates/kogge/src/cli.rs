//! The command line.

mod groups;

use std::{ffi::OsString, io::Write};

use clap::{ArgAction, CommandFactory as _, FromArgMatches as _, Parser, Subcommand};

use crate::{
    commands::{
        adopt, agent, apply, approve, backup, chart, check, completion, console, cost, decide,
        doctor, events, failover, get, gossip, hub, identity, import, init, join, kubeconfig,
        maintenance::{drain, freeze},
        man, migrate_store, plan, rebalance, recovery, reference, render, replace, restore,
        rollout, sim, switch, token, trust, unjoin, up, upgrade, version, why,
    },
    examples,
    logs::{self, LogFormat, Role},
    output::IgnoreClosedPipe,
};

/// Use many Kubernetes clusters as one
#[derive(Debug, Parser)]
#[command(name = "kogge", version = env!("KOGGE_VERSION"))]
#[command(max_term_width = 100, after_long_help = examples::KOGGE)]
pub struct Cli {
    #[command(subcommand)]
    command: Command,
    /// Log more: -v for each action, -vv for its details
    #[arg(short, long, global = true, action = ArgAction::Count)]
    verbose: u8,
    /// Format of log lines
    #[arg(long, global = true, value_enum, default_value_t = LogFormat::Text)]
    log_format: LogFormat,
}

#[derive(Debug, Subcommand)]
enum Command {
    #[command(after_long_help = examples::UP)]
    Up(up::Args),
    #[command(after_long_help = examples::HUB)]
    Hub(Box<hub::Args>),
    #[command(after_long_help = examples::AGENT)]
    Agent(Box<agent::Args>),
    #[command(after_long_help = examples::TOKEN)]
    Token(token::Args),
    #[command(after_long_help = examples::CHART)]
    Chart(chart::Args),
    #[command(after_long_help = examples::IDENTITY)]
    Identity(identity::Args),
    #[command(after_long_help = examples::INIT)]
    Init(init::Args),
    #[command(after_long_help = examples::APPLY)]
    Apply(apply::Args),
    #[command(after_long_help = examples::PLAN)]
    Plan(plan::Args),
    #[command(after_long_help = examples::RENDER)]
    Render(Box<render::Args>),
    Why(why::Args),
    #[command(after_long_help = examples::DOCTOR)]
    Doctor(doctor::Args),
    #[command(after_long_help = examples::CHECK)]
    Check(Box<check::Args>),
    #[command(after_long_help = examples::UPGRADE)]
    Upgrade(upgrade::Args),
    #[command(after_long_help = examples::COST)]
    Cost(cost::Args),
    #[command(after_long_help = examples::BACKUP)]
    Backup(Box<backup::Args>),
    #[command(after_long_help = examples::RESTORE)]
    Restore(Box<restore::Args>),
    #[command(after_long_help = examples::REPLACE)]
    Replace(Box<replace::Args>),
    #[command(after_long_help = examples::RECOVERY)]
    Recovery(recovery::Args),
    #[command(after_long_help = examples::MIGRATE_STORE)]
    MigrateStore(migrate_store::Args),
    #[command(after_long_help = examples::ROLLOUT)]
    Rollout(rollout::Args),
    #[command(after_long_help = examples::CONSOLE)]
    Console(console::Args),
    #[command(after_long_help = examples::GET)]
    Get(get::Args),
    #[command(after_long_help = examples::EVENTS)]
    Events(events::Args),
    #[command(after_long_help = examples::KUBECONFIG)]
    Kubeconfig(kubeconfig::Args),
    #[command(after_long_help = examples::GOSSIP)]
    Gossip(gossip::Args),
    #[command(after_long_help = examples::JOIN)]
    Join(join::Args),
    #[command(after_long_help = examples::UNJOIN)]
    Unjoin(unjoin::Args),
    #[command(after_long_help = examples::TRUST)]
    Trust(trust::Args),
    #[command(after_long_help = examples::ADOPT)]
    Adopt(adopt::Args),
    #[command(after_long_help = examples::IMPORT)]
    Import(import::Args),
    #[command(after_long_help = examples::DRAIN)]
    Cordon(drain::Cordon),
    #[command(after_long_help = examples::DRAIN)]
    Drain(drain::Drain),
    #[command(after_long_help = examples::DRAIN)]
    Uncordon(drain::Uncordon),
    #[command(after_long_help = examples::REBALANCE)]
    Rebalance(rebalance::Args),
    #[command(after_long_help = examples::FREEZE)]
    Freeze(freeze::Freeze),
    #[command(after_long_help = examples::FREEZE)]
    Unfreeze(freeze::Unfreeze),
    #[command(after_long_help = examples::FAILOVER)]
    Failover(failover::Args),
    #[command(after_long_help = examples::APPROVE)]
    Approve(approve::Args),
    #[command(after_long_help = examples::SWITCH)]
    Switch(switch::Args),
    #[command(after_long_help = examples::SIM)]
    Sim(sim::Args),
    Version(version::Args),
    #[command(after_long_help = examples::COMPLETION)]
    Completion(completion::Args),
    #[command(after_long_help = examples::MAN)]
    Man(man::Args),
    #[command(hide = true)]
    Decide(decide::Args),
    #[command(hide = true)]
    Reference(reference::Args),
}

impl Cli {
    /// Ends the process after `--help` or a fault in the words.
    pub fn of(words: Vec<OsString>) -> Self {
        let mut command = groups::grouped(Self::command());
        let matches = command.try_get_matches_from_mut(words).unwrap_or_else(|it| it.exit());
        Self::from_arg_matches(&matches).unwrap_or_else(|it| it.format(&mut command).exit())
    }

    /// Sends logs to standard error. `RUST_LOG` overrides the level.
    pub fn log(&self) {
        let role = match &self.command {
            Command::Agent(_) => Role::Agent,
            Command::Hub(_) => Role::Server,
            Command::Sim(args) if args.serves() => Role::Server,
            Command::Up(_) => Role::Other,
            _ => Role::Client,
        };
        logs::start(role, self.verbose, self.log_format);
    }

    /// Returns whether the command is the agent of a cluster.
    pub fn is_agent(&self) -> bool {
        matches!(self.command, Command::Agent(_))
    }

    /// Returns whether the command should return freed memory at once, and may be slower for it.
    pub fn saves_memory(&self) -> bool {
        self.is_agent() || matches!(&self.command, Command::Console(it) if it.names_contexts())
    }

    /// Returns whether the command runs until it is stopped.
    pub fn serves(&self) -> bool {
        matches!(self.command, Command::Up(_) | Command::Hub(_) | Command::Agent(_))
    }

    /// Returns whether the command may change something, and so must not end halfway.
    fn changes(&self) -> bool {
        match &self.command {
            Command::Rollout(args) => args.changes(),
            Command::Adopt(_)
            | Command::Apply(_)
            | Command::Approve(_)
            | Command::Backup(_)
            | Command::Cordon(_)
            | Command::Drain(_)
            | Command::Uncordon(_)
            | Command::Freeze(_)
            | Command::Unfreeze(_)
            | Command::Failover(_)
            | Command::Identity(_)
            | Command::Import(_)
            | Command::Init(_)
            | Command::Join(_)
            | Command::Kubeconfig(_)
            | Command::MigrateStore(_)
            | Command::Rebalance(_)
            | Command::Recovery(_)
            | Command::Restore(_)
            | Command::Replace(_)
            | Command::Switch(_)
            | Command::Token(_)
            | Command::Trust(_)
            | Command::Unjoin(_) => true,
            _ => false,
        }
    }

    pub async fn run(&self, out: &mut dyn Write) -> anyhow::Result<()> {
        let out: &mut dyn Write = if self.changes() { &mut IgnoreClosedPipe(out) } else { out };
        match &self.command {
            Command::Up(args) => up::run(args, out).await,
            Command::Hub(args) => hub::run(args, out).await,
            Command::Agent(args) => Box::pin(agent::run(args, out)).await,
            Command::Token(args) => token::run(args, out).await,
            Command::Chart(args) => chart::run(args, out),
            Command::Identity(args) => identity::run(args, out).await,
            Command::Init(args) => init::run(args, out),
            Command::Apply(args) => apply::run(args, out).await,
            Command::Plan(args) => plan::run(args, out).await,
            Command::Render(args) => render::run(args, out),
            Command::Why(args) => why::run(args, out).await,
            Command::Rollout(args) => rollout::run(args, out).await,
            Command::Console(args) => console::run(args, out).await,
            Command::Get(args) => get::run(args, out).await,
            Command::Events(args) => events::run(args, out).await,
            Command::Kubeconfig(args) => kubeconfig::run(args, out).await,
            Command::Gossip(args) => gossip::run(args, out).await,
            Command::Join(args) => join::run(args, out).await,
            Command::Trust(args) => trust::run(args, out).await,
            Command::Unjoin(args) => unjoin::run(args, out).await,
            Command::Adopt(args) => Box::pin(adopt::run(args, out)).await,
            Command::Import(args) => import::run(args, out).await,
            Command::Cordon(args) => drain::cordon(args, out).await,
            Command::Drain(args) => drain::drain(args, out).await,
            Command::Uncordon(args) => drain::uncordon(args, out).await,
            Command::Rebalance(args) => rebalance::run(args, out).await,
            Command::Freeze(args) => freeze::freeze(args, out).await,
            Command::Unfreeze(args) => freeze::unfreeze(args, out).await,
            Command::Version(args) => version::run(args, out).await,
            Command::Failover(args) => failover::run(args, out).await,
            Command::Approve(args) => approve::run(args, out).await,
            Command::Switch(args) => switch::run(args, out).await,
            Command::Sim(args) => sim::run(args, out).await,
            Command::Completion(args) => completion::run(args, Self::command(), out),
            Command::Doctor(args) => Box::pin(doctor::run(args, out)).await,
            Command::Check(args) => Box::pin(check::run(args, out)).await,
            Command::Upgrade(args) => Box::pin(upgrade::run(args, out)).await,
            Command::Cost(args) => Box::pin(cost::run(args, out)).await,
            Command::Backup(args) => Box::pin(backup::run(args, out)).await,
            Command::Restore(args) => Box::pin(restore::run(args, out)).await,
            Command::Replace(args) => Box::pin(replace::run(args, out)).await,
            Command::Recovery(args) => recovery::run(args, out).await,
            Command::MigrateStore(args) => Box::pin(migrate_store::run(args, out)).await,
            Command::Reference(_) => reference::run(Self::command(), out),
            Command::Decide(args) => decide::run(args, out),
            Command::Man(args) => man::run(args, Self::command(), out),
        }
    }
}

/// Moves `--context`, `--kubeconfig` and `-n` behind the command. kubectl takes them in front of it too.
pub fn with_target_last(mut words: Vec<OsString>) -> Vec<OsString> {
    let mut moved = Vec::new();
    while let Some(word) = words.get(1).and_then(|it| it.to_str()) {
        let (name, length) = word.split_once('=').map_or((word, 2), |(name, _)| (name, 1));
        if !["--context", "--kubeconfig", "--namespace", "-n"].contains(&name)
            || words.len() <= length + 1
        {
            break;
        }
        moved.extend(words.drain(1..=length));
    }
    let end = words.iter().position(|it| it == "--").unwrap_or(words.len());
    words.splice(end..end, moved);
    words
}

#[cfg(test)]
mod tests;
