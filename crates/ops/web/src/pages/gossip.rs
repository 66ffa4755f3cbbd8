//! The gossip, as the hub or another member sees it.

use std::time::Duration;

use kogge_api::gossip::{FleetReport, MemberReport, PATH};
use kogge_client::encode;
use kogge_model::{command, text::count};
use maud::{Markup, html};

use crate::{
    data::{Visit, api},
    link,
    problem::Result,
    rows::Tone,
    text::natural,
    ui::{
        Page, Paged, Section, graph,
        parts::{self, card},
    },
};

/// The hub has no watch for the gossip.
const POLL: Duration = Duration::from_secs(1);

pub async fn page(visit: &Visit) -> Result<Page> {
    let path = match visit.param("from") {
        "" => PATH.to_owned(),
        from => format!("{PATH}?from={}", encode(from)),
    };
    visit.expire_after(POLL);
    let report: FleetReport = api::get(visit.client(), &path).await?;
    let mut members: Vec<&MemberReport> = report.members.iter().collect();
    members.sort_by_key(|it| natural(&it.name));
    let (centre, around): (Vec<&MemberReport>, Vec<_>) =
        members.iter().copied().partition(|it| it.name == report.from);
    let picture = html! {
        @if let Some(centre) = centre.first() { (graph::draw(centre, &around, &members)) }
        @if around.len() > graph::MAX_MEMBERS {
            footer { "The graph has all members with a problem, and a sample of the others." }
        }
    };
    members.sort_by_key(|it| graph::status(it).tone.rank());
    let page = Paged::of(&visit.params, "members", &members, 20);
    let rows = html! {
        @for it in page.items { (row(it)) }
    };
    let body = html! {
        (card(
            "Members and their observers",
            html! {
                @ for it in ["Reached", "Cut", "Down"] { (graph::vote(it)) }
            },
            picture,
        ))
        (card(
            "Members",
            &page,
            parts::table(["Name", "State", "Observers", "Round trip", "View"], rows),
        ))
    };
    let alive = members.iter().filter(|it| it.state == "Alive").count();
    let lead = html! {
        (alive)
        " of "
        (count(members.len(), "member"))
        " alive, in the view of "
        (report.from)
    };
    Ok(Page {
        lead,
        ..Page::of_section(
            Section::GOSSIP,
            command!("kubectl get --raw {}", path).to_string(),
            body,
        )
    })
}

fn row(member: &MemberReport) -> Markup {
    html! {
        tr {
            td {
                @if member.hub { (member.name) } @else {
                    a href=(link::cluster(&member.name)) { (member.name) }
                }
            }
            td { (graph::status(member)) }
            td.message { (chips(member)) }
            td {
                @if let Some(time) = member.round_trip_milliseconds { (format!("{time:.1} ms")) }
            }
            td {
                @if member.state == "Alive" {
                    a href=(link::query(&[("from", if member.hub { "" } else { &member.name })])) {
                        "Its view"
                    }
                }
            }
        }
    }
}

fn chips(member: &MemberReport) -> Markup {
    html! {
        div.tiles {
            @for (name, opinion) in graph::observers(member) {
                span.chip.status.(opinion.tone.class()) {
                    (name)
                    @if opinion.tone != Tone::Good { " " (opinion.text) }
                }
            }
        }
    }
}

/// The members that vouch for a cluster or vote against it. Empty if the user may not see them.
pub async fn observers(visit: &Visit, cluster: &str) -> Result<Markup> {
    const TITLE: &str = "Observers in the gossip";
    if !visit.rights("").await?.allow_path("get", PATH) {
        return Ok(Markup::default());
    }
    let report: FleetReport = match api::get(visit.client(), PATH).await {
        Ok(report) => report,
        Err(problem) => return Ok(card(TITLE, "", parts::problem(&problem))),
    };
    let Some(member) = report.members.iter().find(|it| it.name == cluster) else {
        let text = "This cluster is not a member. A cluster gossips only if it runs kogge agent.";
        return Ok(card(TITLE, "", parts::empty(text, "")));
    };
    let opinions = graph::observers(member);
    let around: Vec<_> =
        report.members.iter().filter(|it| opinions.contains_key(it.name.as_str())).collect();
    let vouching = opinions.values().filter(|it| it.tone == Tone::Good).count();
    let aside = html! {
        (graph::status(member))
        (vouching)
        " of "
        (opinions.len())
        " vouch for it"
    };
    Ok(card(
        TITLE,
        aside,
        html! {
            (graph::draw(member, &around, &[member]))
            footer { (chips(member)) }
        },
    ))
}
