//! An object of any kind: of the hub, of the fleet view, or of the cluster in the parameter `on`.
//!
//! A workload has the most tabs. Its overview has `why`, `tree` and `details`. `drift`, `events`,
//! `logs` and `shell` are tabs of their own.

mod details;
mod drift;
mod events;
mod logs;
mod shell;
mod subject;
mod tree;
mod why;

use http::StatusCode;
use kogge_api::{flux::LIVE_MESSAGE, kind};
use kogge_model::{ObjectKey, Resource, object};
use maud::{Markup, html};

use self::subject::Subject;
use super::{applications, decisions, dns, rollouts};
use crate::{
    actions::{self, Action},
    data::Visit,
    kinds,
    problem::{Optional as _, Result},
    rows::{Catalog, Status, Tone, Workload},
    ui::{Page, Paged, parts, tables, tabs, yaml},
};

pub async fn page(visit: &Visit, key: ObjectKey) -> Result<Page> {
    let subject = match Subject::read(visit, key.clone()).await {
        Err(gone)
            if gone.status == StatusCode::NOT_FOUND && kinds::is(&key, &Resource::nodes()) =>
        {
            return decisions::past_node(visit, &key).await?.ok_or(gone);
        }
        Err(missing)
            if missing.status == StatusCode::NOT_FOUND
                && kinds::is_workload(&key)
                && visit.param("on").is_empty() =>
        {
            return Box::pin(applications::of_workload(visit, &key)).await?.ok_or(missing);
        }
        subject => subject?,
    };
    let tabs = subject.tabs(&*visit.rights(&subject.key.namespace).await?);
    let tab = tabs::chosen(visit, &tabs)?;
    let explanation = Box::pin(why::explain(visit, &subject)).await?;
    let (command, content) = match tab {
        "Pods" => {
            (subject.get_pods("wide").into(), tables::pods(visit, subject.pods(visit).await?))
        }
        "Difference" => drift::tab(visit, &subject).await?,
        "Events" => events::tab(visit, &subject).await?,
        "Logs" => logs::tab(visit, &subject).await?,
        "Shell" => shell::tab(visit, &subject).await?,
        "YAML" => (subject.kubectl("get -o yaml"), manifest(visit, &subject).await?),
        _ if let Some(rollout) = subject.rollout() => (
            kogge_sync::gate::rollout_command("status", &rollout.key).into(),
            Box::pin(rollouts::overview(visit, &rollout)).await?,
        ),
        _ => (subject.kubectl("describe"), overview(visit, &subject, explanation.as_ref()).await?),
    };
    let status = match (&explanation, subject.rollout()) {
        (_, Some(rollout)) => Some(Box::pin(rollouts::state(visit, &rollout)).await?),
        (Some(why), None) => Some(why::status(&subject, why)),
        (None, None) => subject.status(),
    };
    let change = Box::pin(change(visit, &subject)).await?;
    let body = html! {
        (tabs::bar(visit, &tabs, tab, subject.is_workload() && tab != "YAML"))
        (content)
    };
    Ok(Page {
        section: subject.section(),
        breadcrumbs: html! {
            @for part in [&subject.cluster, &subject.key.namespace, &subject.key.kind] {
                span { (part) }
            }
        },
        lead: status.map(|it| parts::health(&it, change.as_ref())).unwrap_or_default(),
        buttons: subject.buttons(visit).await?,
        ..Page::new(&subject.key.name, command, body)
    })
}

/// The state of a change of the template that has not reached all its clusters.
async fn change(visit: &Visit, subject: &Subject) -> Result<Option<Status>> {
    let Some(binding) = subject.binding.clone().filter(|it| it.is_waiting()) else {
        return Ok(None);
    };
    let workload = Workload::of_template(&subject.object, binding);
    Ok(Catalog::without_templates(visit).await?.change_of(&workload))
}

async fn overview(
    visit: &Visit,
    subject: &Subject,
    explanation: Option<&kogge_why::Explanation>,
) -> Result<Markup> {
    let links_clusters = visit.rights("").await?.allow("get", &kind::CLUSTER.resource(), "");
    let pods = if subject.is_workload() { subject.pods(visit).await.optional()? } else { None };
    let picture = match explanation {
        Some(explanation) => why::picture(visit, subject, explanation, links_clusters).await,
        None if subject.is(&Resource::nodes()) => decisions::card(visit, &subject.object).await?,
        None => Markup::default(),
    };
    let cause =
        object::annotation(&subject.object, LIVE_MESSAGE).filter(|_| !subject.cluster.is_empty());
    let details = details::card(visit, subject).await;
    Ok(html! {
        @if let Some(cause) = cause { (parts::notice(subject.status().map_or(Tone::Warn, |it| it.tone), cause)) }
        (picture)
        @if let Some(it) = explanation { (dns::card(&it.dns)) }
        @if let Some(pods) = pods { (tree::card(visit, subject, &pods, links_clusters)) }
        (details)
        (tables::conditions(visit, &subject.object))
    })
}

async fn manifest(visit: &Visit, subject: &Subject) -> Result<Markup> {
    let offered: &[_] = if subject.cluster.is_empty() { &[Action::Edit] } else { &[] };
    let edit = actions::buttons(visit, &subject.key, offered).await?;
    let text = yaml::text(&subject.object);
    let lines: Vec<&str> = text.lines().collect();
    let page = Paged::of(&visit.params, "lines", &lines, 1200);
    Ok(parts::card("YAML", html! { (page) (edit) }, yaml::highlighted(page.items)))
}
