//! The commands in `kogge --help`, grouped by task. clap has headings only for flags.

use clap::Command;
use kogge_model::text::Table;

pub(super) const GROUPS: [(&str, &[&str]); 9] = [
    ("Start", &["up", "init", "console", "sim"]),
    ("Deploy", &["plan", "apply", "render", "rollout", "approve", "switch"]),
    ("Find a fault", &["why", "get", "events", "check", "doctor", "gossip"]),
    ("Add and remove clusters", &["join", "token", "agent", "kubeconfig", "unjoin"]),
    (
        "Maintain clusters",
        &["cordon", "drain", "uncordon", "freeze", "unfreeze", "rebalance", "upgrade", "cost"],
    ),
    ("Back up and recover", &["failover", "backup", "restore", "replace", "recovery"]),
    ("Run the hub", &["hub", "chart", "identity", "trust", "migrate-store"]),
    ("Come from another tool", &["adopt", "import"]),
    ("Other", &["version", "completion", "man"]),
];

/// Replaces the list of commands in the help of the whole command line.
pub(super) fn grouped(kogge: Command) -> Command {
    let heading = kogge.get_styles().get_header();
    let row = |name: &&str| {
        let about = kogge.find_subcommand(name).and_then(Command::get_about);
        [(*name).to_owned(), about.map(ToString::to_string).unwrap_or_default()]
    };
    // One table aligns all groups.
    let rows: Vec<_> = GROUPS.iter().flat_map(|(_, names)| *names).map(row).collect();
    let table = Table::NARROW.format(&rows);
    let mut rows = table.lines();
    let mut lines = vec!["{about-with-newline}\n{usage-heading} {usage}".to_owned()];
    for (title, names) in GROUPS {
        lines.push(format!("\n{heading}{title}:{heading:#}"));
        lines.extend(rows.by_ref().take(names.len()).map(|row| format!("  {row}")));
    }
    lines.push(format!("\n{heading}Options:{heading:#}\n{{options}}{{after-help}}"));
    kogge.help_template(lines.join("\n"))
}
