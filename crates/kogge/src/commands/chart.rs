//! `kogge chart`: writes a Helm chart of this release. The binary contains both charts, so that
//! users need neither a checkout nor a chart repository.

use std::{fs, io::Write, path::PathBuf};

use anyhow::Context as _;
use kogge_fetch::archive::{self, Files};

use crate::data_dir;

/// Write the Helm chart of the hub or the agent, and print its path
#[derive(Debug, clap::Args)]
pub struct Args {
    /// The chart to write
    chart: Chart,
    /// Directory for the chart's archive [default: $XDG_DATA_HOME/kogge/charts]
    #[arg(short, long, value_name = "DIR")]
    output: Option<PathBuf>,
}

#[derive(Clone, Copy, Debug, clap::ValueEnum)]
enum Chart {
    Hub,
    Agent,
}

/// Lists files of a chart in deploy/charts, each with its path in the archive and its content.
macro_rules! embed {
    ($chart:literal: $($path:literal),+) => {
        &[$((
            concat!($chart, "/", $path),
            include_str!(concat!("../../../../deploy/charts/", $chart, "/", $path)),
        )),+]
    };
}

const HUB: &[(&str, &str)] = embed!("kogge-hub":
    "Chart.yaml", "values.yaml", "values.schema.json",
    "templates/_helpers.tpl", "templates/NOTES.txt", "templates/deployment.yaml",
    "templates/ingress.yaml", "templates/monitoring.yaml", "templates/network-policy.yaml",
    "templates/service.yaml", "templates/service-account.yaml", "templates/volume.yaml",
    "files/rules.yaml", "files/dashboards/fleet.json", "files/dashboards/git.json",
    "files/dashboards/hub.json", "files/dashboards/nodes.json"
);

const AGENT: &[(&str, &str)] = embed!("kogge-agent":
    "Chart.yaml", "values.yaml", "values.schema.json",
    "templates/_helpers.tpl", "templates/NOTES.txt", "templates/deployment.yaml",
    "templates/monitoring.yaml", "templates/rbac.yaml", "templates/service.yaml",
    "templates/token.yaml", "templates/volume.yaml", "templates/_read-only.tpl"
);

pub fn run(args: &Args, out: &mut dyn Write) -> anyhow::Result<()> {
    let (name, files) = match args.chart {
        Chart::Hub => ("kogge-hub", HUB),
        Chart::Agent => ("kogge-agent", AGENT),
    };
    let dir = match &args.output {
        Some(dir) => dir.clone(),
        None => data_dir::default()?.join("charts"),
    };
    let path = dir.join(format!("{name}-{}.tgz", env!("CARGO_PKG_VERSION")));
    let files: Files = files.iter().map(|&(path, text)| (path.into(), text.into())).collect();
    fs::create_dir_all(&dir)
        .and_then(|()| kogge_files::replace(&path, &archive::write(&files)))
        .with_context(|| format!("could not write {}", path.display()))?;
    writeln!(out, "{}", path.display())?;
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::{collections::BTreeSet, path::Path};

    use super::*;

    fn files_in(path: PathBuf) -> BTreeSet<PathBuf> {
        match fs::read_dir(&path) {
            Ok(entries) => entries.flat_map(|it| files_in(it.unwrap().path())).collect(),
            Err(_) => [path].into(),
        }
    }

    #[test]
    fn binary_contains_every_file_of_the_charts() {
        let charts = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../deploy/charts");
        let embedded = HUB.iter().chain(AGENT).map(|(path, _)| charts.join(path)).collect();
        assert_eq!(files_in(charts), embedded);
    }

    #[test]
    fn charts_have_the_version_of_the_binary() {
        let version = env!("CARGO_PKG_VERSION");
        let lines = format!("\nversion: {version}\nappVersion: {version}\n");
        for (path, text) in [HUB[0], AGENT[0]] {
            assert!(text.contains(&lines), "{path} needs {lines}");
        }
    }
}
