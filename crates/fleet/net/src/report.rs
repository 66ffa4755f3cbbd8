//! One member's view of the fleet as JSON, for `kogge gossip` and for other programs.

use std::collections::BTreeMap;

use kogge_gossip::{
    Amount, Capacity, Health, MemberView, Micros, Name, Services, State, View, Vote,
};
use serde::{Deserialize, Serialize};

/// The view of the member `from`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct FleetReport {
    pub from: String,
    pub incarnation: u64,
    /// The hash of the member's table, in hex. Equal tables have equal hashes.
    pub root: String,
    /// The health of `from` itself, from 0 (good) to 3 (bad).
    pub local_health: u8,
    pub members: Vec<MemberReport>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct MemberReport {
    pub name: String,
    /// `Alive`, `Suspect`, `Dead`, `Left` or `Removed`
    pub state: String,
    /// The health that the member reports: `Serving`, `Degraded`, `Down` or `Left`
    pub health: String,
    /// The capacity that the member reports. Absent for a hub.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub capacity: Option<CapacityReport>,
    #[serde(default, skip_serializing_if = "ServicesReport::is_empty")]
    pub exported_services: ServicesReport,
    /// Whether others can open links to it. Absent until the member has found out.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub dialable: Option<bool>,
    pub hub: bool,
    /// The version of kogge that the member runs, such as `0.1.0`. Absent if it reports none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub kogge_version: Option<String>,
    pub incarnation: u64,
    pub version: u64,
    /// The time since `from` received a frame from it. Absent if the two have no link.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub heard_seconds: Option<f64>,
    /// The time since the member last changed its own records.
    pub changed_seconds: f64,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub round_trip_milliseconds: Option<f64>,
    /// Its observers that do not vote against it.
    pub vouchers: Vec<String>,
    /// The votes of its observers.
    pub links: Vec<LinkReport>,
}

/// The capacity of a cluster, rounded to steps of 5 %.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct CapacityReport {
    pub nodes: u64,
    pub ready_nodes: u64,
    pub milli_cpu: AmountReport,
    pub memory_mebibytes: AmountReport,
    pub pods: AmountReport,
    /// Other resources by name, such as GPUs. Only the first few.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub extended: BTreeMap<String, AmountReport>,
    /// The number of pods that still fit on the nodes, by size: entry `i` is for pods of 2^i times
    /// 250m CPU and 512 MiB.
    pub largest_fit: [u16; 8],
}

/// The total of a resource, and the part that pods request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AmountReport {
    pub total: u64,
    pub used: u64,
}

/// Services that a cluster exports to the others.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ServicesReport {
    pub total: u64,
    /// `namespace/name`, sorted. Only the first ones if there are too many to gossip.
    pub names: Vec<String>,
}

impl ServicesReport {
    fn is_empty(&self) -> bool {
        self.total == 0
    }
}

impl From<&Services> for ServicesReport {
    fn from(it: &Services) -> Self {
        Self { total: it.total, names: it.names.clone() }
    }
}

/// One observer's vote on a member.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct LinkReport {
    pub from: String,
    /// - `Down`: neither the observer nor the observers that it asked reach the member.
    /// - `Cut`: others reach the member, the observer does not.
    /// - `OneWay`: the observer receives frames from the member, but no replies.
    /// - `Reached`: the observer reaches the member, although others do not.
    #[serde(rename = "word")]
    pub vote: String,
}

impl From<View> for FleetReport {
    fn from(view: View) -> Self {
        Self {
            from: view.from.to_string(),
            incarnation: view.incarnation,
            root: format!("{:032x}", view.root),
            local_health: view.local_health,
            members: view.members.iter().map(member).collect(),
        }
    }
}

fn member(it: &MemberView) -> MemberReport {
    let link = |(from, vote): &(Name, Option<Vote>)| {
        Some(LinkReport { from: from.to_string(), vote: self::vote((*vote)?).to_owned() })
    };
    MemberReport {
        name: it.name.to_string(),
        state: state(it.state).to_owned(),
        health: health(it.health).to_owned(),
        capacity: (!it.hub).then(|| capacity(&it.capacity)),
        exported_services: (&it.services).into(),
        dialable: (!it.reachability_unknown).then_some(it.dialable),
        hub: it.hub,
        kogge_version: (it.kogge != [0; 3]).then(|| it.kogge.map(|it| it.to_string()).join(".")),
        incarnation: it.incarnation,
        version: it.version,
        heard_seconds: it.silent_for.map(seconds),
        changed_seconds: seconds(it.unchanged_for),
        round_trip_milliseconds: it.round_trip.map(|it| seconds(it) * 1e3),
        vouchers: it.confirmed_by().map(ToString::to_string).collect(),
        links: it.observers.iter().filter_map(link).collect(),
    }
}

fn capacity(it: &Capacity) -> CapacityReport {
    let amount = |it: Amount| AmountReport { total: it.total, used: it.used };
    CapacityReport {
        nodes: it.nodes,
        ready_nodes: it.ready,
        milli_cpu: amount(it.cpu),
        memory_mebibytes: amount(it.memory),
        pods: amount(it.pods),
        extended: it.extended.iter().map(|(name, it)| (name.clone(), amount(*it))).collect(),
        largest_fit: it.largest_fit,
    }
}

fn state(state: State) -> &'static str {
    match state {
        State::Alive => "Alive",
        State::Suspect => "Suspect",
        State::Dead => "Dead",
        State::Left => "Left",
        State::Removed => "Removed",
    }
}

fn health(health: Health) -> &'static str {
    match health {
        Health::Serving => "Serving",
        Health::Degraded => "Degraded",
        Health::Down => "Down",
        Health::Left => "Left",
    }
}

fn vote(vote: Vote) -> &'static str {
    match vote {
        Vote::Reached => "Reached",
        Vote::Cut => "Cut",
        Vote::OneWay => "OneWay",
        Vote::Down => "Down",
    }
}

fn seconds(micros: Micros) -> f64 {
    std::time::Duration::from_micros(micros).as_secs_f64()
}
