//! The parameters of an agent.

use std::{sync::Arc, time::Duration};

use jiff::Timestamp;
use kogge_client::Client;

use crate::link::HubLink;

/// Wait before the agent reopens the stream of desired state.
pub(crate) const RECONNECT_DELAY: Duration = Duration::from_millis(500);

#[derive(Clone)]
pub struct Config {
    pub cluster: String,
    /// With a read-only client the agent only reports, whatever its hub sends.
    pub client: Client,
    pub link: Arc<dyn HubLink>,
    pub now: fn() -> Timestamp,
}
