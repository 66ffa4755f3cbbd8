//! The journal of a replicated store, in etcd 3.4 or newer.
//!
//! A commit is one transaction: if the head has the expected bytes, write the records and the new
//! head. The bytes are compared, since etcd's revisions repeat after a restore. Reading order: this
//! file, `keys`, `value`, `members` (the connection), `pace`, `config`, `wire`.

mod config;
mod keys;
mod members;
mod pace;
mod value;
mod wire;

use std::{
    collections::VecDeque,
    sync::{
        Mutex,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use bytes::Bytes;
use futures::{
    FutureExt as _, StreamExt as _, TryFutureExt as _, TryStreamExt as _,
    future::BoxFuture,
    stream::{self, BoxStream},
};
use kogge_model::locks;
use kogge_store::replica::{Commit, Contents, FollowError, Group, Health, Journal, Mark};
use prost::Message as _;
use tokio::time::Instant;
use tonic::Code;

pub use self::config::{Config, Server};
use self::{
    members::{Failure, Members},
    wire::{
        Compare, Event, KeyValue, Op, Range, RangeAnswer, StatusAnswer, Txn, TxnAnswer, WatchAnswer,
    },
};

const OLDEST: (u32, u32) = (3, 4);
/// The longest time between two compactions.
const CLEANING: Duration = Duration::from_mins(1);

pub struct Etcd {
    members: Members,
    /// Revisions of etcd with their times, one for each cleaning. The oldest comes first.
    samples: Mutex<VecDeque<(Instant, i64)>>,
    compaction_fails: AtomicBool,
}

/// The reason why no member can be used.
#[derive(Debug)]
pub struct Unusable {
    /// Names each member with its error.
    pub reason: String,
    /// A member may still start, or get its quorum.
    pub may_pass: bool,
}

impl Etcd {
    pub fn new(config: Config) -> Self {
        Self {
            members: Members::new(config),
            samples: Mutex::default(),
            compaction_fails: AtomicBool::default(),
        }
    }

    /// Finds a member that has a quorum.
    pub async fn connect(&self) -> Result<(), Unusable> {
        let mut failures = Vec::new();
        for _ in &self.members.config.servers {
            match self.read_head().and_then(|_| self.status()).await {
                Ok(status) => {
                    let checked = status.map_or(Ok(()), |it| check_version(&it.version));
                    return checked.map_err(|reason| Unusable { reason, may_pass: false });
                }
                Err(failure) => failures.push(failure),
            }
        }
        let may_pass = !failures.iter().all(Failure::needs_other_settings);
        let mut reasons: Vec<_> = failures.into_iter().map(|it| it.reason).collect();
        reasons.dedup();
        Err(Unusable { reason: reasons.join("; "), may_pass })
    }

    /// `None` without the right: etcd 3.6.0 to 3.6.11 answers only the role `root`.
    async fn status(&self) -> Result<Option<StatusAnswer>, Failure> {
        match self.members.call(wire::STATUS, &()).await {
            Err(failure) if failure.code == Code::PermissionDenied => Ok(None),
            answer => answer.map(Some),
        }
    }

    async fn read_head(&self) -> Result<Option<Mark>, Failure> {
        let (pair, revision) = self.members.get(self.members.head_key()).await?;
        Ok(pair.map(|it| mark(it, revision)))
    }

    async fn read_all(&self) -> Result<Option<Contents>, String> {
        let (head, revision) = self.members.get(self.members.head_key()).await?;
        let pairs =
            self.members.list(Range { revision, ..Range::below(&self.members.key("o/")) }).await?;
        let Some(head) = head else {
            let rest = format!("it has records below {}, but no head", self.members.key(""));
            return if pairs.is_empty() { Ok(None) } else { Err(rest) };
        };
        let mut records = Vec::with_capacity(pairs.len());
        for pair in pairs {
            records.push(self.members.record(pair, revision).await?);
        }
        Ok(Some(Contents { mark: mark(head, revision), records }))
    }

    async fn send(&self, expected: Option<&Mark>, group: &Group) -> Result<Commit, Failure> {
        let members = &self.members;
        let key = self.members.head_key();
        let mut success = vec![Op::put(key.clone(), group.head.clone())];
        for (key, record) in &group.puts {
            success
                .push(members.put_record(expected.map_or(0, |it| it.position), key, record).await?);
        }
        success.extend(group.deletes.iter().map(|it| Op::delete(members.record_key(it))));
        let compare = match expected {
            Some(it) => Compare {
                target: wire::VALUE,
                key: key.clone(),
                version: None,
                value: Some(it.head.clone()),
            },
            None => {
                Compare { target: wire::VERSION, key: key.clone(), version: Some(0), value: None }
            }
        };
        let failure = vec![Op { range: Some(Range::one(key)), ..Op::default() }];
        let txn = Txn { compare: vec![compare], success, failure };
        let answer: TxnAnswer = members.call(wire::TXN, &txn).await?;
        let revision = wire::revision(answer.header.as_ref());
        if answer.succeeded {
            return Ok(Commit::Committed(revision.cast_unsigned()));
        }
        let found =
            answer.answers.into_iter().filter_map(|it| it.range).flat_map(|it| it.pairs).next();
        Ok(Commit::Superseded(found.map(|it| mark(it, revision))))
    }

    /// Watches the head and the records, until calls use another connection.
    async fn watch(
        &self,
        after: u64,
    ) -> Result<BoxStream<'_, Result<Vec<Event>, FollowError>>, Failure> {
        let members = &self.members;
        let (turn, channel) = self.members.channel().await?;
        let key = members.head_key();
        let end = Range::below(&members.key("o/")).end;
        let create = Some(wire::CreateWatch { key, end, start_revision: after.cast_signed() + 1 });
        let opened = async move {
            channel.subscribe(wire::WATCH, wire::Watch { create }.encode_to_vec()).await
        };
        let answers = opened.try_flatten_stream().take_until(members.replaced(turn));
        let events = answers.map(move |answer| {
            let bytes =
                answer.map_err(|it| FollowError::Broken(members.failed(turn, &it).reason))?;
            match WatchAnswer::decode(bytes).map_err(|it| FollowError::Broken(it.to_string()))? {
                it if it.compact_revision != 0 => Err(FollowError::Gap),
                it if it.canceled => Err(FollowError::Broken(it.cancel_reason)),
                it => Ok(it.events),
            }
        });
        Ok(events.boxed())
    }

    /// Splits the events of one answer, which has whole transactions.
    async fn commits(&self, events: Vec<Event>) -> Result<Vec<Contents>, FollowError> {
        let pairs: Vec<KeyValue> =
            events.into_iter().filter(|it| it.kind == wire::PUT).filter_map(|it| it.pair).collect();
        let head = self.members.head_key();
        let records = self.members.record_key("");
        let mut commits = Vec::new();
        for pairs in pairs.chunk_by(|a, b| a.mod_revision == b.mod_revision) {
            let Some(head) = pairs.iter().find(|it| it.key == head) else { continue };
            let mut commit =
                Contents { mark: mark(head.clone(), head.mod_revision), records: Vec::new() };
            for pair in pairs.iter().filter(|it| it.key.starts_with(&records)) {
                let record = self.members.record(pair.clone(), pair.mod_revision).await;
                commit.records.push(record.map_err(follow_error)?);
            }
            commits.push(commit);
        }
        Ok(commits)
    }

    /// Records etcd's revision if a cleaning is due. Returns the revision to compact, or 0.
    fn sample(&self, revision: i64) -> Option<i64> {
        let mut samples = locks::lock(&self.samples);
        let kept = self.members.config.compaction;
        let interval = if kept.is_zero() { CLEANING } else { kept.min(CLEANING) };
        if samples.back().is_some_and(|(time, _)| time.elapsed() < interval) {
            return None;
        }
        let old =
            std::iter::from_fn(|| samples.pop_front_if(|(time, _)| kept <= time.elapsed())).last();
        samples.push_back((Instant::now(), revision));
        Some(old.filter(|_| !kept.is_zero()).map_or(0, |(_, sampled)| sampled))
    }

    /// Compacts up to a revision, unless that is 0.
    async fn clean(&self, revision: i64) -> Result<(), Failure> {
        let deleted = self.members.delete_unused_chunks().await;
        if revision == 0 {
            return deleted;
        }
        let compacted =
            match self.members.call_large(wire::COMPACT, &wire::Compact { revision }).await {
                // Another client has compacted further.
                Err(failure) if failure.code == Code::OutOfRange => Ok(()),
                compacted => compacted,
            };
        self.compaction_fails.store(compacted.is_err(), Ordering::Relaxed);
        compacted.and(deleted)
    }
}

impl Journal for Etcd {
    fn load(&self) -> BoxFuture<'_, Result<Option<Contents>, String>> {
        self.read_all().boxed()
    }

    fn head(&self) -> BoxFuture<'_, Result<Option<Mark>, String>> {
        self.read_head().err_into().boxed()
    }

    fn commit<'a>(&'a self, expected: Option<&'a Mark>, group: &'a Group) -> BoxFuture<'a, Commit> {
        let failed = |it: Failure| {
            if it.is_refusal() { Commit::Refused(it.reason) } else { Commit::Unknown(it.reason) }
        };
        self.send(expected, group).unwrap_or_else(failed).boxed()
    }

    fn follow(&self, after: u64) -> BoxStream<'_, Result<Contents, FollowError>> {
        let answers = self.watch(after).map_err(follow_error).try_flatten_stream();
        let commits = answers.and_then(|it| self.commits(it)).map_ok(|it| stream::iter(it).map(Ok));
        commits.try_flatten().boxed()
    }

    fn announce<'a>(
        &'a self,
        name: &'a str,
        note: Option<Bytes>,
    ) -> BoxFuture<'a, Result<(), String>> {
        let key = self.members.key(&format!("r/{name}")).into();
        let op = match note {
            Some(note) => Op::put(key, note),
            None => Op::delete(key),
        };
        self.members.write(op).err_into().boxed()
    }

    fn announcements(&self) -> BoxFuture<'_, Result<Vec<Bytes>, String>> {
        Box::pin(async {
            let notes: RangeAnswer =
                self.members.call(wire::RANGE, &Range::below(&self.members.key("r/"))).await?;
            Ok(notes.pairs.into_iter().map(|it| it.value).collect())
        })
    }

    fn maintain(&self, is_leader: bool) -> BoxFuture<'_, Result<Health, String>> {
        Box::pin(async move {
            let StatusAnswer { header, size, errors, quota, .. } =
                self.status().await?.unwrap_or_default();
            let revision = match header {
                Some(header) => header.revision,
                None => {
                    self.members.get(self.members.head_key()).await.map(|(_, revision)| revision)?
                }
            };
            if let Some(old) = self.sample(revision).filter(|_| is_leader)
                && let Err(Failure { reason, .. }) = self.clean(old).await
            {
                tracing::warn!(error = reason, "could not compact etcd");
            }
            let alarms = errors.iter().filter_map(|error| {
                let (_, rest) = error.split_once("alarm:")?;
                rest.split_whitespace().next()
            });
            let quota_bytes = (quota > 0).then_some(quota.cast_unsigned());
            Ok(Health {
                size_bytes: (size > 0).then_some(size.cast_unsigned()),
                compaction_fails: self.compaction_fails.load(Ordering::Relaxed),
                quota_bytes,
                alarms: alarms.map(str::to_owned).collect(),
            })
        })
    }
}

fn mark(head: KeyValue, revision: i64) -> Mark {
    Mark { position: revision.cast_unsigned(), head: head.value }
}

fn follow_error(failure: Failure) -> FollowError {
    if failure.code == Code::OutOfRange {
        FollowError::Gap
    } else {
        FollowError::Broken(failure.reason)
    }
}

fn check_version(version: &str) -> Result<(), String> {
    let mut numbers = version.split('.').map(|it| it.parse().unwrap_or(0));
    let (major, minor) = OLDEST;
    if (numbers.next().unwrap_or(0), numbers.next().unwrap_or(0)) >= OLDEST {
        return Ok(());
    }
    Err(format!("it has version {version}, and kogge needs {major}.{minor} or newer"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn old_versions_are_refused() {
        assert_eq!(
            check_version("3.3.27"),
            Err("it has version 3.3.27, and kogge needs 3.4 or newer".into())
        );
        assert_eq!((check_version("3.4.0"), check_version("3.10.1-rc.0")), (Ok(()), Ok(())));
    }
}
