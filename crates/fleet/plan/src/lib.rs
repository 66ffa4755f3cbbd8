//! A plan: the effect that a change would have on each cluster. This crate has no IO.
//!
//! The hub computes a [`Plan`] for a [`Request`], and `kogge plan` prints it. Reading order:
//! `request` and `plan` are their messages, `fields` compares two versions of an object,
//! `sections` turns a plan into lines, and `print` formats these as text or Markdown. `hold`
//! finds the changes that wait for an approval. `loss` is the plan for clusters that go away, and `hubs`
//! decides whether the hub goes with them.

mod fields;
mod hold;
mod hubs;
mod loss;
pub mod maintenance;
mod parts;
mod plan;
mod print;
mod request;
mod sections;

pub use self::{
    fields::{Field, compare},
    hold::Hold,
    hubs::HubLocations,
    loss::{Impact, Loss, Purchase, Stranded},
    parts::{Move, Remark, Share},
    plan::{Action, Change, Clusters, Commit, Commits, Hook, Plan},
    print::{markdown, overview, text},
    request::{Approval, Files, Manifest, PATH, Request, Revision},
    sections::{Section, changes, list, problems, summary},
};
