//! The rights of the hub's administrators come from RBAC, also for kogge's own HTTP paths.

use kogge_testkit::Hub;

#[test]
fn administrators_rights_can_be_revoked() {
    let Some(mut hub) = Hub::or_skip(&[]) else { return };
    let groups = hub.api.kubectl("auth whoami -o jsonpath={.status.userInfo.groups}").ok();
    assert!(groups.contains("kogge:cluster-admins") && !groups.contains("masters"), "{groups}");
    assert!(hub.api.kogge("identity keys").ok().contains("yes"), "the key that signs");
    hub.api.kogge("gossip").ok();

    let keys = ["get", "--raw", "/kogge/v1/fleet-key", "--as", "viewer"];
    let refused = hub.api.kubectl(keys).result().expect_err("a viewer has no such right");
    assert!(refused.contains(r#"cannot get path "/kogge/v1/fleet-key""#), "{refused}");
    let role = ["create", "clusterrole", "keys", "--verb", "get", "--non-resource-url", keys[2]];
    hub.api.kubectl(role).ok();
    let binding = ["create", "clusterrolebinding", "keys", "--clusterrole", "keys"];
    hub.api.kubectl([&binding[..], &["--user", "viewer"]].concat()).ok();
    hub.api.kubectl(keys).ok();

    let binding = "clusterrolebinding/kogge:cluster-admins";
    hub.api.kubectl(["patch", binding, "--type", "merge", "-p", r#"{"subjects": []}"#]).ok();
    let asked = ["get", "namespaces"];
    let refused = hub.api.kubectl(asked).result().expect_err("the right was withdrawn");
    assert!(refused.contains("Forbidden"), "{refused}");
    hub.process.kill().expect("killed");
    hub.restart();
    assert!(hub.api.kubectl(asked).result().is_err(), "a new certificate brings no rights back");
}
