//! A simulated node group that is as unkind as a cloud. Pure, so tests run it in virtual time.
//!
//! Its nodes take time, start with a taint and without their devices, or never register. It runs out
//! of stock and quota, and answers late. If only its size is lowered, it picks a random victim.

use std::{collections::VecDeque, time::Duration};

use jiff::Timestamp;

/// The ways in which a group is unkind. The default starts complete nodes at once.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Behaviour {
    /// Time from the start of a machine until its node registers.
    pub boot_time: Duration,
    /// Time for which a new node has a startup taint.
    pub taint_time: Duration,
    /// Time for which a new node does not report its extended resources.
    pub device_time: Duration,
    /// Time from the removal of an instance until it and its node are gone.
    pub stop_time: Duration,
    /// Age of the list of instances that the group answers with.
    pub answer_time: Duration,
    /// Each machine with a number that this divides never registers. With 0 all register.
    pub lose_every: u64,
    /// The largest number of machines that the cloud has.
    pub stock: Option<usize>,
    /// The largest number of machines that the account may have.
    pub quota: Option<usize>,
}

impl Behaviour {
    /// Returns the times of a usual cloud, without failures.
    pub fn slow() -> Self {
        Self {
            boot_time: Duration::from_mins(2),
            taint_time: Duration::from_secs(20),
            device_time: Duration::from_mins(1),
            stop_time: Duration::from_secs(40),
            answer_time: Duration::from_secs(30),
            ..Self::default()
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum State {
    /// No machine exists yet.
    Requested,
    Running,
    Deleting,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Shortage {
    Stock,
    Quota,
}

/// The group as its API describes it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Answer {
    /// Each instance with its number. A number is never used again.
    pub instances: Vec<(u64, State)>,
    /// The reason why an instance stays requested.
    pub shortage: Option<Shortage>,
}

/// A node that exists in the cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Registered {
    pub instance: u64,
    pub has_startup_taint: bool,
    pub has_devices: bool,
}

#[derive(Clone, Debug)]
struct Instance {
    number: u64,
    /// `None` while it is only requested.
    started: Option<Timestamp>,
    is_lost: bool,
    removed: Option<Timestamp>,
}

#[derive(Clone, Debug, Default)]
pub struct Cloud {
    instances: Vec<Instance>,
    /// The highest number so far.
    last: u64,
    random: u64,
    /// Each change of the answer with its time, the oldest first.
    answers: VecDeque<(Timestamp, Answer)>,
}

impl Cloud {
    /// `seed` decides the victims. Instances get numbers above `last`.
    pub fn new(seed: u64, last: u64) -> Self {
        Self { random: seed, last, ..Self::default() }
    }

    /// Adds an instance that has been running for a long time.
    pub fn adopt(&mut self, number: u64) {
        let started = Some(Timestamp::UNIX_EPOCH);
        self.instances.push(Instance { number, started, is_lost: false, removed: None });
        self.last = self.last.max(number);
    }

    /// Removes the `named` instances, and then adds or removes others until `size` remain.
    pub fn step(&mut self, now: Timestamp, behaviour: &Behaviour, size: usize, named: &[u64]) {
        for instance in self.instances.iter_mut().filter(|it| named.contains(&it.number)) {
            instance.removed.get_or_insert(now);
        }
        self.resize(now, size);
        let is_gone = |it: &Instance| {
            it.removed.is_some_and(|time| it.started.is_none() || time + behaviour.stop_time <= now)
        };
        self.instances.retain(|instance| !is_gone(instance));
        let shortage = self.start(now, behaviour);
        let answer = Answer { instances: self.instances().collect(), shortage };
        if self.answers.back().is_none_or(|(_, last)| *last != answer) {
            self.answers.push_back((now, answer));
        }
        while self.answers.get(1).is_some_and(|(time, _)| *time + behaviour.answer_time <= now) {
            self.answers.pop_front();
        }
    }

    fn resize(&mut self, now: Timestamp, size: usize) {
        let staying = |all: &[Instance]| -> Vec<usize> {
            (0..all.len()).filter(|at| all[*at].removed.is_none()).collect()
        };
        for _ in staying(&self.instances).len()..size {
            self.last += 1;
            let number = self.last;
            self.instances.push(Instance { number, started: None, is_lost: false, removed: None });
        }
        let mut staying = staying(&self.instances);
        while size < staying.len() {
            // Knuth's linear congruential generator. Its high bits are the random ones.
            self.random = self.random.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
            let random = usize::try_from(self.random >> 40).unwrap_or(0) % staying.len();
            let request = staying.iter().rposition(|at| self.instances[*at].started.is_none());
            self.instances[staying.remove(request.unwrap_or(random))].removed = Some(now);
        }
    }

    /// Starts machines for the requests, as far as stock and quota allow it.
    fn start(&mut self, now: Timestamp, behaviour: &Behaviour) -> Option<Shortage> {
        let counts = self.machines()..;
        for (machines, instance) in
            counts.zip(self.instances.iter_mut().filter(|it| it.started.is_none()))
        {
            let limits = [(behaviour.quota, Shortage::Quota), (behaviour.stock, Shortage::Stock)];
            let reached =
                limits.into_iter().find(|(limit, _)| limit.is_some_and(|most| machines >= most));
            if let Some((_, shortage)) = reached {
                return Some(shortage);
            }
            instance.started = Some(now);
            instance.is_lost = instance.number.checked_rem(behaviour.lose_every) == Some(0);
        }
        None
    }

    /// Returns each instance with its number as it is now, however late the group answers.
    pub fn instances(&self) -> impl Iterator<Item = (u64, State)> {
        let state = |instance: &Instance| match (instance.started, instance.removed) {
            (_, Some(_)) => State::Deleting,
            (Some(_), None) => State::Running,
            (None, None) => State::Requested,
        };
        self.instances.iter().map(move |it| (it.number, state(it)))
    }

    /// Returns the group as it was `answer_time` before the last step, or at the first step.
    pub fn answer(&self) -> Answer {
        self.answers.front().map(|(_, answer)| answer.clone()).unwrap_or_default()
    }

    /// Returns the number of machines that cost money.
    pub fn machines(&self) -> usize {
        self.instances.iter().filter(|it| it.started.is_some()).count()
    }

    /// Returns the nodes that exist at `now`.
    pub fn nodes(&self, now: Timestamp, behaviour: &Behaviour) -> Vec<Registered> {
        let node = |instance: &Instance| {
            let since = instance.started.filter(|_| !instance.is_lost)? + behaviour.boot_time;
            (since <= now).then_some(Registered {
                instance: instance.number,
                has_startup_taint: now < since + behaviour.taint_time,
                has_devices: since + behaviour.device_time <= now,
            })
        };
        self.instances.iter().filter_map(node).collect()
    }

    /// Returns the next time after `now` at which a step changes something by itself.
    pub fn next_change(&self, now: Timestamp, behaviour: &Behaviour) -> Option<Timestamp> {
        let of_instance = |instance: &Instance| {
            let since = instance.started.map(|time| time + behaviour.boot_time);
            let after = |wait: Duration| since.map(|time| time + wait);
            let gone = instance.removed.map(|time| time + behaviour.stop_time);
            [since, after(behaviour.taint_time), after(behaviour.device_time), gone]
        };
        let answer = self.answers.get(1).map(|(time, _)| *time + behaviour.answer_time);
        let times = self.instances.iter().flat_map(of_instance).chain([answer]).flatten();
        times.filter(|time| now < *time).min()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(second: i64) -> Timestamp {
        Timestamp::constant(1_000_000 + second, 0)
    }

    #[test]
    fn node_comes_late_with_a_taint_and_without_devices() {
        let mut cloud = Cloud::default();
        let slow = Behaviour::slow();
        cloud.step(at(0), &slow, 0, &[]);
        let mut now = Some(at(0));
        let mut seen = Vec::new();
        while let Some(time) = now {
            cloud.step(time, &slow, 1, &[]);
            let node =
                cloud.nodes(time, &slow).pop().map(|it| (it.has_startup_taint, it.has_devices));
            seen.push((time.duration_since(at(0)).as_secs(), cloud.answer().instances.len(), node));
            now = cloud.next_change(time, &slow);
        }
        let tainted = (true, false);
        let bare = (false, false);
        let complete = (false, true);
        let want = [
            (0, 0, None),
            (30, 1, None),
            (120, 1, Some(tainted)),
            (140, 1, Some(bare)),
            (180, 1, Some(complete)),
        ];
        assert_eq!(seen, want);
    }

    #[test]
    fn machines_are_lost_or_lack_stock_and_quota() {
        let mut cloud = Cloud::default();
        let mut unkind = Behaviour { lose_every: 2, stock: Some(3), ..Behaviour::default() };
        cloud.step(at(0), &unkind, 5, &[]);
        assert_eq!((cloud.machines(), cloud.nodes(at(0), &unkind).len()), (3, 2));
        assert_eq!(cloud.answer().shortage, Some(Shortage::Stock));
        unkind.stock = None;
        unkind.quota = Some(4);
        cloud.step(at(1), &unkind, 5, &[]);
        assert_eq!((cloud.machines(), cloud.answer().shortage), (4, Some(Shortage::Quota)));
    }

    #[test]
    fn lower_size_alone_picks_any_victim() {
        let survivor = |seed: u64, named: &[u64]| {
            let mut cloud = Cloud::new(seed, 0);
            let kind = Behaviour::default();
            cloud.step(at(0), &kind, 2, &[]);
            cloud.step(at(1), &kind, 1, named);
            cloud.answer().instances[0].0
        };
        assert!((0..20).all(|seed| survivor(seed, &[2]) == 1));
        assert!([1, 2].iter().all(|one| (0..20).any(|seed| survivor(seed, &[]) == *one)));
    }
}
