//! A function for each URL. It reads through a [`Visit`] and returns a [`Page`].

mod alarms;
mod applications;
mod backups;
mod browse;
mod checks;
mod cluster;
mod commits;
mod cost;
mod decisions;
mod dns;
mod fleet;
mod foreign;
mod git;
mod gossip;
mod holds;
mod lists;
mod logs;
mod nodes;
mod object;
mod pod_tree;
mod resilience;
mod rollouts;
mod search;
pub mod trial;
mod upgrade;
mod workloads;

use futures::FutureExt as _;
use kogge_api::{Kind, kind};
use kogge_model::{Resource, shell::Command, well_known};

use crate::{
    actions,
    data::Visit,
    link,
    problem::{Problem, Result},
    text,
    ui::{Page, Section},
};

/// `path` has the segments below `/ui`.
pub async fn render(visit: &Visit, path: &[&str]) -> Result<Page> {
    trial::check_path(visit, path)?;
    // A link must work even if the user has more namespaces than a session shows.
    if let ["git" | "applications" | "objects" | "actions", .., namespace, _] = *path
        && namespace != link::NO_NAMESPACE
    {
        visit.viewer.remember(namespace);
    }
    let page = match *path {
        [] => fleet::page(visit).boxed(),
        ["workloads"] => workloads::page(visit).boxed(),
        ["git"] => git::list(visit).boxed(),
        ["git", namespace, name] => git::page(visit, namespace, name).boxed(),
        ["applications" | "add-ons"] => applications::list(visit).boxed(),
        ["applications", kind, namespace, name] => {
            applications::page(visit, link::key(kind, namespace, name)).boxed()
        }
        ["on-clusters", kind, namespace, name] => {
            foreign::page(visit, link::key(kind, namespace, name)).boxed()
        }
        ["releases"] => git::releases(visit).boxed(),
        ["rollouts"] => rollouts::list(visit).boxed(),
        ["policies"] => lists::policies(visit).boxed(),
        ["browse"] => browse::page(visit).boxed(),
        ["resilience"] => resilience::page(visit).boxed(),
        ["checks"] => checks::page(visit).boxed(),
        ["upgrade"] => upgrade::page(visit).boxed(),
        ["backups"] => backups::page(visit).boxed(),
        ["cost"] => cost::page(visit).boxed(),
        ["clusters", name] => cluster::page(visit, name).boxed(),
        ["nodes"] => nodes::page(visit).boxed(),
        ["gossip"] => gossip::page(visit).boxed(),
        ["search"] => search::page(visit).boxed(),
        ["objects", kind, namespace, name] => {
            object::page(visit, link::key(kind, namespace, name)).boxed()
        }
        ["actions", action, kind, namespace, name] => {
            actions::page(visit, action, link::key(kind, namespace, name)).boxed()
        }
        _ => return Err(Problem::not_found("the console has no such page")),
    };
    page.await
}

/// Returns the sections in which the user may see something.
pub async fn sections(visit: &Visit) -> Result<Vec<Section>> {
    if visit.trial().is_some() {
        return Ok(trial::SECTIONS.into());
    }
    let rights = visit.rights("").await?;
    let may_list = |resource| rights.allow("list", &resource, "");
    let mut sees_applications = false;
    for it in [kind::KUSTOMIZATION, kind::HELM_RELEASE, kind::GIT_REPOSITORY, kind::ROLLOUT] {
        sees_applications = sees_applications || sees(visit, it).await?;
    }
    let backups = kind::BACKUP.resource();
    let sees_backups = may_list(backups.clone())
        || visit.rights(well_known::SYSTEM_NAMESPACE).await?.allow("list", &backups, "");
    let sections = [
        (Section::FLEET, may_list(kind::CLUSTER.resource())),
        (Section::WORKLOADS, true),
        (Section::GOSSIP, rights.allow_path("get", kogge_api::gossip::PATH)),
        (Section::BROWSE, true),
        (Section::POLICIES, sees(visit, kind::POLICY).await?),
        (Section::APPLICATIONS, sees_applications),
        (Section::NODES, may_list(kind::AUTOSCALER.resource()) || may_list(Resource::nodes())),
        (Section::CHECKS, may_list(kind::CLUSTER.resource())),
        (Section::RESILIENCE, may_list(kind::CLUSTER.resource())),
        (Section::BACKUPS, sees_backups),
        (Section::COST, may_list(kind::CLUSTER.resource())),
        (Section::UPGRADE, may_list(kind::CLUSTER.resource())),
    ];
    Ok(sections.into_iter().filter(|(_, is_shown)| *is_shown).map(|(section, _)| section).collect())
}

async fn sees(visit: &Visit, kind: Kind) -> Result<bool> {
    Ok(!visit.namespaces(&kind.resource()).await?.is_empty())
}

/// The flag of kubectl for all namespaces, or for the first one in which the user may list a kind.
async fn scope(visit: &Visit, kind: Kind) -> Result<Command> {
    let namespaces = visit.namespaces(&kind.resource()).await?;
    Ok(text::scope(namespaces.first().map_or("", String::as_str)))
}
