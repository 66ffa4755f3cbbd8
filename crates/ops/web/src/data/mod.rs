//! Reads from the hub with the credentials of the user.
//!
//! Reading order: `visit` (the interface for pages), `viewer` (one user's state), `rights`, `api`
//! (single requests), `cache` (data that tasks keep up to date). `list`, `logs`, `shell`, `index` and
//! `survey` are those tasks. `decisions` reads the reasons of the node autoscalers, and `usage` the metrics of nodes.
//! `foreign` watches the clusters for the applications of other tools.

pub mod api;
mod cache;
pub mod decisions;
pub mod foreign;
pub mod index;
mod list;
pub mod logs;
mod rights;
pub mod shell;
pub mod survey;
pub mod usage;
mod viewer;
mod visit;

pub use self::{
    list::{Query, Row, Rows},
    rights::Rights,
    viewer::Viewer,
    visit::Visit,
};
