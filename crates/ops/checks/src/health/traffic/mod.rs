//! Rules for Services and Ingresses. `backends` finds out whether a Service can answer.

pub mod backends;
pub mod ingresses;
pub mod services;
