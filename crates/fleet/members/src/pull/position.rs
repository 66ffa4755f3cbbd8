//! The positions of the hub's store that agents remember. With them a hub notices that it was
//! restored with an older store. They are sealed, so that an agent cannot make up one and start a
//! recovery.

use kogge_apiserver::{ApiServer, pki::CurrentAuthority};
use kogge_engine::recovery::Position;
use kogge_state::context::Shared;

#[derive(Clone)]
pub struct Positions {
    pub hub: Shared,
    pub server: ApiServer,
    pub authority: CurrentAuthority,
}

impl Positions {
    pub fn current(&self) -> Position {
        self.hub.recovery.position(self.server.store().revision())
    }

    /// Seals a position for an agent to remember.
    pub fn seal(&self, position: Position) -> String {
        self.authority.get().seal(&self.purpose(), &position.to_string())
    }

    /// Compares the position that an agent remembers with the hub's own. If it is newer, a recovery
    /// begins.
    pub fn compare(&self, cluster: &str, sealed: Option<&str>) {
        let authority = self.authority.get();
        let known = sealed.and_then(|it| authority.unseal(&self.purpose(), it)?.parse().ok());
        let revision = self.server.store().revision();
        let compared = self.hub.recovery.compare(cluster, known, revision, (self.hub.now)());
        if let Err(error) = compared {
            tracing::error!(target: "kogge_hub::pull::position", %error, "could not record that the hub has an older state");
        }
    }

    /// Binds a position to this store, since positions of another store with the same keys mean
    /// nothing here.
    fn purpose(&self) -> String {
        format!("position of {}", self.hub.works.store_id())
    }
}
