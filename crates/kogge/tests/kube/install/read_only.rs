//! The agent's chart with `readOnly`.

use kogge_join::Role;
use kogge_model::yaml::{Reading, objects};
use serde_json::{Value, json};

use super::Shell;

pub fn template(values: &str) -> String {
    format!(
        "helm template kogge-agent $ROOT/deploy/charts/kogge-agent -n kogge-system \
         --set hub=https://hub.example.com,cluster.name=eu,{values}"
    )
}

#[test]
fn chart_has_the_role_of_a_join_and_only_the_named_writes() {
    let Some(shell) = Shell::or_skip() else { return };
    for (reads_secrets, reads_logs) in [(false, false), (true, false), (false, true)] {
        let rendered = shell.ok(&template(&format!(
            "readOnly=true,readSecrets={reads_secrets},readLogs={reads_logs},gossip.service.enabled={reads_logs}"
        )));
        assert!(rendered.contains("- --read-only\n") && !rendered.contains("--label-leader"));
        let all = objects(&rendered, Reading::Helm).unwrap();
        let rules = |kind: &str| -> Value {
            all.iter()
                .filter(|it| it.value["kind"] == kind)
                .map(|it| it.value["rules"].clone())
                .collect()
        };
        assert_eq!(rules("ClusterRole"), json!([Role { reads_secrets, reads_logs }.rules()]));
        let leases = ["coordination.k8s.io"];
        let named = json!([[
            {"apiGroups": [""], "resources": ["secrets"], "resourceNames": ["kogge-agent-identity"],
                "verbs": ["get", "create", "patch"]},
            {"apiGroups": leases, "resources": ["leases"], "verbs": ["create"]},
            {"apiGroups": leases, "resources": ["leases"], "resourceNames": ["kogge-agent"],
                "verbs": ["get", "update"]},
        ]]);
        assert_eq!(rules("Role"), named);
    }
}

#[test]
fn values_that_need_writes_are_refused() {
    let Some(shell) = Shell::or_skip() else { return };
    for (value, reason) in [
        ("nodeProvider=aws", "readOnly or nodeProvider"),
        ("rbac.impersonate=true", "a role of its own"),
        ("standby=true,gossip.service.enabled=true", "cannot label its pod"),
        ("readOnly=false,readLogs=true", "need readOnly=true"),
    ] {
        let error = shell.run(&template(&format!("readOnly=true,{value}"))).expect_err(value);
        assert!(error.contains(reason), "{value}: {error}");
    }
}
