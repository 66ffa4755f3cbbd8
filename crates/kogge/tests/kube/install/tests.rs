//! The real helm lints, installs, upgrades and rolls back both charts on a real control plane.
#![cfg(target_os = "linux")]

use std::{fs, path::Path};

use kogge_protocol::AUTHORITY_PATH;
use kogge_testkit::{
    Api,
    kube::{self, Cluster, Options},
    network::Network,
};

use crate::install::{
    ROOT, Shell,
    scenario::{Node, Scenario},
};

const CHARTS: [&str; 2] = ["hub", "agent"];

/// Returns the arguments of helm for a chart with all its optional parts.
fn with_everything(chart: &str) -> String {
    format!(
        "\"$(kogge chart {chart})\" -f $ROOT/crates/kogge/tests/kube/install/{chart}-values.yaml"
    )
}

#[test]
fn charts_pass_the_linter() {
    let Some(shell) = Shell::or_skip() else { return };
    for chart in CHARTS {
        shell.ok(&format!("helm lint --strict $ROOT/deploy/charts/kogge-{chart}"));
        shell.ok(&format!("helm lint --strict {}", with_everything(chart)));
    }
    let rendered = shell.ok(&format!("helm template {}", with_everything("hub")));
    for part in ["- alert: ", "kogge-fleet.json: ", "--advertise-port=443", "[::]:8080"] {
        assert!(rendered.contains(part), "{part} is missing");
    }
}

#[test]
fn openshift_assigns_the_ids_of_the_pods() {
    let Some(shell) = Shell::or_skip() else { return };
    for chart in CHARTS {
        let line = format!("helm template {}", with_everything(chart));
        assert!(shell.ok(&line).contains("runAsUser: 65532"));
        let rendered = shell.ok(&format!("{line} --api-versions security.openshift.io/v1"));
        assert!(
            rendered.contains("runAsNonRoot: true") && !rendered.contains("65532"),
            "{rendered}"
        );
    }
}

#[test]
fn only_an_agent_with_a_lease_is_replaced_early() {
    let Some(shell) = Shell::or_skip() else { return };
    for (value, has_lease) in
        [("standby=false", true), ("persistence.enabled=true", false), ("rbac.create=false", false)]
    {
        let values = format!("hub=https://hub.example.com,cluster.name=eu,{value}");
        let rendered = shell.ok(&format!("helm template $(kogge chart agent) --set {values}"));
        let found = ["--lease=", "tolerationSeconds"].map(|it| rendered.contains(it));
        assert_eq!(found, [has_lease; 2], "{value}");
    }
}

#[test]
fn binary_has_every_flag_of_the_charts() {
    let Some(shell) = Shell::or_skip() else { return };
    for chart in CHARTS {
        let help = shell.ok(&format!("kogge {chart} --help"));
        let known: Vec<&str> = help.split([' ', '[', '\n']).collect();
        let rendered = shell.ok(&format!("helm template {}", with_everything(chart)));
        let items = rendered.lines().filter_map(|it| it.trim().strip_prefix("- "));
        let flags = items.filter_map(|it| it.trim_matches('"').split('=').next());
        let flags: Vec<&str> = flags.filter(|it| it.starts_with("--")).collect();
        assert!(flags.len() > 10, "{flags:?}");
        assert_eq!(flags.iter().find(|it| !known.contains(it)), None, "kogge {chart}");
    }
}

#[test]
fn wrong_values_are_refused_by_name() {
    let Some(shell) = Shell::or_skip() else { return };
    for (chart, value, reason) in [
        ("hub", "service.tpye=NodePort", "'tpye' not allowed"),
        ("hub", "replicas=2", "more than one replica needs etcd.servers"),
        (
            "hub",
            "'etcd.servers={https://a:2379}',encryption.existingSecret=",
            "needs encryption.existingSecret",
        ),
        ("hub", "service.port=0", "/service/port"),
        ("hub", "'names={192.0.2.1}'", "needs a host name in names"),
        ("hub", "webhooks.enabled=false", "needs webhooks.enabled"),
        ("hub", "oidc.clientID=", "oidc needs issuerURL and clientID"),
        ("agent", "rbac.namespace=shop", "'namespace' not allowed"),
        ("agent", "cluster.name=NAME", "/cluster/name"),
        ("agent", "hub=", "hub is missing"),
        ("agent", "existingSecret=,token=s3cret", "token must have the form"),
    ] {
        let line = format!("helm template {} --set {value}", with_everything(chart));
        let error = shell.run(&line).expect_err(value);
        assert!(error.contains(reason) && !error.contains("s3cret"), "{value}: {error}");
    }
}

#[test]
fn manifests_equal_the_output_of_the_charts() {
    let Some(shell) = Shell::or_skip() else { return };
    for chart in CHARTS {
        let file = format!("deploy/manifests/{chart}.yaml");
        let text = fs::read_to_string(Path::new(ROOT).join(&file)).expect("it exists");
        let [_, _, command, manifest] = text.splitn(4, '\n').collect::<Vec<_>>()[..] else {
            panic!("{file} has no header");
        };
        let rendered = shell.ok(&format!("cd $ROOT; {}", command.trim_start_matches("# ")));
        assert!(
            manifest == rendered,
            "replace {file} below its header with the output of {command}"
        );
    }
}

#[test]
fn workloads_survive_upgrades_and_rollbacks() {
    let Some(binary) = kube::or_skip() else { return };
    let Some(mut shell) = Shell::or_skip() else { return };
    let Some(fleet) = Api::or_skip(shell.home().join("fleet.yaml")) else { return };
    // The pods listen on all addresses, at fixed ports. So the test has a network of its own.
    let Some(mut network) = Network::or_skip() else { return };
    let host = network.host().expect("a host");
    let lived = host.inside(|| {
        let cluster = Cluster::start(&binary, &audited(shell.home())).expect("a cluster");
        shell.kubeconfig = cluster.kubeconfig().to_owned();
        let api = fleet.with_kubeconfig(shell.kubeconfig.clone());
        let api_port = cluster.url().rsplit(':').next().expect("a port");
        let node = Node { api: &api, dir: shell.home(), api_port };
        live(&Scenario { shell: &shell, node: &node, fleet });
    });
    lived.expect("the scenario passes");
}

fn live(scenario: &Scenario<'_>) {
    let hub = scenario.install_hub();
    let agent = scenario.install_agent();
    let workload = scenario.workload();
    let agent = scenario.reschedule_agent(agent);
    let (hub, agent) = scenario.upgrade(hub, agent);
    let (hub, agent) = scenario.roll_back(hub, agent);
    let _hub = scenario.reinstall_hub(hub);
    // With this request, the agent makes sure that its cluster is not a hub.
    assert_eq!(Vec::from_iter(scenario.denied()), [AUTHORITY_PATH]);

    scenario.leave(scenario.narrow_role(agent));
    // The narrow role lacks these kinds of the fleet or with names in DNS, and those of the node autoscaler.
    let of_fleet = "carts customresourcedefinitions ingresses rolebindings roles secrets services";
    let of_nodes = "configmaps csinodes daemonsets deployments nodegroups persistentvolumeclaims \
                    persistentvolumes poddisruptionbudgets storageclasses";
    // An agent that leaves looks for the roles of backups.
    let of_backups = ["clusterrolebindings", "clusterroles"];
    let removed = of_fleet.split(' ').chain(of_nodes.split(' ')).chain(of_backups);
    let mut expected: Vec<&str> = removed.chain([AUTHORITY_PATH]).collect();
    expected.sort_unstable();
    assert_eq!(Vec::from_iter(scenario.denied()), expected);
    assert_eq!(scenario.workload(), workload, "nothing has touched the workload");

    // The API server also accepts the optional parts, except the kinds of the Prometheus Operator.
    for (chart, off) in [("hub", ",prometheusRule.enabled=false"), ("agent", "")] {
        scenario.shell.ok(&format!(
            "helm template all {} --set serviceMonitor.enabled=false{off} > all.yaml
             kubectl create --dry-run=server -f all.yaml",
            with_everything(chart)
        ));
    }
}

/// Returns the options of a cluster that logs the agent's requests to `audit.log`.
fn audited(dir: &Path) -> Options {
    let policy = "apiVersion: audit.k8s.io/v1\nkind: Policy\nrules: \
                  [{level: Metadata, users: ['system:serviceaccount:kogge-system:kogge-agent']}]";
    fs::write(dir.join("audit.yaml"), policy).expect("written");
    let apiserver = vec![
        format!("--audit-policy-file={}/audit.yaml", dir.display()),
        format!("--audit-log-path={}/audit.log", dir.display()),
    ];
    Options { apiserver, ..Options::named("install") }
}
