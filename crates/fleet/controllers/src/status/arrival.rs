//! Changes that are still on their way to clusters. Pure.
//!
//! A change normally arrives within [`ARRIVAL_TIME`], and reporting it as missing before that would
//! double the writes. A cluster that hangs reports nothing, so each template is checked again after
//! that time.

use std::{collections::HashMap, time::Duration};

use kogge_model::ObjectKey;
use tokio::time::Instant;

/// A change that has not arrived on a cluster by then is reported as missing there.
const ARRIVAL_TIME: Duration = Duration::from_secs(2);

#[derive(Default)]
pub(super) struct Arrivals(HashMap<ObjectKey, Instant>);

impl Arrivals {
    /// Records a change of the template.
    pub fn begin(&mut self, template: &ObjectKey, now: Instant) {
        self.0.insert(template.clone(), now + ARRIVAL_TIME);
    }

    /// The time that the last change may still take. `None` once that is over.
    pub fn remaining(&mut self, template: &ObjectKey, now: Instant) -> Option<Duration> {
        let remaining = self.0.get(template)?.saturating_duration_since(now);
        if remaining.is_zero() {
            self.0.remove(template);
            return None;
        }
        Some(remaining)
    }

    pub fn forget(&mut self, template: &ObjectKey) {
        self.0.remove(template);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn arrival_time_starts_again_with_each_change() {
        let mut arrivals = Arrivals::default();
        let now = Instant::now();
        let web = ObjectKey::new("apps", "Deployment", "shop", "web");
        assert_eq!(arrivals.remaining(&web, now), None);
        arrivals.begin(&web, now);
        arrivals.begin(&web, now + ARRIVAL_TIME / 2);
        assert_eq!(arrivals.remaining(&web, now + ARRIVAL_TIME), Some(ARRIVAL_TIME / 2));
        assert_eq!(arrivals.remaining(&web, now + ARRIVAL_TIME * 2), None);
        assert!(arrivals.0.is_empty());
    }
}
