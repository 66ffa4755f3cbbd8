//! Runs the webhooks and policies that `admission/configured` has found.
//!
//! Reading order: `attempt` (one write, and its matching), `webhooks`, `policies`.

pub(crate) mod attempt;
pub(crate) mod policies;
pub(crate) mod webhooks;
