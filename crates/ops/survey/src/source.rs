//! The place from which a fleet is read.

use kogge_client::Client;

use crate::contexts::Contexts;

/// The commands and the console read through this one type.
#[derive(Clone)]
#[expect(clippy::large_enum_variant, reason = "a command or a session has only one")]
pub enum FleetSource {
    /// A hub, and its clusters through it.
    Hub(Client),
    /// Plain contexts of a kubeconfig. Each is one cluster, and gets only GET requests.
    Contexts(Contexts),
}

impl FleetSource {
    pub fn hub(&self) -> Option<&Client> {
        if let Self::Hub(hub) = self { Some(hub) } else { None }
    }

    pub fn contexts(&self) -> Option<&Contexts> {
        if let Self::Contexts(contexts) = self { Some(contexts) } else { None }
    }
}
