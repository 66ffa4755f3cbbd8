//! Collects series by family, and limits the number of those about single objects. Pure.

use std::{collections::BTreeMap, fmt};

use kogge_api::{Condition, ConditionStatus};
use kogge_metrics::{DescriptorEncoder, Encode as _};
use kogge_model::Quantity;

/// Longer label values are cut, since users choose some of them. Every name fits.
const LONGEST_VALUE: usize = 256;

/// The name and the help text of a gauge.
pub(super) type Family = (&'static str, &'static str);

const OMITTED: Family = (
    "kogge_metrics_omitted_series",
    "Series about single objects that exceed --metrics-series-limit.",
);

type Labels = Vec<(&'static str, String)>;

#[derive(Clone, Debug, Default)]
pub(super) struct Series(BTreeMap<Family, BTreeMap<Labels, f64>>);

impl Series {
    /// Adds a value to its series. Labels with an empty value are left out, as in Prometheus.
    pub fn add(&mut self, family: Family, labels: &[(&'static str, &str)], value: impl Into<f64>) {
        let labels = labels.iter().filter(|(_, text)| !text.is_empty());
        let labels = labels.map(|(name, it)| (*name, it.chars().take(LONGEST_VALUE).collect()));
        *self.0.entry(family).or_default().entry(labels.collect()).or_default() += value.into();
    }

    /// Adds a series for the present status and reason of a condition.
    pub fn add_condition(
        &mut self,
        family: Family,
        of: &[(&'static str, &str)],
        condition: &Condition,
    ) {
        let own = [
            ("condition", &*condition.kind),
            ("status", status(condition)),
            ("reason", &condition.reason),
        ];
        self.add(family, &[of, &own].concat(), 1);
    }

    pub fn merge(&mut self, other: &Self) {
        for (family, series) in &other.0 {
            let all = self.0.entry(*family).or_default();
            for (labels, value) in series {
                *all.entry(labels.clone()).or_default() += value;
            }
        }
    }

    pub fn len(&self) -> usize {
        self.0.values().map(BTreeMap::len).sum()
    }

    /// Adds the series of whole objects until the next one exceeds the limit, and counts the rest.
    /// Unhealthy objects come first. Otherwise the order stays, so each scrape makes the same choice.
    pub fn add_limited(&mut self, group: &str, mut objects: Vec<impl Limited>, limit: usize) {
        objects.sort_by_key(Limited::is_healthy);
        let mut total = 0;
        let mut omitted = 0;
        for object in objects {
            total += object.count();
            if total <= limit {
                object.add_to(self);
            } else {
                omitted += object.count();
            }
        }
        self.add(OMITTED, &[("group", group)], u32::try_from(omitted).unwrap_or(u32::MAX));
    }

    pub fn encode(self, out: &mut DescriptorEncoder<'_>) -> fmt::Result {
        self.0.into_iter().try_for_each(|((name, help), mut series)| {
            match series.remove(&Labels::new()) {
                Some(value) => out.gauge(name, help, value),
                None => out.gauges(name, help, series),
            }
        })
    }

    /// A line for each series whose name starts with `prefix`.
    #[cfg(test)]
    pub fn text(&self, prefix: &str) -> String {
        let mut text = String::new();
        for ((name, _), series) in self.0.iter().filter(|((name, _), _)| name.starts_with(prefix)) {
            for (labels, value) in series {
                let labels: Vec<_> =
                    labels.iter().map(|(label, value)| format!("{label}={value}")).collect();
                text.push_str(&format!("{name}{{{}}} {value}\n", labels.join(",")));
            }
        }
        text
    }
}

/// An object with series of its own.
pub(super) trait Limited {
    fn is_healthy(&self) -> bool;

    /// The number of its series.
    fn count(&self) -> usize;

    fn add_to(&self, series: &mut Series);
}

/// The status of a condition, in lower case as in kube-state-metrics.
pub(super) fn status(condition: &Condition) -> &'static str {
    match condition.status {
        ConditionStatus::True => "true",
        ConditionStatus::False => "false",
        ConditionStatus::Unknown => "unknown",
    }
}

/// The value of a quantity in cores, bytes or pieces.
#[expect(clippy::cast_precision_loss, reason = "Prometheus stores floats")]
pub(super) fn amount(quantity: &str) -> Option<f64> {
    let quantity: Quantity = quantity.parse().ok()?;
    let milli = quantity.milli();
    Some(if milli == i64::MAX { quantity.units() as f64 } else { milli as f64 / 1000.0 })
}
