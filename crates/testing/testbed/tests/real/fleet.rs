//! A fleet on the testbed, installed as docs/guide/run-on-kubernetes.md describes, and driven by the
//! command lines that a user would type.

use std::io::{self, Write as _};
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Instant;
use std::{env, fs};

use anyhow::{Context as _, Result, ensure};
use kogge_testbed::run::{self, PATIENCE};
use kogge_testbed::{Cluster, Shape, Testbed};
use kogge_testkit::skip;

/// The tag that the charts use by default.
pub const TAG: &str = env!("CARGO_PKG_VERSION");

const GUIDE: &str = "run-on-kubernetes.md";

const SINGLE_HUB: &str = "deployment/kogge-hub";

const IMAGE: &str = "--set image.repository=registry.example.com/kogge";

const CLUSTER_STATE: &str = r#"
    kubectl get nodes,pods,services,persistentvolumeclaims -A -o wide
    kubectl get events -A --field-selector type=Warning | tail -n 25
    for namespace in kogge kogge-system; do
        for pod in $(kubectl -n $namespace get pods -o name); do
            echo "--- $pod"; kubectl -n $namespace logs "$pod" --tail 40 || true
        done
    done"#;

const HUB_STATE: &str = "
    kubectl get clusters,gitrepositories,kustomizations,deployments,resourcebindings -A
    kubectl get events -A -l '!kogge.dev/cluster' | tail -n 25
    kogge failover status";

pub struct Fleet {
    pub testbed: Testbed,
}

/// The binary under test. On `None` the test returns.
pub fn binary() -> Option<PathBuf> {
    let named = env::var_os("KOGGE_BINARY").map(PathBuf::from).filter(|it| it.is_file());
    skip::unless(named, "KOGGE_BINARY names no file; cargo xtask test sets it")
}

impl Fleet {
    /// Starts the clusters, without kogge. On `None` the test returns.
    pub fn start(shapes: &[Shape]) -> Option<Self> {
        kogge_testbed::or_skip(shapes)?;
        let testbed = timed("the clusters are ready", || Testbed::start_or_skip(shapes))?;
        Some(Self { testbed })
    }

    /// Runs one step of a scenario, and prints its time. If it fails, prints the state of the fleet
    /// and panics.
    #[track_caller]
    pub fn step<T>(&mut self, name: &str, act: impl FnOnce(&mut Self) -> Result<T>) -> T {
        let start = now();
        match act(self) {
            Ok(value) => {
                report(start, name);
                value
            }
            Err(error) => {
                self.print_state();
                panic!("failed after {:.0?}: {name}\n{error:?}", start.elapsed())
            }
        }
    }

    /// Runs a shell script with the hub's kubeconfig, and returns its trimmed output.
    pub fn hub(&self, script: &str) -> Result<String> {
        self.run(&self.testbed.site.dir().join("fleet.yaml"), script)
    }

    /// Runs a shell script with a cluster's own kubeconfig, and returns its trimmed output.
    pub fn on(&self, cluster: &str, script: &str) -> Result<String> {
        self.run(&self.kubeconfig(cluster), script)
    }

    /// Like [`Self::hub`], for a script that may take ten minutes.
    #[cfg(feature = "judge")]
    pub fn hub_patiently(&self, script: &str) -> Result<String> {
        run::output(&mut self.shell(&self.testbed.site.dir().join("fleet.yaml"), 600, script))
    }

    /// Starts `minio` on port 9000 of the site, with the bucket `vault`, and writes `aws.ini`.
    #[cfg(feature = "judge")]
    pub fn serve_bucket(&self) -> Result<()> {
        let minio = kogge_testbed::tools::services()?.join("minio");
        let address = format!("{}:9000", kogge_testbed::site::ADDRESS);
        self.hub(&format!(
            r"mkdir -p s3/vault
            printf '[default]\naws_access_key_id=testing\naws_secret_access_key=testing-secret\n' > aws.ini
            MINIO_ROOT_USER=testing MINIO_ROOT_PASSWORD=testing-secret MINIO_BROWSER=off MINIO_UPDATE=off \
              setsid -f '{}' server s3 --address {address} </dev/null >minio.log 2>&1",
            minio.display()
        ))?;
        let health = format!("busybox wget -qO- http://{address}/minio/health/cluster");
        wait("the bucket is served", || self.hub(&health)).map(drop)
    }

    /// Applies manifests to the hub.
    pub fn apply(&self, manifests: &str) -> Result<()> {
        self.hub(&apply(manifests)).map(drop)
    }

    pub fn cluster(&mut self, name: &str) -> &mut Cluster {
        self.testbed.clusters.iter_mut().find(|it| it.name() == name).expect("the test started it")
    }

    /// Builds the image of `binary` under these tags, and makes the binary the `kogge` of scripts.
    pub fn use_binary(&self, binary: &Path, tags: &[&str]) -> Result<()> {
        self.link_binary(binary)?;
        self.testbed.site.push_kogge(&binary.canonicalize()?, tags)
    }

    /// Makes the binary the `kogge` of scripts.
    pub fn link_binary(&self, binary: &Path) -> Result<()> {
        let bin = self.testbed.site.dir().join("bin");
        if bin.exists() {
            fs::remove_dir_all(&bin)?;
        }
        fs::create_dir(&bin)?;
        Ok(symlink(binary.canonicalize()?, bin.join("kogge"))?)
    }

    /// Runs the hub as a process of the site, and writes `fleet.yaml`.
    #[cfg(feature = "judge")]
    pub fn run_hub(&self, binary: &Path) -> Result<()> {
        self.link_binary(binary)?;
        self.hub("setsid -f kogge hub --data-dir hub </dev/null >hub.log 2>&1")?;
        let export = "cp hub/kubeconfig fleet.yaml && kubectl get clusters";
        wait("the hub answers", || self.hub(export)).map(drop)
    }

    /// Installs the hub's chart on a cluster, and writes `fleet.yaml`.
    pub fn install_hub(&self, cluster: &str) -> Result<()> {
        self.install_hub_as(cluster, SINGLE_HUB, "")
    }

    /// Like `install_hub`, with further flags of helm that make the hub this `workload`.
    pub fn install_hub_as(&self, cluster: &str, workload: &str, values: &str) -> Result<()> {
        let install = from_guide(GUIDE, "helm install kogge-hub")?;
        self.on(cluster, &format!("{} {values}", install.trim_end()))?;
        let address = self.address(cluster, "kogge", "kogge-hub")?;
        self.testbed.site.add_name("hub.example.com", address.parse()?)?;
        self.wait_rollout(cluster, "kogge", workload)?;
        let mut export = from_guide(GUIDE, "identity export")?.replace(SINGLE_HUB, workload);
        export += "test -s identity.json && kubectl --kubeconfig fleet.yaml get clusters";
        wait("the hub answers", || self.on(cluster, &export)).map(drop)
    }

    /// Joins a cluster by the agent's chart. `values` are further flags of helm.
    pub fn join_by_chart(&self, cluster: &str, values: &str) -> Result<()> {
        let install = self.hub(&format!("kogge token create {cluster} --helm"))?;
        self.on(cluster, &format!("{install} {IMAGE} {values}"))?;
        self.wait_rollout(cluster, "kogge-system", "deployment/kogge-agent")?;
        self.admit(cluster)
    }

    pub fn join_by_command(&self, cluster: &str) -> Result<()> {
        let kubeconfig = self.kubeconfig(cluster);
        self.hub(&format!("kogge join {cluster} --cluster-kubeconfig '{}'", kubeconfig.display()))?;
        self.admit(cluster)
    }

    /// Waits until the hub reports the cluster as ready.
    pub fn wait_ready(&self, cluster: &str) -> Result<()> {
        let ready = format!("kubectl wait cluster/{cluster} --for=condition=Ready --timeout=20s");
        wait("the cluster is ready", || self.hub(&ready)).map(drop)
    }

    /// Waits until a workload exists on the cluster, and has rolled out.
    pub fn wait_rollout(&self, cluster: &str, namespace: &str, workload: &str) -> Result<()> {
        let status = format!("kubectl -n {namespace} rollout status {workload} --timeout=20s");
        wait("the workload has rolled out", || self.on(cluster, &status)).map(drop)
    }

    /// Waits until a Service of type LoadBalancer has an address on the cluster, and returns it.
    pub fn address(&self, cluster: &str, namespace: &str, service: &str) -> Result<String> {
        let path = "{.status.loadBalancer.ingress[0].ip}";
        let get =
            format!("kubectl -n {namespace} get service {service} -o 'jsonpath={path}' | grep .");
        wait("the load balancer has an address", || self.on(cluster, &get))
    }

    /// Waits until the load balancer of a Service on the cluster serves a page with `text`.
    pub fn wait_page(
        &self,
        cluster: &str,
        namespace: &str,
        service: &str,
        text: &str,
    ) -> Result<()> {
        let get =
            format!("timeout 5 busybox wget -qO- {}", self.address(cluster, namespace, service)?);
        wait_for(text, || self.hub(&get))
    }

    /// Gives the hub's administrators rights on a cluster that has joined, and waits for it.
    fn admit(&self, cluster: &str) -> Result<()> {
        let bind = "kubectl create clusterrolebinding fleet-admins --clusterrole=cluster-admin \
            --group=kogge:cluster-admins";
        self.on(cluster, bind)?;
        self.wait_ready(cluster)
    }

    pub fn kubeconfig(&self, cluster: &str) -> PathBuf {
        let found = self.testbed.clusters.iter().find(|it| it.name() == cluster);
        found.expect("the test started it").kubeconfig()
    }

    fn run(&self, kubeconfig: &Path, script: &str) -> Result<String> {
        let output = run::output(&mut self.shell(kubeconfig, PATIENCE.as_secs(), script));
        Ok(output.with_context(|| format!("could not run: {}", script.trim()))?.trim().to_owned())
    }

    fn shell(&self, kubeconfig: &Path, seconds: u64, script: &str) -> Command {
        let mut shell = self.testbed.site.command("timeout");
        shell.args([&seconds.to_string(), "bash", "-euo", "pipefail", "-c"]);
        shell.arg(format!("PATH=$HOME/bin:$PATH\n{script}")).env("KUBECONFIG", kubeconfig);
        shell
    }

    fn print_state(&self) {
        let print = |name: &str, kubeconfig: &Path, script| {
            let output =
                run::output(&mut self.shell(kubeconfig, 40, &format!("set +e; exec 2>&1{script}")));
            eprintln!("===== {name}\n{}", output.unwrap_or_else(|error| format!("{error:#}")));
        };
        for cluster in self.testbed.clusters.iter().filter(|it| it.nodes[0].is_running()) {
            print(cluster.name(), &cluster.kubeconfig(), CLUSTER_STATE);
            eprintln!("{}", cluster.log_tails(3));
        }
        print("the hub", &self.testbed.site.dir().join("fleet.yaml"), HUB_STATE);
    }
}

/// The script that applies manifests.
pub fn apply(manifests: &str) -> String {
    format!("kubectl apply -f - <<'YAML'\n{manifests}\nYAML")
}

pub fn wait<T>(condition: &str, check: impl FnMut() -> Result<T>) -> Result<T> {
    run::eventually(PATIENCE, condition, check)
}

/// Waits until `read` returns a text that contains `expected`.
pub fn wait_for(expected: &str, mut read: impl FnMut() -> Result<String>) -> Result<()> {
    wait(&format!("the output has {expected:?}"), || contains(&read()?, expected))
}

pub fn contains(text: &str, expected: &str) -> Result<()> {
    ensure!(text.contains(expected), "{expected:?} is not in:\n{text}");
    Ok(())
}

/// Runs `act`, and prints a line with its time.
pub fn timed<T>(name: &str, act: impl FnOnce() -> T) -> T {
    let start = now();
    let value = act();
    report(start, name);
    value
}

/// Bypasses the test harness, which hides the output of tests that pass.
fn report(start: Instant, name: &str) {
    let line = format!("{:6.1} s  {name}\n", start.elapsed().as_secs_f64());
    io::stderr().write_all(line.as_bytes()).unwrap();
}

#[expect(clippy::disallowed_methods, reason = "other processes run in real time")]
pub fn now() -> Instant {
    Instant::now()
}

/// The first block of code in a guide that contains `text`.
pub fn from_guide(page: &str, text: &str) -> Result<String> {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../docs/guide").join(page);
    let guide = fs::read_to_string(path).with_context(|| format!("could not read {page}"))?;
    let block = guide.split("```").skip(1).step_by(2).find(|it| it.contains(text));
    let block = block.and_then(|it| it.split_once('\n'));
    let (_language, code) = block.with_context(|| format!("{page} has no block with {text}"))?;
    Ok(code.to_owned())
}
