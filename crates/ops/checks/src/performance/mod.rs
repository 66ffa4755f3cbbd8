//! Rules for performance: workloads that lack CPU or memory, by the figures of `metrics.k8s.io`.
//!
//! That API has one recent sample and no history. So a finding shows the present load.

mod containers;
mod nodes;
#[cfg(test)]
mod tests;

use kogge_model::Quantity;
use serde_json::Value;

use crate::{Group, Rule, Severity, Target};

pub const RULES: &[Rule] =
    &[containers::AT_LIMIT, containers::ABOVE_REQUEST, containers::NO_REQUEST, nodes::SATURATED];

const BASE: Rule = Rule {
    id: "",
    group: Group::Performance,
    title: "",
    severity: Severity::Warning,
    targets: &[Target::Cluster],
    needs: &[],
    uses: &[],
    check: |_, _| Vec::new(),
};

/// A sample is a mean over seconds. At this share of a limit, its bursts already reach the limit.
const FULL_PERCENT: i64 = 90;

/// A resource that metrics have.
#[derive(Clone, Copy, PartialEq)]
enum Resource {
    Cpu,
    Memory,
}

impl Resource {
    const ALL: [Self; 2] = [Self::Cpu, Self::Memory];

    fn field(self) -> &'static str {
        match self {
            Self::Cpu => "cpu",
            Self::Memory => "memory",
        }
    }

    fn noun(self) -> &'static str {
        match self {
            Self::Cpu => "CPU",
            Self::Memory => "memory",
        }
    }

    /// Reads a positive amount from a map such as `requests`, in millicores or in MiB.
    fn amount(self, amounts: &Value) -> Option<i64> {
        let quantity: Quantity = amounts[self.field()].as_str()?.parse().ok()?;
        let amount = match self {
            Self::Cpu => quantity.milli(),
            Self::Memory => quantity.units() >> 20,
        };
        (amount > 0).then_some(amount)
    }

    fn quantity(self, amount: i64) -> String {
        match self {
            Self::Cpu => format!("{amount}m"),
            Self::Memory => format!("{amount}Mi"),
        }
    }
}

/// Returns the share in use, if it reaches [`FULL_PERCENT`].
fn percent_if_full(used: i64, available: i64) -> Option<i64> {
    Some(used.saturating_mul(100) / available).filter(|it| *it >= FULL_PERCENT)
}
