//! The parameters of an agent.

use std::sync::Arc;

use jiff::Timestamp;
use kogge_client::Client;

use crate::link::HubLink;

pub struct Config {
    pub cluster: String,
    pub client: Client,
    pub link: Arc<dyn HubLink>,
    pub now: fn() -> Timestamp,
}
