//! Limits the bytes that a tenant's remote can send in one exchange.

use std::io::{self, Read};
use std::sync::{Arc, Mutex};

use kogge_model::locks;

use super::Fault;
use crate::error::FetchError;
use crate::remote::{Access, Remote};
use crate::space::Quota;

/// About 500,000 references. They are held in memory.
const MAX_LISTING_BYTES: u64 = 32 << 20;
/// One commit of Linux has a quarter of this.
const MAX_PACK_BYTES: u64 = 1 << 30;

/// Clones share their count.
#[derive(Clone)]
pub(super) struct Meter {
    url: String,
    is_limited: bool,
    quota: Option<Arc<dyn Quota>>,
    fault: Fault,
    /// The bytes so far, and whether they belong to a pack.
    received: Arc<Mutex<(u64, bool)>>,
}

impl Meter {
    pub fn new(remote: &Remote, fault: &Fault) -> Self {
        Self {
            url: remote.redacted(),
            is_limited: remote.access == Access::Network,
            quota: remote.quota.clone(),
            fault: fault.clone(),
            received: Arc::default(),
        }
    }

    /// The bytes from now on go to the disk.
    pub fn start_pack(&self) {
        *locks::lock(&self.received) = (0, true);
    }

    pub fn reading<R: Read>(&self, inner: R) -> Metered<R> {
        Metered { inner, meter: self.clone() }
    }

    fn count(&self, bytes: u64) -> Result<(), String> {
        let mut received = locks::lock(&self.received);
        received.0 += bytes;
        let (total, is_pack) = *received;
        let (part, limit) = if is_pack {
            ("pack", MAX_PACK_BYTES)
        } else {
            ("list of references", MAX_LISTING_BYTES)
        };
        if self.is_limited && total > limit {
            return Err(format!("its {part} has more than {} MiB", limit >> 20));
        }
        self.quota.as_ref().filter(|_| is_pack).map_or(Ok(()), |it| it.charge(bytes))
    }
}

pub(super) struct Metered<R> {
    inner: R,
    meter: Meter,
}

impl<R: Read> Read for Metered<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.inner.read(buffer)?;
        let meter = &self.meter;
        meter.count(count as u64).map(|()| count).map_err(|reason| {
            meter.fault.note(FetchError::TooLarge { url: meter.url.clone(), reason });
            io::Error::other("it is too large")
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_tenants_have_limits() {
        for (access, has_limits) in [(Access::Network, true), (Access::Machine, false)] {
            let meter = Meter::new(&Remote { access, ..Remote::new("") }, &Fault::default());
            for limit in [MAX_LISTING_BYTES, MAX_PACK_BYTES] {
                assert_eq!((meter.count(limit), meter.count(1).is_err()), (Ok(()), has_limits));
                meter.start_pack();
            }
        }
    }
}
