//! The table on disk, so that a fleet finds itself again after a power failure.
//!
//! Encoding: a magic number, then each signed record after its length.

use crate::codec::{Reader, put_bytes};
use crate::node::Node;
use crate::record::{MAX_RECORD, RecordKind, RecordRef};

const MAGIC: &[u8; 8] = b"kogge-g2";

impl Node {
    /// Encodes the table for [`Node::new`]. The incarnation is not included: it must be on disk at
    /// once ([`crate::Action::Persist`]), while a snapshot may be old.
    pub fn snapshot(&self) -> Vec<u8> {
        let mut out = MAGIC.to_vec();
        for kind in RecordKind::ALL {
            for record in self.table.members.iter().filter_map(|it| it.record(kind)) {
                put_bytes(&mut out, record.bytes());
            }
        }
        out
    }

    /// Merges the readable part of a snapshot. Each record is verified as if it had just arrived.
    pub(crate) fn restore(&mut self, snapshot: &[u8]) {
        let Some(rest) = snapshot.strip_prefix(MAGIC) else { return };
        let mut reader = Reader::new(rest);
        while let Ok(bytes) = reader.bytes(MAX_RECORD) {
            let Ok(record) = RecordRef::read(bytes) else { break };
            let _ = self.merge(&record, false);
        }
        self.repair_soon();
    }
}
