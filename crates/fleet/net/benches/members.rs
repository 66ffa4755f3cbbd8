//! Measures gossip on real sockets: all members run in this process, on loopback.
//!
//! `cargo xtask bench members [COUNT]` starts 50 members by default. They join in groups.
#![allow(clippy::print_stdout, reason = "a bench prints what it measured")]
#![allow(clippy::disallowed_methods, reason = "a bench reads the clock")]

use std::time::{Duration, Instant};

use anyhow::Context as _;
use jiff::Timestamp;
use kogge_gossip::{MemberInfo, MemberView, Name, Services, State};
use kogge_net::{Authority, Gossip, Options};

use kogge_testkit::usage::cpu_ms;

/// Each member verifies the signatures of all others, and here they share the cores.
const AT_ONCE: usize = 50;
const EVENTS: usize = 10;
const WARM: Duration = Duration::from_secs(10);
const IDLE: Duration = Duration::from_secs(15);

fn main() -> anyhow::Result<()> {
    let members = std::env::args().find_map(|it| it.parse().ok()).unwrap_or(50);
    tokio::runtime::Runtime::new()?.block_on(run(members))
}

async fn run(members: usize) -> anyhow::Result<()> {
    let begun = Instant::now();
    let files = open_files()?;
    let mut fleet = start(members).await?;
    println!("{members} members have joined after {:.1?}", begun.elapsed());
    tokio::time::sleep(WARM).await;
    let before = cpu_ms(std::process::id())?;
    tokio::time::sleep(IDLE).await;
    let used = cpu_ms(std::process::id())? - before;
    #[expect(clippy::cast_precision_loss, reason = "a figure for people")]
    let each = used / members as f64 / IDLE.as_secs_f64() / 10.0;
    println!("{members} members in one process: {each:.3} % of a core each, idle");
    println!("they have {} open files", open_files()? - files);
    let mut times = Vec::new();
    for event in 0..EVENTS {
        tokio::time::sleep(Duration::from_secs(1)).await;
        times.push(event_time(&fleet, event).await?);
    }
    times.sort();
    println!(
        "a change is known to all after {:.1?} (median; the longest {:.1?})",
        times[times.len() / 2],
        times[times.len() - 1]
    );
    println!("after these changes they have {} open files", open_files()? - files);
    let mut deaths = 0;
    for member in &fleet {
        deaths += member.view_and_counters().await.context("it runs")?.1.deaths;
    }
    println!("living members were declared dead {deaths} times");
    drop(fleet.pop());
    println!("all know of a death after {:.1?}", death_time(&fleet).await?);
    Ok(())
}

fn open_files() -> anyhow::Result<usize> {
    Ok(std::fs::read_dir("/proc/self/fd")?.count())
}

/// Returns the time until all members have declared the missing one dead.
async fn death_time(fleet: &[Gossip]) -> anyhow::Result<Duration> {
    let begun = Instant::now();
    let name = format!("m{}", fleet.len());
    for member in fleet {
        let is_dead = |it: &MemberView| it.name.as_str() == name && it.state == State::Dead;
        while !member.view().await.context("it runs")?.members.iter().any(is_dead) {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    }
    Ok(begun.elapsed())
}

async fn start(members: usize) -> anyhow::Result<Vec<Gossip>> {
    let authority = Authority::create("bench", now())?;
    let mut fleet: Vec<Gossip> = Vec::new();
    for at in 0..members {
        let name = Name::new(&format!("m{at}")).context("a name")?;
        let day = Duration::from_hours(24);
        let options = Options {
            relay_target: None,
            identity: authority.create_identity(&name, &[7; 16], day, now())?,
            listen: Some("127.0.0.1:0".parse()?),
            advertise: Vec::new(),
            seeds: fleet.first().map(|it| it.address().to_string()).into_iter().collect(),
            dir: None,
            info: MemberInfo::default(),
            now,
        };
        fleet.push(Gossip::start(options).await?);
        if fleet.len().is_multiple_of(AT_ONCE) || fleet.len() == members {
            converge(&fleet).await?;
        }
    }
    Ok(fleet)
}

async fn converge(fleet: &[Gossip]) -> anyhow::Result<()> {
    let begun = Instant::now();
    for member in fleet {
        while alive(member).await? < fleet.len() {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    }
    println!("{} members see each other after further {:.1?}", fleet.len(), begun.elapsed());
    Ok(())
}

async fn alive(member: &Gossip) -> anyhow::Result<usize> {
    let view = member.view().await.context("it runs")?;
    Ok(view.members.iter().filter(|it| it.state == State::Alive).count())
}

/// Returns the time from an update of one member until all others have received it.
async fn event_time(fleet: &[Gossip], event: usize) -> anyhow::Result<Duration> {
    let at = event % fleet.len();
    let name = Name::new(&format!("m{at}")).context("a name")?;
    let works = [u8::try_from(event + 1)?; 16];
    let begun = Instant::now();
    fleet[at].publish(MemberInfo { works, ..MemberInfo::default() }, Services::default()).await;
    for member in fleet {
        while member.info(&name).await.context("it is known")?.works != works {
            tokio::task::yield_now().await;
        }
    }
    Ok(begun.elapsed())
}

fn now() -> Timestamp {
    Timestamp::now()
}
