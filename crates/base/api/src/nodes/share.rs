//! The fleet's budget and headroom, and the part of them that the hub gives to one cluster.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::schema::{HasSchema, Schema, quantities};

/// The form of a price.
pub(super) const DECIMAL: &str = r"^[0-9]+(\.[0-9]+)?$";

/// Nodes, their GPUs and their price. An absent field of a limit is `u64::MAX`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "AmountsText", into = "AmountsText")]
pub struct Amounts {
    pub nodes: u64,
    pub gpus: u64,
    /// For an hour, in millionths.
    pub price: u64,
}

#[derive(Default, Serialize, Deserialize, HasSchema)]
#[serde(rename_all = "camelCase", default)]
struct AmountsText {
    /// Number of nodes.
    #[serde(skip_serializing_if = "Option::is_none")]
    nodes: Option<u32>,
    /// Number of GPUs.
    #[serde(skip_serializing_if = "Option::is_none")]
    gpus: Option<u32>,
    /// Sum of the nodes' prices for an hour, such as "12.50".
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(pattern(DECIMAL))]
    hourly_price: Option<String>,
}

/// The loss for which the fleet keeps spare capacity.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, HasSchema)]
pub enum FleetHeadroom {
    LargestCluster,
}

/// The part of one cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, HasSchema)]
#[serde(rename_all = "camelCase", default)]
#[schema(required(&["name"]))]
pub struct Share {
    /// Name of the cluster.
    pub name: String,
    /// Part of fleetBudget that the cluster may use.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub budget: Option<Grant>,
    /// Part of fleetBudget that no other cluster gets. It falls only when the cluster confirms a
    /// lower limit.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub held: Option<Amounts>,
    /// Part of fleetHeadroom that the cluster keeps.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub headroom: Option<Headroom>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, HasSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct Grant {
    /// Number that is higher for each later grant.
    pub serial: i64,
    /// The cluster buys no node past these amounts.
    pub limit: Amounts,
    /// Part of the budget that no cluster uses, rounded down.
    pub unused: Amounts,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, HasSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct Headroom {
    /// Number of further pods that must fit.
    pub pods: u32,
    /// Requests of each.
    #[serde(deserialize_with = "kogge_model::json::quantity_texts")]
    #[schema(with(quantities))]
    pub requests: BTreeMap<String, String>,
}

/// The cluster's use of fleetBudget.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, HasSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct Usage {
    /// Serial of the grant that the cluster follows.
    pub serial: i64,
    /// Limit of that grant.
    pub limit: Amounts,
    /// All machines, also requested ones and those that are being deleted.
    pub used: Amounts,
    /// Further nodes that the cluster would buy without the limit.
    pub lacking: Amounts,
}

impl Amounts {
    pub const ZERO: Self = Self { nodes: 0, gpus: 0, price: 0 };
    pub const UNLIMITED: Self = Self { nodes: u64::MAX, gpus: u64::MAX, price: u64::MAX };

    /// Applies a function to each pair of amounts.
    #[must_use]
    pub fn combine(self, other: Self, f: impl Fn(u64, u64) -> u64) -> Self {
        Self {
            nodes: f(self.nodes, other.nodes),
            gpus: f(self.gpus, other.gpus),
            price: f(self.price, other.price),
        }
    }

    /// Applies a function to each amount that is not unlimited.
    #[must_use]
    pub fn map(self, f: impl Fn(u64) -> u64) -> Self {
        self.combine(self, |it, _| if it == u64::MAX { it } else { f(it) })
    }

    #[must_use]
    pub fn plus(self, other: Self) -> Self {
        self.combine(other, u64::saturating_add)
    }

    /// No amount falls below 0, and an unlimited one stays so.
    #[must_use]
    pub fn minus(self, other: Self) -> Self {
        self.combine(other, |a, b| if a == u64::MAX { a } else { a.saturating_sub(b) })
    }

    /// Returns how many times `one` fits.
    pub fn capacity_for(self, one: Self) -> u64 {
        let times = self.combine(one, |a, b| a.checked_div(b).unwrap_or(u64::MAX));
        times.nodes.min(times.gpus).min(times.price)
    }

    pub fn covers(self, other: Self) -> bool {
        self.capacity_for(other) > 0
    }
}

impl std::iter::Sum for Amounts {
    fn sum<I: Iterator<Item = Self>>(all: I) -> Self {
        all.fold(Self::ZERO, Self::plus)
    }
}

impl HasSchema for Amounts {
    fn schema() -> Schema {
        AmountsText::schema()
    }
}

impl From<AmountsText> for Amounts {
    fn from(text: AmountsText) -> Self {
        Self {
            nodes: text.nodes.map_or(u64::MAX, u64::from),
            gpus: text.gpus.map_or(u64::MAX, u64::from),
            price: text.hourly_price.as_deref().map_or(u64::MAX, millionths),
        }
    }
}

impl From<Amounts> for AmountsText {
    fn from(amounts: Amounts) -> Self {
        let limited = |amount: u64| (amount != u64::MAX).then_some(amount);
        let count = |amount: u64| u32::try_from(amount).unwrap_or(u32::MAX);
        Self {
            nodes: limited(amounts.nodes).map(count),
            gpus: limited(amounts.gpus).map(count),
            hourly_price: limited(amounts.price).map(decimal),
        }
    }
}

/// Converts a price to millionths. The schema has validated it.
pub fn millionths(decimal: &str) -> u64 {
    let (whole, fraction) = decimal.split_once('.').unwrap_or((decimal, ""));
    let fraction: String = fraction.chars().chain("000000".chars()).take(6).collect();
    // The limit keeps the sums of all nodes within 64 bits.
    let whole = u64::from(whole.parse().unwrap_or(u32::MAX)).min(100_000_000);
    whole * 1_000_000 + fraction.parse().unwrap_or(0)
}

/// Writes millionths with two decimals, or with as many as they need.
pub fn decimal(millionths: u64) -> String {
    let fraction = format!("{:06}", millionths % 1_000_000);
    let digits = fraction.trim_end_matches('0').len().max(2);
    format!("{}.{}", millionths / 1_000_000, &fraction[..digits])
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn absent_amount_of_a_budget_is_unlimited() {
        let text = json!({"gpus": 0, "hourlyPrice": "12.125"});
        let budget: Amounts = serde_json::from_value(text.clone()).unwrap();
        assert_eq!(json!(budget), text);
        let node = Amounts { nodes: 1, gpus: 0, price: 4_000_000 };
        assert_eq!(budget.capacity_for(node), 3);
        assert!(!budget.covers(Amounts { gpus: 1, ..node }));
        assert_eq!(json!(budget.minus(node)), json!({"gpus": 0, "hourlyPrice": "8.125"}));
    }
}
