//! Real processes of etcd on loopback.
#![allow(dead_code, reason = "the tests and each bench use a part of it")]
#![expect(clippy::unwrap_used, reason = "test helpers")]

use std::{
    io::{self, Write as _},
    net::TcpStream,
    path::{Path, PathBuf},
    process::Command,
    time::Duration,
};

use kogge_testkit::{Process, kube, ports, process::Leash, wait_until};

pub struct Etcd {
    pub members: Vec<Member>,
    /// More flags for each start.
    pub flags: Vec<String>,
    /// `http` or `https`, for clients.
    pub scheme: &'static str,
    binary: PathBuf,
    pub dir: PathBuf,
}

pub struct Member {
    /// The `host:port` for clients.
    pub address: String,
    peer: String,
    status: String,
    pub process: Option<Process>,
}

impl Etcd {
    /// Starts no process yet.
    pub fn or_skip(dir: &Path, members: usize) -> Option<Self> {
        let address = || format!("127.0.0.1:{}", ports::free().unwrap());
        let member =
            |_| Member { address: address(), peer: address(), status: address(), process: None };
        let flags = vec!["--unsafe-no-fsync".to_owned()];
        let dir = dir.join("etcd");
        Some(Self {
            members: (0..members).map(member).collect(),
            flags,
            scheme: "http",
            binary: kube::or_skip()?,
            dir,
        })
    }

    /// Starts the members that do not run, and waits for a quorum.
    pub fn start(&mut self) {
        let peers =
            self.members.iter().enumerate().map(|(name, it)| format!("{name}=http://{}", it.peer));
        let peers = peers.collect::<Vec<_>>().join(",");
        for (name, it) in self.members.iter_mut().enumerate().filter(|it| it.1.process.is_none()) {
            let mut command = Command::new(&self.binary);
            command.arg("etcd").env("KUBE_EXIT_WITH_STDIN", "1").args(&self.flags).args([
                format!("--name={name}"),
                format!("--data-dir={}/{name}", self.dir.display()),
                format!("--listen-client-urls={}://{}", self.scheme, it.address),
                format!("--advertise-client-urls={}://{}", self.scheme, it.address),
                format!("--listen-peer-urls=http://{}", it.peer),
                format!("--initial-advertise-peer-urls=http://{}", it.peer),
                format!("--listen-metrics-urls=http://{}", it.status),
                format!("--initial-cluster={peers}"),
            ]);
            let log = self.dir.with_extension(format!("{name}.log"));
            it.process = Some(Process::spawn("etcd", command, &log, Leash::Stdin).unwrap());
        }
        for it in &self.members {
            wait_until(Duration::from_mins(1), "etcd is ready", || {
                http(&it.status, "GET /readyz/linearizable_read", "")
                    .ok()
                    .filter(|it| it.contains(" 200 "))
            });
        }
    }

    pub fn kill(&mut self) {
        self.members.iter_mut().for_each(|it| it.process = None);
    }

    pub fn flag(&self) -> String {
        let urls: Vec<_> =
            self.members.iter().map(|it| format!("{}://{}", self.scheme, it.address)).collect();
        format!("--etcd-servers={}", urls.join(","))
    }

    pub fn leader(&self) -> usize {
        let leads = |it: &Member| {
            http(&it.status, "GET /metrics", "")
                .is_ok_and(|text| text.contains("\netcd_server_is_leader 1"))
        };
        wait_until(Duration::from_mins(1), "etcd has a leader", || {
            self.members.iter().position(leads)
        })
    }

    /// Calls a method such as `kv/range` through etcd's gateway for JSON.
    pub fn call(&self, method: &str, body: &str) -> serde_json::Value {
        let response = http(&self.members[0].address, &format!("POST /v3/{method}"), body).unwrap();
        serde_json::from_str(response.split_once("\r\n\r\n").unwrap().1).unwrap()
    }
}

/// Sends a request such as `GET /metrics` with plain HTTP, and returns the whole response.
pub fn http(address: &str, request: &str, body: &str) -> io::Result<String> {
    let mut stream = TcpStream::connect(address)?;
    stream.set_read_timeout(Some(Duration::from_secs(3)))?;
    write!(
        stream,
        "{request} HTTP/1.0\r\nHost: {address}\r\nContent-Length: {}\r\n\r\n{body}",
        body.len()
    )?;
    io::read_to_string(stream)
}
