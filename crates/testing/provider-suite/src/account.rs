//! A cloud account with two groups, whose API loses, delays and refuses calls.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, Mutex, MutexGuard},
    time::Duration,
};

use jiff::Timestamp;
use kogge_api::nodes::InstanceState;
use kogge_cloud::{Behaviour, Cloud, Shortage, State};
use kogge_model::locks::lock;

/// The group of the scenarios. It starts with the instances 1, 2 and 3.
pub const WORKERS: &str = "workers";

/// A group that no scenario changes. It has the instances 101 and 102.
pub const OTHER: &str = "other";

const MIN: u32 = 1;
const MAX: u32 = 10;
const START: Timestamp = Timestamp::constant(1_800_000_000, 0);
const STALE_TIME: Duration = Duration::from_secs(20);
const LATE_TIME: Duration = Duration::from_secs(10);

/// A group as a read returns it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Described {
    pub name: &'static str,
    pub min: u32,
    pub max: u32,
    pub size: u32,
    /// Grows with each change of the size.
    pub version: u64,
    /// With the requests that have no machine.
    pub instances: Vec<(u64, InstanceState)>,
    pub marked: BTreeSet<u64>,
    pub is_out_of_stock: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Change {
    /// A lower size ends marked instances, then requests, and then any machine.
    SetSize(u32),
    /// Like `SetSize`, if the group still has this version.
    SetSizeIf {
        size: u32,
        version: u64,
    },
    /// Like `SetSize`, with a difference.
    Add(i32),
    /// Lowers the size also if the instance is gone, so a repetition ends another machine.
    Remove {
        number: u64,
        lowers: bool,
    },
    Mark {
        number: u64,
        is_marked: bool,
    },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Refusal {
    Throttled,
    /// The stand-in ends the connection, or answers with a server's error.
    NoAnswer,
    NoSuchGroup,
    OutOfBounds,
    /// The group has another version.
    Conflict,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Reads {
    #[default]
    Fresh,
    Stale,
    /// Each read is fresh or stale by chance, and all reads of every fourth round are throttled.
    Mixed,
}

/// The fate of one write.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Fault {
    Throttled,
    Lost,
    /// It has its effect, but no answer.
    Unanswered,
    /// It has no answer, and its effect after [`LATE_TIME`].
    Late,
    /// It has its effect, and the agent ends.
    Crash,
}

impl Fault {
    pub const ALL: [Self; 5] =
        [Self::Throttled, Self::Lost, Self::Unanswered, Self::Late, Self::Crash];
}

#[derive(Clone, Default)]
pub struct Account(Arc<Mutex<Inner>>);

#[derive(Default)]
struct Inner {
    now: Timestamp,
    groups: BTreeMap<&'static str, Group>,
    history: Vec<(Timestamp, Vec<Described>)>,
    reads: Reads,
    random: u64,
    /// With the number of its write.
    fault: Option<(usize, Fault)>,
    late: Option<(Timestamp, String, Change)>,
    has_crashed: bool,
    log: Vec<String>,
}

struct Group {
    cloud: Cloud,
    behaviour: Behaviour,
    size: u32,
    version: u64,
    marked: BTreeSet<u64>,
    /// All instances that have had a machine.
    started: BTreeSet<u64>,
}

impl Account {
    fn inner(&self) -> MutexGuard<'_, Inner> {
        lock(&self.0)
    }

    pub fn now(&self) -> Timestamp {
        self.inner().now
    }

    /// One call of the API that reads.
    pub fn read(&self) -> Result<Vec<Described>, Refusal> {
        let inner = &mut *self.inner();
        inner.random = inner.random.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        let is_stale = match inner.reads {
            _ if inner.has_crashed => return Err(Refusal::NoAnswer),
            Reads::Mixed if inner.now.as_second() % 40 == 10 => return Err(Refusal::Throttled),
            Reads::Mixed => inner.random >> 63 == 1,
            reads => reads == Reads::Stale,
        };
        let is_seen = |time: Timestamp| !is_stale || time + STALE_TIME < inner.now;
        let seen = inner.history.iter().rfind(|(time, _)| is_seen(*time));
        Ok(seen.map(|(_, groups)| groups.clone()).unwrap_or_default())
    }

    /// One call of the API that writes.
    pub fn write(&self, group: &str, change: Change) -> Result<(), Refusal> {
        let inner = &mut *self.inner();
        if inner.has_crashed {
            return Err(Refusal::NoAnswer);
        }
        let fault = inner.fault.filter(|(write, _)| *write == inner.log.len()).map(|it| it.1);
        let second = inner.now.duration_since(START).as_secs();
        inner.log.push(format!("second {second}: {group} {change:?} {fault:?}"));
        match fault {
            None => return inner.change(group, change),
            Some(Fault::Throttled) => return Err(Refusal::Throttled),
            Some(Fault::Lost) => {}
            Some(Fault::Late) => inner.late = Some((inner.now + LATE_TIME, group.into(), change)),
            Some(Fault::Unanswered | Fault::Crash) => _ = inner.change(group, change),
        }
        inner.has_crashed = fault == Some(Fault::Crash);
        Err(Refusal::NoAnswer)
    }

    /// Returns the groups as they are, without a fault.
    pub fn truth(&self) -> Vec<Described> {
        self.inner().describe()
    }

    /// Changes a group as a person would, without a fault.
    pub fn change(&self, group: &str, change: Change) {
        self.inner().change(group, change).expect("the group allows the change");
    }

    pub fn delete(&self, group: &str) {
        let mut inner = self.inner();
        inner.groups.remove(group);
        inner.step();
    }

    /// Limits the machines of [`WORKERS`].
    pub fn set_stock(&self, stock: Option<usize>) {
        let mut inner = self.inner();
        inner.groups.entry(WORKERS).and_modify(|group| group.behaviour.stock = stock);
        inner.step();
    }

    /// Returns the writes since the start.
    pub fn log(&self) -> Vec<String> {
        self.inner().log.clone()
    }

    /// Starts again with both groups at their first size, and without faults.
    pub fn reset(&self) {
        let group = |numbers: &[u64]| {
            let mut cloud = Cloud::default();
            for number in numbers {
                cloud.adopt(*number);
            }
            let behaviour =
                Behaviour { stop_time: Duration::from_secs(20), ..Behaviour::default() };
            let size = u32::try_from(numbers.len()).unwrap_or(MAX);
            Group { cloud, behaviour, size, version: 1, marked: [].into(), started: [].into() }
        };
        let groups = [(WORKERS, group(&[1, 2, 3])), (OTHER, group(&[101, 102]))].into();
        let mut inner = self.inner();
        *inner = Inner { now: START, groups, ..Inner::default() };
        inner.step();
    }

    pub fn advance(&self, time: Duration) {
        let inner = &mut *self.inner();
        inner.now += time;
        if let Some((_, group, change)) = inner.late.take_if(|(due, ..)| *due <= inner.now) {
            _ = inner.change(&group, change);
        }
        inner.step();
    }

    pub(crate) fn arm(&self, reads: Reads, fault: Option<(usize, Fault)>) {
        let mut inner = self.inner();
        inner.reads = reads;
        inner.fault = fault;
    }

    /// Returns whether the agent has ended, and lets the next one call.
    pub(crate) fn take_crash(&self) -> bool {
        std::mem::take(&mut self.inner().has_crashed)
    }

    /// Returns the instances of all groups that have had a machine.
    pub(crate) fn started(&self) -> BTreeSet<u64> {
        self.inner().groups.values().flat_map(|group| group.started.clone()).collect()
    }
}

impl Inner {
    fn change(&mut self, name: &str, change: Change) -> Result<(), Refusal> {
        let group = self.groups.get_mut(name).ok_or(Refusal::NoSuchGroup)?;
        let (size, mut named) = match change {
            Change::SetSizeIf { version, .. } if version != group.version => {
                return Err(Refusal::Conflict);
            }
            Change::SetSize(size) | Change::SetSizeIf { size, .. } => (size, Vec::new()),
            Change::Add(delta) => (group.size.saturating_add_signed(delta), Vec::new()),
            Change::Remove { number, lowers } => (group.size - u32::from(lowers), vec![number]),
            Change::Mark { number, is_marked } => {
                _ = if is_marked {
                    group.marked.insert(number)
                } else {
                    group.marked.remove(&number)
                };
                (group.size, Vec::new())
            }
        };
        if !(MIN..=MAX).contains(&size) {
            return Err(Refusal::OutOfBounds);
        }
        if named.is_empty() {
            let staying = group.cloud.instances().filter(|(_, state)| *state != State::Deleting);
            let marked = staying.map(|it| it.0).filter(|number| group.marked.contains(number));
            named.extend(marked.take(group.size.saturating_sub(size) as usize));
        }
        group.version += u64::from(size != group.size);
        group.size = size;
        group.cloud.step(self.now, &group.behaviour, size as usize, &named);
        self.step();
        Ok(())
    }

    fn step(&mut self) {
        for group in self.groups.values_mut() {
            group.cloud.step(self.now, &group.behaviour, group.size as usize, &[]);
            let running = group.cloud.instances().filter(|(_, state)| *state == State::Running);
            group.started.extend(running.map(|(number, _)| number));
        }
        self.history.push((self.now, self.describe()));
    }

    fn describe(&self) -> Vec<Described> {
        let instance = |(number, state)| match state {
            State::Requested => (number, InstanceState::Requested),
            State::Running => (number, InstanceState::Running),
            State::Deleting => (number, InstanceState::Deleting),
        };
        let describe = |(name, group): (&&'static str, &Group)| Described {
            name,
            min: MIN,
            max: MAX,
            size: group.size,
            version: group.version,
            instances: group.cloud.instances().map(instance).collect(),
            marked: group.marked.clone(),
            is_out_of_stock: group.cloud.answer().shortage == Some(Shortage::Stock),
        };
        self.groups.iter().map(describe).collect()
    }
}
