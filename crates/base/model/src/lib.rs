//! The base of all crates. It has no clock and no IO. Search it before you write a small function.
//!
//! - Objects of any kind: [`ObjectKey`], [`Resource`], [`object`], [`json`], [`names`], [`well_known`],
//!   [`yaml`].
//! - Types that all planners share: quantities, selectors, taints, compact pods and nodes.
//! - Small tools: [`duration`], [`glob`], [`backoff`], [`budget`], [`text`], [`shell`], [`terminal`].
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
pub mod backoff;
pub mod budget;
mod certificate;
pub mod duration;
mod error;
mod footprint;
pub mod glob;
pub mod go_json;
pub mod go_regex;
mod interned;
pub mod json;
mod jsonpath;
mod location;
pub mod locks;
pub mod names;
mod node;
pub mod object;
pub mod omissions;
mod parts;
mod percent;
mod pod;
mod pod_spec;
mod quantity;
pub mod quota;
pub mod rbac;
mod resource;
mod resources;
pub mod secrets;
mod selector;
pub mod shell;
pub mod sources;
mod taint;
pub mod terminal;
pub mod text;
pub mod well_known;
pub mod yaml;

pub use affinity::{NodeSelectorTerm, PodAffinityTerm, Spread};
pub use certificate::{CERTIFICATE_GRACE, verification_time};
pub use error::{Error, chain, describe};
pub use footprint::Footprint;
pub use interned::Interned;
pub use jsonpath::JsonPath;
pub use location::Location;
pub use node::{Node, add_aliases};
pub use parts::Part;
pub use percent::IntOrPercent;
pub use pod::{Eviction, Owner, Phase, Pod};
pub use pod_spec::PodSpec;
pub use quantity::{ParseQuantityError, Quantity};
pub use resource::{ObjectKey, Resource};
pub use resources::{ResourceName, Resources};
pub use selector::{FieldSelector, Labels, Operator, Requirement, Selector, labels_of};
pub use taint::{Effect, Taint, Toleration, first_untolerated};
