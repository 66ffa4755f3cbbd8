//! Names in DNS follow their application: through `faults` and `moves`, and with one of the `owners`.

mod entrances;
mod faults;
mod moves;
mod neighbours;
mod owners;

use std::collections::VecDeque;

use kogge_model::{ObjectKey, object};
use kogge_rig::{
    Repository, Rig,
    dns::{DEFINITION, give_address, publish, targets},
    instances::{kustomization, namespace, policy},
};
use kogge_testkit::Api;

const NAME: &str = "shop.example.com";
const STATE: &str = "get dnsnames -A -o json";
/// Twice the TTL of [`service`].
const CACHE_SECONDS: usize = 10;

fn service(namespace: &str, name: &str) -> String {
    format!(
        "---
apiVersion: v1
kind: Service
metadata:
  name: web
  namespace: {namespace}
  annotations: {{kogge.dev/dns-names: '{name}', kogge.dev/dns-ttl: '5'}}
spec: {{type: LoadBalancer, loadBalancerClass: example.com/by-hand, selector: {{app: web}}, ports: [{{port: 80}}]}}
"
    )
}

fn workload(name: &str) -> String {
    format!(
        "---
apiVersion: apps/v1
kind: Deployment
metadata: {{name: {name}, namespace: shop}}
spec:
  replicas: 2
  selector: {{matchLabels: {{app: {name}}}}}
  template: {{metadata: {{labels: {{app: {name}}}}}, spec: {{containers: [{{name: app, image: app}}]}}}}
"
    )
}

/// `web` is behind the name, and calls `cart`.
fn application() -> String {
    [namespace("shop"), service("shop", NAME), workload("cart"), workload("web")].concat()
}

/// Three clusters, their load balancers, external-dns, and its clients.
struct Site {
    rig: Rig,
    hub: Api,
    runs_external_dns: bool,
    /// The answers that clients may still have, one for each second.
    cached: VecDeque<String>,
}

impl Site {
    fn new() -> Self {
        let rig = Rig::up(3);
        let hub = rig.hub();
        hub.delete("clusterpropagationpolicy everywhere");
        hub.apply(DEFINITION);
        Self { rig, hub, runs_external_dns: true, cached: VecDeque::new() }
    }

    fn with_templates(placement: &str) -> Self {
        let mut site = Self::new();
        site.hub.apply(namespace("shop"));
        site.place(placement);
        site.hub.apply(application());
        site.pass(6);
        site
    }

    /// The Kustomization `shop` delivers the application to these clusters.
    fn with_instances(clusters: &str) -> (Self, Repository) {
        let mut site = Self::new();
        let files = ["shop", "staging"].map(|it| (format!("{it}/all.yaml"), application()));
        let repository = Repository::with(&files);
        site.hub.apply(repository.source("kogge-system", "shop", "10s"));
        site.deliver("shop", clusters);
        site.hub.shows("get kustomization shop -n kogge-system", "True");
        site.pass(6);
        (site, repository)
    }

    fn deliver(&self, directory: &str, clusters: &str) {
        self.hub.apply(policy(directory, &format!("clusterNames: [{clusters}]"), ""));
        self.hub.apply(kustomization(directory, "shop", directory, ""));
    }

    fn place(&self, placement: &str) {
        self.hub.apply(format!(
            "apiVersion: policy.karmada.io/v1alpha1
kind: PropagationPolicy
metadata: {{name: shop, namespace: shop}}
spec: {{resourceSelectors: [{{apiVersion: '*', kind: '*'}}], placement: {{{placement}}}}}"
        ));
    }

    /// The numbers of the clusters in the DNSEndpoint, such as `13`.
    fn listed(&self) -> String {
        targets(&self.hub, NAME).concat().replace("192.0.2.", "")
    }

    /// The numbers of the clusters on which the whole application is ready.
    fn serving(&self) -> String {
        let serves = |number: &char| {
            let cluster = self.rig.cluster(&format!("member{number}"));
            let is_ready = |name: &&str| {
                let found = cluster.find(&ObjectKey::new("apps", "Deployment", "shop", name));
                found.is_some_and(|it| object::count(&it, "/status/readyReplicas") > 0)
            };
            ["web", "cart"].iter().all(is_ready) && cluster.try_get("service web -n shop").is_ok()
        };
        "123".chars().filter(serves).collect()
    }

    fn pass(&mut self, seconds: usize) {
        for _ in 0..seconds {
            for (number, cluster) in (1..).zip(self.rig.members::<3>()) {
                let key = ObjectKey::new("", "Service", "shop", "web");
                give_address(&cluster, &key, &format!("192.0.2.{number}"));
            }
            if self.runs_external_dns {
                self.cached.push_front(self.listed());
                self.cached.truncate(CACHE_SECONDS);
                publish(&self.hub);
            }
            self.rig.pass_seconds(1);
        }
    }

    /// Lets time pass, in which each answer that a client may have leads to ready pods.
    #[track_caller]
    fn loses_no_request(&mut self, seconds: usize) {
        for second in 0..seconds {
            self.pass(1);
            let serving = self.serving();
            let is_served =
                self.cached.iter().flat_map(|it| it.chars()).all(|it| serving.contains(it));
            assert!(
                is_served,
                "after {second} s {serving} serve, and clients have {:?}",
                self.cached
            );
            assert_ne!(self.listed(), "", "after {second} s");
        }
    }

    #[track_caller]
    fn points_to(&self, clusters: &str) {
        assert_eq!(
            self.listed(),
            clusters,
            "{}",
            self.hub.get("dnsnames -A -o jsonpath={.items[*].status}")
        );
    }

    /// The count of all changes of the records, with the object's uid.
    fn version(&self) -> String {
        let fields = "jsonpath={.metadata.uid},{.metadata.generation}";
        self.hub.get(["dnsendpoint", NAME, "-n", "kogge-system", "-o", fields])
    }
}
