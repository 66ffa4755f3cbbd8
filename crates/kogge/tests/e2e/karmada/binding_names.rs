//! Templates to which an older release gave no binding of their own.

use crate::common::{Kubectl, up_with};

#[test]
fn upgrade_keeps_a_role_that_shared_a_binding_and_places_no_new_one() {
    let dir = tempfile::tempdir().expect("temp dir");
    let data = dir.path().join("fleet");
    let Some(hub) = Kubectl::or_skip(data.join("kubeconfig")) else { return };
    let start = || up_with(&data, &["--members", "1"], &[]);
    let select = |name: &str| {
        let selector = format!(
            r#"{{"apiVersion":"rbac.authorization.k8s.io/v1","kind":"Role","name":"{name}"}}"#
        );
        let patch = format!(r#"{{"spec":{{"resourceSelectors":[{selector}]}}}}"#);
        hub.line(&format!("patch clusterpropagationpolicy everywhere --type=merge -p {patch}"))
            .ok();
    };
    let running = start();
    let member = hub.member("member1");
    select("a.b");
    for name in ["a.b", "a:b", "MyRole"] {
        hub.line(&format!("create role {name} --verb=get --resource=pods")).ok();
    }
    member.shows("get roles", "a.b");
    // This is the store of 0.2, which ran both under the binding of the first.
    hub.line("annotate namespace kube-system kogge.dev/binding-names-recorded-").ok();
    drop(running);

    let _running = start();
    member.shows("get roles", "a:b");
    select("MyRole");
    hub.shows("get resourcebindings -o yaml", "could not place this name");
    assert!(!member.line("get roles").ok().contains("MyRole"));
    hub.line("annotate role MyRole kogge.dev/unplaced-").ok();
    member.shows("get roles", "MyRole");
}
