//! Names that do not exist, and the ports of `kogge up`.

use std::fs;

use kogge_testkit::{Fleet, Setup, ports};

const POLICY: &str = "
apiVersion: policy.karmada.io/v1alpha1
kind: PropagationPolicy
metadata: {name: web}
spec:
  resourceSelectors: [{apiVersion: apps/v1, kind: Deployment}]
  placement: {clusterAffinity: {clusterName: [member1]}}
";

#[test]
fn command_fails_for_a_name_that_does_not_exist() {
    let fleet = Fleet::start(&["--members=1"]);
    let hub = fleet.hub.clone();
    fs::write(hub.kubeconfig.with_file_name("policy.yaml"), POLICY).unwrap();
    let namespace = "namespace \"my-projcet\" is neither";
    let cluster = "no cluster matches \"membr1\"";
    let passed = [
        ("check health -n my-projcet", namespace),
        ("cost -n my-projcet", namespace),
        ("events -n my-projcet", namespace),
        ("get pods -n my-projcet", namespace),
        ("events -A --cluster membr1", cluster),
        ("events -A --cluster member1,membr1", cluster),
        ("get pods -A --clusters member1,membr1", cluster),
        ("upgrade plan --to 1.83", "there is no Kubernetes 1.83"),
        ("check versions --to 1.83", "there is no Kubernetes 1.83"),
        ("check -f policy.yaml", "spec.placement.clusterAffinity.clusterName"),
        ("kubeconfig -o json", "not a format"),
    ];
    let passed = passed.map(|(line, cause)| (line, cause, hub.kogge(line)));
    let passed: Vec<_> =
        passed.iter().filter(|it| it.2.is_success || !it.2.err.contains(it.1)).collect();
    assert!(
        passed.is_empty(),
        "{:#?}",
        passed.iter().map(|it| (it.0, &it.2.err)).collect::<Vec<_>>()
    );

    hub.kogge("check who-can get secrets -n my-projcet").warns(namespace);
    hub.kogge("kubeconfig -o ./json").ok();
    hub.kogge("chart agent -o yaml").ok();
    hub.member("member1").create("namespace local");
    for command in ["check health", "cost", "events", "get pods"] {
        hub.kogge(format!("{command} -n local")).ok();
    }
}

#[test]
fn port_of_up_also_moves_the_console_and_the_clusters() {
    let port = ports::free().unwrap();
    let mut setup = Setup::new(&["--members=1"]);
    setup.port = port;
    let log = setup.fleet().process.log();
    // A second fleet may ask for any of these.
    for other in [6442, 6444, port - 1, port + 1] {
        assert!(
            !log.contains(&format!(":{other} ")) && !log.contains(&format!(":{other}/")),
            "{log}"
        );
    }
}
