//! A client for the Kubernetes API on plain JSON objects: requests, discovery and watches.
//!
//! The same client is used for a cluster over TLS and for an API server in this process. It has no
//! rules of kogge. Reading order: [`Client`], `verbs`,
//! [`discovery`], [`watch`] (lists that stay up to date), [`forward`] (requests of others),
//! [`tunnel`] (a cluster that cannot be dialled). `connect` creates a client from a `kubeconfig`,
//! with a `transport` that has `tls` and a `login`. [`kubeconfig_files`] finds and merges the
//! files of a user. `limits` bounds each answer, and `read_only` keeps writes back with a
//! `lock`.

mod address;
mod client;
pub mod command_error;
mod connect;
mod definitions;
mod dial;
mod discovery;
mod error;
pub mod forward;
mod http2;
mod kinds;
pub mod kubeconfig;
pub mod kubeconfig_files;
mod limits;
mod lock;
mod login;
mod multiplex;
mod node_rights;
mod oidc;
mod polite;
mod proxy;
mod raw;
mod read_only;
mod rights;
mod send;
mod stream;
mod tls;
mod transport;
pub mod tunnel;
mod verbs;
pub mod watch;

pub use address::Address;
pub use client::{Client, WriteCheck, encode};
pub use connect::{
    Credentials, from_kubeconfig, from_kubeconfig_with_dial, from_kubeconfig_without_proxy,
    from_service, from_token, from_token_without_proxy, kube_client, through_hub, unreachable,
};
pub use dial::{Dial, Stream, permitted};
pub use error::{ConnectError, Error, Fault};
pub use http2::connect_http2;
pub use kinds::Discovery;
pub use limits::{Allowance, Size};
pub use lock::NamedWrite;
pub use proxy::Proxy;
pub use rights::Access;
pub use tls::tls_config;
pub use verbs::{Apply, DeleteOptions};
