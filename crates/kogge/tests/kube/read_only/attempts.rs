//! Uses each part of kogge that reads or writes a cluster.

use std::{collections::BTreeSet, sync::Arc};

use jiff::{SignedDuration, Timestamp};
use kogge_api::kind::CLUSTER;
use kogge_apiserver::User;
use kogge_model::{ObjectKey, Resource, well_known::SYSTEM_NAMESPACE};
use kogge_store::Embedded;
use kogge_testkit::{Api, Hub, SOON, wait_until, wait_until_async};
use serde_json::{Value, json};

use super::trial::{Member, Trial};
use crate::{
    pages::Pages,
    pulled::{self, now},
};

/// Creates the backup `first.source`, of a managed cluster that then leaves.
pub fn back_up(hub: &Hub) {
    let source = pulled::Member::start(hub.dir(), "source");
    source.api.create("namespace saved");
    hub.join("source", &source.api.kubeconfig);
    hub.api.kogge(format!("backup create first --to {}/backups", hub.dir().display())).ok();
    hub.api.kogge("unjoin source").ok();
}

pub fn all(trial: &mut Trial) {
    let hub = trial.hub.api.clone();
    for member in trial.members() {
        read(&hub, member);
        write(&hub, member);
    }
    for mode in ["Report", "Scale"] {
        hub.patch("clusterautoscaler nodes", json!({"spec": {"mode": mode}}));
        let reported = "get clusterautoscaler nodes -o jsonpath={.status.clusters[*].name}";
        if mode == "Report" {
            hub.shows(reported, "pulled pushed");
        }
    }
    browse(&Pages::of(&hub, trial.hub.dir()));
    trial.restart();
    trial.members().into_iter().for_each(|it| read(&hub, it));
    renew_token(&hub, &trial.pushed);
}

fn read(hub: &Api, Member { name, api, .. }: &Member) {
    api.shows("get deployment web -n shop", "1/1");
    hub.shows(format!("get pods -n shop -l app=web,kogge.dev/cluster={name}"), "Running");
    hub.kogge(format!("cost --cluster {name}")).ok();
    for line in ["check", "upgrade plan"] {
        // Findings and missing Secrets decide the exit code.
        let printed = hub.kogge(format!("{line} --cluster {name}"));
        assert!(printed.out.contains(name), "{printed:?}");
        assert!(!printed.out.contains("Ask an admin for that right"), "{printed:?}");
    }
}

fn write(hub: &Api, Member { name, api, .. }: &Member) {
    let pod = api.get("pods -n shop -l app=web -o jsonpath={.items[0].metadata.name}");
    // kubectl drains an empty node with success, although its cordon fails.
    let node = api.get(format!("pod {pod} -n shop -o jsonpath={{.spec.nodeName}}"));
    let direct = format!("--server {}/clusters/{name}", hub.url());
    for line in [
        format!("exec -n shop {pod}.{name} -- true"),
        format!("delete pod -n shop {pod}.{name}"),
        format!("label pod -n shop {pod}.{name} a=b"),
        format!("drain {node}.{name} --ignore-daemonsets --timeout=10s"),
        format!("{direct} create configmap new -n shop"),
        format!("{direct} exec -n shop {pod} -- true"),
        format!("{direct} get --raw /api/v1/nodes/{node}/proxy/healthz"),
    ] {
        hub.kubectl(line).fails("read-only");
    }
    // Simulated pods have no logs.
    let _ = hub.kubectl(format!("logs -n shop {pod}.{name}"));
    hub.kogge(format!("drain {name}")).fails("read-only");
    hub.kogge(format!("restore first.source --cluster {name}")).fails("read-only");
    let secrets = hub.kubectl(format!("{direct} get secrets -A"));
    assert!(!secrets.out.contains("kogge-agent-identity"), "{secrets:?}");
}

/// Follows each link of the console, and confirms each action.
fn browse(pages: &Pages) {
    let mut queue = vec!["/ui/".to_owned()];
    // The pages of read-only clusters have no links to these.
    for action in ["approve", "uncordon", "unfreeze", "cordon", "drain", "freeze"] {
        let of = |name| format!("/ui/actions/{action}/Cluster.cluster.karmada.io/-/{name}");
        queue.extend(["pushed", "pulled"].map(of));
    }
    let mut seen = BTreeSet::new();
    let mut confirmed = BTreeSet::new();
    while let Some(address) = queue.pop() {
        let page = pages.get(&address);
        for rest in page.split(r#"href=""#).skip(1).filter(|it| it.starts_with("/ui/")) {
            let link = rest.split(['"', '#']).next().unwrap().replace("&amp;", "&");
            // Filters and orders of one page would multiply.
            let (path, query) = link.split_once('?').unwrap_or((&link, ""));
            let tab = query.split('&').find(|it| it.starts_with("tab="));
            if seen.insert((path.to_owned(), tab.map(str::to_owned))) {
                queue.push(link);
            }
        }
        let fields = ["form-token", "time", "preview"].map(|name| {
            let (_, rest) = page.split_once(&format!(r#"name="{name}" value=""#))?;
            Some(format!("{name}={}", rest.split('"').next()?))
        });
        if let Some(form) = fields.into_iter().collect::<Option<Vec<_>>>() {
            pages.send("POST", &address, &form.join("&"));
            confirmed.extend(address.split('/').nth(3).map(str::to_owned));
        }
    }
    eprintln!("The console had {} pages, and these actions: {confirmed:?}", seen.len());
    assert!(
        ["drain", "edit", "restart", "restore", "scale"].iter().all(|it| confirmed.contains(*it))
    );
    for part in ["/ui/clusters/pushed", "/ui/clusters/pulled", "/ui/objects/Pod/", "/ui/actions/"] {
        assert!(seen.iter().any(|(path, _)| path.starts_with(part)), "{part}: {seen:?}");
    }
}

/// A time after two thirds of a token's hour.
fn later() -> Timestamp {
    now() + SignedDuration::from_mins(45)
}

/// Gives the cluster's credentials to a hub whose clock is ahead.
fn renew_token(hub: &Api, member: &Member) {
    let renewals =
        || member.requests().iter().filter(|it| it.resource == "serviceaccounts/token").count();
    let before = renewals();
    let copy = |key: ObjectKey| {
        let mut object = hub.find(&key).unwrap();
        object["metadata"]["resourceVersion"] = Value::Null;
        object
    };
    let secret = copy(ObjectKey::new("", "Secret", SYSTEM_NAMESPACE, "cluster-pushed"));
    let cluster = copy(CLUSTER.key("", "pushed"));
    let dir = tempfile::tempdir().unwrap();
    tokio::runtime::Runtime::new().unwrap().block_on(async {
        let store = Arc::new(Embedded::in_memory());
        let options = kogge_hub::Options::new(store, later, dir.path().to_owned());
        let ahead = kogge_hub::Hub::start(options).await.unwrap();
        let client = kogge_client::from_service(ahead.server().local(User::system("test")));
        let secrets = Resource::secrets();
        // The hub may have created it already.
        let _ = client.create(&Resource::namespaces(), &kogge_join::namespace_object()).await;
        client.create(&secrets, &secret).await.unwrap();
        client.create(&CLUSTER.resource(), &cluster).await.unwrap();
        wait_until_async(SOON, "the token has changed", || async {
            let now = client.get(&secrets, SYSTEM_NAMESPACE, "cluster-pushed").await.ok()?;
            assert_eq!(now["data"]["access"], secret["data"]["access"]);
            (now["data"]["token"] != secret["data"]["token"]).then_some(())
        })
        .await;
    });
    wait_until(SOON, "the log has the renewal", || (renewals() > before).then_some(()));
}
