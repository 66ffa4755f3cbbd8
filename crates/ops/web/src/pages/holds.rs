//! The changes that wait for an approval, as a part of other pages.

use maud::{Markup, html};

use crate::{
    actions::Action,
    data::Visit,
    problem::Result,
    rows::{Hold, Tone},
    ui::{Paged, parts},
};

/// Empty without holds.
pub async fn card(visit: &Visit, holds: &[Hold]) -> Result<Markup> {
    let page = Paged::of(&visit.params, "holds", holds, 5);
    let mut rows = Vec::new();
    for it in page.items {
        let link = visit.action(&Action::Approve.name(), &it.key, it.subject);
        let may_approve = Action::Approve.is_allowed(visit, &it.key).await?;
        rows.push(html! {
            li {
                div { (parts::object_cell(&it.key)) }
                p {
                    (parts::status(Tone::Warn, &it.cause))
                }
                @if may_approve {
                    a.button.primary href=(link) { "Review" }
                }
            }
        });
    }
    let list = html! {
        ul.holds {
            @for it in &rows { (it) }
        }
    };
    Ok(html! {
        div #held {
            @if !holds.is_empty() { (parts::card("Held for approval", &page, list)) }
        }
    })
}
