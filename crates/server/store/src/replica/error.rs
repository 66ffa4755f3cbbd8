//! The reasons why a replica cannot start, or has ended.

use uuid::Uuid;

use crate::{encryption::KeyError, types::Revision};

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ReplicaError {
    #[error("could not read from etcd: {0}")]
    Unreachable(String),
    #[error("could not write to etcd: {0}")]
    Refused(String),
    #[error("another process has written to the store in etcd meanwhile")]
    Contended,
    #[error(
        "etcd holds the store of another fleet: it belongs to {found}, but this hub is {expected}; \
         set another --etcd-prefix, or an empty directory with --data-dir"
    )]
    Foreign { found: Uuid, expected: Uuid },
    #[error("the store in etcd has layout {0}, which only a newer kogge supports")]
    Layout(u32),
    #[error(
        "the store in etcd is damaged: {0}; restore etcd from a snapshot, or the hub from a backup"
    )]
    Damaged(String),
    #[error(
        "this replica has other encryption keys than the store in etcd; give all replicas the same \
         file, with --encryption-provider-config"
    )]
    Key(#[source] KeyError),
    #[error(
        "etcd no longer has the hub's store; restore etcd from a snapshot, or the hub from a backup"
    )]
    Emptied,
    #[error(
        "etcd has an older state than this replica, probably from a snapshot; start the replica \
         again, which begins a recovery"
    )]
    Rewound,
    #[error(
        "the move of a store into etcd has not finished; run kogge migrate-store --to etcd again"
    )]
    Importing,
    #[error(
        "kogge migrate-store has moved the store out of etcd; start the hub in that data directory, \
         without --etcd-servers"
    )]
    Moved,
    #[error("etcd has this hub's store already, at revision {0}; it is not overwritten")]
    Present(Revision),
    #[error("the replica {0} still runs; stop all replicas first")]
    InUse(String),
    #[error("another replica has become the leader")]
    Superseded,
    #[error("the leader could not write to etcd for {seconds} s: {reason}")]
    CutOff { seconds: u64, reason: String },
    #[error("the replica has stopped")]
    Stopped,
}
