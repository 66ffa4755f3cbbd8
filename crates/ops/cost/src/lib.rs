//! The cost of a fleet by OpenCost's specification, as pure functions over its objects and a price
//! sheet. The result is the present rate, since kogge keeps no history of use.
//!
//! Invariant: workloads, idle and the control plane add up to the price of a cluster's nodes,
//! volumes, load balancers and fee. That holds to the cent, and no part is negative.
//!
//! Reading order: `inventory` and `sheet` (the inputs), `allocate`, `savings`, `bill`, `report`,
//! `output`.

mod allocate;
mod bill;
mod fields;
mod inventory;
mod money;
mod notes;
mod output;
mod report;
mod savings;
mod sheet;
#[cfg(test)]
mod tests;
mod usage;
mod view;
mod words;
mod workload;

pub use bill::Bill;
pub use inventory::{Cluster, Fleet, Gap};
pub use money::{Cents, Period};
pub use report::{Cost, PARTS, Report, Row, Saving, Subject};
pub use savings::Change;
pub use sheet::Sheet;
pub use view::{By, View};
