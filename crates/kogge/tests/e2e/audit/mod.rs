//! The audit of a fleet: `kogge check`, `kogge upgrade plan` and `kogge cost`.

mod access;
mod check;
mod contexts;
mod cost;
mod health;
mod performance;
mod security;
mod upgrade;
