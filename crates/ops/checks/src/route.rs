//! Writes a command so that the reader of a report can run it.

use kogge_model::{command, shell};
use kogge_sync::live::is_read_through;

use crate::finding::{Command, OnObject};

/// The way in which the reader's kubectl reaches a cluster.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub enum Route {
    /// The context that `kogge kubeconfig` writes.
    #[default]
    Context,
    /// The reader lacks that context. This is the address of the cluster's API at the hub.
    Server(String),
    /// The reader may not use the cluster's API, and sees its objects only in the fleet view.
    View,
    /// No hub is involved.
    Direct(OwnContext),
}

/// A context of the reader's kubeconfig that reaches a cluster without a hub.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OwnContext {
    pub name: String,
    /// The file, if the reader has named one.
    pub kubeconfig: Option<String>,
}

impl OwnContext {
    /// Returns kubectl's flags for this context, each after a space.
    pub fn flags(&self) -> shell::Command {
        command!("{} --context {}", self.file(), self.name)
    }

    /// Returns kogge's flags for contexts of one kubeconfig, each after a space.
    pub fn selection(all: &[&Self]) -> shell::Command {
        let mut names: Vec<String> = all.iter().map(|it| it.name.clone()).collect();
        // A name with a comma is recognized only as the whole value of the flag.
        if !names.concat().contains(',') {
            names = vec![names.join(",")];
        }
        let flags = names.iter().map(|it| command!(" --contexts {}", it));
        all.first().map(|it| it.file()).into_iter().chain(flags).collect()
    }

    fn file(&self) -> shell::Command {
        self.kubeconfig.iter().map(|it| command!(" --kubeconfig {}", it)).collect()
    }
}

/// The kinds that the fleet view has for every cluster.
const VIEWED: [&str; 4] = ["EndpointSlice", "Node", "Pod", "ReplicaSet"];

impl Route {
    /// Returns `None` if the reader cannot run the command on that cluster.
    pub(crate) fn line(
        &self,
        command: &Command,
        cluster: &str,
        is_of_instance: bool,
    ) -> Option<String> {
        match (self, command) {
            (Self::Context, _) | (_, Command::Line(_)) => Some(command.in_context(Some(cluster))),
            (Self::Direct(own), _) => Some(command.with_flag(&own.flags())),
            (Self::Server(url), _) => Some(command.with_flag(&command!(" --server {}", url))),
            (Self::View, Command::On(on)) if is_in_view(on, is_of_instance) => {
                let mut on = on.clone();
                on.object.name = format!("{}.{cluster}", on.object.name);
                Some(command!("kubectl {}", on.arguments()).into())
            }
            (Self::View, _) => None,
        }
    }
}

fn is_in_view(command: &OnObject, is_of_instance: bool) -> bool {
    let kind = command.object.kind.as_str();
    let reads = ["describe", "get", "logs", "rollout status"].contains(&command.verb.as_str());
    reads
        && (VIEWED.contains(&kind)
            || is_of_instance && is_read_through(&command.object.group, kind))
        || command.verb == "delete" && kind == "Pod"
}
