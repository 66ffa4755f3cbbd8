//! A group of nodes that start and stop on request, behind the protocol of kogge's provider `program`.

use std::collections::BTreeMap;
use std::io::{BufRead as _, BufReader, Write as _};
use std::net::{TcpListener, TcpStream};
use std::ops::RangeInclusive;
use std::sync::Arc;
use std::sync::mpsc::Sender;
use std::time::Duration;

use anyhow::{Context as _, bail};
use serde_json::{Value, json};

use super::{Node, addons::repeat, keys::Keys};
use crate::run::PATIENCE;
use crate::site::{ADDRESS, Site};

/// The numbers of the pool's nodes. None is used twice.
const NUMBERS: RangeInclusive<u8> = 6..=9;

/// The group `workers`, which starts empty. Dropping it ends its nodes.
pub struct Pool {
    port: u16,
    _thread: Sender<()>,
}

struct Machines {
    site: Arc<Site>,
    keys: Arc<Keys>,
    version: String,
    unused: RangeInclusive<u8>,
    /// By their provider id.
    nodes: BTreeMap<String, Node>,
}

impl Pool {
    pub(super) fn start(site: Arc<Site>, keys: Arc<Keys>, version: &str) -> anyhow::Result<Self> {
        let listener = site.network.inside(|| Ok(TcpListener::bind((ADDRESS, 0))?))?;
        listener.set_nonblocking(true)?;
        let port = listener.local_addr()?.port();
        let version = version.to_owned();
        let mut machines = Machines { site, keys, version, unused: NUMBERS, nodes: [].into() };
        let thread = repeat(Duration::from_millis(50), move || {
            while let Ok((socket, _)) = listener.accept() {
                // The program reports a connection that fails.
                let _ = machines.serve(&socket);
            }
        });
        Ok(Self { port, _thread: thread })
    }

    /// The text of the program, which needs only bash. It works anywhere in the site.
    pub fn program(&self) -> String {
        include_str!("pool.sh").replace("$POOL", &format!("{ADDRESS}/{}", self.port))
    }
}

impl Machines {
    /// Reads a line with the verb and the input, and writes the output.
    fn serve(&mut self, mut socket: &TcpStream) -> anyhow::Result<()> {
        socket.set_read_timeout(Some(PATIENCE))?;
        let mut line = String::new();
        BufReader::new(socket).read_line(&mut line)?;
        let (verb, input) = line.split_once(' ').context("the line has no input")?;
        let output = self.call(verb, &serde_json::from_str(input)?).unwrap_or_else(
            |error| json!({"error": {"kind": "Refused", "message": format!("{error:#}")}}),
        );
        Ok(writeln!(socket, "{output}")?)
    }

    fn call(&mut self, verb: &str, input: &Value) -> anyhow::Result<Value> {
        match verb {
            "list" => return Ok(self.list()),
            "set-size" => {}
            "remove" => {
                let id = input["instance"].as_str().context("the input has no instance")?;
                self.nodes.remove(id).context("the pool has no such instance")?.stop()?;
            }
            _ => bail!("{verb} is no verb"),
        }
        let size = usize::try_from(input["size"].as_u64().context("the input has no size")?)?;
        // As a cloud does, the pool ends a node of its own choice if the size is lowered.
        while size < self.nodes.len() {
            self.nodes.pop_first();
        }
        while self.nodes.len() < size {
            let number = self.unused.next().context("the pool has used all its nodes")?;
            let mut node = Node::create(self.site.clone(), &self.keys, number, &self.version)?;
            node.start()?;
            self.nodes.insert(node.provider_id(), node);
        }
        Ok(json!({}))
    }

    fn list(&self) -> Value {
        let instances: Vec<Value> =
            self.nodes.keys().map(|id| json!({"id": id, "state": "Running"})).collect();
        json!({"groups": [{
            "name": "workers", "maxSize": NUMBERS.len(), "size": instances.len(), "price": "0.10",
            "template": {
                "labels": {"testbed.kogge.dev/control-plane": "false"},
                "capacity": {"cpu": "1", "memory": "2Gi", "pods": "110"},
            },
            "instances": instances,
        }]})
    }
}
