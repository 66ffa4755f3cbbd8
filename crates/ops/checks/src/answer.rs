//! The answer to a question such as `who-can`: tables with rows that are folded over clusters.

use std::collections::BTreeMap;

use serde_json::{Map, Value, json};

use kogge_api::Kind;
use kogge_model::{terminal::printable, text::list};

use crate::{Cluster, Snapshot, Target, Unread};

/// The number of clusters that a cell names. JSON has all of them.
const NAMED_CLUSTERS: usize = 4;

/// The name of the hub in JSON. No cluster can have it.
const HUB: &str = "_hub";

#[derive(Debug, Clone)]
pub struct Answer {
    pub tables: Vec<Table>,
    /// The clusters that the tables lack, by reason. Clusters with unknown names have no place.
    pub gaps: BTreeMap<Unread, Places>,
    /// Sentences about influences that no API shows.
    pub limits: Vec<&'static str>,
    /// The number of clusters that were asked. `None` if the caller sees only some of them.
    clusters: Option<usize>,
}

#[derive(Debug, Clone)]
pub struct Table {
    /// The table's key in JSON.
    pub id: &'static str,
    pub title: String,
    /// The keys of the cells in JSON.
    pub columns: &'static [&'static str],
    /// The key is a rank for the order, and the cells.
    rows: BTreeMap<(u8, Vec<String>), Places>,
}

/// Names of clusters, and of the hub.
pub type Places = Vec<String>;

impl Table {
    pub(crate) fn new(id: &'static str, title: String, columns: &'static [&'static str]) -> Self {
        Self { id, title, columns, rows: BTreeMap::new() }
    }

    /// Add all rows of one cluster before those of the next.
    pub(crate) fn add(&mut self, cluster: &Cluster, rank: u8, cells: Vec<String>) {
        add_place(self.rows.entry((rank, cells)).or_default(), cluster);
    }

    pub fn rows(&self) -> impl Iterator<Item = (&[String], &Places)> {
        self.rows.iter().map(|((_, cells), places)| (cells.as_slice(), places))
    }

    pub fn is_empty(&self) -> bool {
        self.rows.is_empty()
    }
}

impl Answer {
    pub(crate) fn new(snapshot: &Snapshot, limits: &[&'static str]) -> Self {
        Self {
            tables: Vec::new(),
            gaps: snapshot.unlisted.iter().map(|it| (it.clone(), Places::new())).collect(),
            limits: limits.into(),
            clusters: snapshot.unlisted.is_none().then_some(snapshot.clusters.len()),
        }
    }

    pub(crate) fn add_gap(&mut self, cluster: &Cluster, unread: Unread) {
        add_place(self.gaps.entry(unread).or_default(), cluster);
    }

    /// Records a gap, and returns false, if a cluster lacks one of these kinds.
    pub(crate) fn require(&mut self, cluster: &Cluster, kinds: &[Kind]) -> bool {
        let Some(unread) = kinds.iter().find_map(|it| cluster.unread.get(it)) else { return true };
        self.add_gap(cluster, unread.clone());
        false
    }

    /// Returns a short text such as `hub, all 3 clusters`.
    pub fn places(&self, places: &Places) -> String {
        if places.is_empty() {
            return "other clusters".to_owned();
        }
        let (hub, clusters): (Vec<&str>, Vec<&str>) =
            places.iter().map(String::as_str).partition(|it| *it == HUB);
        let clusters = match clusters.len() {
            0 => None,
            count @ 2.. if Some(count) == self.clusters => Some(format!("all {count} clusters")),
            _ => Some(list(&clusters, NAMED_CLUSTERS)),
        };
        let hub = hub.first().map(|_| "hub".to_owned());
        hub.into_iter().chain(clusters).collect::<Vec<_>>().join(", ")
    }

    /// Returns one line for each gap and each limit.
    pub fn not_assessable(&self) -> Vec<String> {
        let gaps = self
            .gaps
            .iter()
            .map(|(it, places)| format!("{}: {} {}", self.places(places), it.reason, it.fix));
        gaps.chain(self.limits.iter().map(|it| (*it).to_owned())).collect()
    }

    pub fn json(&self) -> Value {
        // Programs that were written for 0.2 read the key `cure`.
        let gaps = self.gaps.iter().map(|(Unread { reason, fix }, places)| {
            json!({"clusters": places, "reason": reason, "fix": fix, "cure": fix})
        });
        let mut json = json!({"notAssessable": gaps.collect::<Value>(), "limits": self.limits});
        for table in &self.tables {
            let row = |(cells, places): (&[String], &Places)| {
                let cells =
                    table.columns.iter().zip(cells).map(|(key, it)| ((*key).to_owned(), json!(it)));
                cells.chain([("clusters".to_owned(), json!(places))]).collect::<Map<_, _>>()
            };
            json[table.id] = table.rows().map(row).collect();
        }
        json
    }

    /// Returns the tables that have rows. Control characters are escaped.
    pub fn text(&self) -> String {
        let mut text = String::new();
        for table in self.tables.iter().filter(|it| !it.is_empty()) {
            let header = table.columns.iter().chain(&["clusters"]).map(|it| it.to_uppercase());
            let rows = table.rows().map(|(cells, places)| {
                cells.iter().chain([&self.places(places)]).map(|it| printable(it)).collect()
            });
            let rows: Vec<Vec<String>> = [header.collect()].into_iter().chain(rows).collect();
            text += &format!(
                "{}:\n{}\n",
                printable(&table.title),
                kogge_model::text::Table {
                    indent: 2,
                    widest: 80,
                    ..kogge_model::text::Table::KUBECTL
                }
                .format(&rows)
            );
        }
        text += "Not assessable:\n";
        for line in self.not_assessable() {
            text += &format!("  {}\n", printable(&line));
        }
        text
    }
}

fn add_place(places: &mut Places, cluster: &Cluster) {
    let name = if cluster.target == Target::Hub { HUB } else { &cluster.name };
    if places.last().is_none_or(|it| it != name) {
        places.push(name.to_owned());
    }
}
