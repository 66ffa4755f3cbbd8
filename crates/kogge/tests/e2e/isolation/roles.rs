//! The role for tenants, and the namespaces that clusters reserve.

use kogge_testkit::{Fleet, SOON};

use super::{account, hub_or_skip, with_token};
use crate::people::User as _;

const LIMITS: &str = "
apiVersion: policy.karmada.io/v1alpha1
kind: FederatedResourceQuota
metadata: {name: team, namespace: shop}
spec: {overall: {cpu: 1}}
";

const POLICY: &str = "
apiVersion: policy.karmada.io/v1alpha1
kind: PropagationPolicy
metadata: {name: all, namespace: shop}
spec: {resourceSelectors: [{apiVersion: v1, kind: ConfigMap}], placement: {}}
";

const LEVEL: &str = "label --overwrite namespace shop pod-security.kubernetes.io/enforce";
const RAISE: &str =
    r#"patch federatedresourcequota team -n shop --type=merge -p {"spec":{"overall":{"cpu":9}}}"#;

#[test]
fn tenant_cannot_lift_its_limits() {
    let Some(running) = hub_or_skip(&[]) else { return };
    let hub = running.api.clone();
    hub.apply(LIMITS);
    hub.kubectl(format!("{LEVEL}=baseline")).ok();
    let tenant = with_token(&hub, &account(&hub, "shop", "default"));
    let bind = "create rolebinding all -n shop --serviceaccount=shop:default --clusterrole";

    // Earlier releases advised this role.
    hub.kubectl(format!("{bind}=cluster-admin")).ok();
    for change in
        ["delete federatedresourcequota team -n shop", RAISE, &format!("{LEVEL}=privileged")]
    {
        tenant.kubectl(change).fails("in the whole fleet");
    }
    tenant.apply(LIMITS);
    tenant.kubectl(format!("{LEVEL}=restricted")).ok();
    let findings = || hub.kogge("check security").out;
    assert!(findings().contains("lift the limits of namespace shop"), "{}", findings());

    hub.kubectl("delete rolebinding all -n shop").ok();
    hub.kubectl(format!("{bind}=system:kogge:tenant")).ok();
    assert!(!findings().contains("lift the limits"));
    tenant.apply(POLICY);
    for resource in ["deployments", "rolebindings", "helmreleases", "providers", "serviceexports"] {
        tenant.kubectl(format!("auth can-i create {resource} -n shop")).ok();
    }
    for resource in ["namespaces", "resourcequotas", "federatedresourcequotas", "stagedrollouts"] {
        assert_eq!(tenant.kubectl(format!("auth can-i patch {resource} -n shop")).out, "no\n");
        // A policy would carry such a role to the clusters.
        let role = format!("create role lift -n shop --verb=patch --resource={resource}");
        tenant.kubectl(&role).fails("not currently held");
    }
    tenant
        .kubectl("create rolebinding lift -n shop --clusterrole=cluster-admin --user=a")
        .fails("not currently held");
}

#[test]
fn fleet_view_withholds_reserved_namespaces() {
    let Some(fleet) = Fleet::or_skip(&["--members", "2"]) else { return };
    let hub = &fleet.hub;
    hub.kubectl("annotate cluster member2 kogge.dev/reserved-namespaces=vault").ok();
    for cluster in [&hub.member("member1"), &hub.member("member2"), hub] {
        cluster.kubectl("create namespace vault").ok();
    }
    for name in ["member1", "member2"] {
        hub.member(name).kubectl("run a --image=nginx -n vault").ok();
        hub.shows("top pods -n vault", &format!("a.{name}"));
        kogge_testkit::wait_until(SOON, "the archive has Events", || {
            hub.kogge("events -n vault").out.contains(name).then_some(())
        });
    }
    hub.kubectl(
        "create role all -n vault --verb=get,list,watch --resource=pods,events,pods.metrics.k8s.io",
    )
    .ok();
    hub.kubectl("create rolebinding all -n vault --role=all --serviceaccount=vault:ann").ok();
    let user = with_token(hub, &account(hub, "vault", "ann"));
    let watch = "get --raw /api/v1/namespaces/vault/pods?watch=1&timeoutSeconds=1";
    let mut printed = vec![user.kogge("events -n vault").ok()];
    printed.extend(
        ["get pods -n vault", "get events -n vault", "top pods -n vault", watch]
            .map(|it| user.kubectl(it).ok()),
    );
    for it in printed {
        // The hub's own Events name the clusters of a policy.
        let it = it.replace("member1, member2", "");
        assert!(it.contains("member1") && !it.contains("member2"), "{it}");
    }
    user.kubectl("get pods -n vault").warns("the namespace is reserved on 1 of the clusters");
    user.kubectl("get pod a.member2 -n vault").fails("NotFound");
    user.kubectl("get pod a.member1 -n vault").ok();

    hub.kubectl("create clusterrolebinding all --clusterrole=view --serviceaccount=vault:ann").ok();
    let watch = user.open(&["get", "--raw", "/api/v1/namespaces/vault/pods?watch=1"], "a.member2");
    hub.kubectl("delete clusterrolebinding all").ok();
    crate::people::assert_ends(watch, "Forbidden");
}
