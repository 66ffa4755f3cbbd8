//! The node provider `aws`: Auto Scaling groups, with cluster-autoscaler's tags and IAM policy.
//!
//! It speaks AWS's protocols itself, with the signer and the credentials of object_store.
//! docs/reference/node-aws.md describes it for users.
//!
//! Reading order: `provider` with `discovery`; `group`, `machine`, `template` and `shortage` (the
//! parts of a group); `catalog` (cached lookups); `api` with `body`, `wire` and `failure` (one call).

mod api;
mod body;
mod catalog;
mod discovery;
mod failure;
mod group;
mod machine;
mod provider;
mod shortage;
mod template;
mod wire;

pub use provider::Aws;
