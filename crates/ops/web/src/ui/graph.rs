//! The gossip as a graph: members on a circle, with a line between each member and its observers.

use std::{collections::BTreeMap, f64::consts::TAU};

use kogge_api::{condition, gossip::MemberReport};
use maud::{Markup, html};

use crate::{
    link,
    rows::{Status, Tone},
    text::shorten,
};

/// More names than this would overlap. Then only members with a problem have one.
const MAX_LABELS: usize = 24;
/// A larger graph has only every second or third healthy member.
pub const MAX_MEMBERS: usize = 300;

type Point = (f64, f64);

pub fn status(member: &MemberReport) -> Status {
    match (member.state.as_str(), member.health.as_str()) {
        ("Alive", "Serving") => Status::new(Tone::Good, "alive"),
        ("Alive", health) => Status::new(Tone::Warn, format!("alive, {}", health.to_lowercase())),
        ("Suspect", _) => Status::new(Tone::Warn, "suspect"),
        (condition::DEAD, _) => Status::new(Tone::Bad, "dead"),
        (state, _) => Status::new(Tone::Idle, state.to_lowercase()),
    }
}

pub fn vote(vote: &str) -> Status {
    match vote {
        "Down" => Status::new(Tone::Bad, "finds it down"),
        "Cut" => Status::new(Tone::Warn, "reaches it only through others"),
        "OneWay" => Status::new(Tone::Warn, "gets no replies"),
        _ => Status::new(Tone::Good, "vouches"),
    }
}

/// Returns the observers of a member, each with its opinion.
pub fn observers(member: &MemberReport) -> BTreeMap<&str, Status> {
    let vouchers = member.vouchers.iter().map(|it| (it.as_str(), vote("Reached")));
    vouchers.chain(member.links.iter().map(|it| (it.from.as_str(), vote(&it.vote)))).collect()
}

/// Draws `around` on a circle about `centre`, with lines for the observers of `observed`.
pub fn draw(centre: &MemberReport, around: &[&MemberReport], observed: &[&MemberReport]) -> Markup {
    let step = around.len().div_ceil(MAX_MEMBERS).max(1);
    let is_drawn =
        |(index, it): &(usize, &&MemberReport)| index % step == 0 || status(it).tone.is_problem();
    let around: Vec<_> =
        around.iter().enumerate().filter(is_drawn).map(|(_, member)| *member).collect();
    let count = f64::from(u32::try_from(around.len()).unwrap_or(u32::MAX));
    let radius = (count * 14.0).clamp(110.0, 250.0);
    let mut points = BTreeMap::from([(centre.name.as_str(), (0.0, 0.0))]);
    for (index, it) in (0_u32..).zip(&around) {
        let angle = TAU * f64::from(index) / count;
        points.insert(&it.name, ((radius * angle.sin()).round(), (-radius * angle.cos()).round()));
    }
    let is_dense = around.len() > MAX_LABELS;
    let size = (650.0 / count).clamp(2.0, 11.0).round();
    let width = radius + 130.0;
    let height = radius + 40.0;
    html! {
        svg .graph
            .dense[is_dense]
            viewBox={ (-width) " " (-height) " " (2.0 * width) " " (2.0 * height) }
            width=(2.0 * width)
            aria-hidden="true"
        {
            @for (tone, path) in lines(observed, &points, is_dense) {
                path.(tone.class()) d=(path) {}
            }
            @for it in around { (member(it, points[it.name.as_str()], size, !is_dense)) }
            (member(centre, (0.0, 0.0), 15.0, true))
        }
    }
}

/// Returns one SVG path for each tone. A line shows the worse opinion of its two members.
fn lines(
    observed: &[&MemberReport],
    points: &BTreeMap<&str, Point>,
    is_dense: bool,
) -> BTreeMap<Tone, String> {
    let mut pairs = BTreeMap::new();
    for member in observed {
        for (observer, opinion) in observers(member) {
            let pair = (observer.min(&member.name), observer.max(&member.name));
            let tone = pairs.entry(pair).or_insert(opinion.tone);
            *tone = opinion.tone.max(*tone);
        }
    }
    let mut paths = BTreeMap::<Tone, String>::new();
    let bend = if is_dense { 0.25 } else { 0.5 };
    for ((from, to), tone) in pairs {
        if let (Some(&(from_x, from_y)), Some(&(to_x, to_y))) = (points.get(from), points.get(to)) {
            let x = (from_x + to_x) * bend;
            let y = (from_y + to_y) * bend;
            let curve = format!("M{from_x} {from_y}Q{x:.0} {y:.0} {to_x} {to_y}");
            paths.entry(tone).or_default().push_str(&curve);
        }
    }
    paths
}

/// The table beside the graph has the same links for the keyboard.
fn member(member: &MemberReport, (x, y): Point, size: f64, has_label: bool) -> Markup {
    let tone = status(member).tone;
    let size = if tone.is_problem() { size.max(6.0) } else { size };
    let (anchor, (label_x, label_y)) = match x {
        20.0.. => ("start", (x + size + 6.0, y + 4.0)),
        ..-20.0 => ("end", (x - size - 6.0, y + 4.0)),
        _ => ("middle", (x, if y < 0.0 { y - size - 8.0 } else { y + size + 16.0 })),
    };
    html! {
        a.(tone.class()).hub[member.hub] href=[(!member.hub).then(|| link::cluster(&member.name))] tabindex="-1" {
            title { (member.name) }
            circle cx=(x) cy=(y) r=(size) {}
            @if has_label || tone.is_problem() {
                text x=(label_x) y=(label_y) text-anchor=(anchor) {
                    @if member.hub { "hub" } @else { (shorten(&member.name, 15)) }
                }
            }
        }
    }
}
