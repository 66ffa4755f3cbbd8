//! The Debian package under systemd, installed with the commands of docs/guide/install.md.

use std::{env, fs, path::Path};

use anyhow::{Result, ensure};
use kogge_testbed::{Shape, site::Server};
use kogge_testkit::skip;

use super::{
    alone, create_namespace,
    versions::{CLUSTERS, all_pods, check_same_pods, deploy},
};
use crate::{
    add_on,
    fleet::{self, Fleet, TAG, contains, from_guide, wait, wait_for},
};

const PROCESSES: &str = "sudo systemctl show --property=MainPID --value kogge-hub kogge-agent";

fn install_hub(fleet: &Fleet, server: &Server, packages: &Path) -> Result<()> {
    fleet.testbed.site.add_name("hub.example.com", Server::ADDRESS)?;
    for file in fs::read_dir(packages)? {
        let file = file?;
        fs::copy(file.path(), server.shared.join(file.file_name()))?;
    }
    server.run(&from_guide("install.md", "sudo apt install")?)?;
    let start = from_guide("install.md", "enable --now kogge-hub")?;
    let export = from_guide("install.md", "kogge identity export")?;
    server.run(&[start, export].concat())?;
    Ok(fs::write(fleet.testbed.site.dir().join("fleet.yaml"), server.run("cat ~/.kube/fleet")?)?)
}

fn install_agent(fleet: &Fleet, server: &Server) -> Result<()> {
    let kubeconfig = fleet.on("eu-1", "kubectl config view --minify --flatten")?;
    fs::write(server.shared.join("eu-1.yaml"), kubeconfig)?;
    let token = fleet.hub("kogge token create eu-1 --helm | grep -oP 'token=\\K\\S+'")?;
    let script = from_guide("install.md", "enable --now kogge-agent")?;
    server.run(&script.replace("=TOKEN", &format!("={token}")))?;
    fleet.wait_ready("eu-1")
}

/// Gives the hub the flags for production, and installs the package again, as an upgrade does.
fn reinstall(fleet: &Fleet, server: &Server) -> Result<()> {
    let address = Server::ADDRESS.to_string();
    let flags = from_guide("production.md", "ARGS=")?.replace("10.0.0.5", &address);
    fs::write(server.shared.join("kogge-hub"), flags)?;
    let before = server.run(PROCESSES)?;
    server.run("sudo cp kogge-hub /etc/default/; sudo apt install --reinstall ./kogge_*.deb")?;
    let after = server.run(PROCESSES)?;
    let is_new = |process| process != "0" && !before.split_whitespace().any(|it| it == process);
    ensure!(after.split_whitespace().all(is_new), "the services had {before}, and have {after}");
    wait_for(TAG, || fleet.hub(&format!("busybox wget -qO- http://{address}:9464/metrics")))?;
    wait("the hub answers", || fleet.hub("kubectl get clusters")).map(drop)
}

#[test]
fn the_package_runs_a_hub_and_an_agent_under_systemd() {
    alone(|| {
        let Some(binary) = fleet::binary() else { return };
        let packages = skip::unless(env::var_os("KOGGE_PACKAGES"), "KOGGE_PACKAGES is not set");
        let Some(packages) = packages else { return };
        let Some(mut fleet) = Fleet::start(&CLUSTERS.map(|it| Shape::new(it, 1))) else { return };
        let server = fleet.step("a server has booted", |it| Server::start(&it.testbed.site));
        fleet.step("the hub runs as a service", |it| {
            it.use_binary(&binary, &[TAG])?;
            install_hub(it, &server, Path::new(&packages))
        });
        fleet.step("eu-1 has joined by the agent's service", |it| install_agent(it, &server));
        fleet.step("us-1 has joined by the agent's chart", |it| it.join_by_chart("us-1", ""));
        let before = fleet.step("a workload serves on both clusters", |it| {
            create_namespace(it, "shop", "{clusterAffinity: {}}")?;
            deploy(it, "web")?;
            all_pods(it)
        });
        fleet.step("Git and Helm work within the limits of the service", |it| {
            add_on::install(it, &CLUSTERS.map(|cluster| (cluster, 1)))
        });
        fleet.step("a new package restarts both services", |it| {
            reinstall(it, &server)?;
            deploy(it, "after")
        });
        fleet.step("a purge leaves the keys and the pods", |it| {
            server.run("sudo apt purge --yes kogge")?;
            ensure!(server.run(PROCESSES)?.split_whitespace().eq(["0", "0"]), "a service runs");
            contains(&server.run("sudo ls /var/lib/kogge/hub")?, "encryption.yaml")?;
            check_same_pods(it, &before)
        });
    });
}
