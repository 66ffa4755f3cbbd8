//! Writes a metric once, with the series of all clusters.

use std::{fmt, time::Duration};

use kogge_metrics::DescriptorEncoder;
use prometheus_client::{encoding::NoLabelSet, metrics::MetricType};

use crate::metrics::sample::{BUCKETS, Durations, Sample};

type Labels<'a> = Vec<(&'static str, &'a str)>;

/// The series of one metric and one cluster, without the label `cluster`.
pub(super) type Series<'a> = Vec<(Labels<'a>, f64)>;

pub(super) struct Families<'a, 'e> {
    pub out: &'a mut DescriptorEncoder<'e>,
    pub samples: &'a [(Option<&'a str>, &'a Sample)],
}

/// One part of each agent's sample. Samples without that part are left out.
pub(super) struct Parts<'a, 'e, T> {
    out: &'a mut DescriptorEncoder<'e>,
    parts: Vec<(Option<&'a str>, &'a T)>,
}

impl<'e> Families<'_, 'e> {
    pub fn of<T>(&mut self, part: fn(&Sample) -> Option<&T>) -> Parts<'_, 'e, T> {
        let parts = self.samples.iter().filter_map(|(cluster, it)| Some((*cluster, part(it)?)));
        Parts { parts: parts.collect(), out: self.out }
    }
}

impl<T> Parts<'_, '_, T> {
    pub fn gauge(&mut self, name: &str, help: &str, series: fn(&T) -> Series<'_>) -> fmt::Result {
        let all = labelled(&self.parts, series);
        kogge_metrics::Encode::gauges(self.out, name, help, all)
    }

    /// `name` has no suffix `_total`.
    pub fn counter(&mut self, name: &str, help: &str, series: fn(&T) -> Series<'_>) -> fmt::Result {
        let all = labelled(&self.parts, series);
        kogge_metrics::Encode::counters(self.out, name, help, all)
    }

    pub fn histogram(&mut self, name: &str, help: &str, of: fn(&T) -> &Durations) -> fmt::Result {
        let mut family = self.out.encode_descriptor(name, help, None, MetricType::Histogram)?;
        for (cluster, part) in &self.parts {
            let Durations { counts, micros } = of(part);
            let counts = counts.map(u64::from);
            let bounds = BUCKETS.into_iter().chain([f64::INFINITY]);
            let buckets: Vec<(f64, u64)> = bounds.zip(counts).collect();
            let labels = with_cluster(*cluster, Vec::new());
            let count = counts.iter().sum();
            let mut series = family.encode_family(&labels)?;
            series.encode_histogram::<NoLabelSet>(seconds(*micros), count, &buckets, None)?;
        }
        Ok(())
    }
}

fn labelled<'a, T>(parts: &[(Option<&'a str>, &'a T)], series: fn(&T) -> Series<'_>) -> Series<'a> {
    let mut all = Series::new();
    for (cluster, part) in parts {
        all.extend(
            series(part).into_iter().map(|(labels, value)| (with_cluster(*cluster, labels), value)),
        );
    }
    all
}

fn with_cluster<'a>(cluster: Option<&'a str>, labels: Labels<'a>) -> Labels<'a> {
    cluster.map(|it| ("cluster", it)).into_iter().chain(labels).collect()
}

/// A single series.
pub(super) fn one<'a>(value: impl Into<u64>) -> Series<'a> {
    vec![(Vec::new(), float(value.into()))]
}

/// A series for each value of a label.
pub(super) fn by<'a, const N: usize>(
    label: &'static str,
    values: [&'a str; N],
    counts: [u64; N],
) -> Series<'a> {
    values.into_iter().zip(counts).map(|(value, it)| (vec![(label, value)], float(it))).collect()
}

#[expect(clippy::cast_precision_loss, reason = "Prometheus stores floats")]
pub(super) fn float(value: u64) -> f64 {
    value as f64
}

pub(super) fn seconds(micros: u64) -> f64 {
    Duration::from_micros(micros).as_secs_f64()
}
