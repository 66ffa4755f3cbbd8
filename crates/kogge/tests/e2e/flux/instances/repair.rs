//! An agent reverts drift in the objects of instances, also without its hub.

use std::fs;

use jiff::Timestamp;
use kogge_git::{commit_all, init_with};
use kogge_testkit::{Api, Hub, SOON, agent};

use super::{author, kustomization};
use crate::{
    pulled::{Member, admit_admins},
    scenarios::helm::{
        charts::{Charts, apply},
        instances::{policy, ready, release},
    },
};

const HOME: &str = "kogge-system";

fn config_map(name: &str) -> String {
    format!("---\napiVersion: v1\nkind: ConfigMap\nmetadata: {{name: {name}}}\ndata: {{by: git}}\n")
}

fn set(member: &Api, name: &str, key: &str, value: &str) {
    member.kubectl(format!(r#"patch configmap {name} -p {{"data":{{"{key}":"{value}"}}}}"#)).ok();
}

fn returns(member: &Api, name: &str, key: &str, value: &str) {
    member.shows(format!("get configmap {name} -o jsonpath={{.data.{key}}}"), value);
}

#[test]
fn agent_repairs_instances_without_the_hub() {
    let dir = tempfile::tempdir().unwrap();
    let Some(mut fleet) = Hub::or_skip(&["--agent-certificate-life=1h"]) else { return };
    let Some(_charts) = Charts::or_skip(&fleet.api, "shop") else { return };
    let cluster = Member::start(dir.path(), "eu");
    let member = &cluster.api;
    admit_admins(member);
    let start = |args: &[String]| agent(&dir.path().join("agent"), &member.kubeconfig, args);
    let mut running = start(&fleet.local_token("eu"));
    running.wait_log("eu is a member of the fleet", SOON);

    let hub = &fleet.api;
    let repository = dir.path().join("site");
    let files = [("site.yaml", config_map("site")), ("old.yaml", config_map("old"))];
    let files = files.each_ref().map(|it| (it.0, it.1.as_str()));
    init_with(&repository, &files, "first", &author(), Timestamp::UNIX_EPOCH).unwrap();
    let source = format!(
        "apiVersion: source.toolkit.fluxcd.io/v1\nkind: GitRepository\n\
         metadata: {{name: site, namespace: {HOME}}}\n\
         spec: {{url: 'file://{}', interval: 1h, ref: {{branch: main}}}}\n",
        repository.display()
    );
    let spec = "releaseName: dns, targetNamespace: default, install: {disableHooks: true}, \
                values: {greeting: hello}";
    let site =
        kustomization(HOME, "site", "site", "path: ./") + &policy("Kustomization", "site", "");
    let dns = release(HOME, "dns", "shop", spec) + &policy("HelmRelease", "dns", "");
    apply(hub, &(source + &site + &dns));
    for parent in ["ks/site", "hr/dns"] {
        ready(hub, HOME, parent, "True ReconciliationSucceeded: 1 of 1 cluster");
    }
    set(member, "dns", "greeting", "drift");
    returns(member, "dns", "greeting", "hello");
    hub.shows("-n kogge-system get events", "data.greeting changed by kubectl-patch; restored");

    fs::remove_file(repository.join("old.yaml")).unwrap();
    let commit = commit_all(&repository, "next", &author(), Timestamp::UNIX_EPOCH).unwrap();
    hub.annotate("-n kogge-system gitrepository site", "reconcile.fluxcd.io/requestedAt=1");
    ready(hub, HOME, "ks/site.eu", &format!("Applied revision: main@sha1:{commit}"));

    fleet.process.kill().unwrap();
    running.kill().unwrap();
    member.delete("deployment dns");
    let _running = start(&["agent".to_owned()]);
    member.shows("get deployment dns", "1/1");
    set(member, "site", "by", "drift");
    returns(member, "site", "by", "git");
    member.delete("configmap site");
    returns(member, "site", "by", "git");
    member.lacks("configmap old");

    fleet.restart();
    let hub = &fleet.api;
    hub.patch("-n kogge-system hr dns.eu", r#"{"spec":{"suspend":true}}"#);
    kogge_testkit::wait_until(SOON, "the repair of the release ends", || {
        (!member.get("-n kogge-system secrets").contains(".dns.eu")).then_some(())
    });
    set(member, "dns", "greeting", "mine");
    set(member, "site", "by", "drift");
    returns(member, "site", "by", "git");
    returns(member, "dns", "greeting", "mine");

    hub.delete("-n kogge-system ks site");
    hub.wait_gone(["-n", HOME, "get", "ks", "site.eu"]);
    assert!(!member.kubectl("-n kogge-system get secrets").ok().contains("applied-"));
    member.lacks("configmap site");
}
