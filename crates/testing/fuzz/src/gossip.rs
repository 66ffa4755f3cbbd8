//! Frames of the gossip. A node gets each part of an input from a member that can sign anything.

use std::sync::Arc;

use kogge_gossip::{
    Action, Claim, Event, Frame, Keys, MemberInfo, Name, Node, SECOND, SIGNATURE, Setup, Signature,
};

use crate::{joined, parts};

struct Trusting;

impl Keys for Trusting {
    fn sign(&self, _: &[u8]) -> Signature {
        [0; SIGNATURE]
    }

    fn member_signed(&self, _: &Claim<'_>) -> bool {
        true
    }

    fn hub_signed(&self, _: &[u8], _: &Signature) -> bool {
        true
    }
}

fn named(text: &str) -> Name {
    Name::new(text).expect("it is valid")
}

fn node(name: &str, actions: &mut Vec<Action>) -> Node {
    let fleet = "fleet".to_owned();
    let info = MemberInfo::default();
    let keys = Arc::new(Trusting);
    let setup = Setup { fleet, name: named(name), info, incarnation: 0, keys, seed: 1 };
    Node::new(setup, &[], 0, actions)
}

pub fn run(input: &[u8]) {
    let mut actions = Vec::new();
    let mut node = node("eu", &mut actions);
    for (second, bytes) in (1..).zip(parts(input).take(64)) {
        if let Ok((from, frame)) = Frame::read(bytes)
            && let Some(name) = Name::new(from)
        {
            assert_eq!(Frame::read(&frame.bytes(from)), Ok((from, frame)));
            node.handle(Event::Frame { from: &name, bytes }, second * SECOND, &mut actions);
        }
        node.handle(Event::Timer, second * SECOND, &mut actions);
    }
}

/// The frames that the node gets while it joins another one.
pub fn seeds() -> Vec<Vec<u8>> {
    let mut actions = [Vec::new(), Vec::new()];
    let mut received = Vec::new();
    let mut nodes = [node("eu", &mut actions[0]), node("us", &mut actions[1])];
    nodes[0].handle(Event::SeedConnected(named("us")), 0, &mut actions[0]);
    for (tick, (from, to)) in (0..40).zip([(0, 1), (1, 0)].into_iter().cycle()) {
        let now = tick * SECOND / 4;
        let name = nodes[from].name().clone();
        nodes[from].handle(Event::Timer, now, &mut actions[from]);
        for action in std::mem::take(&mut actions[from]) {
            let Action::Send { bytes, .. } = action else { continue };
            nodes[to].handle(Event::Frame { from: &name, bytes: &bytes }, now, &mut actions[to]);
            received.extend((to == 0).then_some(bytes));
        }
    }
    vec![joined(&received.iter().map(Vec::as_slice).collect::<Vec<_>>())]
}
