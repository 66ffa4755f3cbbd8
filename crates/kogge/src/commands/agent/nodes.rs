//! The flags that give the agent a provider of nodes. No object of the API can set them.

use std::{path::PathBuf, sync::Arc, time::Duration};

use anyhow::Context as _;
use kogge_model::duration::parse_flag;
use kogge_provider::{Provider, Settings, program::Program};

use super::cluster::Cluster;

#[derive(Debug, clap::Args)]
pub struct NodeArgs {
    /// Provider that adds and removes the machines of this cluster. Its groups appear as NodeGroups
    #[arg(long, value_name = "NAME")]
    node_provider: Option<Kind>,
    /// Executable file of the provider `program`
    #[arg(long, value_name = "FILE", requires = "node_provider")]
    node_program: Option<PathBuf>,
    /// Longest time until the provider's lists show a change. The agent waits this long after its
    /// start, and after a failed call
    #[arg(long, value_name = "DURATION", default_value = "30s", value_parser = parse_flag)]
    node_provider_lag: Duration,
    /// Time limit of a call to the provider
    #[arg(long, value_name = "DURATION", default_value = "1m", value_parser = parse_flag)]
    node_provider_timeout: Duration,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
enum Kind {
    Program,
}

impl NodeArgs {
    pub async fn provider(&self, _cluster: &Cluster) -> anyhow::Result<Option<Arc<dyn Provider>>> {
        let Some(Kind::Program) = self.node_provider else { return Ok(None) };
        let path =
            self.node_program.as_ref().context("the provider program needs --node-program")?;
        Ok(Some(Arc::new(Program::new(std::path::absolute(path)?))))
    }

    pub fn settings(&self) -> Settings {
        Settings { lag: self.node_provider_lag, timeout: self.node_provider_timeout }
    }
}
