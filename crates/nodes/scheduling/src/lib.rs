//! Checks whether pods fit on nodes, with the filters of kube-scheduler. Pure, over a [`Snapshot`].
//!
//! Reading order: `surroundings` (objects besides pods and nodes), `volumes`, `class` (equal pods),
//! `rules` and `counts` (affinity and spread), `snapshot` (nodes with their pods), `fit`.
//!
//! ```
//! use kogge_model::{Node, Pod};
//! use kogge_scheduling::{Snapshot, Surroundings};
//! let (mut snapshot, classes) = Snapshot::new(&[Pod::default().into()], &Surroundings::default());
//! let prepared = snapshot.prepare(Node::default().into(), None);
//! let node = snapshot.add_node(&prepared);
//! assert!(snapshot.fits(classes[0], node).is_ok());
//! ```

mod class;
mod counts;
mod fit;
mod rules;
mod snapshot;
mod surroundings;
#[cfg(test)]
mod tests;
mod volumes;

pub use class::ClassId;
pub use fit::Reason;
pub use snapshot::{Mark, Prepared, Snapshot};
pub use surroundings::{Surroundings, daemon_spec, put};
pub use volumes::VolumeLimits;
