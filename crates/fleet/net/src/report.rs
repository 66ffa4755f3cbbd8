//! Converts one member's view of the fleet into its report.

use kogge_api::gossip::{
    AmountReport, CapacityReport, FleetReport, LinkReport, MemberReport, ServicesReport,
};
use kogge_gossip::{Amount, Capacity, Health, MemberView, Micros, Name, State, View, Vote};

pub fn report(view: &View) -> FleetReport {
    FleetReport {
        from: view.from.to_string(),
        incarnation: view.incarnation,
        root: format!("{:032x}", view.root),
        local_health: view.local_health,
        members: view.members.iter().map(member).collect(),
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
        exported_services: ServicesReport {
            total: it.services.total,
            names: it.services.names.clone(),
        },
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
