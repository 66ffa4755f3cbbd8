//! The columns of a matrix: one for each cluster, or one for each value of a label of the clusters.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use kogge_model::text::count;
use kogge_why::foreign::OUTSIDE;
use maud::{Markup, Render, html};

use super::{Paged, form};
use crate::{
    data::Visit,
    rows::{Cluster, Tone},
    text::{matches, natural},
};

const MAX_COLUMNS: usize = 6;

/// If the clusters do not fit, the first of these labels that divides them makes the groups.
const USUAL: [&str; 5] = ["env", "environment", "stage", "region", "provider"];

const NO_GROUPS: &str = "none";
/// Stands for a missing label. No label has this value.
const NO_VALUE: &str = "-";

pub struct Column {
    pub title: String,
    pub clusters: Vec<String>,
    /// The link that opens a group. `None` for a single cluster.
    pub group: Option<String>,
}

pub struct Columns {
    all: Vec<Column>,
    /// The label of the groups, also while one of them is open.
    label: String,
    /// The labels that divide the clusters.
    choices: Vec<String>,
}

impl Columns {
    /// `cells` has the cluster and the tone of each cell. The parameters are `cluster`, `group` and `in`.
    pub fn of<'a>(
        visit: &Visit,
        fleet: &[Arc<Cluster>],
        cells: impl Iterator<Item = (&'a str, Tone)>,
    ) -> Self {
        let mut ranks = BTreeMap::<&str, u8>::new();
        for (name, tone) in cells.filter(|(name, _)| matches(visit.param("cluster"), name)) {
            let rank = ranks.entry(name).or_insert(u8::MAX);
            *rank = tone.rank().min(*rank);
        }
        let shown = fleet.iter().filter(|it| ranks.contains_key(it.name.as_str()));
        let shown: BTreeMap<&str, &Cluster> = shown.map(|it| (it.name.as_str(), &**it)).collect();
        let choices = dividing_labels(&shown);
        let usual = USUAL.into_iter().find(|usual| choices.iter().any(|it| it == usual));
        let label = match visit.param("group") {
            "" => usual.filter(|_| ranks.len() > MAX_COLUMNS).unwrap_or(NO_GROUPS),
            chosen => chosen,
        };
        let value = |name: &str| {
            let found = shown.get(name).map(|it| it.property(label));
            found.filter(|it| !it.is_empty()).unwrap_or(NO_VALUE)
        };
        let open = if label == NO_GROUPS { "" } else { visit.param("in") };
        let is_grouped = label != NO_GROUPS && open.is_empty();
        let mut members = BTreeMap::<&str, Vec<&str>>::new();
        for name in ranks.keys().filter(|it| open.is_empty() || open == value(it)) {
            members.entry(if is_grouped { value(name) } else { name }).or_default().push(name);
        }
        let mut members = Vec::from_iter(members);
        // While all columns fit, each keeps its place.
        let is_paged = members.len() > MAX_COLUMNS;
        let rank = |names: &[&str]| names.iter().map(|it| ranks[it]).min().filter(|_| is_paged);
        members.sort_by_cached_key(|(title, names)| {
            (*names == [OUTSIDE], rank(names), natural(title))
        });
        let column = |(title, names): (&str, Vec<&str>)| Column {
            title: if title == NO_VALUE { format!("no {label}") } else { title.to_owned() },
            clusters: names.into_iter().map(str::to_owned).collect(),
            group: is_grouped.then(|| visit.params.with(&[("group", label), ("in", title)])),
        };
        Self { all: members.into_iter().map(column).collect(), label: label.to_owned(), choices }
    }

    pub fn page<'a>(&'a self, visit: &'a Visit) -> Paged<'a, Column> {
        let is_grouped = self.all.iter().any(|it| it.group.is_some());
        let name = if is_grouped { "groups" } else { "clusters" };
        Paged::of(&visit.params, name, &self.all, MAX_COLUMNS)
    }

    /// The field of a filter that chooses the label, and the link that closes an open group.
    pub fn field(&self, visit: &Visit) -> Markup {
        let mut options = vec![(NO_GROUPS, "No groups".to_owned())];
        let chosen = Some(&self.label).filter(|it| *it != NO_GROUPS);
        let labels: BTreeSet<&String> = self.choices.iter().chain(chosen).collect();
        options.extend(labels.into_iter().map(|it| (it.as_str(), format!("By {it}"))));
        let open = visit.param("in");
        html! {
            @if options.len() > 1 { (form::select("group", "Groups", &self.label, &options)) }
            @if chosen.is_some() && !open.is_empty() {
                a.chip href=(visit.params.with(&[("in", "")])) title="Show all groups" {
                    (self.label) "=" (open) " ×"
                }
            }
        }
    }
}

/// The heading.
impl Render for Column {
    fn render(&self) -> Markup {
        html! {
            @if let Some(link) = &self.group {
                a href=(link) { (self.title) }
                small { (count(self.clusters.len(), "cluster")) }
            } @else { (self.title) }
        }
    }
}

/// The labels with several values, of which at least one is shared.
fn dividing_labels(clusters: &BTreeMap<&str, &Cluster>) -> Vec<String> {
    let labels = clusters.values().flat_map(|it| it.labels.keys()).map(String::as_str);
    let labels: BTreeSet<&str> = labels.chain(["region", "provider"]).collect();
    let divides = |label: &&str| {
        let values: BTreeSet<&str> = clusters.values().map(|it| it.property(label)).collect();
        (2..clusters.len()).contains(&values.len())
    };
    labels.into_iter().filter(divides).take(50).map(str::to_owned).collect()
}
