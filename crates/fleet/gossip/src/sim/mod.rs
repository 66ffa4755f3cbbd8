//! Simulates whole fleets: discrete events in virtual time. Equal seeds give equal runs, byte for
//! byte.
//!
//! Reading order: `hosts`, `net` and `wire` (frames), `world` (hosts, clocks and disks), `faults`
//! (random faults), `check` (invariants), `campaign` (a complete run), `scenes` and `figures`
//! (measurements for `kogge sim gossip`). The binary uses the simulator, so it is not part of the
//! tests.

mod campaign;
mod check;
mod faults;
mod figures;
mod hosts;
mod keys;
mod net;
mod scenes;
mod wire;
mod world;

#[cfg(test)]
mod tests;

pub use campaign::{Outcome, campaign};
pub use check::{CONVERGENCE_TIME, Checker};
pub use faults::{Disk, Fault, FaultCounts};
pub use figures::{Figures, Progress, Soak, detection, fleet_figures, heal, idle, join, update};
pub use keys::SimKeys;
pub use net::{Latency, Net, Traffic};
pub use scenes::{Death, Join, Update};
pub use world::World;
