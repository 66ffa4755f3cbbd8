//! The server's side of Kubernetes' streaming protocols, over SPDY/3.1 and WebSocket.
//!
//! Reading order: `upgrade` (the handshake), `spdy` (frames), `remote_command` (exec and attach),
//! `port_forward`.

pub(crate) mod port_forward;
pub(crate) mod remote_command;
mod spdy;
mod upgrade;
