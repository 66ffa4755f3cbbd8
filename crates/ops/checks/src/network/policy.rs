//! Reads a NetworkPolicy, with the API server's defaults.

use kogge_model::{Error, Selector, json::items};
use serde_json::Value;

use super::{
    block::Block,
    ports::{Port, Protocol},
};
use crate::Object;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Direction {
    Ingress,
    Egress,
}

#[derive(Debug)]
pub struct Policy<'a> {
    pub object: &'a Object,
    pub namespace: &'a str,
    pub name: &'a str,
    pub selector: Selector,
    ingress: Option<Vec<Rule>>,
    egress: Option<Vec<Rule>>,
}

#[derive(Debug)]
pub struct Rule {
    /// Empty for any peer.
    pub peers: Vec<Peer>,
    /// Empty for any port.
    pub ports: Vec<Port>,
}

#[derive(Debug)]
pub enum Peer {
    /// Without a selector of namespaces, the pods are in the policy's namespace.
    Pods {
        namespaces: Option<Selector>,
        pods: Selector,
    },
    Block(Block),
}

impl<'a> Policy<'a> {
    pub fn read(object: &'a Object) -> Result<Self, Error> {
        let spec = &object["spec"];
        let types = spec["policyTypes"].as_array().filter(|it| !it.is_empty());
        let rules = |name: &str, is_default: bool, list: &str, peers: &str| {
            let applies = types.map_or(is_default, |listed| listed.iter().any(|it| it == name));
            let read = || each(spec, list, |it| Rule::read(it, peers));
            applies.then(read).transpose().map_err(|it| it.within("spec"))
        };
        let has_egress = !items(&spec["egress"]).is_empty();
        Ok(Self {
            object,
            namespace: object.namespace(),
            name: object.name(),
            selector: selector(spec, "podSelector")
                .map_err(|it| it.within("spec"))?
                .unwrap_or_default(),
            ingress: rules("Ingress", true, "ingress", "from")?,
            egress: rules("Egress", has_egress, "egress", "to")?,
        })
    }

    /// `None` if the policy does not restrict this direction. No rules deny everything.
    pub fn rules(&self, direction: Direction) -> Option<&[Rule]> {
        match direction {
            Direction::Ingress => self.ingress.as_deref(),
            Direction::Egress => self.egress.as_deref(),
        }
    }

    /// The keys of all pod labels that the policy reads.
    pub fn label_keys(&self) -> impl Iterator<Item = &str> {
        let rules = self.ingress.iter().chain(&self.egress).flatten();
        let peers = rules.flat_map(|it| &it.peers).filter_map(|peer| match peer {
            Peer::Pods { pods, .. } => Some(pods),
            Peer::Block(_) => None,
        });
        peers.chain([&self.selector]).flat_map(|it| &it.0).map(|it| it.key.as_str())
    }
}

impl Rule {
    fn read(rule: &Value, peers: &str) -> Result<Self, Error> {
        Ok(Self { peers: each(rule, peers, peer)?, ports: each(rule, "ports", port)? })
    }
}

fn peer(peer: &Value) -> Result<Peer, Error> {
    if !peer["ipBlock"].is_null() {
        return Block::read(&peer["ipBlock"]).map(Peer::Block).map_err(|it| it.within("ipBlock"));
    }
    match (selector(peer, "namespaceSelector")?, selector(peer, "podSelector")?) {
        (None, None) => Err(Error::new("", "must specify a peer")),
        (namespaces, pods) => Ok(Peer::Pods { namespaces, pods: pods.unwrap_or_default() }),
    }
}

fn port(port: &Value) -> Result<Port, Error> {
    let protocol = port["protocol"].as_str().unwrap_or("TCP").parse::<Protocol>();
    let protocol = protocol.map_err(|it| Error::new("protocol", it))?;
    let number = |field: &str| {
        let number = port[field].as_u64().and_then(|it| u16::try_from(it).ok());
        number.filter(|it| *it > 0).ok_or_else(|| Error::new(field, "must be from 1 to 65535"))
    };
    Ok(match &port["port"] {
        Value::Null => Port::Range(protocol, 1, u16::MAX),
        Value::String(name) => Port::Named(protocol, name.clone()),
        _ if port["endPort"].is_null() => Port::Range(protocol, number("port")?, number("port")?),
        _ => Port::Range(protocol, number("port")?, number("endPort")?),
    })
}

fn selector(parent: &Value, field: &str) -> Result<Option<Selector>, Error> {
    let value = Some(&parent[field]).filter(|it| !it.is_null());
    value.map(Selector::from_value).transpose().map_err(|it| it.within(field))
}

fn each<T>(
    parent: &Value,
    field: &str,
    read: impl Fn(&Value) -> Result<T, Error>,
) -> Result<Vec<T>, Error> {
    let all = items(&parent[field]).iter().enumerate();
    all.map(|(at, item)| read(item).map_err(|it| it.within(&format!("{field}[{at}]")))).collect()
}
