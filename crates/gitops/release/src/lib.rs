//! Decides the next step of a HelmRelease as Flux's helm-controller does, and runs `helm` for it.
//!
//! Helm's Secrets are the record of a release. The hub reads them ([`Storage`]), [`decide`]
//! selects one [`Action`], and [`record`] turns its result into the status. Only [`helm`] does IO.
//!
//! Reading order: `target`, `stored`, `values`, `wanted`, `decide`, `crds`, `hooks`, `carried`,
//! `withheld`, `helm`.

mod carried;
mod chart_files;
pub mod crds;
mod decide;
pub mod helm;
pub mod hooks;
mod stored;
mod target;
pub mod values;
mod wanted;
mod withheld;

pub use carried::Carried;
pub use decide::{
    Action, Event, Finished, Observed, Obstacle, Plan, Wait, awaits_objects, blocked, decide,
    next_check, record, shorten_timeouts, timeout,
};
pub use stored::{Storage, Stored, StoredError, mark};
pub use target::{GROUP, Target, origin_labels};
pub use wanted::{ChartVersion, Wanted};
pub use withheld::Withheld;
