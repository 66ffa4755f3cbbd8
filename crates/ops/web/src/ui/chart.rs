//! The number of a cluster's nodes over time.

use std::ops::Range;

use maud::{Markup, html};
use serde::Deserialize;

/// The chart has this many steps in time, however many samples there are.
const COLUMNS: i64 = 120;

/// The counts of an autoscaler from `second` until the next sample. The hub sends it as a list.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
pub struct Sample {
    pub second: i64,
    pub current: i64,
    pub up: i64,
    pub down: i64,
    pub new: i64,
}

/// Draws `current` as an area, `new` as a line, and `up` and `down` as bars between them.
pub fn nodes(samples: &[Sample], seconds: &Range<i64>, top: i64, label: &str) -> Markup {
    let columns = columns(samples, seconds);
    let steps = |value: fn(&Sample) -> i64| {
        let mut steps: Vec<(i64, i64)> =
            columns.iter().map(|(x, sample)| (*x, top - value(sample))).collect();
        steps.dedup_by_key(|(_, y)| *y);
        let step =
            |(index, (x, y))| if index == 0 { format!("M{x} {y}") } else { format!("H{x}V{y}") };
        steps.into_iter().enumerate().map(step).collect::<String>() + &format!("H{COLUMNS}")
    };
    let bars = |height: fn(&Sample) -> i64| {
        let bar = |(x, it): &(i64, Sample)| format!("M{x} {}h1v{}h-1z", top - it.new, height(it));
        columns.iter().filter(|(_, sample)| height(sample) != 0).map(bar).collect::<String>()
    };
    html! {
        svg .chart
            viewBox={ "0 0 " (COLUMNS) " " (top) }
            preserveAspectRatio="none"
            role="img"
            aria-label=(label)
        {
            @if let Some((start, _)) = columns.first() {
                path.area d={ (steps(|it| it.current)) "V" (top) "H" (start) "z" } {}
                path.line d=(steps(|it| it.new)) {}
                path.good d=(bars(|it| it.up.min(it.new))) {}
                path.warn d=(bars(|it| -it.down)) {}
            }
        }
    }
}

/// Returns the counts at the end of each column that has a sample, with the largest `up` and `down`
/// within the column. So a short change stays visible.
fn columns(samples: &[Sample], seconds: &Range<i64>) -> Vec<(i64, Sample)> {
    let span = (seconds.end - seconds.start).max(1);
    let column =
        |it: &Sample| ((it.second - seconds.start) * COLUMNS).div_euclid(span).min(COLUMNS - 1);
    let merged = |x: i64| {
        let until = samples.partition_point(|it| column(it) <= x);
        let last = *samples[..until].last()?;
        let within = samples[..until].iter().rev().take_while(|it| column(it) == x);
        let widen = |all: Sample, sample: &Sample| Sample {
            up: all.up.max(sample.up),
            down: all.down.max(sample.down),
            ..all
        };
        Some((x, within.fold(last, widen)))
    };
    (0..COLUMNS).filter_map(merged).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn short_change_stays_visible() {
        let samples: Vec<Sample> =
            serde_json::from_str("[[-5,1,0,0,1],[600,1,2,0,3],[601,3,0,0,3]]").unwrap();
        let columns = columns(&samples, &(0..1200));
        let counts = [0, 59, 60, 61].map(|it| (columns[it].1.current, columns[it].1.up));
        assert_eq!(counts, [(1, 0), (1, 0), (3, 2), (3, 0)]);
    }
}
