//! Converts the library's OpenMetrics to Prometheus' text format.
//!
//! Every version of Prometheus and `promtool check metrics` read that format, and kube-apiserver
//! writes it.

pub const CONTENT_TYPE: &str = "text/plain; version=0.0.4; charset=utf-8";

/// Appends the families in `open_metrics` to `text`.
pub(crate) fn convert(open_metrics: &str, text: &mut String) {
    text.reserve(open_metrics.len());
    let mut lines = open_metrics.split_inclusive('\n').peekable();
    while let Some(line) = lines.next() {
        let counter = lines.peek().and_then(|it| counter_name(it));
        match (counter, line.strip_prefix("# HELP ")) {
            // The family of a counter has the name of its samples.
            (Some(name), Some(help)) => {
                let help = help.strip_prefix(name).unwrap_or(help);
                text.extend(["# HELP ", name, "_total", help, "# TYPE ", name, "_total counter\n"]);
                lines.next();
            }
            _ => text.extend(without_bound_fraction(line)),
        }
    }
}

fn counter_name(line: &str) -> Option<&str> {
    line.strip_prefix("# TYPE ")?.strip_suffix(" counter\n")
}

/// The parts of a line without the `.0` in `le="1.0"`. Prometheus 2 compares bounds as text.
fn without_bound_fraction(line: &str) -> [&str; 2] {
    let parts = || {
        let (_, labels) = line.split_once('{')?;
        let rest = labels.strip_prefix("le=\"")?;
        let (head, tail) = line.split_at(line.len() - rest.len() + rest.find('"')?);
        Some([head.strip_suffix(".0")?, tail])
    };
    parts().unwrap_or([line, ""])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn check(open_metrics: &str, expected: &str) {
        let mut text = String::new();
        convert(open_metrics, &mut text);
        assert_eq!(text, expected);
    }

    #[test]
    fn counter_family_has_the_name_of_its_samples() {
        check(
            "# HELP a Runs.\n# TYPE a counter\na_total 1\n# HELP b Size.\n# TYPE b gauge\nb 1.0\n",
            "# HELP a_total Runs.\n# TYPE a_total counter\na_total 1\n\
             # HELP b Size.\n# TYPE b gauge\nb 1.0\n",
        );
    }

    #[test]
    fn only_whole_bounds_lose_their_fraction() {
        check("a_bucket{le=\"10.0\",v=\"1.0\"} 1\n", "a_bucket{le=\"10\",v=\"1.0\"} 1\n");
        for line in ["a_bucket{le=\"0.05\"} 1\n", "a{role=\"1.0\"} 1\n"] {
            check(line, line);
        }
    }
}
