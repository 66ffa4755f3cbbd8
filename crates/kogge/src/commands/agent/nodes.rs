//! The flags that give the agent a provider of nodes. No object of the API can set them.

use std::{path::PathBuf, sync::Arc, time::Duration};

use anyhow::{Context as _, ensure};
use kogge_aws::Aws;
use kogge_cluster_api::ClusterApi;
use kogge_grpc::Grpc;
use kogge_model::duration::parse_flag;
use kogge_provider::{Provider, Settings, program::Program};

use super::cluster::Cluster;
use crate::clock;

#[derive(Debug, clap::Args)]
pub struct NodeArgs {
    /// Provider that adds and removes the machines of this cluster. Its groups appear as NodeGroups
    #[arg(long, value_name = "NAME")]
    node_provider: Option<Kind>,
    /// Executable file of the provider `program`
    #[arg(long, value_name = "FILE", requires = "node_provider")]
    node_program: Option<PathBuf>,
    /// Groups of the providers `aws` and `cluster-api`, as for cluster-autoscaler:
    /// asg:tag=KEY,KEY=VALUE or clusterapi:clusterName=NAME
    #[arg(long, value_name = "SELECTOR", requires = "node_provider")]
    node_group_auto_discovery: Vec<String>,
    /// For `cluster-api`, the kubeconfig of the management cluster [default: this cluster]. For
    /// `grpc`, the file with the server's address and the certificates
    #[arg(long, value_name = "FILE", requires = "node_provider")]
    cloud_config: Option<PathBuf>,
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
    Aws,
    ClusterApi,
    Grpc,
    Program,
}

impl NodeArgs {
    pub async fn provider(&self, cluster: &Cluster) -> anyhow::Result<Option<Arc<dyn Provider>>> {
        let Some(kind) = self.node_provider else { return Ok(None) };
        self.refuse_flags_of_others(kind)?;
        let discovery = &self.node_group_auto_discovery;
        let config = self.cloud_config.as_deref();
        Ok(Some(match kind {
            Kind::Aws => Arc::new(Aws::new(discovery)?),
            Kind::ClusterApi => {
                let management = match config {
                    Some(_) => Cluster::connect(config, None).await?.client,
                    None => cluster.client.clone(),
                };
                Arc::new(ClusterApi::new(management, discovery)?)
            }
            Kind::Grpc => {
                let config = config.context("the provider grpc needs --cloud-config")?;
                Arc::new(Grpc::new(config, self.node_provider_lag, clock::now)?)
            }
            Kind::Program => {
                let path = self.node_program.as_ref();
                let path = path.context("the provider program needs --node-program")?;
                Arc::new(Program::new(std::path::absolute(path)?))
            }
        }))
    }

    /// A selector without effect would let the agent scale groups that its operator has left out.
    fn refuse_flags_of_others(&self, kind: Kind) -> anyhow::Result<()> {
        ensure!(
            self.node_program.is_none() || kind == Kind::Program,
            "--node-program works only with the provider program"
        );
        ensure!(
            self.node_group_auto_discovery.is_empty()
                || matches!(kind, Kind::Aws | Kind::ClusterApi),
            "--node-group-auto-discovery works only with the providers aws and cluster-api"
        );
        ensure!(
            self.cloud_config.is_none() || matches!(kind, Kind::ClusterApi | Kind::Grpc),
            "--cloud-config works only with the providers cluster-api and grpc"
        );
        Ok(())
    }

    pub fn settings(&self) -> Settings {
        Settings { lag: self.node_provider_lag, timeout: self.node_provider_timeout }
    }
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;

    #[derive(Parser)]
    struct Line {
        #[command(flatten)]
        nodes: NodeArgs,
    }

    #[test]
    fn flag_of_another_provider_is_refused() {
        for (flag, takers) in [
            ("--node-program", &["program"][..]),
            ("--node-group-auto-discovery", &["aws", "cluster-api"]),
            ("--cloud-config", &["cluster-api", "grpc"]),
        ] {
            assert!(Line::try_parse_from(["agent", flag, "x"]).is_err(), "{flag}");
            for name in ["aws", "cluster-api", "grpc", "program"] {
                let line = ["agent", "--node-provider", name, flag, "x"];
                let Line { nodes } = Line::try_parse_from(line).unwrap();
                let refusal = nodes.refuse_flags_of_others(nodes.node_provider.unwrap()).err();
                assert_eq!(refusal.is_none(), takers.contains(&name), "{line:?}");
                assert!(refusal.is_none_or(|it| it.to_string().starts_with(flag)), "{line:?}");
            }
        }
    }
}
