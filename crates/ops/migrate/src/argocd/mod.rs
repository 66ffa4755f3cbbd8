//! Converts Argo CD's Applications and ApplicationSets to Flux's objects and policies.
//!
//! Reading order: `input` reads Argo CD's objects, `charts` downloads charts, and `render` runs Helm and
//! kustomize. All other modules are pure. `convert` is the overview. `set` expands an ApplicationSet to Applications, and `app`
//! converts one of them with `source`, `sync`, `manifests` and `helm`. `selected` keeps the selector of
//! a set, with `variables` for the parameters of a cluster. `project` converts an AppProject, and
//! `output` names the objects. `fields` finds the fields that no rule has converted, for the `report`.
//! `findings` checks the rendered objects of each source.

mod app;
mod charts;
mod convert;
mod fields;
mod findings;
mod helm;
mod input;
mod limits;
mod manifests;
mod output;
mod project;
mod render;
mod report;
mod selected;
mod set;
mod source;
mod sync;
#[cfg(test)]
mod tests;
mod values;
mod variables;

pub use self::{
    charts::Downloads,
    convert::{Converted, convert},
    input::{Input, checkouts, from_cluster},
    render::renderer,
};
