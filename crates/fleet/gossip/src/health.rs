//! The local health of this member, and timeouts from measured round trips.

use crate::id::{MS, Micros};

/// Local health as in Lifeguard, from 0 (good) to 3 (bad).
///
/// To a slow member all others seem to fail, so it must wait longer before it declares a failure.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct LocalHealth(u8);

impl LocalHealth {
    const WORST: u8 = 3;

    pub fn score(self) -> u8 {
        self.0
    }

    pub fn improve(&mut self) {
        self.0 = self.0.saturating_sub(1);
    }

    pub fn degrade(&mut self) {
        self.0 = (self.0 + 1).min(Self::WORST);
    }

    /// Extends a timeout in proportion to the score.
    pub fn stretch(self, span: Micros) -> Micros {
        span * (1 + Micros::from(self.0))
    }
}

/// The bounds of a timeout, and its value before the first measurement.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Wait {
    least: Micros,
    first: Micros,
    most: Micros,
}

/// The mean round-trip time and its deviation, as in TCP (RFC 6298).
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct RoundTrip {
    mean: Micros,
    deviation: Micros,
}

impl RoundTrip {
    pub fn record(&mut self, took: Micros) {
        if self.mean == 0 {
            self.mean = took.max(1);
            self.deviation = took / 2;
            return;
        }
        self.deviation = (3 * self.deviation + self.mean.abs_diff(took)) / 4;
        self.mean = (7 * self.mean + took) / 8;
    }

    /// Returns the timeout for a reply.
    pub fn wait(self, bounds: Wait) -> Micros {
        if self.mean == 0 {
            return bounds.first;
        }
        (self.mean + 4 * self.deviation).clamp(bounds.least, bounds.most)
    }
}

/// The timeout of a probe by datagram.
pub(crate) const PROBE_WAIT: Wait = Wait { least: 200 * MS, first: 500 * MS, most: 500 * MS };

/// The timeout of an update without an acknowledgement. 90 ms are enough for round trips of up to
/// 80 ms. A first guess that is too short costs one extra copy.
pub(crate) const PUSH_WAIT: Wait = Wait { least: 90 * MS, first: 200 * MS, most: 500 * MS };

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn timeouts_follow_measured_round_trips() {
        let mut trip = RoundTrip::default();
        assert_eq!(trip.wait(PUSH_WAIT), 200 * MS);
        for _ in 0..100 {
            trip.record(60 * MS);
        }
        assert_eq!(trip.wait(PUSH_WAIT), 90 * MS);
        trip.record(300 * MS);
        assert!(200 * MS < trip.wait(PUSH_WAIT));
    }

    #[test]
    fn local_health_is_bounded() {
        let mut local = LocalHealth::default();
        (0..9).for_each(|_| local.degrade());
        assert_eq!(local.stretch(100), 400);
        (0..9).for_each(|_| local.improve());
        assert_eq!(local.stretch(100), 100);
    }
}
