//! The rights of the hub's administrators come from RBAC, also for kogge's own HTTP paths.

use crate::pulled::Hub;

#[test]
fn administrators_rights_can_be_revoked() {
    let dir = tempfile::tempdir().expect("temp dir");
    let Some(mut hub) = Hub::or_skip(dir.path(), "24h") else { return };
    let groups = hub.kubectl.ok(&["auth", "whoami", "-o", "jsonpath={.status.userInfo.groups}"]);
    assert!(groups.contains("kogge:cluster-admins") && !groups.contains("masters"), "{groups}");
    assert!(hub.ok(&["identity", "keys"]).contains("yes"), "the key that signs");
    hub.ok(&["gossip"]);

    let keys = ["get", "--raw", "/kogge/v1/fleet-key", "--as", "viewer"];
    let refused = hub.kubectl.run(&keys).expect_err("a viewer has no such right");
    assert!(refused.contains(r#"cannot get path "/kogge/v1/fleet-key""#), "{refused}");
    let role = ["create", "clusterrole", "keys", "--verb", "get", "--non-resource-url", keys[2]];
    hub.kubectl.ok(&role);
    let binding = ["create", "clusterrolebinding", "keys", "--clusterrole", "keys"];
    hub.kubectl.ok(&[&binding[..], &["--user", "viewer"]].concat());
    hub.kubectl.ok(&keys);

    let binding = "clusterrolebinding/kogge:cluster-admins";
    hub.kubectl.ok(&["patch", binding, "--type", "merge", "-p", r#"{"subjects": []}"#]);
    let asked = ["get", "namespaces"];
    let refused = hub.kubectl.run(&asked).expect_err("the right was withdrawn");
    assert!(refused.contains("Forbidden"), "{refused}");
    hub.process.kill().expect("killed");
    hub.restart();
    assert!(hub.kubectl.run(&asked).is_err(), "a new certificate brings no rights back");
}
