//! Exec, attach, cp, port forwarding and followed logs, over WebSocket and over SPDY.

use std::{
    fs,
    io::{Read as _, Write as _},
    net::{Ipv4Addr, TcpStream},
    path::Path,
    process::Command,
};

use kogge_testkit::{
    kubectl,
    process::{Leash, Process},
};

use crate::kubectl::{Kubectl, SOON};

/// kubectl with one of the two protocols.
struct Caller<'a> {
    kubectl: &'a Kubectl,
    dir: &'a Path,
    websockets: bool,
}

pub fn all(kubectl: &Kubectl) {
    for websockets in [true, false] {
        let dir = tempfile::tempdir().unwrap();
        let caller = Caller { kubectl, dir: dir.path(), websockets };
        kubectl.ok("run box --image=one --stdin --attach=false");
        kubectl.ok("wait pod/box --for=condition=Ready --timeout=60s");
        caller.exec();
        caller.copy();
        caller.streams_end_with_their_pod();
    }
}

impl Caller<'_> {
    fn command(&self, args: &[&str]) -> Command {
        let mut command = kubectl::command(&self.kubectl.binary, &self.kubectl.kubeconfig);
        for name in ["KUBECTL_REMOTE_COMMAND_WEBSOCKETS", "KUBECTL_PORT_FORWARD_WEBSOCKETS"] {
            command.env(name, self.websockets.to_string());
        }
        command.args(args).current_dir(self.dir);
        command
    }

    /// Checks the exit code, and returns standard output and standard error.
    #[track_caller]
    fn run(&self, line: &str, input: &str, code: i32) -> (String, String) {
        let file = self.dir.join("input");
        fs::write(&file, input).unwrap();
        let mut command = self.command(&line.split(' ').collect::<Vec<_>>());
        let output = command.stdin(fs::File::open(file).unwrap()).output().unwrap();
        let errors = String::from_utf8(output.stderr).unwrap();
        assert_eq!(output.status.code(), Some(code), "{line}, {}: {errors}", self.websockets);
        (String::from_utf8(output.stdout).unwrap(), errors)
    }

    fn start(&self, args: &[&str], text: &str) -> Process {
        let log = self.dir.join(args[0]);
        let mut it = Process::spawn(args[0], self.command(args), &log, Leash::Watchdog).unwrap();
        it.wait_log(text, SOON);
        it
    }

    /// kubectl falls back to SPDY, which starts with a POST, and only its verbose log shows that.
    #[track_caller]
    fn check_protocol(&self, log: &str) {
        assert_eq!(log.contains("POST"), !self.websockets, "{log}");
    }

    fn exec(&self) {
        let (output, log) = self.run("exec -v=6 box -- echo a b", "", 0);
        assert_eq!(output, "a b\n");
        self.check_protocol(&log);
        let large = "0123456789".repeat(200_000);
        assert!(self.run("exec -i box -- cat", &large, 0).0.eq(&large));
        let (output, errors) = self.run("exec -i box -- sh", "hostname\nvi\nfalse", 1);
        assert_eq!(output, "box\n");
        assert!(errors.contains("vi: not found"), "{errors}");
        assert_eq!(self.run("attach -qi box", "echo attached", 0).0, "attached\n");
    }

    fn copy(&self) {
        // A name above 100 bytes needs an extension of tar.
        let name = "ä".repeat(60);
        let content: Vec<u8> = (0..=255).cycle().take(100_001).collect();
        fs::create_dir(self.dir.join("sent")).unwrap();
        fs::write(self.dir.join("sent").join(&name), &content).unwrap();
        self.run("cp sent box:/tmp", "", 0);
        self.run(&format!("cp box:/tmp/sent/{name} back"), "", 0);
        assert!(fs::read(self.dir.join("back")).unwrap().eq(&content));
    }

    fn streams_end_with_their_pod(&self) {
        let args = ["port-forward", "-v=6", "--address=127.0.0.1", "box", ":80"];
        let forward = self.start(&args, " -> 80");
        let log = forward.log();
        self.check_protocol(&log);
        let port = log.split(" -> 80").next().unwrap().rsplit(':').next().unwrap().parse().unwrap();
        assert!(request(port, "\x16\x03\x01").starts_with("HTTP/1.1 400"));
        let page = request(port, "GET / HTTP/1.1\r\nHost: box\r\n\r\n");
        assert!(page.contains("pod default/box") && page.ends_with("port 80\n"), "{page}");

        let logs = self.start(&["logs", "--follow", "box"], "listening on");
        let exec = self.start(&["exec", "box", "--", "sh", "-c", "echo up; sleep 600"], "up");
        let mut all = [(forward, 1), (logs, 0), (exec, 137)];
        assert!(all.iter_mut().all(|it| it.0.status().unwrap().is_none()));
        self.kubectl.ok("delete pod/box");
        for (mut process, code) in all {
            let status = process.wait_exit(SOON).unwrap();
            assert_eq!(status.and_then(|it| it.code()), Some(code), "{}", process.log());
        }
    }
}

fn request(port: u16, text: &str) -> String {
    let mut socket = TcpStream::connect((Ipv4Addr::LOCALHOST, port)).unwrap();
    socket.set_read_timeout(Some(SOON)).unwrap();
    socket.write_all(text.as_bytes()).unwrap();
    let mut response = String::new();
    socket.read_to_string(&mut response).unwrap();
    response
}
