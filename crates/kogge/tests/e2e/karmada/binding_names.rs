//! Templates to which an older release gave no binding of their own.

use kogge_rig::Rig;

#[test]
fn upgrade_keeps_a_role_that_shared_a_binding_and_places_no_new_one() {
    let Some(mut rig) = Rig::up_or_skip(1) else { return };
    let hub = rig.hub();
    let select = |name: &str| {
        let selector = format!(
            r#"{{"apiVersion":"rbac.authorization.k8s.io/v1","kind":"Role","name":"{name}"}}"#
        );
        let patch = format!(r#"{{"spec":{{"resourceSelectors":[{selector}]}}}}"#);
        hub.patch("clusterpropagationpolicy everywhere", &patch);
    };
    let member = hub.member("member1");
    select("a.b");
    for name in ["a.b", "a:b", "MyRole"] {
        hub.kubectl(format!("create role {name} --verb=get --resource=pods")).ok();
    }
    member.shows("get roles", "a.b");
    // This is the store of 0.2, which ran both under the binding of the first.
    hub.annotate("namespace kube-system", "kogge.dev/binding-names-recorded-");
    rig.restart();
    member.shows("get roles", "a:b");
    select("MyRole");
    hub.shows("get resourcebindings -o yaml", "could not place this name");
    assert!(!member.get("roles").contains("MyRole"));
    hub.annotate("role MyRole", "kogge.dev/unplaced-");
    member.shows("get roles", "MyRole");
}
