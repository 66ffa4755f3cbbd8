//! The rules of Flux's Receivers, Alerts and Providers, without IO.
//!
//! Incoming: [`webhook`] checks the request of a Git host, and [`Triggers`] selects the objects to
//! reconcile. Outgoing: a [`Filter`] selects the [`Event`]s of an Alert, [`Duplicates`] drops
//! repetitions, and [`provider`] builds the requests.

mod alert;
mod duplicates;
mod event;
pub mod provider;
mod selector;
mod signature;
mod triggers;
mod unsupported;
pub mod webhook;

pub use alert::Filter;
pub use duplicates::Duplicates;
pub use event::Event;
pub use selector::{group_of, namespace_of};
pub use triggers::{InvalidTrigger, Trigger, Triggers};
pub use unsupported::unsupported;
