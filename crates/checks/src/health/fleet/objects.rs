//! Objects that the conditions of Clusters name: data that was left, deletions that hang, and
//! contested fields.

use crate::health::status::{BASE, condition_is};
use crate::kinds::CLUSTER;
use crate::{Cluster, Command, Finding, Key, Mend, Rule, Severity, Target, text};

/// The words before the command in a line of a condition.
const REMOVAL: &str = "; to remove it, run: ";

pub const DATA_LEFT: Rule = Rule {
    id: "data-left",
    title: "An object stays on a cluster that it has left",
    targets: &[Target::Hub],
    needs: &[CLUSTER],
    check: |_, hub| named(hub, "DataLeft", "Copy the data that you need first."),
    ..BASE
};

pub const DELETION_HANGS: Rule = Rule {
    id: "deletion-hangs",
    title: "A deletion does not end on a cluster",
    check: |_, hub| named(hub, "DeletionsHang", "Check the controller that holds the object."),
    ..DATA_LEFT
};

pub const FIELD_CONTESTED: Rule = Rule {
    id: "field-contested",
    title: "kogge and another program keep changing a field",
    check: |_, hub| named(hub, "FieldsContested", "Give the field one owner."),
    ..DATA_LEFT
};

/// After its first line, the message of such a condition has lines `OBJECT: TEXT`.
fn named(hub: &Cluster, condition: &str, advice: &str) -> Vec<Finding> {
    let mut findings = Vec::new();
    for cluster in hub.all(CLUSTER) {
        let message =
            condition_is(cluster, condition, "True").map_or("", |it| text(&it["message"]));
        for (object, state) in message.lines().skip(1).filter_map(|it| it.split_once(": ")) {
            let (state, mend) = match state.split_once(REMOVAL) {
                Some((state, command)) => (state, Mend::Run(Command::Line(command.to_owned()))),
                None => (state, Mend::Advice),
            };
            let key = key(object);
            let get = ["kubectl", "--context", cluster.name(), "get"].map(str::to_owned);
            let show = Command::line(get.into_iter().chain(key.arguments()));
            let finding = Finding::about(key, format!("On {}: {state}.", cluster.name()));
            findings.push(finding.severity(Severity::Warning).show(show).advice(advice).mend(mend));
        }
    }
    findings
}

/// Reads `kind.group/name -n namespace`.
fn key(object: &str) -> Key {
    let (object, namespace) = object.split_once(" -n ").unwrap_or((object, ""));
    let (kind, name) = object.split_once('/').unwrap_or(("", object));
    let (kind, group) = kind.split_once('.').unwrap_or((kind, ""));
    let [group, kind, namespace, name] = [group, kind, namespace, name].map(str::to_owned);
    Key { group, kind, namespace, name }
}
