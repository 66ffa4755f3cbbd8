//! Brings the users of other tools to kogge.
//!
//! [`adopt`] takes over the running objects of Karmada or Flux. [`argocd`] converts the objects of
//! Argo CD, and changes nothing. The crate prints nothing and reads no clock.

pub mod adopt;
pub mod argocd;
mod parent;
