//! `kogge apply`: server-side apply of files, for machines without kubectl.
//!
//! Reading order: this file parses the arguments and prints the summary, `files` reads the
//! manifests, `rounds` orders, applies and retries them.

pub(super) mod files;
mod rounds;

use std::{io::Write, path::PathBuf};

use anyhow::bail;
use kogge_client::Apply;

use self::rounds::Rounds;
use crate::kubeconfig::Target;

const WITHOUT_POLICY: &str =
    "The other objects were left out, since the hub would place them without that policy.";

/// Create or update objects from YAML or JSON files
///
/// Works like `kubectl apply --server-side`. Nothing is ever deleted. Policies, Namespaces and
/// CustomResourceDefinitions are applied first, whatever the order of the files. If a policy is
/// refused, no other object is applied. After any other failure the others are still applied. The
/// command lists the failures and exits with 1.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// File or directory to apply; - for standard input. Can be repeated
    #[arg(short, long = "filename", required = true, value_name = "FILE")]
    files: Vec<PathBuf>,
    /// Also read subdirectories
    #[arg(short = 'R', long)]
    recursive: bool,
    /// Namespace for objects that do not specify one [default: the context's namespace, or default]
    #[arg(short, long)]
    namespace: Option<String>,
    /// Check the objects on the server, but change nothing
    #[arg(long)]
    dry_run: bool,
    /// Overwrite fields that another tool manages
    #[arg(long)]
    force_conflicts: bool,
    #[command(flatten)]
    target: Target,
}

impl Args {
    /// The namespace of objects that specify none. It reports once if that is the context's.
    fn namespace(&self) -> String {
        static NOTE: std::sync::Once = std::sync::Once::new();
        let namespace = self.target.namespace(self.namespace.as_deref());
        if self.namespace.is_none() && namespace != "default" {
            NOTE.call_once(|| eprintln!("note: objects without a namespace go to {namespace}, the namespace of the context"));
        }
        namespace
    }

    fn apply_options(&self) -> Apply<'_> {
        Apply { manager: "kogge-apply", force: self.force_conflicts, dry_run: self.dry_run }
    }
}

pub async fn run(args: &Args, out: &mut dyn Write) -> anyhow::Result<()> {
    let found = files::read(&args.files, args.recursive);
    if found.lacks_policy {
        bail!("{}\n{WITHOUT_POLICY}", summary(&[], &found.unreadable));
    }
    let mut rounds = Rounds::new(args, out);
    let refused =
        if found.manifests.is_empty() { Vec::new() } else { rounds.apply(found.manifests).await? };
    if refused.is_empty() && found.unreadable.is_empty() {
        return Ok(());
    }
    let note = if rounds.lacks_policy { format!("\n{WITHOUT_POLICY}") } else { String::new() };
    bail!("{}{note}", summary(&refused, &found.unreadable))
}

/// Formats the error of a run with failures.
fn summary(refused: &[String], unreadable: &[String]) -> String {
    let count = |failed: &[String], one: &str, many: &str| match failed.len() {
        0 => None,
        1 => Some(format!("1 {one}")),
        number => Some(format!("{number} {many}")),
    };
    let parts = [
        count(refused, "object was not applied", "objects were not applied"),
        count(unreadable, "file could not be read", "files could not be read"),
    ];
    let head = parts.into_iter().flatten().collect::<Vec<_>>().join(", ");
    let lines = unreadable.iter().chain(refused).map(|it| format!("\n  {it}"));
    format!("{head}:{}", lines.collect::<String>())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn summary_lists_every_failure() {
        let list = |all: &[&str]| all.iter().map(|it| (*it).to_owned()).collect::<Vec<_>>();
        insta::assert_snapshot!(summary(&list(&["configmap/a: no"]), &list(&[])), @"
        1 object was not applied:
          configmap/a: no
        ");
        let both = summary(
            &list(&["configmap/a: no", "configmap/b: no"]),
            &list(&["c.yaml: line 1: bad"]),
        );
        insta::assert_snapshot!(both, @"
        2 objects were not applied, 1 file could not be read:
          c.yaml: line 1: bad
          configmap/a: no
          configmap/b: no
        ");
    }
}
