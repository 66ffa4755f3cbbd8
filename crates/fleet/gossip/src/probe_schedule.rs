//! Schedules the probes that this member receives. Its observers take turns, so that the probes
//! come at even intervals.

use crate::id::{MS, Micros};

/// The next probe of each observer: the hash of its name, and the time.
#[derive(Debug, Default)]
pub(crate) struct ProbeSchedule(Vec<(u64, Micros)>);

impl ProbeSchedule {
    const INTERVAL: Micros = 1_600 * MS;

    /// Returns the delay until the observer's next probe, and reserves the first free turn for it.
    pub fn reserve(&mut self, observer: u64, now: Micros) -> Micros {
        self.0.retain(|(_, time)| now < *time);
        // An observer that probes before its turn keeps that turn.
        if let Some(&(_, turn)) = self.0.iter().find(|(peer, _)| *peer == observer) {
            return turn - now;
        }
        let first = now + Self::INTERVAL;
        let after = self.0.iter().map(|(_, time)| *time + Self::INTERVAL);
        let free = |turn: &Micros| {
            first <= *turn && self.0.iter().all(|(_, time)| time.abs_diff(*turn) >= Self::INTERVAL)
        };
        let turn = after.chain([first]).filter(free).min().unwrap_or(first);
        self.0.push((observer, turn));
        turn - now
    }

    /// Drops the turns of all other members: they no longer probe and would leave gaps.
    pub fn retain(&mut self, observers: &[u64]) {
        self.0.retain(|(peer, _)| observers.contains(peer));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn probes_come_at_even_intervals() {
        let mut schedule = ProbeSchedule::default();
        let mut calls: Vec<(Micros, u64)> = (0..5).map(|it| (it * 17 * MS, it)).collect();
        let mut seen = Vec::new();
        for _ in 0..100 {
            calls.sort_unstable();
            let (at, observer) = calls.remove(0);
            seen.push(at);
            calls.push((at + schedule.reserve(observer, at), observer));
        }
        let late = seen.windows(2).skip(10).map(|it| it[1] - it[0]);
        let turn = ProbeSchedule::INTERVAL - 100 * MS..=ProbeSchedule::INTERVAL + 100 * MS;
        assert!(late.clone().all(|it| turn.contains(&it)), "{seen:?}");
    }

    #[test]
    fn turns_of_former_observers_are_free_again() {
        let mut schedule = ProbeSchedule::default();
        for observer in 0..5 {
            assert_eq!(schedule.reserve(observer, 0), (observer + 1) * ProbeSchedule::INTERVAL);
        }
        schedule.retain(&[0, 3]);
        assert_eq!(schedule.reserve(7, 0), 2 * ProbeSchedule::INTERVAL);
        assert_eq!(schedule.reserve(8, 0), 3 * ProbeSchedule::INTERVAL);
        assert_eq!(schedule.reserve(9, 0), 5 * ProbeSchedule::INTERVAL);
    }

    #[test]
    fn an_observer_has_one_turn_at_a_time() {
        let mut schedule = ProbeSchedule::default();
        let first = schedule.reserve(1, 0);
        assert_eq!(schedule.reserve(1, 100 * MS), first - 100 * MS);
        assert_eq!(schedule.reserve(2, 100 * MS), first + ProbeSchedule::INTERVAL - 100 * MS);
    }
}
