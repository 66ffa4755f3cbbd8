//! The promise about the read-only cluster. The other promises show that nothing waits for it.

use kogge_model::object::{items, name};

use super::Promises;
use crate::mixed_histories::{
    census,
    host::{Host, READ_ONLY},
    world::{State, World},
};

pub const UNTOUCHED: &str = "a read-only cluster gets no write, no template and no instance";

impl Promises {
    pub(super) fn check_read_only(&mut self, world: &World) {
        let (Host::Rig(rig), true) = (&world.host, world.is(State::HasReadOnly)) else { return };
        let hub = rig.hub();
        let mut found = rig.writes_to(READ_ONLY);
        for binding in census::list(&hub, "resourcebindings") {
            if items(&binding, "/spec/clusters").iter().any(|it| it["name"] == READ_ONLY) {
                found.push(name(&binding).to_owned());
            }
        }
        let owners = census::owners(&hub);
        found.extend(
            owners.iter().map(name).filter(|it| it.ends_with(READ_ONLY)).map(str::to_owned),
        );
        self.tally.expect(UNTOUCHED, found.is_empty(), || format!("{found:?}"));
    }
}
