//! The pages of a read-only trial, and their commands.
//!
//! The user of a trial has no hub. So a page has a command only if this module writes one for the
//! user's own contexts, with the names that objects have on their clusters.

use kogge_api::kind;
use kogge_model::{ObjectKey, Resource, command, shell::Command};
use kogge_survey::contexts::Contexts;
use maud::{Markup, html};

use crate::{
    data::{Visit, logs::MAX_LINES},
    kinds, link,
    problem::{Problem, Result},
    rows::{Cluster, Tone},
    text::{matches, scope},
    ui::{Page, Section, parts},
};

pub const SECTIONS: [Section; 8] = [
    Section::FLEET,
    Section::APPLICATIONS,
    Section::WORKLOADS,
    Section::BROWSE,
    Section::NODES,
    Section::UPGRADE,
    Section::COST,
    Section::CHECKS,
];

/// Refuses the pages that a trial lacks.
pub fn check_path(visit: &Visit, path: &[&str]) -> Result<()> {
    let is_shown = match path.first().copied().unwrap_or_default() {
        "clusters" | "objects" | "on-clusters" | "search" => true,
        first => SECTIONS.iter().any(|it| it.path.strip_prefix("/ui/") == Some(first)),
    };
    if is_shown || visit.trial().is_none() {
        return Ok(());
    }
    Err(Problem::not_found("a read-only trial has no such page"))
}

/// Names the contexts that are left out.
pub fn notes(visit: &Visit) -> Markup {
    let notes = visit.trial().map(Contexts::notes).unwrap_or_default();
    html! { @for it in notes { (parts::notice(Tone::Idle, it)) } }
}

/// Names the clusters whose nodes a page may lack, each with its cause.
pub async fn unread_clusters(visit: &Visit) -> Result<Markup> {
    if visit.trial().is_none() {
        return Ok(Markup::default());
    }
    let clusters = Cluster::all(visit).await?;
    let troubled = clusters.iter().filter_map(|it| Some((it, it.problem.as_ref()?)));
    Ok(html! {
        @for (cluster, problem) in troubled {
            (parts::notice(cluster.status.tone, format!("{}: {}", cluster.name, problem.cause())))
        }
    })
}

/// Returns the link to an owner or a node in the fleet view, whose name is `NAME.CLUSTER`. The hub of
/// a trial has no template that could stand for another kind.
pub fn link_to_owner(key: &ObjectKey) -> String {
    let has_page = kinds::is_workload(key) || ["Node", "ReplicaSet"].contains(&key.kind.as_str());
    match key.name.rsplit_once('.').filter(|_| !has_page) {
        Some((name, cluster)) => {
            link::on_cluster(&ObjectKey { name: name.to_owned(), ..key.clone() }, cluster)
        }
        None => link::to(key),
    }
}

/// Replaces the command of a page in a trial.
pub fn set_command(visit: &Visit, path: &[&str], page: &mut Page) {
    let Some(contexts) = visit.trial() else { return };
    page.command = match path {
        _ if !page.status.is_success() => String::new(),
        ["checks" | "upgrade"] => format!("{}{}", page.command, contexts.flags(|_| true)),
        ["cost"] => match contexts.flags(|it| matches(visit.param("cluster"), it)) {
            none if none == Command::default() => String::new(),
            flags => format!("{}{flags}", page.command),
        },
        _ => kubectl(visit, contexts, path).map(String::from).unwrap_or_default(),
    };
}

/// `None` for a page that shows several clusters.
fn kubectl(visit: &Visit, contexts: &Contexts, path: &[&str]) -> Option<Command> {
    let only = || contexts.clusters().next().filter(|_| contexts.clusters().count() == 1);
    let namespaces = scope(visit.param("namespace"));
    let (context, arguments) = match *path {
        ["clusters", name] => (contexts.named(name), command!("get nodes,pods -A")),
        ["nodes"] => (only(), command!("get nodes -o wide")),
        ["workloads"] => (only(), command!("get deploy,sts,ds {} -o wide", namespaces)),
        ["browse"] => {
            let context = contexts.named(super::browse::cluster(visit));
            (context, command!("get {} {}", super::browse::kind(visit), namespaces))
        }
        ["objects", kind, namespace, name] => {
            let mut key = link::key(kind, namespace, name);
            let cluster = match (visit.param("on"), name.rsplit_once('.')) {
                _ if kind::CLUSTER.matches(&key) => return None,
                ("", Some((plain, cluster))) => {
                    plain.clone_into(&mut key.name);
                    cluster
                }
                (on, _) => on,
            };
            (contexts.named(cluster), of_object(visit, &key))
        }
        ["on-clusters", kind, namespace, name] => {
            let key = link::key(kind, namespace, name);
            let context = contexts.named(visit.param("cluster")).or_else(only);
            // An application may be stored on another cluster than the one that it runs on.
            (context.filter(|_| kinds::is_workload(&key)), of_object(visit, &key))
        }
        _ => return None,
    };
    Some(command!("kubectl{} {}", context?.own.flags(), arguments))
}

fn of_object(visit: &Visit, key: &ObjectKey) -> Command {
    match visit.param("tab") {
        "yaml" => command!("get -o yaml {}", key),
        "logs" => {
            let container = Some(visit.param("container")).filter(|it| !it.is_empty());
            let container = container.map(|it| command!(" -c {}", it)).unwrap_or_default();
            let previous = super::logs::is_previous(visit).then(|| command!(" --previous"));
            let flags = command!("{}{}", container, previous.unwrap_or_default());
            command!("logs --timestamps --tail={}{} {}", MAX_LINES.to_string(), flags, key)
        }
        "pods" if kinds::is(key, &Resource::nodes()) => {
            command!("get pods -A -o wide --field-selector spec.nodeName={}", key.name)
        }
        // It lists the Events too.
        _ => command!("describe {}", key),
    }
}
