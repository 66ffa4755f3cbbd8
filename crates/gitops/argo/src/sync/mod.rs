//! The rules by which the rendered objects of an Application reach its cluster.
//!
//! Reading order: `policy` and `options` read the Application, and `hook` the annotations of an object.
//! `steps` orders a render, and `run` decides which step comes next.

mod hook;
mod options;
mod policy;
pub mod run;
mod steps;
#[cfg(test)]
mod tests;

pub use self::{
    hook::{
        DeletePolicy, HOOK_RUN, Role, is_marked, runs_at_deletion, runs_to_end, task_result, wave,
    },
    options::{Options, is_ignored_extra},
    policy::{Policy, Retry, is_automated, prunes},
    run::{Next, Observed, Render},
    steps::{Step, awaits_health, step_name, steps},
};
