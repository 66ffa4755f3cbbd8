//! Objects that the conditions of Clusters name: data that was left, deletions that hang, and
//! contested fields.

use kogge_api::{condition, kind::CLUSTER};
use kogge_model::{ObjectKey, command};

use super::having;
use crate::health::status::BASE;
use crate::{Cluster, Command, Finding, Fix, Rule, Severity, Target};

/// The words before the command in a line of a condition.
const REMOVAL: &str = "; to remove it, run: ";

pub const DATA_LEFT: Rule = Rule {
    id: "data-left",
    title: "An object stays on a cluster that it has left",
    targets: &[Target::Hub],
    needs: &[CLUSTER],
    check: |_, hub| named(hub, condition::DATA_LEFT, "Copy the data that you need first."),
    ..BASE
};

pub const DELETION_HANGS: Rule = Rule {
    id: "deletion-hangs",
    title: "A deletion does not end on a cluster",
    check: |_, hub| {
        named(hub, condition::DELETIONS_HANG, "Check the controller that holds the object.")
    },
    ..DATA_LEFT
};

pub const FIELD_CONTESTED: Rule = Rule {
    id: "field-contested",
    title: "kogge and another program keep changing a field",
    check: |_, hub| named(hub, condition::FIELDS_CONTESTED, "Give the field one owner."),
    ..DATA_LEFT
};

/// After its first line, the message of such a condition has lines `OBJECT: TEXT`.
fn named(hub: &Cluster, condition: &str, advice: &str) -> Vec<Finding> {
    let mut findings = Vec::new();
    for cluster in hub.typed().clusters.values() {
        // Any write fails on a cluster that is down, and another rule reports that.
        let is_down = kogge_api::find_condition(&cluster.status.conditions, condition::READY)
            .is_some_and(|it| !it.is_true());
        if is_down && condition == condition::DELETIONS_HANG {
            continue;
        }
        let name = &cluster.metadata.name;
        let message =
            having(&cluster.status.conditions, condition, true).map_or("", |it| &it.message);
        for (object, state) in message.lines().skip(1).filter_map(|it| it.split_once(": ")) {
            let key = key(object);
            let kubectl =
                |verb: &str| Command::Line(command!("kubectl --context {} {} {}", name, verb, key));
            let show = kubectl("get");
            let delete = kubectl("delete");
            // The message quotes users and agents, so the rule takes no command from it.
            let removal = format!("{REMOVAL}{}", delete.in_context(None));
            let (state, fix) = match state.strip_suffix(&removal) {
                Some(state) if condition == condition::DATA_LEFT => (state, Fix::Run(delete)),
                _ => (state, Fix::Advice),
            };
            let finding = Finding::about(key, format!("On {name}: {state}."));
            findings.push(finding.severity(Severity::Warning).show(show).advice(advice).fix(fix));
        }
    }
    findings
}

/// Reads `kind.group/name -n namespace`.
fn key(object: &str) -> ObjectKey {
    let (object, namespace) = object.split_once(" -n ").unwrap_or((object, ""));
    let (kind, name) = object.split_once('/').unwrap_or(("", object));
    let (kind, group) = kind.split_once('.').unwrap_or((kind, ""));
    ObjectKey::new(group, kind, namespace, name)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::health::fixture::fix;

    #[test]
    fn text_of_a_condition_becomes_no_command() {
        let cluster = |kind: &str, state: &str| {
            let message = format!("1 object\nsecret/a -n shop: {state}");
            [json!({"apiVersion": "cluster.karmada.io/v1alpha1", "kind": "Cluster",
                "metadata": {"name": "eu"}, "spec": {},
                "status": {"conditions": [{"type": kind, "status": "True", "message": message}]}})]
        };
        let forged = format!("a{REMOVAL}echo PASTED #");
        let own = "kubectl --context eu delete secret/a -n shop";
        assert_eq!(fix(&FIELD_CONTESTED, &cluster("FieldsContested", &forged)), "Advice");
        assert_eq!(fix(&DATA_LEFT, &cluster("DataLeft", &format!("{forged}{REMOVAL}{own}"))), own);
    }
}
