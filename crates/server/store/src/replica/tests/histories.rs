//! Random writes and faults on three replicas.

use std::collections::BTreeMap;

use proptest::prelude::*;
use tokio::time::{Instant, advance};

use super::*;
use crate::replica::Role;
use crate::replica::simulated::Fault;

#[derive(Clone, Debug)]
enum Step {
    /// Writes or deletes a key through each replica, without waiting for the answers.
    Write(u8, bool),
    Read(usize),
    Wait(u64),
    Cut(usize, bool),
    Lag(usize, u64),
    Fail(usize, Fault),
    Kill(usize),
    Leave(usize),
    Compact,
}

fn step() -> impl Strategy<Value = Step> {
    let delay = (0..8_000_u64).prop_map(|it| Fault::Delay(Duration::from_millis(it)));
    let fault =
        prop_oneof![Just(Fault::LoseAnswer), Just(Fault::LoseRequest), Just(Fault::Fill), delay];
    prop_oneof![
        8 => (0..4_u8, any::<bool>()).prop_map(|it| Step::Write(it.0, it.1)),
        4 => (0..3_usize).prop_map(Step::Read),
        4 => prop_oneof![0..30_u64, 0..4_000_u64].prop_map(Step::Wait),
        3 => (0..3_usize, any::<bool>()).prop_map(|it| Step::Cut(it.0, it.1)),
        1 => (0..3_usize, 0..5_000_u64).prop_map(|it| Step::Lag(it.0, it.1)),
        3 => (0..3_usize, fault).prop_map(|it| Step::Fail(it.0, it.1)),
        1 => (0..3_usize).prop_map(Step::Kill),
        1 => (0..3_usize).prop_map(Step::Leave),
        1 => Just(Step::Compact),
    ]
}

struct World {
    journal: Link,
    nodes: Vec<Node>,
    /// Each write has a key of its own, beside one that it shares with others.
    writes: JoinSet<(String, Result<Revision, TxnError>)>,
    answers: BTreeMap<String, Result<Revision, TxnError>>,
    /// The content of each revision that a replica has shown.
    shown: BTreeMap<Revision, Vec<Entry>>,
}

impl World {
    async fn play(&mut self, number: usize, step: Step) {
        match step {
            Step::Write(key, deletes) => {
                for (index, node) in self.nodes.iter().enumerate() {
                    let store = node.store.clone();
                    let own = format!("/own/{number}/{index}");
                    let mut shared = put(&format!("/{key}"), &own);
                    shared.change = if deletes { Change::Delete } else { shared.change };
                    self.writes.spawn(async move {
                        (own.clone(), store.txn(vec![shared, put(&own, "")]).await)
                    });
                }
            }
            Step::Read(index) => {
                let newest = self.answers.values().flatten().max().copied().unwrap_or(0);
                let store = &self.nodes[index].store;
                if timeout(Duration::from_millis(300), store.barrier()).await == Ok(Ok(())) {
                    assert!(newest <= store.revision(), "a read lacks an acknowledged write");
                }
            }
            Step::Wait(millis) => {
                for _ in 0..millis / 3 {
                    advance(Duration::from_millis(3)).await;
                    assert!(self.nodes.iter().filter(|it| it.store.has_permit()).count() <= 1);
                }
            }
            Step::Cut(index, is_cut) => self.nodes[index].link.faults().is_cut = is_cut,
            Step::Lag(index, millis) => {
                self.nodes[index].link.faults().lags_until =
                    Some(Instant::now() + Duration::from_millis(millis));
            }
            Step::Fail(index, fault) => self.nodes[index].link.faults().next.push_back(fault),
            Step::Kill(index) => self.restart(index).await,
            Step::Leave(index) => self.nodes[index].store.leave(),
            Step::Compact => {
                let mut data = self.journal.data();
                data.compacted = data.commits.len() as u64;
            }
        }
        self.answers.extend(std::iter::from_fn(|| self.writes.try_join_next()).flatten());
        for index in 0..self.nodes.len() {
            let page = self.nodes[index].store.range(&RangeQuery::default()).unwrap();
            assert_eq!(
                *self.shown.entry(page.revision).or_insert(page.entries.clone()),
                page.entries
            );
            if matches!(self.nodes[index].store.leadership().borrow().role, Role::Ended(_)) {
                self.restart(index).await;
            }
        }
    }

    async fn restart(&mut self, index: usize) {
        self.nodes[index] = Node::start(&self.journal, &index.to_string(), Keys::default()).await;
    }
}

async fn play(steps: Vec<Step>) {
    let journal = new_journal().await;
    let mut nodes = Vec::new();
    for name in ["0", "1", "2"] {
        nodes.push(Node::start(&journal, name, Keys::default()).await);
    }
    let mut world = World {
        journal,
        nodes,
        writes: JoinSet::new(),
        answers: BTreeMap::new(),
        shown: BTreeMap::new(),
    };
    let repair = (0..3).map(|it| Step::Cut(it, false)).chain([Step::Wait(9_000)]);
    for (number, step) in steps.into_iter().chain(repair).enumerate() {
        world.play(number, step).await;
    }
    let stored = Snapshot::load(&world.journal, &Keys::default()).await.unwrap().entries;
    for (key, answer) in &world.answers {
        let found = stored.iter().find(|it| *it.key == **key).map(|it| it.modified);
        match answer {
            Ok(revision) => assert_eq!(found, Some(*revision), "{key} was acknowledged"),
            Err(TxnError::Unknown) => {}
            Err(error) => assert_eq!(found, None, "{key} was refused: {error}"),
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(100))]

    #[test]
    fn acknowledged_writes_survive_and_replicas_agree(steps in prop::collection::vec(step(), 0..60)) {
        let mut runtime = tokio::runtime::Builder::new_current_thread();
        runtime.enable_time().start_paused(true).build().unwrap().block_on(play(steps));
    }
}
