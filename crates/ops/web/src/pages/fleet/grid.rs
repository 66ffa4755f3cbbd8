//! A cell for each cluster. The cells shrink from cards to tiles to squares as the fleet grows.

use std::collections::BTreeMap;

use kogge_model::text::count;
use maud::{Markup, html};

use super::Cell;
use crate::{
    link,
    rows::Tone,
    ui::parts::{self, card, gauge},
};

const MAX_CARDS: usize = 8;
const MAX_TILES: usize = 60;

const LEGEND: [(Tone, &str); 4] = [
    (Tone::Good, "healthy"),
    (Tone::Idle, "joining"),
    (Tone::Warn, "with problems"),
    (Tone::Bad, "not ready"),
];

/// Cards have all facts of their clusters. Smaller cells have them in `table`.
pub(super) fn grid(cells: &[Cell<'_>], may_join: bool, table: &Markup) -> Markup {
    if cells.is_empty() {
        let join = if may_join { "kogge join NAME --cluster-kubeconfig FILE" } else { "" };
        return card("Clusters", "", parts::empty("The fleet has no cluster yet.", join));
    }
    if cells.len() <= MAX_CARDS {
        return html! {
            div.cards {
                @for it in cells { (large(it)) }
            }
        };
    }
    let mut regions = BTreeMap::<&str, Vec<&Cell<'_>>>::new();
    for it in cells {
        regions.entry(&it.cluster.region).or_default().push(it);
    }
    let body = html! {
        @for (region, members) in regions {
            div.region {
                h3 {
                    @if region.is_empty() { "no region" } @else { (region) }
                    small { (members.len()) }
                }
                @if cells.len() <= MAX_TILES { (tiles(&members)) } @else { (squares(&members)) }
            }
        }
    };
    card(
        "Clusters by region",
        legend(cells),
        html! {
            div.regions { (body) }
            (table)
        },
    )
}

fn legend(cells: &[Cell<'_>]) -> Markup {
    html! {
        @for (tone, text) in LEGEND {
            @let count = cells.iter().filter(|it| it.status.tone == tone).count();
            @if count > 0 { (parts::status(tone, format!("{count} {text}"))) }
        }
    }
}

fn large(Cell { cluster, workloads, status }: &Cell<'_>) -> Markup {
    let healthy = workloads.iter().filter(|it| **it == Tone::Good).count();
    html! {
        a.card.cluster.down[cluster.status.tone == Tone::Bad] href=(link::cluster(&cluster.name)) {
            div {
                b { (cluster.name) }
                (status)
            }
            p.facts {
                @for it in [&cluster.region, &cluster.provider, &cluster.version] {
                    span { (it) }
                }
            }
            @if cluster.lacks_figures() {
                p.facts { "Its nodes and its usage are unknown." }
            } @else {
                p.facts {
                    span { (count(cluster.nodes.total, "node")) }
                    span { (count(cluster.pods.used, "pod")) }
                }
                dl {
                    dt { "CPU" }
                    dd { (gauge(cluster.milli_cpu)) }
                    dt { "Memory" }
                    dd { (gauge(cluster.memory_bytes)) }
                    dt { "Workloads" }
                    dd.gauge {
                        (parts::tone_bar(workloads.iter().copied()))
                        span { (healthy) "/" (workloads.len()) }
                    }
                }
            }
        }
    }
}

fn tiles(cells: &[&Cell<'_>]) -> Markup {
    html! {
        div.tiles {
            @for it in cells {
                a   .chip
                    .status
                    .(it.status.tone.class())
                    href=(link::cluster(&it.cluster.name))
                    title=(it.status.text)
                { (it.cluster.name) }
            }
        }
    }
}

/// The table has the same links for keyboards and screen readers. A healthy square has no class, to
/// keep a page with a thousand of them small.
fn squares(cells: &[&Cell<'_>]) -> Markup {
    html! {
        div.squares aria-hidden="true" {
            @for Cell { cluster, status, .. } in cells {
                @let class = (status.tone != Tone::Good)
                    .then(|| format!("status {}", status.tone.class()));
                a   class=[&class]
                    href=(link::cluster(&cluster.name))
                    tabindex="-1"
                    title={
                        (cluster.name)
                        @if class.is_some() { ": " (status.text) }
                    } {}
            }
        }
    }
}
