//! `cargo xtask cluster`: a testbed that outlives the command that started it.
//!
//! `up` starts this program again as `serve`, which owns the testbed until `down` kills it.

use std::env;
use std::ffi::OsString;
use std::fs::{self, File};
use std::io::{self, BufRead as _, BufReader, Write as _};
use std::os::unix::fs::DirBuilderExt as _;
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode, Stdio};

use anyhow::{Context as _, bail, ensure};
use rustix::process::Signal;

use crate::site::{self, Pid};
use crate::{Shape, Testbed, tools};

/// Run real Kubernetes clusters with real containers on this machine. Needs root
#[derive(clap::Args)]
pub struct Args {
    #[command(subcommand)]
    action: Action,
    /// Folder of the clusters' files, which `up` creates and `down` deletes [default: in the cache]
    #[arg(long, global = true)]
    dir: Option<PathBuf>,
}

#[derive(clap::Subcommand)]
enum Action {
    /// Start clusters with a registry, DNS, metrics, volumes and load balancers
    Up(Size),
    /// End the clusters, and delete their files
    Down,
    /// Run a command in the clusters' network, with their kubeconfigs, kubectl and helm
    Exec {
        #[arg(required = true, trailing_var_arg = true, allow_hyphen_values = true)]
        command: Vec<OsString>,
    },
    /// Download the programs and build the images, once. `up` does that too
    Fetch {
        /// Minor version of Kubernetes
        #[arg(long, default_value = tools::NEWEST)]
        version: String,
    },
    #[command(hide = true)]
    Serve(Size),
}

#[derive(clap::Args)]
struct Size {
    /// Number of clusters
    #[arg(long, default_value_t = 2, value_parser = clap::value_parser!(u8).range(1..=9))]
    clusters: u8,
    /// Number of nodes of each cluster
    #[arg(long, default_value_t = 2, value_parser = clap::value_parser!(u8).range(1..=9))]
    nodes: u8,
    /// Minor version of Kubernetes, 1.29 to 1.34
    #[arg(long, default_value = tools::NEWEST)]
    version: String,
    /// Also build kogge's image with this binary, as registry.example.com/kogge
    #[arg(long, value_name = "BINARY")]
    image: Option<PathBuf>,
}

/// The line with which `serve` reports that the clusters are ready.
const READY: &str = "ready";

impl Args {
    /// Whether the command builds images, for which helm must be in the cache.
    pub fn needs_helm(&self) -> bool {
        matches!(self.action, Action::Up(_) | Action::Fetch { .. })
    }
}

pub fn run(args: &Args) -> anyhow::Result<ExitCode> {
    let dir = std::path::absolute(args.dir.clone().unwrap_or_else(|| tools::root().join("up")))?;
    match &args.action {
        Action::Up(size) => up(&dir, size)?,
        Action::Down => down(&dir)?,
        Action::Exec { command } => return exec(&dir, command),
        Action::Fetch { version } => tools::fetch(version)?,
        Action::Serve(size) => serve(&dir, size)?,
    }
    Ok(ExitCode::SUCCESS)
}

fn up(dir: &Path, size: &Size) -> anyhow::Result<()> {
    tools::fetch(&size.version)?;
    ensure!(!dir.exists(), "{} exists; cargo xtask cluster down removes it", dir.display());
    fs::DirBuilder::new().recursive(true).mode(0o700).create(dir)?;
    let log = dir.join("owner.log");
    let errors = File::create(&log)?;
    let mut serve = serve_command(dir, size)?;
    // A failed start deletes the folder.
    let log = File::open(log)?;
    let mut owner = serve.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(errors).spawn()?;
    // The owner starts nothing before `down` can find it.
    Pid::record(owner.id(), &dir.join("owner.pid"))?;
    writeln!(owner.stdin.take().expect("it is piped"))?;
    eprintln!("starting the clusters");
    let mut answer = String::new();
    BufReader::new(owner.stdout.take().expect("it is piped")).read_line(&mut answer)?;
    if answer.trim() != READY {
        owner.wait()?;
        bail!("could not start the clusters:\n{}", io::read_to_string(log)?);
    }
    let mut out = io::stdout();
    for Shape { name, .. } in size.shapes() {
        writeln!(out, "{name}  {}", dir.join(&name).join("kubeconfig").display())?;
    }
    writeln!(out, "\nThe clusters have a network of their own. To use them, and to end them:")?;
    writeln!(out, "  cargo xtask cluster exec -- kubectl --context c1 get nodes")?;
    Ok(writeln!(out, "  cargo xtask cluster down")?)
}

fn serve_command(dir: &Path, size: &Size) -> anyhow::Result<Command> {
    let mut serve = Command::new(env::current_exe()?);
    serve.args(["cluster", "serve", "--version", &size.version, "--dir"]).arg(dir);
    serve.arg(format!("--clusters={}", size.clusters)).arg(format!("--nodes={}", size.nodes));
    if let Some(binary) = &size.image {
        serve.arg("--image").arg(std::path::absolute(binary)?);
    }
    serve.process_group(0);
    Ok(serve)
}

fn serve(dir: &Path, size: &Size) -> anyhow::Result<()> {
    ensure!(io::stdin().read_line(&mut String::new())? > 0, "`up` has ended");
    let testbed = Testbed::start(dir, &size.shapes())?;
    if let Some(binary) = &size.image {
        testbed.site.push_kogge(binary, &[env!("CARGO_PKG_VERSION")])?;
    }
    // If `up` was killed, this fails, and the clusters end.
    writeln!(io::stdout(), "{READY}")?;
    loop {
        std::thread::park();
    }
}

fn down(dir: &Path) -> anyhow::Result<()> {
    let is_testbed = ["owner.log", "keeper.pid"].iter().any(|it| dir.join(it).exists());
    let is_empty = fs::read_dir(dir).map_or(!dir.exists(), |mut it| it.next().is_none());
    ensure!(is_testbed || is_empty, "{} is not the folder of a testbed", dir.display());
    Pid::read(&dir.join("owner.pid")).map_or(Ok(()), |it| it.end(Signal::KILL))?;
    site::remove(dir)
}

fn exec(dir: &Path, words: &[OsString]) -> anyhow::Result<ExitCode> {
    let init = Pid::read(&dir.join("site.pid"));
    let init = init.context("no cluster runs; cargo xtask cluster up starts some")?;
    let files = (1..=9).map(|number| dir.join(name(number)).join("kubeconfig"));
    let mut command = site::enter(init, &env::current_dir()?);
    command.args(words).env("KUBECONFIG", env::join_paths(files.filter(|it| it.exists()))?);
    Err(command.exec()).context("could not run nsenter")
}

impl Size {
    fn shapes(&self) -> Vec<Shape> {
        let shape = |it| Shape { name: name(it), nodes: self.nodes, version: self.version.clone() };
        (1..=self.clusters).map(shape).collect()
    }
}

fn name(cluster: u8) -> String {
    format!("c{cluster}")
}
