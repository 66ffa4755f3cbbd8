//! Takes over the running objects of another tool.
//!
//! `karmada` and `flux` read an installation and lock their `tool` out. The other modules are
//! shared. `plan` loads the installation into a hub in memory. `observe` tries that hub's works on
//! the clusters with dry runs, and `decide` chooses an action for each object. `report` describes
//! the plan. Then `takeover` joins each `cluster`, `handover` writes to the clusters and `copy` to
//! the hub.
//!
//! `argocd` has its own steps, since its clusters are in the fleet already and get no works.

pub mod argocd;
mod cluster;
mod copy;
mod decide;
mod flux;
mod handover;
mod karmada;
mod observe;
mod plan;
mod report;
mod requests;
mod takeover;
mod tool;

use std::collections::BTreeMap;

use kogge_model::ObjectKey;
use serde_json::Value;

pub use self::takeover::{HandedOver, Request, Source, Takeover};

type Objects = BTreeMap<ObjectKey, Value>;
