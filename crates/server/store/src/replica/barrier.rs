//! Reads the head for requests. Requests that wait at the same time share one read.

use std::time::Duration;

use tokio::{
    sync::{mpsc::UnboundedReceiver, oneshot},
    time::sleep,
};

use super::{common::Common, error::ReplicaError, tip::Tip};
use crate::types::Revision;

const RETRY: Duration = Duration::from_millis(50);

/// Gets the newest committed revision.
pub(super) type Waiter = oneshot::Sender<Revision>;

/// A read serves only the waiters that came before it began. After a failure they wait on.
pub(super) async fn serve(common: &Common, mut arrivals: UnboundedReceiver<Waiter>) {
    let mut waiting = Vec::new();
    loop {
        if waiting.is_empty() && arrivals.recv_many(&mut waiting, usize::MAX).await == 0 {
            return;
        }
        waiting.extend(std::iter::from_fn(|| arrivals.try_recv().ok()));
        if let Ok(revision) = read(common).await {
            for waiter in waiting.drain(..) {
                // The request may have ended.
                let _ = waiter.send(revision);
            }
        } else {
            sleep(RETRY).await;
            waiting.retain(|it| !it.is_closed());
        }
    }
}

async fn read(common: &Common) -> Result<Revision, ReplicaError> {
    let known = *common.revision.borrow();
    let head = Tip::read(&*common.journal).await?.ok_or(ReplicaError::Emptied)?.head;
    head.check(common.id)?;
    if head.revision < known {
        return Err(ReplicaError::Rewound);
    }
    // A deposed leader must send no desired state, even if the store has not changed since.
    if common.is_leader() && head.term != common.leadership.borrow().term {
        return Err(ReplicaError::Superseded);
    }
    Ok(head.revision)
}
