//! A cluster of the fleet, with its tools and with the names that these have for it.

use kogge_api::{
    Condition,
    argo::{is_same_server, only_cluster},
    condition::READY,
    find_condition,
    fleet::Cluster,
};
use kogge_model::{Resource, well_known::KNOWN_AS};

use super::{Destination, KINDS};

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Place {
    pub name: String,
    /// The kinds of applications that the cluster serves, each in its newest version.
    pub tools: Vec<Resource>,
    pub is_read_only: bool,
    pub is_ready: bool,
    server: String,
    aliases: Vec<String>,
}

impl Place {
    pub fn of(Cluster { metadata, spec, status, .. }: &Cluster) -> Self {
        let groups = status.api_enablements.iter().filter_map(|group| {
            let (name, version) = group.group_version.split_once('/')?;
            KINDS.iter().any(|it| it.group == name).then_some((name, version, &group.resources))
        });
        let served = groups.flat_map(|(group, version, resources)| {
            resources.iter().map(move |it| Resource::new(group, version, &it.kind, &it.name, true))
        });
        let aliases = metadata.annotations.get(KNOWN_AS).into_iter().flat_map(|it| it.split(','));
        Self {
            name: metadata.name.clone(),
            tools: tools(&served.collect::<Vec<_>>()),
            is_read_only: spec.is_read_only(),
            is_ready: find_condition(&status.conditions, READY).is_some_and(Condition::is_true),
            server: spec.api_endpoint.clone(),
            aliases: aliases.map(|it| it.trim().to_owned()).collect(),
        }
    }

    /// A cluster that the user reaches without a hub.
    pub fn alone(name: &str, server: &str, served: &[Resource]) -> Self {
        Self {
            name: name.to_owned(),
            tools: tools(served),
            is_read_only: true,
            is_ready: true,
            server: server.to_owned(),
            aliases: Vec::new(),
        }
    }
}

impl Destination {
    /// Returns the name of the cluster. `None` for a destination outside the fleet, and for one that
    /// several clusters match.
    pub fn find<'a>(&self, stored_on: &'a str, fleet: &'a [Place]) -> Option<&'a str> {
        let (Self::Name(given) | Self::Server(given) | Self::Kubeconfig(given)) = self else {
            return Some(stored_on);
        };
        let is_given = |known: &String| is_same_server(known, given);
        let is_own = |place: &Place| match self {
            Self::Name(name) => place.name == *name,
            Self::Server(_) => is_given(&place.server),
            Self::Local | Self::Kubeconfig(_) => false,
        };
        let has_alias = |place: &Place| place.aliases.iter().any(is_given);
        only_cluster(fleet, has_alias, is_own).map(|it| it.name.as_str())
    }
}

fn tools(served: &[Resource]) -> Vec<Resource> {
    let order = |it: &&Resource| {
        (!it.version.contains("alpha"), !it.version.contains("beta"), it.version.clone())
    };
    let newest = KINDS.iter().filter_map(|kind| {
        let all = served.iter().filter(|it| it.group == kind.group && it.kind == kind.name);
        // The version is text from a cluster, and becomes part of a path.
        let valid = all.filter(|it| it.version.bytes().all(|byte| byte.is_ascii_alphanumeric()));
        Some(Resource { version: valid.max_by_key(order)?.version.clone(), ..kind.resource() })
    });
    newest.collect()
}
