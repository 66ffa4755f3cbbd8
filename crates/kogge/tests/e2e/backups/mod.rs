//! Backups and restores: the commands, the hub's controllers, and the return of a lost hub.

mod cli;
mod hub;
mod revive;
