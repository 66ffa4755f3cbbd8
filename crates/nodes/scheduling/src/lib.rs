//! Checks whether pods fit on nodes, and counts the nodes that pods need. Pure, over a
//! [`Snapshot`].
//!
//! Reading order: `snapshot` (nodes with their pods), `fit` (the predicates), `pack` (bin packing).
//!
//! ```
//! use kogge_model::{Node, Pod, Resources};
//! use kogge_scheduling::{Snapshot, fits};
//! let node = Node { name: "a".into(), ..Node::default() };
//! let snapshot = Snapshot::new(vec![node], &[]);
//! assert!(fits(&Pod::default(), &snapshot, 0).is_ok());
//! ```

mod fit;
mod pack;
mod snapshot;

pub use fit::{Reason, capacity, choose, fits, summary};
pub use pack::{Group, Packing, group, pack};
pub use snapshot::{NodeInfo, Snapshot};
