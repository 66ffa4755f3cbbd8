//! Backups and restores against API servers in this process, with faults between them.

mod fixture;
mod preview;
mod rebind;
mod restore;
mod resume;
mod take;
