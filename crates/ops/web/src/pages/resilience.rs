//! The effect of each single loss, as `kogge check resilience` reports it.

use kogge_model::command;
use kogge_plan::{Impact, Loss, Plan, Request};
use maud::{Markup, html};

use crate::{
    data::{Visit, api},
    link,
    problem::Result,
    rows::Tone,
    ui::{Page, Paged, Section, diff, parts, surveyed},
};

pub async fn page(visit: &Visit) -> Result<Page> {
    let terms = visit.param("lose");
    if !terms.is_empty() {
        let request = Request::Loss(terms.split(',').map(str::to_owned).collect());
        let body = parts::card("Plan", "", diff::plan(api::plan(visit.client(), &request).await?));
        let page = Page::new(
            format!("Without {terms}"),
            command!("kogge plan --lose {}", terms).to_string(),
            body,
        );
        return Ok(Page {
            section: Some(Section::RESILIENCE),
            breadcrumbs: html! { span { "Loss" } },
            ..page.fixed()
        });
    }
    let client = visit.client().clone();
    let read = move |_, _| {
        let client = client.clone();
        async move { api::plan(&client, &Request::Resilience).await }
    };
    let survey = visit.survey("resilience", read).await?;
    let body = surveyed::body(visit, &survey, |it| show(visit, it));
    Ok(surveyed::page(
        visit,
        &survey,
        Page::of_section(Section::RESILIENCE, "kogge check resilience", body),
    ))
}

fn show(visit: &Visit, plan: &Plan) -> Markup {
    let mut losses: Vec<&Loss> = plan.losses.iter().collect();
    losses.sort_by_key(|it| tone(it).rank());
    let survived = losses.iter().filter(|it| it.is_survived()).count();
    let page = Paged::of(&visit.params, "losses", &losses, 25);
    let rows = html! {
        @for it in page.items {
            tr {
                td { a href=(link::query(&[("lose", &it.subject)])) { (it.subject) } }
                td { (parts::status(tone(it), it.verdict())) }
                td { (it.clusters.len()) }
                td { (it.moved) }
                td.message { (harmed(it)) }
                td { (it.bought()) }
            }
        }
    };
    let headings = ["Loss", "Verdict", "Clusters", "Moved", "Harmed", "To buy"];
    html! {
        (parts::notice(losses.first().map_or(Tone::Idle, |it| tone(it)), format!("The fleet survives {survived} of {} losses.", losses.len())))
        @if plan.incomplete { (parts::notice(Tone::Warn, "Workloads that you may not get are left out.")) }
        @for it in &plan.warnings { (parts::notice(Tone::Warn, format!("{}: {}", it.about, it.message))) }
        (parts::card("Each region, zone and cluster", &page, parts::table(headings, rows)))
    }
}

fn harmed(loss: &Loss) -> String {
    let harmed = loss.stranded.iter().filter(|it| it.impact.is_harm());
    kogge_model::text::list(
        harmed.map(|it| format!("{}/{}", it.object.namespace, it.object.name)),
        3,
    )
}

fn tone(loss: &Loss) -> Tone {
    if loss.count(Impact::Down) > 0 {
        Tone::Bad
    } else if loss.is_survived() && loss.held.is_none() && loss.hub_lost.is_none() {
        Tone::Good
    } else {
        Tone::Warn
    }
}
