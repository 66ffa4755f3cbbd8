//! Publishes fences. A fence voids the earlier incarnations of a member. With one the hub removes a
//! member, or readmits it. The current key signs all fences again after a rotation.

use std::sync::Arc;

use jiff::Timestamp;
use kogge_gossip::{Fence, KEY, Name, RecordRef};
use kogge_net::{Authority, Gossip};
use tokio::sync::Mutex;

/// Cheap to clone.
#[derive(Clone)]
pub(crate) struct Fences {
    pub gossip: Arc<Gossip>,
    pub authority: Arc<Authority>,
    pub now: fn() -> Timestamp,
    /// Locked from reading a fence to publishing the next one, so that no update is lost.
    update: Arc<Mutex<()>>,
}

impl Fences {
    pub fn new(gossip: Arc<Gossip>, authority: Arc<Authority>, now: fn() -> Timestamp) -> Self {
        Self { gossip, authority, now, update: Arc::default() }
    }

    /// Removes a member. The others drop their links to it until the hub readmits it.
    pub async fn remove(&self, name: &Name) {
        let _update = self.update.lock().await;
        self.publish(name, self.current(name).await, Fence::REMOVED, None).await;
    }

    /// Voids all earlier incarnations of a member. From now on only the holder of this key can use
    /// the name.
    pub async fn readmit(&self, name: &Name, key: &[u8; KEY]) {
        let _update = self.update.lock().await;
        self.void(name, self.current(name).await, Some(*key)).await;
    }

    /// Voids all earlier incarnations of a member, which keeps its key. A removed member stays
    /// removed.
    pub async fn reset(&self, name: &Name) {
        self.rebind(name, None).await;
    }

    /// Like `reset`, but a given key replaces that of the member.
    pub async fn rebind(&self, name: &Name, key: Option<[u8; KEY]>) {
        let _update = self.update.lock().await;
        let current = self.current(name).await;
        if current.is_none_or(|it| it.incarnation != Fence::REMOVED) {
            self.void(name, current, key.or(current.and_then(|it| it.key))).await;
        }
    }

    async fn void(&self, name: &Name, current: Option<Fence>, key: Option<[u8; KEY]>) {
        let view = self.gossip.view().await;
        let member = view.and_then(|it| it.members.into_iter().find(|member| member.name == *name));
        let last = member.map_or(0, |it| it.incarnation);
        // The time is higher than every incarnation, also of a member that has lost its disk.
        self.publish(name, current, milliseconds((self.now)()).max(last), key).await;
    }

    async fn current(&self, name: &Name) -> Option<Fence> {
        let records = self.gossip.fences().await;
        records
            .iter()
            .filter_map(|it| read(it))
            .find(|(fenced, _)| fenced == name)
            .map(|(_, fence)| fence)
    }

    /// Signs the fences of earlier keys with the current key, and publishes them.
    pub async fn renew_signatures(&self) {
        let _update = self.update.lock().await;
        for record in self.gossip.fences().await {
            if !self.authority.has_signed(&record, (self.now)())
                && let Some((name, it)) = read(&record)
            {
                self.publish(&name, Some(it), it.incarnation, it.key).await;
            }
        }
    }

    async fn publish(
        &self,
        name: &Name,
        current: Option<Fence>,
        incarnation: u64,
        key: Option<[u8; KEY]>,
    ) {
        let now = (self.now)();
        let fence = Fence { serial: next_serial(current, milliseconds(now)), incarnation, key };
        self.gossip.publish_fence(self.authority.sign_fence(name, &fence, now)).await;
    }
}

/// The serial of a new fence. It is the time, so that it grows even if the hub loses its disk. It
/// is always higher than the current one, even if the clock was set back.
fn next_serial(current: Option<Fence>, milliseconds: u64) -> u64 {
    current.map_or(0, |it| it.serial.saturating_add(1)).max(milliseconds)
}

fn read(record: &[u8]) -> Option<(Name, Fence)> {
    let record = RecordRef::read(record).ok()?;
    Some((Name::new(record.name)?, Fence::read(record.stamp, record.body).ok()?))
}

fn milliseconds(now: Timestamp) -> u64 {
    u64::try_from(now.as_millisecond()).unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn serials_grow_even_if_the_clock_is_set_back() {
        // The third serial is from a clock that was ahead.
        for (serial, want) in [(3, 7), (7, 8), (900, 901), (u64::MAX, u64::MAX)] {
            let current = Fence { serial, incarnation: 5, key: None };
            assert_eq!(next_serial(Some(current), 7), want);
        }
        assert_eq!(next_serial(None, 7), 7);
    }
}
