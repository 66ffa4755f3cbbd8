//! All staged rollouts, those that need a person first.

use kogge_api::kind;
use kogge_model::command;
use maud::{Markup, html};

use crate::{
    actions::Action,
    data::Visit,
    pages::scope,
    problem::Result,
    rows::{Catalog, Rollout, Status, Tone},
    text::{contains_all, natural, shorten},
    ui::{Page, Paged, form, parts, tabs::View},
};

const ROWS: usize = 25;

pub async fn list(visit: &Visit) -> Result<Page> {
    let catalog = Catalog::read(visit).await?;
    let failing = catalog.failing_rollouts();
    let all = catalog.rollouts.iter().map(|it| (it, it.state_with(failing.contains(&it.key))));
    let mut all: Vec<_> = all.collect();
    all.retain(|(it, state)| {
        contains_all(visit.param("q"), &[&it.key.name, &it.key.namespace, &state.text])
    });
    all.sort_by_key(|(it, state)| {
        (state.tone.rank(), it.is_complete(), natural(&it.key.namespace))
    });
    let page = Paged::of(&visit.params, "rollouts", &all, ROWS);
    let mut rows = Vec::new();
    for (rollout, state) in page.items {
        rows.push(row(visit, rollout, state).await?);
    }
    let rows = html! { @for it in rows { (it) } };
    let body = html! {
        section.card.rollouts {
            header { (form::filter(visit, &[], form::text(visit, "q", "Name or state"))) }
            @if all.is_empty() { (parts::empty("No such rollout is visible.", "")) } @else {
                (parts::table(["Name", "State", "Stages", "Newest revision"], rows))
            }
            footer { (page) }
        }
    };
    let command = command!("kubectl get stagedrollouts {}", scope(visit, kind::ROLLOUT).await?);
    Ok(View::Rollouts.page(visit, command.into(), &body))
}

async fn row(visit: &Visit, rollout: &Rollout, state: &Status) -> Result<Markup> {
    let Rollout { key, status, holds, .. } = rollout;
    let may_approve = !holds.is_empty() && Action::Approve.is_allowed(visit, key).await?;
    Ok(html! {
        tr {
            td { (parts::object_cell(key)) }
            td.wrap {
                (state)
                @if state.tone == Tone::Bad { small.message { (shorten(rollout.message(), 300)) } }
                @if may_approve {
                    " "
                    a.button.compact href=(visit.action(&Action::Approve.name(), key, "")) { "Review" }
                }
            }
            td {
                div.tiles {
                    @for (index, stage) in status.stages.iter().enumerate() {
                        @let own = rollout.state_of_stage(index);
                        @let own = if own.tone == Tone::Busy { state } else { &own };
                        span.chip.status.(own.tone.class()) title=(own.text) { (stage.name) }
                    }
                }
            }
            td.wrap {
                (status.revision)
                @if let Some(it) = status.commit_of(status.revision).filter(|_| status.revision > 1) { small { (it) } }
            }
        }
    })
}
