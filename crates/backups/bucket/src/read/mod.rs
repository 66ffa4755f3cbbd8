//! Reads a backup of kogge or of Velero.
//!
//! Reading order: `stored` (the marker and the files), `download`, `unpack`, `objects` with
//! `scratch`, and `verify` with `consistency`.

mod consistency;
mod download;
mod meter;
mod objects;
mod scratch;
mod stored;
mod unpack;
mod verify;

pub use self::{
    meter::Meter,
    objects::{Entry, Objects},
    stored::{Stored, read_restore_file},
    unpack::Limits,
    verify::Verification,
};
