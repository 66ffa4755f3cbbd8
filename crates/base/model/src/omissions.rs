//! The lines `not on CLUSTER: REASON` in the message of a placement.

use std::collections::BTreeMap;

use crate::text::{first_lines, list};

/// The last line of a stored message that lacks the reasons of some clusters.
pub const INCOMPLETE: &str = "kogge why has the reason for each other cluster";

const MOST_NAMED: usize = 5;
const MOST_REASONS: usize = 20;

/// Returns the cluster and the reason. A folded line has several clusters.
pub fn read(line: &str) -> Option<(&str, &str)> {
    line.strip_prefix("not on ")?.split_once(": ")
}

/// Joins the lines that have the same reason. The result does not grow with the fleet.
pub fn fold(message: &str) -> String {
    let (mut lines, mut omitted) = (Vec::new(), BTreeMap::<_, Vec<_>>::new());
    for line in message.lines() {
        match read(line) {
            Some((cluster, reason)) => omitted.entry(reason).or_default().push(cluster),
            None => lines.push(line.to_owned()),
        }
    }
    let folded = omitted.iter().map(|(why, it)| format!("not on {}: {why}", list(it, MOST_NAMED)));
    lines.extend(first_lines(folded, MOST_REASONS));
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
