//! A quantity in the form in which its author wrote it.

use kogge_model::Quantity;
use serde::{Deserialize, Serialize};
use serde_json::Number;

/// A quantity such as `2` or `"500m"`. Unlike [`Quantity`], it keeps its spelling and may be
/// invalid, because the schema accepts any text.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(untagged)]
pub enum RawQuantity {
    Number(Number),
    Text(String),
}

impl RawQuantity {
    /// The amount in thousandths. `None` for an invalid text, or a number that is no integer.
    pub fn milli(&self) -> Option<i64> {
        let quantity: Quantity = match self {
            Self::Number(number) => Quantity::from_units(number.as_i64()?),
            Self::Text(text) => text.parse().ok()?,
        };
        Some(quantity.milli())
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::RawQuantity;

    #[test]
    fn quantities_keep_their_spelling() {
        let cases = [(json!(2), Some(2000)), (json!("0.50"), Some(500)), (json!("lots"), None)];
        for (stored, milli) in cases {
            let quantity: RawQuantity = serde_json::from_value(stored.clone()).unwrap();
            assert_eq!(quantity.milli(), milli);
            assert_eq!(json!(quantity), stored);
        }
    }
}
