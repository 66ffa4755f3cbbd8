//! Finds, downloads and packages Helm charts as Flux's source-controller does, without the `helm`
//! program.
//!
//! All functions block. Equal input gives an equal archive, byte for byte, so that a lost archive
//! can be built again. Reading order: [`Request`], [`Repository`], `index`, [`Chart`], `local`.

mod build;
mod chart;
mod error;
mod ignore;
mod index;
mod local;
mod repository;
#[cfg(test)]
mod tests;
mod version;

pub use build::{Built, Request};
pub use chart::Chart;
pub use error::{Error, Result};
pub use local::Source;
pub use repository::{Index, Repository, Settings};
