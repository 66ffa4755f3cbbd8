//! A journal in memory, with etcd's limits. Each replica has a link to it that can fail.
//! Its delays pass on the paused clock of a test.

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    sync::{Arc, Mutex, MutexGuard},
    time::Duration,
};

use bytes::Bytes;
use futures::{
    FutureExt as _, StreamExt as _,
    future::{BoxFuture, ready},
    stream::{self, BoxStream},
};
use tokio::time::{Instant, sleep, sleep_until};

use crate::{
    Key,
    replica::{Commit, Contents, FollowError, Group, Health, Journal, Mark},
};

const LATENCY: Duration = Duration::from_millis(2);
const TIMEOUT: Duration = Duration::from_secs(1);

#[derive(Clone, Default)]
pub struct Data {
    pub records: BTreeMap<Key, Bytes>,
    /// All commits. The position of the first is 1.
    pub commits: Vec<Contents>,
    /// The commits up to this position can no longer be followed.
    pub compacted: u64,
    pub is_full: bool,
    /// The time that each commit takes before it is stored.
    pub write_time: Duration,
}

impl Data {
    fn mark(&self) -> Option<Mark> {
        self.commits.last().map(|it| it.mark.clone())
    }

    fn commit(&mut self, expected: Option<&Mark>, group: &Group) -> Commit {
        let keys: BTreeSet<_> =
            group.puts.iter().map(|(key, _)| key).chain(&group.deletes).collect();
        assert!(keys.len() == group.puts.len() + group.deletes.len() && keys.len() <= Group::KEYS);
        let bytes: usize = group.puts.iter().map(|(_, value)| value.len()).sum();
        assert!(group.puts.len() == 1 || bytes < Group::BYTES * 3 / 2);
        if self.is_full {
            return Commit::Refused("full".into());
        }
        if self.mark().map(|it| it.head).as_ref() != expected.map(|it| &it.head) {
            return Commit::Superseded(self.mark());
        }
        self.records.extend(group.puts.iter().cloned());
        self.records.retain(|key, _| !group.deletes.contains(key));
        let mark = Mark { position: self.commits.len() as u64 + 1, head: group.head.clone() };
        self.commits.push(Contents { mark, records: group.puts.clone() });
        Commit::Committed(self.commits.len() as u64)
    }
}

/// The fate of one commit.
#[derive(Clone, Copy, Debug)]
pub enum Fault {
    LoseRequest,
    LoseAnswer,
    /// The request arrives after this time, without an answer.
    Delay(Duration),
    /// The commit is stored, and reported as refused.
    Fill,
}

#[derive(Default)]
pub struct Faults {
    pub is_cut: bool,
    /// For the next commits that change a key.
    pub next: VecDeque<Fault>,
    /// Commits reach the follower only from then on.
    pub lags_until: Option<Instant>,
}

#[derive(Default)]
pub struct Link {
    pub data: Arc<Mutex<Data>>,
    faults: Mutex<Faults>,
}

impl Link {
    pub fn another(&self) -> Arc<Self> {
        Arc::new(Self { data: self.data.clone(), faults: Mutex::default() })
    }

    pub fn data(&self) -> MutexGuard<'_, Data> {
        self.data.lock().unwrap()
    }

    pub fn faults(&self) -> MutexGuard<'_, Faults> {
        self.faults.lock().unwrap()
    }

    async fn ask<T>(&self, read: impl FnOnce(&mut Data) -> T) -> Result<T, String> {
        sleep(LATENCY).await;
        if self.faults().is_cut {
            sleep(TIMEOUT).await;
            return Err("cut".into());
        }
        let answer = read(&mut self.data());
        sleep(LATENCY).await;
        Ok(answer)
    }
}

impl Journal for Link {
    fn load(&self) -> BoxFuture<'_, Result<Option<Contents>, String>> {
        self.ask(|it| {
            Some(Contents { mark: it.mark()?, records: Vec::from_iter(it.records.clone()) })
        })
        .boxed()
    }

    fn head(&self) -> BoxFuture<'_, Result<Option<Mark>, String>> {
        self.ask(|it| it.mark()).boxed()
    }

    fn commit<'a>(&'a self, expected: Option<&'a Mark>, group: &'a Group) -> BoxFuture<'a, Commit> {
        let is_empty = group.puts.is_empty() && group.deletes.is_empty();
        let fault = self.faults().next.pop_front_if(|_| !is_empty);
        let write_time = self.data().write_time;
        Box::pin(async move {
            if !write_time.is_zero() {
                sleep(write_time).await;
            }
            let sent = self.ask(|it| it.commit(expected, group));
            match fault {
                None => return sent.await.unwrap_or_else(Commit::Unknown),
                Some(Fault::Fill) => {
                    return sent
                        .await
                        .map_or_else(Commit::Unknown, |_| Commit::Refused("full".into()));
                }
                Some(Fault::LoseRequest) => {}
                Some(Fault::LoseAnswer) => drop(sent.await),
                Some(Fault::Delay(time)) => {
                    let data = self.data.clone();
                    let expected = expected.cloned();
                    let group = group.clone();
                    tokio::spawn(
                        sleep(time)
                            .map(move |()| data.lock().unwrap().commit(expected.as_ref(), &group)),
                    );
                }
            }
            sleep(TIMEOUT).await;
            Commit::Unknown("no answer".into())
        })
    }

    fn follow(&self, after: u64) -> BoxStream<'_, Result<Contents, FollowError>> {
        let next = move |after: u64| async move {
            loop {
                let lags_until = self.faults().lags_until;
                sleep_until(lags_until.unwrap_or_else(Instant::now)).await;
                let read = self.ask(|it| {
                    (it.compacted, it.commits.get(usize::try_from(after).unwrap()).cloned())
                });
                match read.await.map_err(FollowError::Broken)? {
                    (compacted, _) if after < compacted => return Err(FollowError::Gap),
                    (_, Some(commit)) => return Ok(Some((commit, after + 1))),
                    (_, None) => {}
                }
            }
        };
        stream::try_unfold(after, next).boxed()
    }

    fn announce<'a>(&'a self, _: &'a str, _: Option<Bytes>) -> BoxFuture<'a, Result<(), String>> {
        ready(Ok(())).boxed()
    }

    fn announcements(&self) -> BoxFuture<'_, Result<Vec<Bytes>, String>> {
        ready(Ok(Vec::new())).boxed()
    }

    fn maintain(&self, _: bool) -> BoxFuture<'_, Result<Health, String>> {
        ready(Ok(Health::default())).boxed()
    }
}
