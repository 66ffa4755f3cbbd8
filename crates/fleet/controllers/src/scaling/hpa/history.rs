//! Slows scaling down with the stabilization windows and rate limits of `spec.behavior`. Pure.
//!
//! The history is in memory. After a restart the windows start again, and `lastScaleTime` counts as
//! a change that has used up its period. So a restart can delay a change, but never hasten it.

use jiff::{SignedDuration, Timestamp};
use kogge_api::scaling::{Behavior, ScalingPolicy};

use super::proposal::whole;

const DEFAULT_DOWN_WINDOW_SECONDS: u32 = 300;

/// The longest window that the schema allows.
const KEPT_SECONDS: u32 = 3600;

#[derive(Clone, Default)]
pub(super) struct History {
    recommendations: Vec<(Timestamp, u32)>,
    /// The added replicas of each change. Negative for a decrease.
    changes: Vec<(Timestamp, f64)>,
    /// The last change before this history began.
    earlier_change: Option<Timestamp>,
}

impl History {
    pub fn new(earlier_change: Option<Timestamp>) -> Self {
        Self { earlier_change, ..Self::default() }
    }

    pub fn record_change(&mut self, from: u32, to: u32, now: Timestamp) {
        self.changes.retain(|(time, _)| is_within(*time, KEPT_SECONDS, now));
        self.changes.push((now, f64::from(to) - f64::from(from)));
    }

    pub fn recommend(&mut self, replicas: u32, now: Timestamp) {
        // Only the newest of equal recommendations matters.
        self.recommendations.retain(|(time, recommended)| {
            *recommended != replicas && is_within(*time, KEPT_SECONDS, now)
        });
        self.recommendations.push((now, replicas));
    }

    /// Records a recommendation. Returns the replicas that the whole window supports.
    pub fn stabilize(
        &mut self,
        behavior: Option<&Behavior>,
        current: u32,
        wanted: u32,
        now: Timestamp,
    ) -> u32 {
        if self.recommendations.is_empty() {
            self.recommend(current, now);
        }
        self.recommend(wanted, now);
        let recent = |seconds: u32| {
            let all = self.recommendations.iter();
            all.filter(move |(time, _)| is_within(*time, seconds, now))
                .map(|(_, replicas)| *replicas)
        };
        let down = behavior.and_then(|it| it.scale_down.stabilization_window_seconds);
        let highest = recent(down.unwrap_or(DEFAULT_DOWN_WINDOW_SECONDS)).fold(wanted, u32::max);
        let Some(behavior) = behavior else { return highest };
        let up = behavior.scale_up.stabilization_window_seconds.unwrap_or(0);
        current.clamp(recent(up).fold(wanted, u32::min), highest)
    }

    /// The replicas nearest to `wanted` that the rate limits allow.
    pub fn limit(
        &self,
        behavior: Option<&Behavior>,
        current: u32,
        wanted: u32,
        now: Timestamp,
    ) -> u32 {
        let Some(behavior) = behavior else { return wanted.min(current.saturating_mul(2).max(4)) };
        let is_up = current < wanted;
        let rules = if is_up { &behavior.scale_up } else { &behavior.scale_down };
        let steps = rules.policies.iter().map(|it| self.step(it, current, is_up, now));
        let step = match rules.select_policy.as_str() {
            "Disabled" => None,
            "Min" => steps.min(),
            _ => steps.max(),
        };
        let step = step.unwrap_or(0);
        wanted.clamp(current.saturating_sub(step), current.saturating_add(step))
    }

    /// The replicas that a policy can still add or remove in its period.
    fn step(&self, policy: &ScalingPolicy, current: u32, is_up: bool, now: Timestamp) -> u32 {
        let is_recent = |at: Timestamp| is_within(at, policy.period_seconds, now);
        if self.earlier_change.is_some_and(is_recent) {
            return 0;
        }
        let added: f64 = self
            .changes
            .iter()
            .filter(|(time, _)| is_recent(*time))
            .map(|(_, change)| *change)
            .sum();
        let current = f64::from(current);
        let value = f64::from(policy.value);
        let start = current - added;
        let value = if is_up { value } else { -value };
        let end = if policy.kind == "Pods" { start + value } else { start * (1.0 + value / 100.0) };
        whole(if is_up { end.ceil() - current } else { current - end.floor() })
    }
}

fn is_within(at: Timestamp, seconds: u32, now: Timestamp) -> bool {
    now.duration_since(at) < SignedDuration::from_secs(seconds.into())
}
