//! A user's kubeconfig with all that such a file has, beside the one of `kogge up`.

use std::{
    env, fs,
    path::{Path, PathBuf},
    process::Command,
};

use kogge_client::kubeconfig_files::document;
use kogge_testkit::{
    Fleet, Printed, kogge, kubectl,
    manifests::{NAMESPACE, deployment},
    ports,
    process::is_alive,
    programs::kogge_path,
};
use serde_json::{Value, json};

/// The context of `member1`. `ada@prod-us` is that of `member2`.
pub const ARN: &str = "arn:aws:eks:eu-west-1:123456789012:cluster/prod-eu";

/// The user of the context `narrow` may read only namespace shop of `member3`.
const NARROW: &str = "---
{apiVersion: rbac.authorization.k8s.io/v1, kind: Role, metadata: {name: read, namespace: shop},
 rules: [{apiGroups: ['*'], resources: ['*'], verbs: [get, list, watch]}]}
---
{apiVersion: rbac.authorization.k8s.io/v1, kind: RoleBinding, metadata: {name: read, namespace: shop},
 roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: read}, subjects: [{kind: User, name: lena}]}
";

const PLUGIN_PID: &str = "plugin.pid";

pub struct Laptop {
    pub fleet: Fleet,
    home: PathBuf,
}

impl Laptop {
    pub fn or_skip() -> Option<Self> {
        let fleet = Fleet::or_skip(&["--members=3"])?;
        let members = fleet.members::<3>();
        let web = deployment("web", 1).replace("1.29", "latest");
        for member in &members {
            member.apply(format!("{NAMESPACE}{web}{NARROW}"));
        }
        for member in &members {
            member.shows("get deploy web -n shop", "1/1");
        }
        let [eu, us, narrow] = members.map(|it| entries(&it.kubeconfig));
        let (cluster, admin) = &eu;
        let plugin = |command: &str, args: &[&str]| {
            let version = "client.authentication.k8s.io/v1beta1";
            json!({"exec": {"apiVersion": version, "command": command, "args": args}})
        };
        let hang = format!("echo $$ >{}; exec sleep 600", fleet.dir().join(PLUGIN_PID).display());
        let closed = json!({"server": format!("https://127.0.0.1:{}", ports::free().unwrap())});
        let (third, mut lena) = narrow;
        lena["as"] = "lena".into();
        let config = kubeconfig(&[
            (ARN, eu.clone()),
            ("ada@prod-us", us),
            ("twin", eu.clone()),
            ("narrow", (third, lena)),
            ("fleet", entries(&fleet.hub.kubeconfig)),
            ("down", (closed, admin.clone())),
            ("expired", (cluster.clone(), plugin("false", &[]))),
            ("hanging", (cluster.clone(), plugin("sh", &["-c", &hang]))),
        ]);
        let home = fleet.dir().join("home");
        let of_up = home.join(".local/share/kogge");
        fs::create_dir_all(&of_up).unwrap();
        fs::copy(&fleet.hub.kubeconfig, of_up.join("kubeconfig")).unwrap();
        fs::create_dir_all(home.join(".kube")).unwrap();
        fs::write(home.join(".kube/config"), config.to_string()).unwrap();
        Some(Self { fleet, home })
    }

    pub fn kubeconfig(&self) -> PathBuf {
        self.home.join(".kube/config")
    }

    /// Whether the last run of the plugin of the context `hanging` goes on.
    pub fn plugin_hangs(&self) -> bool {
        let pid = fs::read_to_string(self.fleet.dir().join(PLUGIN_PID)).unwrap();
        is_alive(pid.trim().parse().unwrap())
    }

    /// Spaces separate the arguments.
    pub fn kogge(&self, line: &str) -> Printed {
        self.run(kogge().args(line.split(' ')))
    }

    /// Runs a command as a user would paste it.
    pub fn shell(&self, line: &str) -> Printed {
        self.run(Command::new("sh").args(["-c", line]))
    }

    fn run(&self, command: &mut Command) -> Printed {
        let programs = [kogge_path(), self.fleet.hub.kubectl_binary.clone()];
        let mut path: Vec<_> = programs.iter().map(|it| it.parent().unwrap().to_owned()).collect();
        path.extend(env::split_paths(&kubectl::path_with_helm()));
        command.env("PATH", env::join_paths(path).unwrap()).env("HOME", &self.home);
        Printed::of(command.env_remove("KUBECONFIG").env_remove("XDG_DATA_HOME"))
    }
}

/// The first cluster and the first user of a file.
fn entries(path: &Path) -> (Value, Value) {
    let config = document::read(path).unwrap();
    (config["clusters"][0]["cluster"].clone(), config["users"][0]["user"].clone())
}

fn kubeconfig(all: &[(&str, (Value, Value))]) -> Value {
    let clusters = all.iter().map(|(name, (it, _))| json!({"name": name, "cluster": it}));
    let users = all.iter().map(|(name, (_, it))| json!({"name": name, "user": it}));
    let contexts =
        all.iter().map(|(it, _)| json!({"name": it, "context": {"cluster": it, "user": it}}));
    json!({"apiVersion": "v1", "kind": "Config", "clusters": clusters.collect::<Value>(),
        "users": users.collect::<Value>(), "contexts": contexts.collect::<Value>()})
}
