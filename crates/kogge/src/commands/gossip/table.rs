//! Formats a gossip report as a table.

use kogge_api::gossip::{
    AmountReport, CapacityReport, FleetReport, MIN_DIALABLE, MemberReport, ServicesReport,
};
use kogge_gossip::State;
use kogge_model::{
    names::is_hub,
    text::{self, count},
};

const NARROW: [&str; 7] =
    ["NAME", "STATE", "HEALTH", "INCARNATION", "LAST SEEN", "ROUND TRIP", "CONFIRMED BY"];
const WIDE: [&str; 7] =
    ["NODES", "FREE CPU", "FREE MEMORY", "EXPORTS", "VERSION", "CHANGED", "OBSERVED BY"];

pub(super) fn table(report: &FleetReport, wide: bool) -> String {
    let mut rows: Vec<Vec<String>> = Vec::new();
    let head = NARROW.iter().chain(WIDE.iter().filter(|_| wide));
    rows.push(head.map(ToString::to_string).collect());
    rows.extend(report.members.iter().map(|it| row(it, report, wide)));
    text::table(&rows)
}

/// Returns the notes below the table, or an empty text.
pub(super) fn advice(report: &FleetReport) -> String {
    let is_lost = |it: &MemberReport| !it.hub && it.state == State::Dead.name();
    let lost = if report.members.iter().any(is_lost) {
        "\nThe states are those of the agents. A cluster can outlive its agent, and the hub's vote \
         alone moves no workload.\nTo see which clusters have failed: kogge failover status\n"
    } else {
        ""
    };
    lost.to_owned() + &port_advice(report)
}

/// Returns advice if too few agents can observe each other.
fn port_advice(report: &FleetReport) -> String {
    let clusters = || report.members.iter().filter(|it| !it.hub && it.state == "Alive");
    let closed = clusters().filter(|it| it.dialable == Some(false)).count();
    let all = clusters().count();
    if all - closed >= MIN_DIALABLE.min(all) {
        return String::new();
    }
    format!(
        "\nOther members cannot connect to {closed} of {}. A cluster that only the hub observes \
         fails over after five minutes,\nand no failure is detected while the hub is down. Open the \
         gossip port of at least {}, or set an address\nthat others can connect to: kogge agent \
         --gossip-advertise HOST:PORT\n",
        count(all, "cluster"),
        count(MIN_DIALABLE.min(all), "agent")
    )
}

/// Failover does not count the hub's vote. So a cluster without another one is only unreachable.
fn state(member: &MemberReport) -> &str {
    let mut voters = member.links.iter().filter(|it| it.vote == "Down");
    let is_by_hub_alone = voters.clone().next().is_some() && voters.all(|it| is_hub(&it.from));
    if member.state == State::Dead.name() && is_by_hub_alone {
        "Unreachable"
    } else {
        &member.state
    }
}

fn row(member: &MemberReport, report: &FleetReport, wide: bool) -> Vec<String> {
    let name = if member.hub { format!("{} (hub)", member.name) } else { member.name.clone() };
    let is_self = member.name == report.from;
    let last_seen = match member.heard_seconds {
        _ if is_self => "(this member)".to_owned(),
        Some(seconds) => format!("{} ago", age(seconds)),
        None => "by others".to_owned(),
    };
    let round_trip =
        member.round_trip_milliseconds.map_or("-".to_owned(), |it| format!("{it:.1} ms"));
    let vouchers =
        if member.vouchers.is_empty() { "-".to_owned() } else { member.vouchers.join(",") };
    let mut cells = vec![
        name,
        state(member).to_owned(),
        member.health.clone(),
        member.incarnation.to_string(),
        last_seen,
        round_trip,
        vouchers,
    ];
    if wide {
        cells.extend(capacity(member.capacity.as_ref()));
        cells.push(exports(&member.exported_services));
        let links = member.links.iter().map(|it| format!("{}: {}", it.from, describe(&it.vote)));
        let links: Vec<String> = links.collect();
        cells.push(member.version.to_string());
        cells.push(format!("{} ago", age(member.changed_seconds)));
        cells.push(if links.is_empty() { "-".to_owned() } else { links.join("; ") });
    }
    cells
}

/// Returns the ready nodes of all nodes, and the CPU and memory that no pod has requested.
fn capacity(capacity: Option<&CapacityReport>) -> [String; 3] {
    let Some(it) = capacity else { return ["-", "-", "-"].map(str::to_owned) };
    let free = |amount: AmountReport| amount.total.saturating_sub(amount.used);
    [
        format!("{}/{}", it.ready_nodes, it.nodes),
        (free(it.milli_cpu) / 1_000).to_string(),
        format!("{} GiB", free(it.memory_mebibytes) / 1_024),
    ]
}

/// Returns the names of up to three exported services, or the number of services.
fn exports(services: &ServicesReport) -> String {
    match services.total {
        0 => "-".to_owned(),
        1..=3 => services.names.join(","),
        many => format!("{many} services"),
    }
}

fn describe(vote: &str) -> &str {
    match vote {
        "Down" => "unreachable",
        "Cut" => "reachable by others only",
        "OneWay" => "sends, but does not answer",
        "Reached" => "reachable",
        other => other,
    }
}

#[expect(clippy::cast_possible_truncation, reason = "an age is shown in whole units")]
fn age(seconds: f64) -> String {
    if seconds < 10.0 { format!("{seconds:.1}s") } else { text::age(seconds as i64) }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use kogge_api::gossip::LinkReport;

    use super::*;

    fn member(name: &str) -> MemberReport {
        MemberReport {
            name: name.to_owned(),
            state: "Alive".to_owned(),
            health: "Serving".to_owned(),
            capacity: None,
            exported_services: ServicesReport::default(),
            dialable: Some(true),
            hub: false,
            kogge_version: None,
            incarnation: 3,
            version: 7,
            heard_seconds: Some(0.42),
            changed_seconds: 200.0,
            round_trip_milliseconds: Some(0.31),
            vouchers: vec!["eu".to_owned(), "us".to_owned()],
            links: Vec::new(),
        }
    }

    #[test]
    fn unreachable_agents_lead_to_advice() {
        let fleet = |dialable: [Option<bool>; 4]| {
            let members = dialable.map(|dialable| MemberReport { dialable, ..member("eu") });
            let hub = MemberReport { hub: true, ..member("hub-1") };
            let members = members.into_iter().chain([hub]).collect();
            let from = "hub-1".to_owned();
            advice(&FleetReport {
                from,
                incarnation: 1,
                root: String::new(),
                local_health: 0,
                members,
            })
        };
        let open = Some(true);
        let closed = Some(false);
        assert_eq!(fleet([open, open, closed, open]), "");
        assert_eq!(fleet([open, None, closed, None]), "", "not known yet");
        let advice = fleet([open, open, closed, closed]);
        assert!(
            advice.contains("2 of 4 clusters") && advice.contains("at least 3 agents"),
            "{advice}"
        );
    }

    fn alone(member: MemberReport) -> FleetReport {
        let from = "hub-1".to_owned();
        let root = String::new();
        FleetReport { from, incarnation: 1, root, local_health: 0, members: vec![member] }
    }

    #[test]
    fn advice_for_one_agent_has_no_plural() {
        let advice = advice(&alone(MemberReport { dialable: Some(false), ..member("eu") }));
        for part in ["1 of 1 cluster.", "after five minutes", "at least 1 agent,"] {
            assert!(advice.contains(part), "{advice}");
        }
    }

    #[test]
    fn cluster_that_only_the_hub_votes_down_is_unreachable() {
        for (voter, want) in [("hub-1", " Unreachable "), ("us", " Dead ")] {
            let links = vec![LinkReport { from: voter.to_owned(), vote: "Down".to_owned() }];
            let report = alone(MemberReport { state: "Dead".to_owned(), links, ..member("eu") });
            assert!(table(&report, false).contains(want));
            assert!(advice(&report).contains("kogge failover status"));
        }
    }

    #[test]
    fn report_is_formatted_as_a_table() {
        let hub = MemberReport {
            hub: true,
            heard_seconds: None,
            round_trip_milliseconds: None,
            vouchers: Vec::new(),
            ..member("hub-1")
        };
        let capacity = CapacityReport {
            nodes: 4,
            ready_nodes: 3,
            milli_cpu: AmountReport { total: 16_000, used: 4_100 },
            memory_mebibytes: AmountReport { total: 65_536, used: 32_768 },
            pods: AmountReport { total: 440, used: 12 },
            extended: BTreeMap::new(),
            largest_fit: [0; 8],
        };
        let links = vec![LinkReport { from: "us".to_owned(), vote: "OneWay".to_owned() }];
        let exported_services = ServicesReport { total: 1, names: vec!["shop/web".to_owned()] };
        let asia =
            MemberReport { links, exported_services, capacity: Some(capacity), ..member("asia") };
        let report = FleetReport {
            from: "hub-1".to_owned(),
            incarnation: 3,
            root: String::new(),
            local_health: 0,
            members: vec![hub, asia],
        };
        let narrow = "\
NAME          STATE   HEALTH    INCARNATION   LAST SEEN       ROUND TRIP   CONFIRMED BY
hub-1 (hub)   Alive   Serving   3             (this member)   -            -
asia          Alive   Serving   3             0.4s ago        0.3 ms       eu,us
";
        assert_eq!(table(&report, false), narrow);
        let wide = table(&report, true);
        let asia = "3/4     11         32 GiB        shop/web   7         3m ago    us: sends, but does not answer";
        assert!(wide.lines().any(|it| it.ends_with(asia)), "{wide}");
    }
}
