use std::{any::TypeId, time::Duration};

use insta::assert_snapshot;

use super::*;

/// Returns the output of `kogge COMMAND --help` on a terminal with 100 columns.
fn help(names: &[&str]) -> String {
    let mut command = Cli::command().term_width(100);
    command.build();
    let found = names.iter().fold(&mut command, |it, name| {
        it.find_subcommand_mut(name).expect("a command of that name")
    });
    // clap indents empty lines.
    let text = found.render_long_help().to_string();
    text.lines().map(str::trim_end).collect::<Vec<_>>().join("\n")
}

#[test]
fn command_line_is_valid() {
    Cli::command().debug_assert();
}

#[test]
fn every_command_and_argument_has_a_help_text() {
    fn check(command: &clap::Command) {
        let name = command.get_name();
        assert!(command.get_about().is_some(), "{name} has no help text");
        for argument in command.get_arguments() {
            assert!(
                argument.get_help().is_some(),
                "{name}: {} has no help text",
                argument.get_id()
            );
        }
        command.get_subcommands().for_each(check);
    }
    check(&Cli::command());
}

#[test]
fn help_has_each_command_in_one_group() {
    let mut kogge = groups::grouped(Cli::command());
    let shown = kogge.get_subcommands().filter(|it| !it.is_hide_set());
    let mut shown: Vec<&str> = shown.map(clap::Command::get_name).collect();
    let mut grouped: Vec<&str> =
        groups::GROUPS.iter().flat_map(|(_, names)| *names).copied().collect();
    shown.sort_unstable();
    grouped.sort_unstable();
    assert_eq!(grouped, shown, "cli/groups.rs must name each command once");
    let text = kogge.render_help().to_string();
    assert!(
        text.contains("\nBack up and recover:\n  failover       Show failed clusters"),
        "{text}"
    );
    assert!(text.contains("--verbose") && text.lines().all(|it| it.len() <= 100), "{text}");
}

#[test]
fn every_flag_for_a_time_takes_days() {
    fn check(command: &clap::Command) -> usize {
        let is_time = |flag: &&clap::Arg| {
            let name = flag.get_value_names().and_then(<[_]>::first);
            flag.get_value_parser().type_id() == TypeId::of::<Duration>()
                || name.is_some_and(|it| it == "TIME" || it == "DURATION")
        };
        let flags: Vec<_> = command.get_arguments().filter(is_time).collect();
        for flag in &flags {
            let value = clap::Arg::new("value").value_parser(flag.get_value_parser().clone());
            let parsed = clap::Command::new("t").arg(value).try_get_matches_from(["t", "1d"]);
            assert!(parsed.is_ok(), "{}: {} refuses 1d", command.get_name(), flag.get_id());
        }
        flags.len() + command.get_subcommands().map(check).sum::<usize>()
    }
    assert!(check(&Cli::command()) > 10, "the test finds the flags");
}

#[test]
fn version_is_the_second_word_and_may_have_a_commit() {
    let line = Cli::command().render_version();
    let rest = line.trim_end().strip_prefix(concat!("kogge ", env!("CARGO_PKG_VERSION"))).unwrap();
    assert!(rest.is_empty() || (rest.starts_with(" (") && rest.ends_with(')')), "{line}");
}

#[test]
fn help_warns_of_deletions() {
    let deletes = [
        (&["agent"][..], "deletes"),
        (&["apply"], "Nothing is ever deleted"),
        (&["backup", "create"], "the hub deletes a backup"),
        (&["backup", "delete"], "files for good"),
        (&["backup", "schedule"], "The hub deletes the others"),
        (&["failover", "approve"], "deleted"),
        (&["recovery", "end"], "DELETED"),
        (&["restore"], "A restore deletes no data"),
        (&["token", "delete"], "Delete"),
        (&["unjoin"], "not deleted"),
        (&["up"], "Delete the fleet of earlier runs"),
    ];
    for (names, text) in deletes {
        assert!(help(names).contains(text), "{names:?}: {}", help(names));
    }
}

#[test]
fn help_of_apply() {
    assert_snapshot!(help(&["apply"]), @"
    Create or update objects from YAML or JSON files

    Works like `kubectl apply --server-side`. Nothing is ever deleted. Policies, Namespaces and
    CustomResourceDefinitions are applied first, whatever the order of the files. If a policy is
    refused, no other object is applied. After any other failure the others are still applied. The
    command lists the failures and exits with 1.

    Usage: kogge apply [OPTIONS] --filename <FILE>

    Options:
      -f, --filename <FILE>
              File or directory to apply; - for standard input. Can be repeated

      -R, --recursive
              Also read subdirectories

      -n, --namespace <NAMESPACE>
              Namespace for objects that do not specify one [default: the context's namespace, or
              default]

          --dry-run
              Check the objects on the server, but change nothing

          --force-conflicts
              Overwrite fields that another tool manages

          --kubeconfig <FILE>
              Kubeconfig file [default: $KUBECONFIG, the one of `kogge up`, ~/.kube/config]

          --context <CONTEXT>
              Context in the kubeconfig [default: the current one]

      -v, --verbose...
              Log more: -v for each action, -vv for its details

          --log-format <LOG_FORMAT>
              Format of log lines

              [default: text]
              [possible values: text, json]

      -h, --help
              Print help (see a summary with '-h')

    Examples:
      kogge apply -f manifests/       Every YAML and JSON file in a directory
      kogge apply -f web.yaml -f settings.yaml
      kogge apply --dry-run -f web.yaml
                                      Check the file on the server, change nothing
      helm template web ./chart | kogge apply -n shop -f -
    ");
}

#[test]
fn help_of_up() {
    assert_snapshot!(help(&["up"]), @"
    Start a complete fleet on this machine, to try kogge

    Starts a hub, simulated clusters, and a Git repository that is synced to all of them. Nothing else
    has to be installed. Ctrl-C stops everything; the next `kogge up` continues with its data.

    Usage: kogge up [OPTIONS]

    Options:
          --members <MEMBERS>
              Number of simulated clusters. With more than 100, only the first 50 gossip

              [default: 3]

          --demo[=<PART>]
              Also apply a shop with several workloads and policies, and problems to find in the console

              Possible values:
              - all:  The shop, staging and production, charts, and problems to find
              - shop: Only the shop, which is healthy

          --data-dir <DIR>
              Directory for all data [default: $XDG_DATA_HOME/kogge]

          --port <PORT>
              Port of the fleet's API [default: 6443, or a free one if that is taken]

          --metrics-address <IP:PORT>
              Address of /metrics and health checks [default: 127.0.0.1:9464, or a free port if that is
              taken or with --port 0]

          --fresh
              Delete the fleet of earlier runs first, with its Git repository. Asks for confirmation

          --yes
              Delete without asking

          --default-service-account <NAME>
              ServiceAccount for Kustomizations that name none [default: default; `kogge up`: none]

              If the name is empty (`--default-service-account=`), such Kustomizations have admin rights
              in the whole fleet.

          --no-cross-namespace-refs[=<BOOL>]
              Forbid sources in other namespaces for Kustomizations [default: true; `kogge up`: false]

              [possible values: true, false]

          --reserved-namespaces <NAMES>
              Namespaces, as a,b, in which only a ClusterPropagationPolicy places objects [default:
              those of common add-ons, such as cert-manager; `kogge up`: none]

          --namespaced-overwrite
              Let PropagationPolicies take over objects on a cluster that kogge did not create

          --no-remote-bases[=<BOOL>]
              Forbid remote bases and files in all kustomizations

              [possible values: true, false]

          --closed-networks <CIDRS>
              Networks, as 10.0.0.0/8,fd00::/8, that the hub does not reach for tenants

              Loopback, link-local and the metadata services of clouds are always closed.

          --closed-addresses <ADDRESSES>
              Servers, as HOST:PORT, that the hub does not reach for tenants, whatever address they have

              The servers of --etcd-servers and the other replicas are always closed.

          --open-addresses <ADDRESSES>
              Closed addresses, as 127.0.0.1:3000, that the hub still reaches for tenants

          --source-storage <SIZE>
              Disk space for the sources of all tenants; one namespace has a quarter [default: 32Gi]

          --no-tenant-kubeconfigs
              Forbid `spec.kubeConfig` in the Kustomizations and HelmReleases of tenants

          --helm-runs <NUMBER>
              Helm processes at the same time; one namespace has half of them [default: 32]

          --tenant-helm-timeout <DURATION>
              Longest timeout of a tenant's HelmRelease [default: 30m]

          --webhook-address <IP:PORT>
              Serve the webhooks of Receivers with plain HTTP, such as 0.0.0.0:9292 [default: off]

      -v, --verbose...
              Log more: -v for each action, -vv for its details

          --log-format <LOG_FORMAT>
              Format of log lines

              [default: text]
              [possible values: text, json]

      -h, --help
              Print help (see a summary with '-h')

    Examples:
      kogge up                        A hub and three simulated clusters
      kogge up --demo                 With more workloads, to explore the console
      kogge up --members 10           Ten clusters
      kogge up --fresh                Delete the fleet of earlier runs and start again
    ");
}

#[test]
fn help_of_recovery_end() {
    assert_snapshot!(help(&["recovery", "end"]), @"
    Confirm that the hub's objects are complete. Deletes objects that the hub lacks

    Ends the recovery of a hub that lost its state. The hub resumes placing, moving and deleting
    workloads. Objects that kogge manages on a cluster but that are missing from the hub are DELETED
    there, unless they may hold data. Restore the hub's objects first, and check the list of --dry-run.
    A large deletion still needs approval on each cluster.

    Usage: kogge recovery end [OPTIONS]

    Options:
          --force
              End the recovery although Kustomizations are not ready or policies have no effect

          --dry-run
              Only list the changes on each cluster. Fail if the list is incomplete

          --kubeconfig <FILE>
              Kubeconfig file [default: $KUBECONFIG, the one of `kogge up`, ~/.kube/config]

          --context <CONTEXT>
              Context in the kubeconfig [default: the current one]

      -v, --verbose...
              Log more: -v for each action, -vv for its details

          --log-format <LOG_FORMAT>
              Format of log lines

              [default: text]
              [possible values: text, json]

      -h, --help
              Print help (see a summary with '-h')
    ");
}

#[test]
fn help_of_why_lists_examples_and_output_fields() {
    let text = help(&["why"]);
    assert!(text.contains("Examples:\n") && text.contains("Fields of -o json"), "{text}");
}

/// Returns each command without subcommands, with its words.
fn leaves() -> Vec<(String, clap::Command)> {
    fn add(words: &str, command: &clap::Command, all: &mut Vec<(String, clap::Command)>) {
        for it in command.get_subcommands().filter(|it| it.get_name() != "help") {
            let words = format!("{words} {}", it.get_name());
            if it.has_subcommands() {
                add(&words, it, all);
            } else {
                all.push((words.trim().to_owned(), it.clone()));
            }
        }
    }
    let mut root = Cli::command();
    let mut all = Vec::new();
    root.build();
    add("", &root, &mut all);
    all
}

fn flag<'a>(command: &'a clap::Command, long: &str) -> Option<&'a clap::Arg> {
    let has = |it: &&clap::Arg| {
        it.get_long() == Some(long) || it.get_all_aliases().is_some_and(|all| all.contains(&long))
    };
    command.get_arguments().find(has)
}

fn accepts(flag: &clap::Arg, value: &str) -> bool {
    let alone = clap::Arg::new("value").value_parser(flag.get_value_parser().clone());
    clap::Command::new("t").arg(alone).try_get_matches_from(["t", value]).is_ok()
}

/// Each exception to kubectl's conventions is listed here, with its reason.
#[test]
fn all_commands_follow_the_conventions_of_kubectl() {
    let mut departures = Vec::new();
    for (words, command) in leaves() {
        let mut check = |rule: &str, holds: bool| {
            departures.extend((!holds).then(|| format!("{words}: {rule}")));
        };
        let has = |long| flag(&command, long).is_some();
        for (short, long) in [
            ('n', "namespace"),
            ('A', "all-namespaces"),
            ('o', "output"),
            ('f', "filename"),
            ('l', "selector"),
        ] {
            let of_short = command.get_arguments().find(|it| it.get_short() == Some(short));
            check(&format!("-{short} is --{long}"), of_short == flag(&command, long));
        }
        check("--kubeconfig has --context", has("kubeconfig") == has("context"));
        if let Some(it) = flag(&command, "namespace").filter(|_| has("context")) {
            check("-n defaults to the context's", it.get_default_values().is_empty());
        }
        if let Some(it) = flag(&command, "output") {
            check(
                "-o takes json, yaml, wide and text",
                ["json", "yaml", "wide", "text"].iter().all(|format| accepts(it, format)),
            );
        }
        if let Some(it) = flag(&command, "cluster").or(flag(&command, "clusters")) {
            let selects = ["eu-1", "eu-*", "region=eu"].iter().all(|term| accepts(it, term));
            check(
                "--cluster and --clusters take terms",
                selects && flag(&command, "cluster") == flag(&command, "clusters"),
            );
        }
        let verb = words.rsplit(' ').next().unwrap();
        if ["list", "status", "describe", "get"].contains(&verb) {
            check("it has -o", has("output"));
        }
        if ["apply", "delete", "drain", "cordon", "uncordon", "freeze", "restore", "unjoin"]
            .contains(&verb)
        {
            check("it has --dry-run", has("dry-run"));
        }
    }
    let exceptions = [
        // It prints manifests, and its file is a setting and no input.
        "render: -f is --filename",
        "render: -o takes json, yaml, wide and text",
        // --cluster names the one source of a backup. --clusters takes terms, and adds the hub.
        "backup create: --cluster and --clusters take terms",
        "backup list: --cluster and --clusters take terms",
        "backup schedule: --cluster and --clusters take terms",
        "restore: --cluster and --clusters take terms",
        // It is the file to write.
        "kubeconfig: -o takes json, yaml, wide and text",
        // These rename a cluster of another tool.
        "join: --cluster and --clusters take terms",
        "import argocd: --cluster and --clusters take terms",
    ];
    assert_eq!(departures, exceptions);
}
