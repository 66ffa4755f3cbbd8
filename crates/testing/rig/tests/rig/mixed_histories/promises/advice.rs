//! The promise about the commands in the conditions that a team can read.

use kogge_model::object::{items, text};

use super::Promises;
use crate::mixed_histories::{census, world::World};

pub const RUNNABLE: &str = "advice in a namespace stays there, or names an admin";

impl Promises {
    pub(super) fn check_advice(&mut self, world: &World) {
        let hub = world.host.hub();
        for object in [census::owners(&hub), census::list(&hub, "resourcebindings")].concat() {
            let conditions = items(&object, "/status/conditions").iter();
            let clusters = items(&object, "/status/aggregatedStatus").iter();
            let messages = conditions
                .map(|it| text(it, "/message"))
                .chain(clusters.map(|it| text(it, "/appliedMessage")));
            for advice in messages.flat_map(|it| it.split("; ")) {
                if let Some((before, command)) = advice.split_once("run: ") {
                    let holds = command.contains(" -n ") || before.ends_with("an admin can ");
                    self.tally.expect(RUNNABLE, holds, || advice.to_owned());
                }
            }
        }
    }
}
