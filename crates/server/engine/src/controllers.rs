//! Starts controllers, and enqueues the keys that a change affects.

use std::sync::Arc;

use kogge_model::ObjectKey;
use tokio::task::JoinSet;

use crate::{
    Engine,
    cache::Changed,
    runner::{self, Controller, Handle},
};

/// Updates a controller's indexes with a change, and returns the keys that the change affects.
type Observe = dyn Fn(&Changed) -> Vec<ObjectKey> + Send + Sync;

/// The queues of all running controllers.
#[derive(Default)]
pub struct Queues(Vec<(Box<Observe>, Handle)>);

impl Queues {
    pub fn enqueue_affected(&self, change: &Changed) {
        for (observe, queue) in &self.0 {
            for key in observe(change) {
                queue.enqueue(key);
            }
        }
    }
}

pub struct Starter<'a> {
    pub engine: &'a Engine,
    pub tasks: &'a mut JoinSet<()>,
    pub queues: Queues,
}

impl Starter<'_> {
    /// Returns the controller's queue.
    pub fn add<C: Controller>(&mut self, controller: C) -> Handle {
        self.add_shared(Arc::new(controller))
    }

    /// Like [`Self::add`], for a caller that keeps the controller.
    pub fn add_shared<C: Controller>(&mut self, controller: Arc<C>) -> Handle {
        let Engine { recovery, server, .. } = self.engine;
        let queue =
            runner::start(controller.clone(), recovery.subscribe(), server.metrics(), self.tasks);
        let observe: Box<Observe> = Box::new(move |change: &Changed| {
            let mut keys = controller.index(change);
            keys.extend(controller.affected_keys(change));
            keys
        });
        self.queues.0.push((observe, queue.clone()));
        queue
    }
}
