//! Rules for pods. `fault` assigns each pod at most one fault, and each rule reports one of them.

pub mod containers;
pub mod fault;
pub mod images;
pub mod lifecycle;
pub mod probes;
pub mod references;
pub mod scheduling;
