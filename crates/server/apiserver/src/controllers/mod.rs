//! Built-in controllers: owner garbage collection, deletion of namespaces, expiry of Events and
//! finished Jobs, the CA bundle for pods, and tokens in Secrets.
//!
//! Reading order: `watch` follows all changes and selects the affected objects. `garbage` and
//! `namespace` decide and act on them, and `expiry` keeps the due times. `definitions` maintains
//! CustomResourceDefinitions. `root_ca` and `token_secrets` run separately on servers that listen.
//! All writes go through the server's own verbs (`caller`).

mod caller;
pub(crate) mod definitions;
mod expiry;
mod garbage;
mod graph;
mod namespace;
pub(crate) mod root_ca;
pub(crate) mod token_secrets;
mod watch;

pub(crate) use self::watch::{run_until_idle, start};
