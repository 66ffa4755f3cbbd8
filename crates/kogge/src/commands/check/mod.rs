//! `kogge check`: finds faults in a fleet or in manifests.
//!
//! The crate `survey` reads the fleet, `manifests` reads files, and the crate `checks` decides.

mod manifests;
mod question;
mod reach;
mod resilience;
mod verdict;
mod versions;
mod who_can;

use std::{fs, io::Write, path::PathBuf, time::Duration};

use anyhow::{Context as _, anyhow, ensure};
use kogge_checks::{Cluster, Exceptions, Group, Report, Route, Rule, Snapshot, output, security};
use kogge_model::{duration, names::context_of};
use kogge_survey::{FleetSource, Request};

pub use self::verdict::Failed;
use crate::{
    clock, flags,
    kubeconfig::Target,
    output::{TEXT_ALIASES, yaml},
    selection::Clusters,
    source::{self, Names, Opened},
};

/// The number of problems in the text, without `--all`.
const SHOWN: usize = 20;

/// Check the fleet or manifests for health, performance, security and versions
///
/// Findings with the same cause are folded over all clusters. The command reads with your rights,
/// and changes nothing. A rule whose objects you may not read is not assessable, and never passes.
///
/// The exit status is 3 for problems (see --fail-on), 4 for rules that are not assessable (see
/// --fail-on-unassessed), and 1 for an error.
///
/// It needs no hub: --contexts reads clusters directly, and so does a context whose server is no hub.
#[derive(Debug, clap::Args)]
#[command(args_conflicts_with_subcommands = true)]
#[command(mut_arg("cluster", |it| it.conflicts_with("input")))]
#[command(mut_arg("contexts", |it| it.conflicts_with("input")))]
pub struct Args {
    #[command(subcommand)]
    command: Option<Command>,
    /// Groups of rules [default: all]
    #[arg(value_enum, value_name = "GROUP")]
    groups: Vec<GroupName>,
    /// Run only these rules
    #[arg(long = "rule", value_name = "ID", value_delimiter = ',')]
    rules: Vec<String>,
    #[command(flatten)]
    clusters: Clusters,
    #[command(flatten)]
    contexts: source::Flags,
    /// Check only this namespace [default: all]
    #[arg(short, long, value_parser = flags::dns_label, conflicts_with = "input")]
    namespace: Option<String>,
    /// Include all namespaces, as without --namespace
    #[arg(short = 'A', long, conflicts_with = "namespace")]
    all_namespaces: bool,
    /// Time to wait for each response
    #[arg(long, value_name = "DURATION", default_value = "30s", conflicts_with = "input",
        value_parser = duration::parse_flag)]
    timeout: Duration,
    #[command(flatten)]
    manifests: manifests::Flags,
    /// File with findings that their owners accept until a date
    #[arg(long, value_name = "FILE")]
    exceptions: Option<PathBuf>,
    /// Output format
    #[arg(short, long, value_enum, default_value_t = Output::Text)]
    output: Output,
    /// Print every problem and every manual check. Other formats than text always do
    #[arg(long)]
    all: bool,
    #[command(flatten)]
    verdict: verdict::Flags,
    /// Pod Security level instead of each namespace's: privileged, baseline or restricted
    #[arg(long)]
    level: Option<security::Level>,
    /// Version of the Pod Security Standards: latest or v1.N
    #[arg(long, value_name = "VERSION")]
    pod_security_version: Option<security::Version>,
    #[command(flatten)]
    versions: versions::Flags,
    #[command(flatten)]
    target: Target,
}

#[derive(Debug, clap::Subcommand)]
enum Command {
    /// List the rules
    Rules(crate::output::Output),
    WhoCan(who_can::Args),
    Reach(reach::Args),
    Resilience(resilience::Args),
}

#[derive(Clone, Copy, Debug, clap::ValueEnum)]
enum GroupName {
    Health,
    Performance,
    Security,
    Versions,
}

#[derive(Clone, Copy, Debug, clap::ValueEnum)]
enum Output {
    #[value(aliases = TEXT_ALIASES)]
    Text,
    Json,
    Yaml,
    Sarif,
    Junit,
}

pub async fn run(args: &Args, out: &mut dyn Write) -> anyhow::Result<()> {
    let all: Vec<&Rule> = kogge_checks::rules().collect();
    match &args.command {
        Some(Command::WhoCan(it)) => who_can::run(it, &args.target, out).await,
        Some(Command::Reach(it)) => reach::run(it, &args.target, out).await,
        Some(Command::Resilience(it)) => resilience::run(it, &args.target, out).await,
        Some(Command::Rules(format)) => {
            let text = format.choose(|| output::rules_text(&all), || output::rules_json(&all));
            Ok(out.write_all(text.as_bytes())?)
        }
        None => {
            let (report, verdict) = check(args, &all).await?;
            let text = match args.output {
                Output::Text => output::text(&report, (!args.all).then_some(SHOWN)),
                Output::Json => output::json(&report),
                Output::Yaml => yaml(&output::json(&report)),
                Output::Sarif => output::sarif(&report),
                Output::Junit => verdict.junit(&report),
            };
            let written = out.write_all(text.as_bytes()).and_then(|()| out.flush());
            // A closed pipe must not turn problems into success.
            verdict.judge(&report)?;
            Ok(written?)
        }
    }
}

async fn check(args: &Args, all: &[&'static Rule]) -> anyhow::Result<(Report, verdict::Flags)> {
    let rules = select(args, all)?;
    let exceptions = exceptions(args, all)?;
    let (mut snapshot, errors) = if args.manifests.is_set() {
        let (mut snapshot, errors) = args.manifests.read(clock::now())?;
        read_versions(args, &rules, None, &mut snapshot).await?;
        (snapshot, errors)
    } else {
        (read_fleet(args, &rules).await?, Vec::new())
    };
    snapshot
        .set_input(security::Settings { level: args.level, version: args.pod_security_version });
    let report = kogge_checks::report(&snapshot, &rules, &exceptions);
    // An unreadable file may break any rule.
    let passed = if errors.is_empty() { report.passed } else { Vec::new() };
    let verdict = if snapshot.is_direct() { args.verdict.for_contexts() } else { args.verdict };
    Ok((Report { passed, errors, ..report }, verdict))
}

async fn read_fleet(args: &Args, rules: &[&Rule]) -> anyhow::Result<Snapshot> {
    let fleet = args.contexts.open(&args.target, Names::Whole, args.timeout).await?;
    let is_named = |it: &&&Rule| fleet.is_direct() && args.rules.iter().any(|id| id == it.id);
    for rule in rules.iter().filter(is_named) {
        let reads_clusters = rule.targets.contains(&kogge_checks::Target::Cluster);
        ensure!(reads_clusters, "rule {} does not apply to plain contexts", rule.id);
    }
    let request = Request {
        clusters: fleet.patterns(&args.clusters).await?,
        namespace: args.namespace.clone(),
        timeout: args.timeout,
        ..Request::for_rules(rules)
    };
    let reading = async {
        let mut snapshot = kogge_survey::read(&fleet.source, &request, clock::now()).await?;
        read_versions(args, rules, Some(&fleet.source), &mut snapshot).await?;
        anyhow::Ok(snapshot)
    };
    let mut snapshot = fleet.reading(reading).await?;
    fleet.print_notes();
    route_without_contexts(&mut snapshot, &fleet, &args.target);
    let mut objects = snapshot.clusters.iter().chain(&snapshot.hub).flat_map(Cluster::objects);
    if let Some(namespace) = &args.namespace
        && !objects.any(|it| it.namespace() == namespace)
    {
        fleet.check_namespace(namespace).await?;
    }
    drop(objects);
    Ok(snapshot)
}

async fn read_versions(
    args: &Args,
    rules: &[&Rule],
    source: Option<&FleetSource>,
    snapshot: &mut Snapshot,
) -> anyhow::Result<()> {
    if rules.iter().any(|it| it.group == Group::Versions) {
        args.versions.prepare_within(source, snapshot, args.timeout).await?;
    }
    Ok(())
}

/// Commands for a hub's cluster take its address if the kubeconfig has no context for it.
fn route_without_contexts(snapshot: &mut Snapshot, fleet: &Opened, target: &Target) {
    let Some(access) = &fleet.access else { return };
    for cluster in snapshot.clusters.iter_mut().filter(|it| it.route == Route::Context) {
        if !target.has_context(context_of(&cluster.name)) {
            cluster.route = Route::Server(format!("{}/clusters/{}", access.server(), cluster.name));
        }
    }
}

/// Returns the selected rules. Refuses flags that would have no effect on them.
fn select(args: &Args, all: &[&'static Rule]) -> anyhow::Result<Vec<&'static Rule>> {
    let group = |name: &GroupName| match name {
        GroupName::Health => Group::Health,
        GroupName::Performance => Group::Performance,
        GroupName::Security => Group::Security,
        GroupName::Versions => Group::Versions,
    };
    let groups: Vec<Group> = args.groups.iter().map(group).collect();
    let is_in_groups = |it: &Rule| groups.is_empty() || groups.contains(&it.group);
    let reads_files = |it: &Rule| it.targets.contains(&kogge_checks::Target::Manifests);
    for id in &args.rules {
        let rule = kogge_checks::find_rule(all, id).map_err(|it| anyhow!(it))?;
        ensure!(is_in_groups(rule), "rule {id} belongs to the group {}", rule.group.name());
        ensure!(!args.manifests.is_set() || reads_files(rule), "rule {id} needs a running fleet");
    }
    let is_named = |it: &Rule| args.rules.is_empty() || args.rules.iter().any(|id| id == it.id);
    let rules: Vec<&Rule> =
        all.iter().copied().filter(|it| is_in_groups(it) && is_named(it)).collect();
    let has = |group| rules.iter().any(|it| it.group == group);
    ensure!(
        !args.manifests.is_set() || rules.iter().any(|it| reads_files(it)),
        "these rules need a running fleet; leave out -f and -k"
    );
    ensure!(
        has(Group::Security) || (args.level.is_none() && args.pod_security_version.is_none()),
        "--level and --pod-security-version need the group security"
    );
    ensure!(
        has(Group::Versions) || !args.versions.is_set(),
        "the flags for Kubernetes versions need the group versions"
    );
    Ok(rules)
}

fn exceptions(args: &Args, all: &[&'static Rule]) -> anyhow::Result<Exceptions> {
    let Some(path) = &args.exceptions else { return Ok(Exceptions::default()) };
    let failed = || format!("could not read the exceptions in {}", path.display());
    Exceptions::parse(&fs::read(path).with_context(failed)?, all).with_context(failed)
}
