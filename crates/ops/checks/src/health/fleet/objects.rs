//! Objects that the status of Clusters names: data that was left, deletions that hang, and contested
//! fields.

use kogge_api::{condition, fleet::DeleteOn, kind::CLUSTER};

use crate::health::status::BASE;
use crate::{Cluster, Command, Finding, Fix, Rule, Severity, Target};

pub const DATA_LEFT: Rule = Rule {
    id: "data-left",
    title: "An object stays for its data, although nothing asks for it",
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
        for notice in cluster.status.notices.iter().filter(|it| it.condition == condition) {
            let key = notice.key();
            let kubectl = |verb: &str| match notice.delete_on {
                Some(DeleteOn::Hub) => Command::on(verb, &key, &[]),
                _ => Command::on_cluster(name, verb, &key),
            };
            let fix = notice.delete_on.map_or(Fix::Advice, |_| Fix::Run(kubectl("delete")));
            let show = kubectl("get");
            let finding = Finding::about(key, format!("On {name}: {}.", notice.message));
            findings.push(finding.severity(Severity::Warning).show(show).advice(advice).fix(fix));
        }
    }
    findings
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::health::fixture::fix;

    #[test]
    fn left_object_is_deleted_on_its_server_and_no_text_becomes_a_command() {
        let cluster = |condition: &str, delete_on: Value| {
            let notice = json!({"condition": condition, "kind": "Secret", "namespace": "shop", "name": "a",
                "message": "a; to remove it, run: echo PASTED #", "deleteOn": delete_on});
            [json!({"apiVersion": "cluster.karmada.io/v1alpha1", "kind": "Cluster",
                "metadata": {"name": "eu"}, "spec": {}, "status": {"notices": [notice]}})]
        };
        assert_eq!(fix(&FIELD_CONTESTED, &cluster("FieldsContested", Value::Null)), "Advice");
        let on_cluster = fix(&DATA_LEFT, &cluster("DataLeft", "Cluster".into()));
        assert_eq!(on_cluster, "kubectl --context eu delete secret/a -n shop");
        let on_hub = fix(&DATA_LEFT, &cluster("DataLeft", "Hub".into()));
        assert_eq!(on_hub, "delete secret/a -n shop");
    }
}
