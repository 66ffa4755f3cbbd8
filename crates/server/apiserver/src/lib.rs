//! The Kubernetes API over a store, with one generic handler for all kinds.
//!
//! No kogge kind is known by name here. Kinds are rows of a table: built-in ones, those of the
//! embedder, and those of CustomResourceDefinitions.
//!
//! Reading order is the path of a request: `serve` (the socket) -> `authn` -> `server` -> `request`
//! -> `impersonation` -> `authz` -> `call` -> `receive` -> `verbs` (`decode` -> `patch` -> `schema`
//! -> `admission` -> `fields` -> store) -> `encode` -> `response`.

mod accept;
pub mod admission;
pub mod audit;
pub mod authn;
pub mod authz;
mod body;
mod bootstrap;
mod call;
mod changes;
mod controllers;
mod convert;
mod crd;
pub mod decode;
mod delegate;
pub mod depth;
mod discovery;
mod draining;
mod encode;
mod enforcement;
pub mod fields;
mod follow;
mod impersonation;
pub mod import;
mod in_flight;
pub mod intent;
mod local;
mod metrics;
mod mirror;
mod nonresource;
mod object;
mod openapi;
mod options;
pub mod patch;
pub mod pki;
mod receive;
mod registry;
mod request;
pub mod request_id;
mod request_log;
pub mod resource_metrics;
pub mod response;
mod right;
mod scale;
mod selector;
pub mod serve;
mod server;
mod size;
mod start;
mod state;
pub mod user;
mod verbs;
mod view;
pub mod websocket;

pub use self::{
    admission::{Admission, AdmissionRequest, Enforcer, Operation, Scrutiny, WebhookCall},
    body::{Body, BoxError},
    changes::{Change, Changes, ObjectChange},
    crd::versions_of,
    delegate::Delegate,
    in_flight::{Permit, Permits},
    local::LocalService,
    mirror::{Mirror, MirrorReader},
    object::content,
    options::Options,
    registry::{Column, KindRow, OnDefinition, Registry, Resource, ScalePaths, Scope, VersionRow},
    request::RequestInfo,
    scale::selector_text,
    selector::Withheld,
    server::ApiServer,
    start::StartError,
    state::{Authorization, Config},
    user::User,
    view::{Encoded, LabelColumn, Reading, Source, View, ViewRequest},
};
use kogge_schema::names;
pub use kogge_schema::{self as schema, status};
