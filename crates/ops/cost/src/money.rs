//! Amounts of money as integers, and their division without a remainder.

use std::fmt;

use serde::Serialize;

/// Billionths of the currency for each month.
pub(crate) type Rate = u128;

/// The hours of OpenCost's month, a twelfth of a year.
pub(crate) const MONTH: u16 = 730;

const NANOS_IN_CENT: u128 = 10_000_000;

/// Hundredths of the currency.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct Cents(pub u128);

impl fmt::Display for Cents {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{:02}", self.0 / 100, self.0 % 100)
    }
}

/// The time for which a report shows the present rate.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Period {
    Hour,
    Day,
    #[default]
    Month,
    Year,
}

impl Period {
    pub const ALL: [Self; 4] = [Self::Hour, Self::Day, Self::Month, Self::Year];

    pub fn name(self) -> &'static str {
        ["hour", "day", "month", "year"][self as usize]
    }

    pub fn named(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|it| it.name() == name)
    }

    /// Rounds to the nearest cent.
    pub(crate) fn cents(self, rate: Rate) -> Cents {
        let hours = [1, 24, MONTH, 12 * MONTH][self as usize];
        let unit = NANOS_IN_CENT * u128::from(MONTH);
        Cents(rate.saturating_mul(hours.into()).saturating_add(unit / 2) / unit)
    }
}

/// Divides `total` in proportion to `weights`, by largest remainders. The shares add up to `total`,
/// unless all weights are 0. Among equal remainders the earlier weight wins.
pub(crate) fn divide(total: u128, weights: &[u128]) -> Vec<u128> {
    let sum: u128 = weights.iter().sum();
    if sum == 0 {
        return vec![0; weights.len()];
    }
    let (mut shares, remainders): (Vec<_>, Vec<_>) =
        weights.iter().map(|it| fraction(total, *it, sum)).unzip();
    let left = total - shares.iter().sum::<u128>();
    let mut order: Vec<usize> = (0..weights.len()).collect();
    order.sort_by_key(|at| std::cmp::Reverse(remainders[*at]));
    for (at, _) in order.into_iter().zip(0..left) {
        shares[at] += 1;
    }
    shares
}

/// Returns the quotient and the remainder of `value * part / whole`. The product may exceed 128
/// bits. `part` is at most `whole`, which is below 2^126.
pub(crate) fn fraction(value: u128, part: u128, whole: u128) -> (u128, u128) {
    if let Some(product) = value.checked_mul(part) {
        return (product / whole, product % whole);
    }
    (0..u128::BITS).rev().fold((0, 0), |(quotient, remainder), bit| {
        let next = 2 * remainder + (value >> bit & 1) * part;
        (2 * quotient + next / whole, next % whole)
    })
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn largest_remainders_get_the_rest() {
        assert_eq!(divide(100, &[1, 1, 1]), [34, 33, 33]);
        assert_eq!(divide(10, &[14, 0, 27, 59]), [1, 0, 3, 6]);
    }

    #[test]
    fn products_beyond_128_bits_are_exact() {
        assert_eq!(fraction((3 << 100) + 1, 1 << 90, 3 << 90), (1 << 100, 1 << 90));
    }

    proptest! {
        #[test]
        fn shares_add_up_and_are_within_one_of_the_exact_share(
            total in 0..1_u128 << 100,
            weights in prop::collection::vec(1..1_u128 << 100, 1..20),
        ) {
            let shares = divide(total, &weights);
            prop_assert_eq!(shares.iter().sum::<u128>(), total);
            for (share, weight) in shares.iter().zip(&weights) {
                prop_assert!(share - fraction(total, *weight, weights.iter().sum()).0 <= 1);
            }
        }
    }
}
