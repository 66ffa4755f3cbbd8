//! The commands of docs/guide/pods-and-logs.md, for any fleet that runs the Deployment and Service `web` with
//! the label `app=web` in the namespace of its current context.
#![expect(clippy::unwrap_used, reason = "test helpers")]

mod browser;

use std::{
    fs,
    io::{Read as _, Write as _},
    net::TcpStream,
    process::{Command, Stdio},
};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use kogge_testkit::{Api, Process, SOON, has_fields, process::Leash, wait_until};

/// kubectl on the fleet, with arguments in one line.
pub struct Tour {
    pub api: Api,
    /// Streams use SPDY otherwise.
    pub websockets: bool,
}

impl Tour {
    pub fn command(&self, line: &str) -> Command {
        let mut command = self.api.kubectl_command();
        for stream in ["REMOTE_COMMAND", "PORT_FORWARD"] {
            command.env(format!("KUBECTL_{stream}_WEBSOCKETS"), self.websockets.to_string());
        }
        command.args(line.split(' '));
        command
    }

    /// Returns the output, followed by the error output.
    pub fn run(&self, line: &str) -> Result<String, String> {
        let output = self.command(line).output().unwrap();
        let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        if output.status.success() { Ok(text) } else { Err(text) }
    }

    #[track_caller]
    pub fn prints(&self, line: &str, text: &str) -> String {
        let output = self.run(line);
        assert!(output.as_ref().is_ok_and(|it| has_fields(it, text)), "{line}: {output:?}");
        output.unwrap()
    }

    #[track_caller]
    pub fn fails(&self, line: &str, text: &str) {
        let output = self.run(line);
        assert!(output.as_ref().is_err_and(|it| it.contains(text)), "{line}: {output:?}");
    }

    #[track_caller]
    pub fn wait(&self, line: &str, text: &str) -> String {
        wait_until(SOON, &format!("{line} prints {text}"), || {
            self.run(line).ok().filter(|it| has_fields(it, text))
        })
    }

    pub fn spawn(&self, line: &str) -> Process {
        let log = self.api.kubeconfig.with_file_name(format!("{}.log", uuid::Uuid::new_v4()));
        Process::spawn("kubectl", self.command(line), &log, Leash::Watchdog).unwrap()
    }

    /// Waits for a running pod of `web` on a cluster. Returns its name on the fleet.
    #[track_caller]
    pub fn pod_on(&self, cluster: &str) -> String {
        let table =
            self.wait(&format!("get pods -l app=web,kogge.dev/cluster={cluster}"), "Running");
        let row = table.lines().find(|it| it.contains("Running")).unwrap();
        let cells: Vec<&str> = row.split_whitespace().collect();
        assert_eq!((table.split_whitespace().nth(1), cells[1]), (Some("CLUSTER"), cluster));
        cells[0].to_owned()
    }

    fn node_of(&self, pod: &str) -> String {
        self.prints(&format!("get pod {pod} -o jsonpath={{.spec.nodeName}}"), ".")
    }

    pub fn read(&self, cluster: &str) {
        let pod = self.pod_on(cluster);
        let node = self.node_of(&pod);
        self.prints("get pods -A -o wide --chunk-size=1", &node);
        self.prints(&format!("describe node {node}"), &pod);
        self.wait(&format!("describe pod {pod}"), "Scheduled");
        let owner = format!("get pod {pod} -o jsonpath={{.metadata.ownerReferences[0].name}}");
        let owner = self.prints(&owner, &format!(".{cluster}"));
        self.wait("get replicasets", &owner);
        let logs = self.prints(&format!("logs rs/{owner} --all-pods"), &pod);
        assert!(logs.lines().all(|it| it.contains(&pod)), "{logs}");
        self.wait("get endpointslices -o yaml", &pod);
        self.wait("top pods -A --sum", &pod);
        self.wait("top nodes", &node);
        self.prints(&format!("top pod {pod}"), &pod);
        self.prints("logs deploy/web", "web-");
        self.prints("logs -l app=web --prefix", &format!("[pod/{pod}/"));
    }

    pub fn read_job(&self) {
        self.prints("create job once --image=once", "created");
        self.wait("logs job/once", "/once-");
    }

    pub fn read_as_browser(&self, namespace: &str, cluster: &str) {
        let kubeconfig = &self.api.kubeconfig;
        let pods = format!("/api/v1/namespaces/{namespace}/pods");
        let event = browser::first_message(kubeconfig, &format!("{pods}?watch=1"));
        assert_eq!(serde_json::from_str::<serde_json::Value>(&event).unwrap()["type"], "ADDED");
        // Without `follow`, kube-apiserver drops the bytes that arrive with the end of the log.
        let log = browser::first_message(
            kubeconfig,
            &format!("{pods}/{}/log?follow=true", self.pod_on(cluster)),
        );
        assert!(STANDARD.decode(&log).unwrap().starts_with(b"pod "), "{log:?}");
    }

    /// Uses all streams of a pod. `flags` come before each command.
    pub fn stream(&self, flags: &str, pod: &str) {
        let own_name = pod.split('.').next().unwrap();
        self.prints(&format!("{flags}logs {pod}"), own_name);
        self.prints(&format!("{flags}exec {pod} -- hostname"), own_name);
        self.fails(&format!("{flags}exec {pod} -- false"), "exit code 1");
        self.copy(flags, pod);
        self.forward(&format!("{flags}port-forward {pod} :80"), own_name);
    }

    fn copy(&self, flags: &str, pod: &str) {
        let dir = tempfile::tempdir().unwrap();
        let sent = dir.path().join("sent");
        let back = dir.path().join("back");
        // Larger than the window of a tunnel's stream.
        let content: Vec<u8> = (0..150_000_u32).flat_map(u32::to_le_bytes).collect();
        fs::write(&sent, &content).unwrap();
        self.prints(&format!("{flags}cp {} {pod}:/tmp/file", sent.display()), "");
        self.prints(&format!("{flags}cp {pod}:/tmp/file {}", back.display()), "");
        assert!(fs::read(back).unwrap() == content, "the file has changed on its way");
    }

    pub fn forward(&self, line: &str, text: &str) {
        let mut forwarding = self.spawn(line);
        forwarding.wait_log(" -> ", SOON);
        let log = forwarding.log();
        let address = log.split(' ').find(|it| it.starts_with("127.0.0.1:")).unwrap();
        let mut stream = TcpStream::connect(address).unwrap();
        let mut page = String::new();
        stream.set_read_timeout(Some(SOON)).unwrap();
        stream.write_all(b"GET / HTTP/1.0\r\n\r\n").unwrap();
        stream.read_to_string(&mut page).unwrap();
        assert!(page.contains(text), "{page}");
    }

    /// Starts `cat` in a pod, and waits for its first echo.
    pub fn shell(&self, pod: &str) -> std::process::Child {
        let mut command = self.command(&format!("exec -i {pod} -- cat"));
        let mut shell = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        shell.stdin.as_mut().unwrap().write_all(b"hi\n").unwrap();
        let mut echo = [0; 3];
        shell.stdout.as_mut().unwrap().read_exact(&mut echo).unwrap();
        assert_eq!(&echo, b"hi\n");
        shell
    }

    /// Drains the node of a pod while its log and the events are followed.
    pub fn drain(&self, cluster: &str) {
        let pod = self.pod_on(cluster);
        let node = self.node_of(&pod);
        let mut events = self.spawn("get events --watch");
        let mut log = self.spawn(&format!("logs -f {pod}"));
        log.wait_log("web-", SOON);
        self.prints(
            &format!("drain {node} --ignore-daemonsets --timeout=60s"),
            &format!("pod/{pod} evicted"),
        );
        assert!(log.wait_exit(SOON).unwrap().is_some_and(|it| it.success()), "{}", log.log());
        self.fails(&format!("logs {pod}"), "not found");
        self.prints(&format!("get node {node}"), "SchedulingDisabled");
        self.prints(&format!("uncordon {node}"), "uncordoned");
        let successor = self.pod_on(cluster);
        events.wait_log(&format!("pod/{successor}"), SOON);
        self.prints(&format!("delete pod {successor} --timeout=60s"), "deleted");
    }
}
