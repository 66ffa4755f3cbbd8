//! Runs a pod of a control plane without a kubelet.
//!
//! The process gets the pod's command, variables, volumes and user. It is process 1, and its root
//! file system is read-only. It shares the network of the test's thread.

use std::{
    collections::BTreeMap,
    fs,
    io::{Read as _, Write as _},
    net::TcpStream,
    os::unix::fs::{PermissionsExt as _, chown, symlink},
    path::{Path, PathBuf},
    process::Command,
};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use kogge_model::object::{self, text};
use kogge_testkit::{Api, Process, SOON, process::Leash, wait_until};
use serde_json::Value;

use super::{output, sandbox};

/// The part of a kubelet: it has the volumes, and starts pods.
pub struct Node<'a> {
    pub api: &'a Api,
    pub dir: &'a Path,
    /// The port of the cluster's API on loopback.
    pub api_port: &'a str,
}

pub struct Pod {
    pub process: Process,
    object: Value,
    dir: PathBuf,
}

impl Node<'_> {
    /// Returns the directory of a volume claim, as a disk with `fsGroup` has it.
    pub fn volume(&self, claim: &str) -> PathBuf {
        let path = self.dir.join("claims").join(claim);
        fs::create_dir_all(path.join("lost+found")).unwrap();
        chown(&path, Some(0), Some(65532)).unwrap();
        fs::set_permissions(&path, fs::Permissions::from_mode(0o2775)).unwrap();
        path
    }

    /// Starts the first pod of a Deployment's present template, and waits for all its probes.
    pub fn run(&self, namespace: &str, deployment: &str) -> Pod {
        let object = wait_until(SOON, "the new pod exists", || self.find(namespace, deployment));
        let dir = tempfile::tempdir_in(self.dir).unwrap().keep();
        let container = &object["spec"]["containers"][0];
        let mounts = items(&container["volumeMounts"]).map(|mount| {
            let mut volumes = items(&object["spec"]["volumes"]);
            let volume = volumes.find(|it| it["name"] == mount["name"]).unwrap();
            let source = self.mount(&object, volume, &dir.join(text(volume, "/name")));
            (source, text(mount, "/mountPath"), mount["readOnly"] == true)
        });
        let mut command = sandbox::command(mounts.collect(), &object["spec"]["securityContext"]);
        let line = items(&container["command"]).chain(items(&container["args"]));
        let expand =
            |it: &Value| it.as_str().unwrap().replace("$(POD_NAME)", object::name(&object));
        command.args(line.map(expand));
        command.env("KUBERNETES_SERVICE_HOST", "127.0.0.1");
        command.env("KUBERNETES_SERVICE_PORT", self.api_port);
        command.envs(items(&container["env"]).filter_map(|it| self.variable(namespace, it)));
        let process = Process::spawn(deployment, command, &dir.join("log"), Leash::Watchdog);
        let mut pod = Pod { process: process.unwrap(), object, dir };
        pod.wait_for_probes();
        pod
    }

    /// Replaces the files of a Secret's volume with its present content.
    pub fn refresh(&self, pod: &Pod, volume: &str) {
        let found = items(&pod.object["spec"]["volumes"]).find(|it| it["name"] == volume);
        self.mount(&pod.object, found.unwrap(), &pod.dir.join(volume));
    }

    fn get(&self, namespace: &str, args: &[&str]) -> Option<Value> {
        let found =
            self.api.kubectl([&["get", "-o=json", "-n", namespace], args].concat()).result();
        serde_json::from_str(&found.ok()?).ok()
    }

    fn find(&self, namespace: &str, deployment: &str) -> Option<Value> {
        let found = self.get(namespace, &["deployment", deployment])?;
        let status = &found["status"];
        let replicas = &found["spec"]["replicas"];
        let is_current = status["observedGeneration"] == found["metadata"]["generation"]
            && status["replicas"] == *replicas
            && status["updatedReplicas"] == *replicas;
        let selector = format!("-l=app.kubernetes.io/instance={deployment}");
        let pods = is_current.then(|| self.get(namespace, &["pods", &selector]))??;
        pods["items"].as_array().filter(|it| *replicas == it.len()).map(|it| it[0].clone())
    }

    fn secret(&self, namespace: &str, name: &str) -> Option<BTreeMap<String, Vec<u8>>> {
        let secret = self.get(namespace, &["secret", name])?;
        let decode = |it: &Value| STANDARD.decode(it.as_str().unwrap()).unwrap();
        Some(secret["data"].as_object()?.iter().map(|(k, v)| (k.clone(), decode(v))).collect())
    }

    fn variable<'v>(&self, namespace: &str, variable: &'v Value) -> Option<(&'v str, String)> {
        let name = text(variable, "/name");
        let Some(source) = variable.pointer("/valueFrom/secretKeyRef") else {
            return Some((name, text(variable, "/value").to_owned()));
        };
        let secret = self.secret(namespace, text(source, "/name"));
        let value = secret.and_then(|mut it| it.remove(text(source, "/key")));
        assert!(value.is_some() || source["optional"] == true, "{name} has no value");
        Some((name, String::from_utf8(value?).unwrap()))
    }

    /// Prepares a volume, and returns its directory.
    fn mount(&self, pod: &Value, volume: &Value, dir: &Path) -> PathBuf {
        let namespace = object::namespace(pod);
        fs::create_dir_all(dir).unwrap();
        if let Some(claim) = volume["persistentVolumeClaim"]["claimName"].as_str() {
            assert!(self.get(namespace, &["pvc", claim]).is_some(), "{claim} is missing");
            return self.volume(claim);
        } else if let Some(name) = volume["secret"]["secretName"].as_str() {
            project(dir, &self.secret(namespace, name).expect("the Secret exists"));
        } else if volume["projected"].is_object() {
            project(dir, &self.credentials(pod));
        } else {
            assert!(volume["emptyDir"].is_object(), "{volume}");
            fs::set_permissions(dir, fs::Permissions::from_mode(0o777)).unwrap();
        }
        dir.to_owned()
    }

    /// Returns the files of the pod's ServiceAccount. The token is bound to the pod.
    fn credentials(&self, pod: &Value) -> BTreeMap<String, Vec<u8>> {
        let namespace = object::namespace(pod);
        let account = text(pod, "/spec/serviceAccountName");
        let bound = ["--bound-object-kind=Pod", "--bound-object-name", object::name(pod)];
        let create = ["create", "token", account, "-n", namespace];
        let token = self.api.kubectl([&create[..], &bound].concat()).ok();
        let root = self.get(namespace, &["configmap", "kube-root-ca.crt"]).unwrap();
        let files = [("token", token.trim()), ("ca.crt", text(&root, "/data/ca.crt"))];
        files.map(|(name, content)| (name.to_owned(), content.into())).into()
    }
}

impl Pod {
    /// Runs a command in the pod, as `kubectl exec` does.
    pub fn exec(&self, line: &[&str]) -> String {
        let mut command = Command::new("nsenter");
        command.args(["--mount", "--pid", "--setuid=65532", "--setgid=65532", "--target"]);
        output(command.arg(self.first_process()).args(line).env("PATH", sandbox::PATH)).unwrap()
    }

    /// Sends SIGTERM, and waits for a clean exit.
    pub fn stop(self) {
        output(Command::new("kill").arg(self.first_process())).unwrap();
        self.wait_exit();
    }

    pub fn wait_exit(mut self) {
        let status = self.process.wait_exit(SOON).unwrap();
        assert!(status.is_some_and(|it| it.success()), "{status:?}: {}", self.process.log());
    }

    fn first_process(&self) -> String {
        let pid = self.process.pid();
        fs::read_to_string(format!("/proc/{pid}/task/{pid}/children")).unwrap().trim().to_owned()
    }

    fn wait_for_probes(&mut self) {
        let container = &self.object["spec"]["containers"][0];
        let probes = ["startupProbe", "livenessProbe", "readinessProbe"];
        for probe in probes.iter().filter_map(|it| container.get(it)) {
            let mut ports = items(&container["ports"]);
            let port = ports.find(|it| it["name"] == probe["httpGet"]["port"]).unwrap();
            let address = format!("127.0.0.1:{}", port["containerPort"]);
            wait_until(SOON, &format!("{probe} succeeds"), || {
                assert!(self.process.status().unwrap().is_none(), "{}", self.process.log());
                (status_of(&address, text(probe, "/httpGet/path"))? == "200").then_some(())
            });
        }
    }
}

/// Returns the status code of a plain HTTP request.
pub fn status_of(address: &str, path: &str) -> Option<String> {
    let mut stream = TcpStream::connect(address).ok()?;
    write!(stream, "GET {path} HTTP/1.1\r\nHost: pod\r\nConnection: close\r\n\r\n").ok()?;
    let mut response = String::new();
    stream.read_to_string(&mut response).ok()?;
    response.split(' ').nth(1).map(str::to_owned)
}

/// Writes files as the kubelet does: each is a link into `..data`, which links to the newest version.
fn project(dir: &Path, files: &BTreeMap<String, Vec<u8>>) {
    let version = format!("..{}", fs::read_dir(dir).unwrap().count());
    fs::create_dir(dir.join(&version)).unwrap();
    for (name, content) in files {
        fs::write(dir.join(&version).join(name), content).unwrap();
        if !dir.join(name).is_symlink() {
            symlink(format!("..data/{name}"), dir.join(name)).unwrap();
        }
    }
    symlink(version, dir.join("..next")).unwrap();
    fs::rename(dir.join("..next"), dir.join("..data")).unwrap();
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}
