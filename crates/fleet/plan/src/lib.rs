//! A plan: the effect that a change would have on each cluster. This crate has no IO.
//!
//! The hub computes a [`Plan`] for a [`Request`], and `kogge plan` prints it. Reading order:
//! `request` and `plan` are their messages, `fields` compares two versions of an object,
//! `sections` turns a plan into lines, and `print` formats these as text or Markdown. `hold`
//! finds the changes that wait for an approval.

mod fields;
mod hold;
mod plan;
mod print;
mod request;
mod sections;

pub use self::{
    fields::{Field, compare},
    hold::Hold,
    plan::{Action, Change, Clusters, Move, Plan, Remark, Share},
    print::{markdown, text},
    request::{Approval, Files, Manifest, PATH, Request, Revision},
    sections::list,
};
