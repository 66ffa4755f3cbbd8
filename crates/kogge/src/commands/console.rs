//! `kogge console`: serves the console of a hub, or of plain contexts, on this machine.

use std::{
    io::{self, IsTerminal as _, Write},
    process::Stdio,
};

use kogge_survey::FleetSource;
use tokio::{
    process::Command,
    signal::unix::{SignalKind, signal},
};

use crate::{
    console::{Local, PORT},
    kubeconfig::Target,
    serving::Port,
    source::{self, Names},
    stop::Stop,
};

/// Open the fleet's console in a browser
///
/// Serves the console on 127.0.0.1 until Ctrl-C, with the rights of your kubeconfig. The printed
/// link works once: it gives one browser a cookie.
///
/// With --contexts, or a context whose server is no hub, it is a read-only trial: it installs nothing,
/// sends no write to the clusters, and keeps nothing after its end.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// Port to listen on [default: 6442, or a free one if that is taken]
    #[arg(long)]
    port: Option<u16>,
    /// Only print the link
    #[arg(long)]
    no_browser: bool,
    #[command(flatten)]
    contexts: source::Flags,
    #[command(flatten)]
    target: Target,
}

impl Args {
    pub fn names_contexts(&self) -> bool {
        self.contexts.is_set()
    }
}

pub async fn run(args: &Args, out: &mut dyn Write) -> anyhow::Result<()> {
    let port = args.port.map_or(Port::Preferred(PORT), Port::Exact);
    let fleet = args.contexts.open(&args.target, Names::Short, source::TIMEOUT).await?;
    // A trial has a temporary directory to remove, also when its terminal closes.
    let mut hangup = fleet.is_direct().then(|| signal(SignalKind::hangup())).transpose()?;
    let mut stop = Stop::listen()?;
    let console = match &fleet.source {
        FleetSource::Hub(hub) => {
            Local::of_hub(hub.clone(), fleet.namespace.as_deref(), port).await?
        }
        FleetSource::Contexts(contexts) => Local::of_contexts(contexts, port).await?,
    };
    fleet.print_notes();
    writeln!(out, "console  {}\nThe link works once. Ctrl-C stops the console.", console.url)?;
    out.flush()?;
    if !args.no_browser && io::stdout().is_terminal() {
        open_browser(&console.url);
    }
    tokio::select! {
        () = stop.requested() => {}
        Some(()) = async { hangup.as_mut()?.recv().await } => {}
    }
    console.stop().await;
    Ok(())
}

fn open_browser(url: &str) {
    // Without a display, xdg-open would give the one-time key to a browser for terminals.
    let has_display =
        ["DISPLAY", "WAYLAND_DISPLAY"].iter().any(|it| std::env::var_os(it).is_some());
    let program = match std::env::consts::OS {
        "macos" => "open",
        _ if has_display => "xdg-open",
        _ => return,
    };
    let mut command = Command::new(program);
    // The browser has its own process group, so that Ctrl-C does not close it.
    command
        .arg(url)
        .process_group(0)
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(Stdio::null());
    if let Err(error) = command.spawn() {
        tracing::warn!(%error, "could not run {program}; open the link yourself");
    }
}
