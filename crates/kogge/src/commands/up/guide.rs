//! The last lines that `up` prints: the kubeconfig and some commands to try.

use std::{
    env,
    io::{self, Write},
    path::Path,
};

use kogge_model::{command, shell::Command};

/// Prints commands that work when pasted. They use kubectl if it is installed.
pub fn write(dir: &Path, member: &str, out: &mut dyn Write) -> io::Result<()> {
    let kubeconfig = quoted(&dir.join("kubeconfig"));
    let kogge = match (on_path("kogge"), env::current_exe()) {
        (false, Ok(here)) => quoted(&here),
        _ => command!("kogge"),
    };
    let repository = dir.join("my-project");
    let lines = if on_path("kubectl") {
        with_kubectl(&kogge, &kubeconfig, member)
    } else {
        without_kubectl(&kogge, &kubeconfig, &quoted(&repository.join("manifests")))
    };
    print(&lines, &kubeconfig, &quoted(&repository), out)
}

fn print(
    lines: &[Command],
    kubeconfig: &Command,
    repository: &Command,
    out: &mut dyn Write,
) -> io::Result<()> {
    writeln!(out, "\nThe fleet is ready. Its kubeconfig: {kubeconfig}\nTry:")?;
    for line in lines {
        writeln!(out, "  {line}")?;
    }
    writeln!(out, "Commit to {repository} to update every cluster. Ctrl-C stops everything.")
}

fn with_kubectl(kogge: &Command, kubeconfig: &Command, member: &str) -> Vec<Command> {
    let kubectl = |words: Command| command!("kubectl --kubeconfig {} {}", kubeconfig, words);
    vec![
        kubectl(command!("get clusters,deployments -A")),
        kubectl(command!("get pods -A")),
        kubectl(command!("logs deploy/web -n my-project")),
        kubectl(command!("scale deployment web -n my-project --replicas=40")),
        kubectl(command!("get clusterautoscaler kubernetes-autoscaler -o yaml")),
        kubectl(command!("--context {} delete deployment web -n my-project", member)),
        command!("{} why deploy/web -n my-project --kubeconfig {}", kogge, kubeconfig),
    ]
}

fn without_kubectl(kogge: &Command, kubeconfig: &Command, manifests: &Command) -> Vec<Command> {
    [
        command!("get deployments -A"),
        command!("get pods -A"),
        command!("why deploy/web -n my-project"),
        command!("why service/web -n my-project"),
        command!("why namespace/my-project"),
        command!("apply --dry-run -f {}", manifests),
        command!("apply -f {}", manifests),
    ]
    .map(|words| command!("{} {} --kubeconfig {}", kogge, words, kubeconfig))
    .into()
}

fn on_path(program: &str) -> bool {
    let dirs = env::var_os("PATH").unwrap_or_default();
    env::split_paths(&dirs).any(|it| it.join(program).is_file())
}

/// Quotes a path for a shell.
fn quoted(path: &Path) -> Command {
    Command::of([path.to_string_lossy()])
}

#[cfg(test)]
mod tests {
    use super::*;

    const TUTORIAL: &str = include_str!("../../../../../docs/tutorial.md");

    #[test]
    fn tutorial_shows_the_printed_text() {
        let kubeconfig = command!("~/.local/share/kogge/kubeconfig");
        let mut shown = Vec::new();
        let lines = with_kubectl(&command!("kogge"), &kubeconfig, "member3");
        let repository = command!("~/.local/share/kogge/my-project");
        print(&lines, &kubeconfig, &repository, &mut shown).expect("written");
        let shown = String::from_utf8(shown).expect("text");
        assert!(TUTORIAL.contains(&shown), "docs/tutorial.md does not have:\n{shown}");
    }

    #[test]
    fn paths_are_quoted_for_the_shell() {
        assert_eq!(quoted(Path::new("/tmp/x")).to_string(), "/tmp/x");
        assert_eq!(quoted(Path::new("/tmp/it's here")).to_string(), r"'/tmp/it'\''s here'");
    }
}
