//! The lines `not on CLUSTER: REASON` and `stays on CLUSTER, although REASON` in the message of a
//! placement.

use std::collections::BTreeMap;

use crate::text::{first_lines, list};

/// The last line of a stored message that lacks the reasons of some clusters.
pub const INCOMPLETE: &str = "kogge why has the reason for each other cluster";

const MOST_NAMED: usize = 5;
const MOST_REASONS: usize = 20;

/// The texts before a line's cluster, and before its reason.
type Form = (&'static str, &'static str);
const OMITTED: Form = ("not on ", ": ");
const STAYS: Form = ("stays on ", ", although ");

/// Returns an omitted cluster and the reason. A folded line has several clusters.
pub fn read(line: &str) -> Option<(&str, &str)> {
    read_as(OMITTED, line)
}

fn read_as((start, middle): Form, line: &str) -> Option<(&str, &str)> {
    line.strip_prefix(start)?.split_once(middle)
}

/// Joins the lines that have the same reason. The result does not grow with the fleet.
pub fn fold(message: &str) -> String {
    let mut lines: Vec<String> = message.lines().map(str::to_owned).collect();
    for form @ (start, middle) in [STAYS, OMITTED] {
        let mut clusters = BTreeMap::<_, Vec<_>>::new();
        for (cluster, reason) in message.lines().filter_map(|it| read_as(form, it)) {
            clusters.entry(reason).or_default().push(cluster);
        }
        lines.retain(|it| read_as(form, it).is_none());
        let folded = clusters
            .iter()
            .map(|(why, it)| format!("{start}{}{middle}{why}", list(it, MOST_NAMED)));
        lines.extend(first_lines(folded, MOST_REASONS));
    }
    lines.join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clusters_with_one_reason_share_a_line() {
        let full = (0..7).map(|it| format!("not on c{it}: it is full"));
        let lines: Vec<_> =
            ["placed".into(), "not on x: it is away".into()].into_iter().chain(full).collect();
        let folded =
            "placed\nnot on x: it is away\nnot on c0, c1, c2, c3, c4 and 2 more: it is full";
        assert_eq!(fold(&lines.join("\n")), folded);
    }
}
