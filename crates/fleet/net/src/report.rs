//! Converts one member's view of the fleet into its report.

use kogge_api::gossip::{
    AmountReport, CapacityReport, FleetReport, LinkReport, MemberReport, ServicesReport,
};
use kogge_gossip::{Amount, Capacity, Health, MemberView, Micros, Name, View, Vote};

pub fn report(view: &View) -> FleetReport {
    FleetReport {
        from: view.from.to_string(),
        incarnation: view.incarnation,
        root: format!("{:032x}", view.root),
        local_health: view.local_health,
        members: view.members.iter().map(member).collect(),
    }
}

fn member(view: &MemberView) -> MemberReport {
    let link = |(from, vote): &(Name, Option<Vote>)| {
        Some(LinkReport { from: from.to_string(), vote: self::vote((*vote)?).to_owned() })
    };
    MemberReport {
        name: view.name.to_string(),
        state: view.state.name().to_owned(),
        health: health(view.health).to_owned(),
        capacity: (!view.hub).then(|| capacity(&view.capacity)),
        exported_services: ServicesReport {
            total: view.services.total,
            names: view.services.names.clone(),
        },
        dialable: (!view.reachability_unknown).then_some(view.dialable),
        hub: view.hub,
        kogge_version: (view.kogge != [0; 3])
            .then(|| view.kogge.map(|it| it.to_string()).join(".")),
        incarnation: view.incarnation,
        version: view.version,
        heard_seconds: view.silent_for.map(seconds),
        changed_seconds: seconds(view.unchanged_for),
        round_trip_milliseconds: view.round_trip.map(|it| seconds(it) * 1e3),
        vouchers: view.confirmed_by().map(ToString::to_string).collect(),
        links: view.observers.iter().filter_map(link).collect(),
    }
}

fn capacity(reported: &Capacity) -> CapacityReport {
    let amount = |it: Amount| AmountReport { total: it.total, used: it.used };
    CapacityReport {
        nodes: reported.nodes,
        ready_nodes: reported.ready,
        milli_cpu: amount(reported.cpu),
        memory_mebibytes: amount(reported.memory),
        pods: amount(reported.pods),
        extended: reported.extended.iter().map(|(name, it)| (name.clone(), amount(*it))).collect(),
        largest_fit: reported.largest_fit,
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
