//! Kubernetes types that all planners share: quantities, selectors, taints, and compact pods and
//! nodes.
//!
//! They are read from `serde_json::Value`, so that the objects of any client fit. No clock, no IO.
//!
//! ```
//! # use serde_json::json;
//! let pod = kogge_model::Pod::from_value(&json!({
//!     "metadata": {"name": "web", "namespace": "default"},
//!     "spec": {"containers": [{"resources": {"requests": {"cpu": "250m"}}}]},
//! }))?;
//! assert_eq!(pod.spec.requests.milli_cpu(), 250);
//! # Ok::<(), kogge_model::Error>(())
//! ```

mod affinity;
mod certificate;
mod error;
pub mod go_json;
pub mod locks;
pub mod names;
mod node;
pub mod object;
mod percent;
mod pod;
mod quantity;
pub mod rbac;
mod resource;
mod resources;
mod selector;
pub mod shell;
mod taint;
pub mod terminal;
pub mod yaml;

pub use affinity::{NodeSelectorTerm, PodAffinityTerm, Spread};
pub use certificate::{CERTIFICATE_GRACE, verification_time};
pub use error::Error;
pub use node::{Node, add_aliases};
pub use percent::IntOrPercent;
pub use pod::{Owner, Phase, Pod, PodSpec};
pub use quantity::{ParseQuantityError, Quantity};
pub use resource::{ObjectKey, Resource};
pub use resources::{ResourceName, Resources};
pub use selector::{FieldSelector, Labels, Operator, Requirement, Selector, labels_of};
pub use taint::{Effect, Taint, Toleration, first_untolerated};
