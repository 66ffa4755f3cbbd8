//! The parameters of an agent.

use std::sync::Arc;

use jiff::Timestamp;
use kogge_client::Client;

use crate::link::HubLink;

#[derive(Clone)]
pub struct Config {
    pub cluster: String,
    /// With a read-only client the agent only reports, whatever its hub sends.
    pub client: Client,
    pub link: Arc<dyn HubLink>,
    pub now: fn() -> Timestamp,
}
