//! Groups a bill into rows of whole cents.
//!
//! Cents are divided once, before any grouping: from a cluster to its namespaces, their workloads
//! and their resources. So each workload has the same cost in every grouping and with every filter.

use std::{cmp::Reverse, collections::BTreeMap};

use serde::{Serialize, Serializer};

use crate::{
    Bill, By, Cents, Change, Period, View,
    allocate::{Allocation, Rates},
    money::{Rate, divide},
    notes,
    savings::Advice,
    workload::Workload,
};

/// The key and the title of each part of a cost.
pub const PARTS: [(&str, &str); 7] = [
    ("cpu", "CPU"),
    ("memory", "Memory"),
    ("gpu", "GPU"),
    ("storage", "Storage"),
    ("loadBalancers", "Load balancers"),
    ("idle", "Idle"),
    ("controlPlane", "Control plane"),
];
const IDLE: usize = 5;
const CONTROL_PLANE: usize = 6;

/// A cost in the order of [`PARTS`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Cost(pub [Cents; 7]);

impl Cost {
    pub fn total(&self) -> Cents {
        Cents(self.0.iter().map(|it| it.0).sum())
    }

    pub fn idle(&self) -> Cents {
        self.0[IDLE]
    }

    /// The cost without idle and the control plane.
    pub fn workloads(&self) -> Cents {
        Cents(self.0[..IDLE].iter().map(|it| it.0).sum())
    }

    fn add(&mut self, more: &Self) {
        self.0.iter_mut().zip(more.0).for_each(|(sum, it)| sum.0 += it.0);
    }
}

impl Serialize for Cost {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let parts = PARTS.iter().map(|(name, _)| *name).zip(self.0);
        serializer.collect_map(parts.chain([("total", self.total())]))
    }
}

/// The subject of a row. Rows are sorted in this order, and then by cost.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(tag = "type", rename_all = "camelCase")]
pub enum Subject {
    Cluster { cluster: String },
    Namespace { namespace: String },
    Workload { namespace: String, workload: String },
    OtherNamespaces,
    Idle,
    ControlPlane,
    Unread { cluster: String },
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Row {
    #[serde(flatten)]
    pub subject: Subject,
    /// `None` for a cluster that could not be read.
    #[serde(rename = "cents")]
    pub cost: Option<Cost>,
}

/// Lower requests for a container, and their effect.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Saving {
    pub namespace: String,
    pub workload: String,
    pub container: String,
    pub clusters: Vec<String>,
    pub cents: Cents,
    pub changes: Vec<Change>,
    pub instruction: String,
    pub command: Option<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Report {
    pub by: By,
    pub per: Period,
    pub currency: String,
    /// The source of the prices. `None` stands for OpenCost's defaults.
    pub prices: Option<String>,
    /// The total lacks no cluster, volume or load balancer.
    pub complete: bool,
    #[serde(rename = "cents")]
    pub total: Cost,
    /// The price of the amounts by which pods exceed their nodes. It is not part of the total.
    #[serde(rename = "overAllocatedCents")]
    pub over_allocated: Cents,
    pub rows: Vec<Row>,
    /// The largest saving is first.
    pub savings: Vec<Saving>,
    /// Sentences on the meaning of the amounts.
    pub notes: Vec<String>,
    /// Sentences on the limits of the savings.
    pub saving_notes: Vec<String>,
    pub warnings: Vec<String>,
}

impl Bill {
    pub fn report(&self, view: &View) -> Report {
        let mut costs = BTreeMap::<Subject, Cost>::new();
        let mut unread = Vec::new();
        let mut total = Cost::default();
        let mut over_allocated = 0;
        for (name, allocation) in self.clusters.iter().filter(|(name, _)| view.has(name)) {
            let Ok(allocation) = allocation else {
                unread.push(Row { subject: Subject::Unread { cluster: name.clone() }, cost: None });
                continue;
            };
            over_allocated += view.per.cents(allocation.over_allocated).0;
            for (subject, cost) in rows(name, allocation, view) {
                total.add(&cost);
                costs.entry(subject).or_default().add(&cost);
            }
        }
        let (rest, mut own): (Vec<_>, Vec<_>) =
            costs.into_iter().partition(|(subject, _)| *subject >= Subject::OtherNamespaces);
        own.sort_by_key(|(_, cost)| Reverse(cost.total()));
        let rows = own.into_iter().chain(rest.into_iter().filter(|(_, cost)| cost.total().0 > 0));
        let rows = rows.map(|(subject, cost)| Row { subject, cost: Some(cost) }).chain(unread);
        let mut savings: Vec<_> = self.advice.iter().filter_map(|it| saving(it, view)).collect();
        savings.sort_by_key(|it| Reverse(it.cents));
        Report {
            by: view.by,
            per: view.per,
            currency: self.currency.clone(),
            prices: self.source.clone(),
            complete: notes::is_complete(self, view),
            total,
            over_allocated: Cents(over_allocated),
            rows: rows.collect(),
            notes: notes::notes(self, view.per),
            saving_notes: if savings.is_empty() { Vec::new() } else { notes::on_savings(self) },
            savings,
            warnings: notes::warnings(self, view),
        }
    }
}

/// Returns the costs of one cluster. A subject may occur several times.
fn rows(cluster: &str, allocation: &Allocation, view: &View) -> Vec<(Subject, Cost)> {
    let workloads: Vec<_> = allocation.workloads.iter().collect();
    let namespaces: Vec<_> =
        workloads.chunk_by(|(a, _), (b, _)| a.namespace == b.namespace).collect();
    let sum = |(_, rates): &(&Workload, &Rates)| rates.iter().sum::<Rate>();
    let mut weights = vec![allocation.idle.iter().sum(), allocation.control_plane];
    weights.extend(namespaces.iter().map(|it| it.iter().map(sum).sum::<Rate>()));
    let shares = divide(view.per.cents(weights.iter().sum()).0, &weights);
    let own = || Subject::Cluster { cluster: cluster.to_owned() };
    let has_columns = view.by == By::Cluster && view.namespace.is_none();
    let mut rows = Vec::new();
    for (subject, part, cents) in
        [(Subject::Idle, IDLE, shares[0]), (Subject::ControlPlane, CONTROL_PLANE, shares[1])]
    {
        let mut cost = Cost::default();
        cost.0[part] = Cents(cents);
        rows.push((if has_columns { own() } else { subject }, cost));
    }
    for (members, cents) in namespaces.iter().zip(&shares[2..]) {
        let shares = divide(*cents, &members.iter().map(sum).collect::<Vec<_>>());
        for ((workload, rates), cents) in members.iter().zip(shares) {
            let mut cost = Cost::default();
            cost.0.iter_mut().zip(divide(cents, *rates)).for_each(|(part, it)| part.0 = it);
            let namespace = workload.namespace.clone();
            let subject = match view.by {
                _ if !is_selected(workload, view) => Subject::OtherNamespaces,
                By::Cluster => own(),
                By::Namespace => Subject::Namespace { namespace },
                By::Workload => Subject::Workload { namespace, workload: workload.to_string() },
            };
            rows.push((subject, cost));
        }
    }
    rows
}

fn is_selected(workload: &Workload, view: &View) -> bool {
    view.namespace.as_ref().is_none_or(|it| *it == workload.namespace)
}

fn saving(advice: &Advice, view: &View) -> Option<Saving> {
    let selected = || advice.rates.iter().filter(|(cluster, _)| view.has(cluster));
    let cents = view.per.cents(selected().map(|(_, rate)| rate).sum());
    (cents.0 > 0 && is_selected(&advice.workload, view)).then(|| Saving {
        namespace: advice.workload.namespace.clone(),
        workload: advice.workload.to_string(),
        container: advice.container.clone(),
        clusters: selected().map(|(cluster, _)| cluster.clone()).collect(),
        cents,
        changes: advice.changes.clone(),
        instruction: advice.instruction.clone(),
        command: advice.command.clone(),
    })
}
